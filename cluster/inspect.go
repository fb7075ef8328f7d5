package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
)

// Inspection describes the data directory of a stopped server.
type Inspection struct {
	Dir         string
	ServerID    string
	ClusterID   string
	LogStore    storage.LogKind
	Snapshot    uint64        // index of the newest snapshot; 0 if there is none
	First, Last uint64        // index range of the log; 0 if it is empty
	LastTerm    uint64        // term of the last entry or snapshot; an election compares it before Last
	VoteTerm    uint64        // the newest term in which this server voted or led
	Applied     uint64        // entries up to this index were applied, so they are committed
	Current     time.Time     // when the server last knew that its data was current
	Servers     []raft.Server // the newest configuration in the log
	State       *fsm.State    // the data at Applied, or as far as it could be replayed
	Tail        []TailEntry   // the log after Applied, which may or may not have been committed
	Findings    []Finding
}

// TailEntry is a log entry that may or may not have been committed.
type TailEntry struct {
	Index, Term uint64
	Verb        string // the command's verb, or "configuration" for a membership change
	Actor       string
	At          time.Time
}

// Finding is the result of one check, with a remedy for the operator.
type Finding struct {
	Severity string // ok, warning, problem
	What     string
	Fix      string
}

// The severities of findings.
const (
	SeverityOK      = "ok"
	SeverityWarning = "warning"
	SeverityProblem = "problem"
)

func (i *Inspection) addFinding(severity, fix, format string, args ...any) {
	i.Findings = append(i.Findings, Finding{Severity: severity, What: fmt.Sprintf(format, args...), Fix: fix})
}

// Inspect reads a whole data directory without modifying it. It takes the directory lock, so it fails while a server is running. Corruption
// is reported as a finding; an error means that the directory could not be read at all.
func Inspect(dir string) (*Inspection, error) {
	i := &Inspection{Dir: dir}
	if _, err := os.Stat(filepath.Join(dir, storage.IdentityFile)); errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s is not a data directory: %s not found", dir, storage.IdentityFile)
	}
	i.checkDirectory()
	stores, kind, err := storage.Open(dir, "", newRaftLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return i, i.reportError(err)
	}
	defer func() { _ = stores.Close() }() // read-only use
	i.LogStore = kind
	if err := i.read(stores); err != nil {
		return i, i.reportError(err)
	}
	i.addFinding(SeverityOK, "", "snapshot %d, log %d to %d, applied %d: they are consistent and every entry can be read",
		i.Snapshot, i.First, i.Last, i.Applied)
	i.checkFreeSpace(stores)
	return i, nil
}

// reportError turns an error about the directory's content into a finding, and returns any other error.
func (i *Inspection) reportError(err error) error {
	var corrupt *storage.CorruptError
	var exit *storage.ExitError
	switch {
	case errors.As(err, &corrupt):
		i.addFinding(
			SeverityProblem,
			"start the server: it quarantines the data and copies it from the others as soon as they have a quorum; a single server needs a backup, restored into an empty directory",
			"%v",
			err,
		)
	case errors.As(err, &exit) && exit.Code == storage.ExitRemoved:
		i.addFinding(SeverityProblem, "to join again, start with an empty data directory", "%v", err)
	case errors.As(err, &exit) && exit.Code == storage.ExitUnknownVersion:
		i.addFinding(SeverityProblem, "start the release that wrote it, or a newer one", "%v", err)
	case errors.As(err, &exit) && exit.Code == storage.ExitDefect:
		i.addFinding(SeverityProblem, "follow "+defectRunbook, "%v", err)
	case errors.As(err, &exit) && exit.Code == storage.ExitDivergence:
		i.addFinding(SeverityProblem, "move the data directory away, and start the server with --join", "%v", err)
	default:
		return err
	}
	return nil
}

