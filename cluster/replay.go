package cluster

import (
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
)

const (
	replayBatch = 256
	replayBytes = 8 << 10 // entries are applied in parts of this size, which may be thousands of compressed flags
)

// replay loads the data that this node served before it stopped: the newest undamaged snapshot, then the log up to the index
// that was applied. Raft would apply that part of the log only after it hears a leader, which may never come.
//
// The rest of the log is read too, because raft panics at an entry that it cannot read. broken lists damaged snapshots that are
// newer.
//
// With a snapshot up to entry 100, a log from 61 to 150, and 140 applied before:
//
//	the snapshot is loaded
//	entries 101 to 140 are applied and served
//	entries 141 to 150 are only read; raft applies them when it knows that they are committed
func replay(stores *storage.Stores, m *machine, upTo uint64) (broken []string, err error) {
	from, broken, err := restoreNewest(stores.Snapshots, m)
	if err != nil {
		return broken, err
	}
	last, err := checkGap(stores.Log, from, upTo)
	if err != nil {
		return broken, errors.Join(append([]error{err}, brokenErrors(broken)...)...)
	}
	if err := replayLog(stores.Log, m, from, upTo); err != nil {
		return broken, err
	}
	for i := max(from, upTo+1); i <= last; i++ {
		if err := stores.Log.GetLog(i, new(raft.Log)); err != nil {
			return broken, storage.Corrupted("the log", fmt.Errorf("entry %d of those up to %d: %w", i, last, err))
		}
	}
	return broken, nil
}

func brokenErrors(broken []string) (errs []error) {
	for _, id := range broken {
		errs = append(errs, fmt.Errorf("snapshot %s: %w", id, storage.ErrChecksum))
	}
	return errs
}

// restoreNewest loads the newest undamaged snapshot and returns the index at which the log continues.
func restoreNewest(snapshots raft.SnapshotStore, m *machine) (from uint64, broken []string, err error) {
	list, err := snapshots.List()
	if err != nil {
		return 0, nil, fmt.Errorf("list snapshots: %w", err)
	}
	for _, listed := range list {
		meta, content, err := snapshots.Open(listed.ID)
		var corrupt *storage.CorruptError
		if errors.As(storage.Corrupted("snapshot "+listed.ID, err), &corrupt) {
			broken = append(broken, listed.ID)
			continue
		}
		if err != nil {
			return 0, broken, err
		}
		if err := errors.Join(m.Restore(content), content.Close()); err != nil {
			return 0, broken, fmt.Errorf("load snapshot %s: %w", meta.ID, err) // not damage: its checksum is right
		}
		m.configuration(meta.ConfigurationIndex, meta.Configuration)
		m.snapshotAt.Store(snapshotTime(meta.ID))
		return meta.Index + 1, broken, nil
	}
	return 1, broken, nil
}

// checkGap makes sure that the log continues where the snapshot ends, and reaches as far as was applied. Both were synced to
// disk before anything was served, so a gap means that the disk lost data.
func checkGap(log raft.LogStore, from, upTo uint64) (last uint64, err error) {
	first, err := log.FirstIndex()
	if err != nil {
		return 0, storage.Corrupted("the log", err)
	}
	last, err = log.LastIndex()
	switch {
	case err != nil:
		return 0, storage.Corrupted("the log", err)
	case first > from:
		return 0, storage.Corrupted("the log", fmt.Errorf("it begins at entry %d, and the newest whole snapshot ends before entry %d", first, from))
	case upTo >= from && last < upTo:
		return 0, storage.Corrupted("the log", fmt.Errorf("it ends at entry %d, and entry %d was applied", last, upTo))
	case last > 0:
		err = log.GetLog(last, new(raft.Log)) // an election compares the end of the log
	}
	return last, err
}

// snapshotTime returns when a snapshot was made, in unix nanoseconds. Raft's file store has it in the name:
// term-index-milliseconds. It is 0 for other names.
func snapshotTime(id string) int64 {
	parts := strings.Split(id, "-")
	ms, err := strconv.ParseInt(parts[len(parts)-1], 10, 64)
	if err != nil || len(parts) != 3 {
		return 0
	}
	return ms * int64(time.Millisecond)
}

// replayed is a part of the log that was read and waits to be applied.
type replayed struct {
	logs      []*raft.Log
	entries   []fsm.Entry
	preparing sync.WaitGroup
	err       error // the log could not be read any further
}

// replayLog applies a part of the log. The entries after it are read and prepared meanwhile, on all cores.
func replayLog(log raft.LogStore, m *machine, from, to uint64) error {
	parts, leave := make(chan *replayed, min(runtime.GOMAXPROCS(0), 8)), make(chan struct{})
	go readAhead(log, from, to, parts, leave)
	defer func() {
		close(leave)
		for range parts { // wait for its end, since the log may be closed after this
		}
	}()
	for part := range parts {
		if part.err != nil {
			return part.err
		}
		part.preparing.Wait()
		for _, r := range m.apply(part.logs, part.entries) {
			var fatal *fsm.LawError
			if o, ok := r.(fsm.Outcome); ok && errors.As(o.Err, &fatal) {
				return exitError(fatal)
			}
		}
	}
	return nil
}

// readAhead sends the part of the log and closes parts. It stops early when leave closes.
func readAhead(log raft.LogStore, from, to uint64, parts chan<- *replayed, leave <-chan struct{}) {
	defer close(parts)
	part := &replayed{}
	size := 0
	send := func() bool {
		entries := entriesOf(part.logs)
		part.entries = entries
		part.preparing.Go(func() {
			for i := range entries {
				entries[i].Prepare()
			}
		})
		select {
		case parts <- part:
			part, size = &replayed{}, 0
			return true
		case <-leave:
			return false
		}
	}
	for i := from; i <= to; i++ {
		entry := new(raft.Log)
		if err := log.GetLog(i, entry); err != nil {
			part = &replayed{err: storage.Corrupted("the log", fmt.Errorf("entry %d of those from %d to %d: %w", i, from, to, err))}
			send()
			return
		}
		// Raft writes entries for itself, which the state machine never sees.
		if entry.Type != raft.LogCommand && entry.Type != raft.LogConfiguration {
			continue
		}
		part.logs, size = append(part.logs, entry), size+len(entry.Data)
		if (len(part.logs) >= replayBatch || size >= replayBytes) && !send() {
			return
		}
	}
	if len(part.logs) > 0 {
		send()
	}
}