// checkDirectory reports quarantined data and overly permissive directory modes.
func (i *Inspection) checkDirectory() {
	if q, found, err := storage.ReadQuarantine(storage.Directory(i.Dir)); err == nil && found {
		i.addFinding(SeverityWarning, "start it with --join: it becomes a member again once the others have a quorum",
			"the former data was corrupt (%s) and was moved to %s", q.Because, q.Directory)
	}
	aside, err := filepath.Glob(filepath.Join(i.Dir, "quarantine-*"))
	if err == nil && len(aside) > 0 {
		i.addFinding(SeverityWarning, "delete them when they are no longer needed",
			"%d directories hold quarantined data (quarantine-*)", len(aside))
	}
	if info, err := os.Stat(i.Dir); err == nil && info.Mode().Perm()&0o077 != 0 {
		i.addFinding(SeverityWarning, "chmod 700 "+i.Dir, "other users can read the data directory (mode %o)", info.Mode().Perm())
	}
}

// checkFreeSpace compares the free space with the default thresholds.
func (i *Inspection) checkFreeSpace(stores *storage.Stores) {
	if stores.DiskSpace == nil {
		return
	}
	free, size, err := stores.DiskSpace.Space()
	if err != nil {
		i.addFinding(SeverityWarning, "check the file system", "the free disk space cannot be read: %v", err)
		return
	}
	c := Config{DiskReserve: defaultReserve, DiskBallast: defaultBallast}
	switch low, full, _ := c.diskLimits(size); {
	case free < full:
		i.addFinding(SeverityProblem, "free disk space, or make the disk larger; no restart is needed",
			"the disk has %d MiB free: below %d MiB a server rejects writes", free>>20, full>>20)
	case free < low:
		i.addFinding(SeverityWarning, "free disk space, or make the disk larger", "the disk has %d MiB free of %d MiB", free>>20, size>>20)
	default:
		i.addFinding(SeverityOK, "", "the disk has %d MiB free of %d MiB", free>>20, size>>20)
	}
}

// read loads the identity, snapshots, state and log.
func (i *Inspection) read(stores *storage.Stores) error {
	id, _, err := storage.ReadIdentity(stores.Files)
	if err != nil {
		return err
	}
	i.ServerID, i.ClusterID = id.ServerID, id.ClusterID
	p, err := storage.LoadProgress(stores.Files)
	if err != nil {
		return err
	}
	i.Applied = max(p.Index, stores.Marked)
	// A server that never took part in an election has no term. Raft's stores report a missing key only by this text.
	i.VoteTerm, err = stores.Stable.GetUint64([]byte("CurrentTerm"))
	if err != nil && err.Error() != "not found" {
		return storage.Corrupted("the term", err)
	}
	if err := i.readSnapshots(stores.Snapshots); err != nil {
		return err
	}
	m := offlineMachine()
	skipped, err := replay(stores, m, i.Applied)
	i.State = m.store.State()
	i.Current = lastCurrent(p, i.State)
	logErr := i.readLog(stores.Log) // also after a failed replay, because a recovery compares the logs
	if err := cmp.Or(err, logErr); err != nil {
		return err
	}
	for _, s := range skipped.unloadable {
		i.Snapshot = m.replayedFrom
		i.addFinding(SeverityWarning, "start the server: it sets the snapshot aside, and uses older data and the log, so nothing is lost",
			"snapshot %s does not load: %v", s.meta.ID, s.err)
	}
	return offlineReplay{stores: stores}.checkSnapshotLoads(m)
}

// lastCurrent returns when a stopped server last knew that its data was current. If its progress file is missing or corrupt, as after a
// crash in its first second, that is the time of the last write in its state.
func lastCurrent(p storage.Progress, state *fsm.State) time.Time {
	if p.Current <= 1 { // see storage.LoadProgress
		return time.UnixMilli(state.Now())
	}
	return time.UnixMilli(p.Current)
}

// readSnapshots reads each snapshot to the end, which verifies its checksum. A corrupt snapshot is only a warning: replay determines
// whether the remaining snapshots and the log are sufficient.
func (i *Inspection) readSnapshots(all raft.SnapshotStore) error {
	list, err := all.List()
	if err != nil {
		return err
	}
	newest := false
	for _, meta := range list {
		_, content, err := all.Open(meta.ID)
		if err == nil {
			_, err = io.Copy(io.Discard, content)
			err = errors.Join(err, content.Close())
		}
		if err != nil {
			i.addFinding(SeverityWarning, "start the server: it quarantines the snapshot, and reports an error if the snapshot is needed",
				"snapshot %s is damaged: %v", meta.ID, err)
			continue
		}
		if !newest {
			newest = true
			i.Snapshot, i.LastTerm, i.Servers = meta.Index, meta.Term, meta.Configuration.Servers
		}
	}
	return nil
}

// readLog decodes every entry, and lists those that were not applied.
func (i *Inspection) readLog(log raft.LogStore) (err error) {
	i.First, err = log.FirstIndex()
	if err != nil {
		return storage.Corrupted("the log", err)
	}
	i.Last, err = log.LastIndex()
	if err != nil {
		return storage.Corrupted("the log", err)
	}
	unneeded := 0
	for index := i.First; index > 0 && index <= i.Last; index++ {
		entry := new(raft.Log)
		if err := log.GetLog(index, entry); err != nil {
			if index > i.Snapshot {
				return storage.Corrupted("the log", fmt.Errorf("entry %d: %w", index, err))
			}
			unneeded++
			continue
		}
		if entry.Type == raft.LogConfiguration && index > i.Snapshot {
			i.Servers = raft.DecodeConfiguration(entry.Data).Servers
		}
		if index > i.Applied {
			i.Tail = append(i.Tail, tailEntry(entry))
		}
		if index > i.Snapshot {
			i.LastTerm = entry.Term
		}
	}
	if unneeded > 0 {
		i.addFinding(SeverityWarning, "no action is needed: the snapshot covers them", "%d old entries of the log are damaged", unneeded)
	}
	return nil
}

// tailEntry summarizes an entry for display, including one that this release cannot decode.
func tailEntry(entry *raft.Log) TailEntry {
	t := TailEntry{Index: entry.Index, Term: entry.Term, Verb: "nothing"}
	switch entry.Type {
	case raft.LogConfiguration:
		t.Verb = "configuration"
	case raft.LogCommand:
		p, err := fsm.DecodeProposal(entry.Data)
		if err != nil {
			t.Verb = "unreadable"
			return t
		}
		t.Actor, t.At = p.Actor.ID, time.UnixMilli(p.At)
		t.Verb = "unknown"
		_ = catchPanic(func() error { // the replay reports an entry that cannot be decoded
			c, err := fsm.DecodeCommand(p.Command)
			if err == nil {
				t.Verb = c.Verb()
			}
			return err
		})
	}
	return t
}

// Newest returns the highest index in the log or a snapshot.
func (i *Inspection) Newest() uint64 { return max(i.Last, i.Snapshot) }

// MoreUpToDate reports whether this server's log is more up to date than other's by Raft's election rule. If any survivor holds all
// committed entries, the most up-to-date one does.
func (i *Inspection) MoreUpToDate(other *Inspection) bool {
	if i.LastTerm != other.LastTerm {
		return i.LastTerm > other.LastTerm
	}
	return i.Newest() > other.Newest()
}

// ReadLog calls each for every applied entry in the log of a data directory. The server must be stopped.
func ReadLog(dir string, each func(*raft.Log) error) error {
	stores, _, err := storage.Open(dir, "", newRaftLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return err
	}
	defer func() { _ = stores.Close() }() // read-only use
	p, err := storage.LoadProgress(stores.Files)
	if err != nil {
		return err
	}
	first, err := stores.Log.FirstIndex()
	if err != nil {
		return err
	}
	for index := first; index > 0 && index <= max(p.Index, stores.Marked); index++ {
		entry := new(raft.Log)
		if err := stores.Log.GetLog(index, entry); err != nil {
			return fmt.Errorf("entry %d: %w", index, err)
		}
		if err := each(entry); err != nil {
			return err
		}
	}
	return nil
}
