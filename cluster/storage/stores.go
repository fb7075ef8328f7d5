// Package storage persists a server's data, and detects a disk that fails, fills up or returns corrupt data.
//
// A data directory holds:
//
//	node.json      the server ID, the cluster ID and the kind of log store
//	raft.db        terms and votes, and the log unless it is in wal
//	wal            the log as append-only files, if that store was chosen
//	snapshots      the newest snapshots of the state
//	applied.mark   the applied index; survives a killed process
//	applied.json   the applied index, synced once a second; survives a power failure
//	members.json   gossip addresses of the other servers
//	removed.json   exists if the server was removed from its cluster
//	rejoin.json    exists from a quarantine until the server has rejoined
//	quarantine-*   quarantined corrupt data, and the last snapshot that did not load
//	ballast        reserves space, and is deleted when the disk is full
//
// The directories audit and rollouts belong to package archive.
package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/hoistflags/hoist/internal/system/atomicfile"
)

// Stores is all data that a node needs after a restart.
type Stores struct {
	Log       raft.LogStore    // entries
	Stable    raft.StableStore // terms and votes
	Snapshots raft.SnapshotStore
	Files     Files        // identity, progress, addresses of other servers
	DiskSpace DiskSpace    // nil disables free space monitoring
	Close     func() error // may be nil
	Lost      func() error // returns an error once the files are deleted or replaced; may be nil

	Mark   *ServedIndex // records the index before entries are served; if nil, only Progress is kept
	Marked uint64       // the index in Mark when the stores were opened
}

// Covered returns the last index that the newest snapshot covers, or 0.
func (s *Stores) Covered() uint64 {
	if list, err := s.Snapshots.List(); err == nil && len(list) > 0 {
		return list[0].Index
	}
	return 0
}

// Files stores a few small files by name. A write is atomic and durable: after a crash a reader gets the old content or the new
// one. Reading a file that does not exist gives fs.ErrNotExist.
type Files interface {
	ReadFile(name string) ([]byte, error)
	WriteFile(name string, data []byte) error
}

// DiskSpace reports the free space of the data directory's disk and manages the ballast file. That file only reserves space, and is deleted
// when the disk is full so that the node can recover.
type DiskSpace interface {
	Space() (free, size uint64, err error) // bytes that this process can still write, and the size of the disk
	Ballast() (held int64)                 // size of the ballast file in bytes
	SetBallast(bytes int64) error          // creates the file with this size; 0 deletes it
}

// LogKind selects the Raft log store. It is fixed when a data directory is created.
type LogKind string

// Bolt is raft-boltdb, which uses one file and two syncs per append. WAL is raft-wal, which uses append-only files and one sync. Terms and
// votes are always in the bolt file, whose lock also excludes other processes from the directory.
const (
	Bolt LogKind = "bolt"
	WAL  LogKind = "wal"
)

// Open opens or creates a data directory. asked is the log store for a new directory, and must match that of an existing one. If it is
// empty, an existing directory keeps its store and a new one uses bolt.
func Open(dir string, requested LogKind, logger hclog.Logger) (stores *Stores, kind LogKind, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, "", fmt.Errorf("data directory: %w", err)
	}
	if err := checkComplete(dir); err != nil {
		return nil, "", err
	}
	// Open the bolt file first, because its lock excludes other processes from the directory.
	bolt, err := openBolt(dir)
	if err != nil {
		return nil, "", err
	}
	stores = &Stores{Stable: checksummedStable{bolt}, Files: Directory(dir), DiskSpace: newDiskSpace(Directory(dir)), Close: bolt.Close}
	// If a later step fails, close what is open. The stores are passed as an argument because the returns below set the result to nil.
	defer func(opened *Stores) {
		if err != nil {
			err = errors.Join(err, opened.Close())
		}
	}(stores)
	stores.Snapshots, err = openSnapshots(dir, logger)
	if err != nil {
		return nil, "", err
	}
	stores.Mark, stores.Marked, err = openServedIndex(dir)
	if err != nil {
		return nil, "", err
	}
	mark := stores.Mark
	stores.Close = func() error { return errors.Join(mark.Close(), bolt.Close()) }
	if kind, err = resolveLogKind(dir, requested); err != nil {
		return nil, "", err
	}
	log, closeLog, err := openLog(dir, kind, bolt, logger)
	if err != nil {
		return nil, "", err
	}
	stores.Log, stores.Close = checksummedLog{log}, func() error { return errors.Join(closeLog(), mark.Close(), bolt.Close()) }
	files, err := statFiles(dir, ".", "raft.db", "snapshots", "wal")
	if err != nil {
		return nil, "", err
	}
	stores.Lost = files.check
	return stores, kind, nil
}

// openLog opens the store of the entries. closeLog does not close bolt.
func openLog(dir string, kind LogKind, bolt raft.LogStore, logger hclog.Logger) (_ raft.LogStore, closeLog func() error, err error) {
	if kind != WAL {
		return prefill(bolt, filepath.Join(dir, "raft.db"))
	}
	log, err := openWAL(dir, segmentSize, logger)
	if err != nil {
		return nil, nil, err
	}
	return log, log.Close, nil
}

// resolveLogKind returns the log store to use for the data directory, which must be locked.
func resolveLogKind(dir string, requested LogKind) (LogKind, error) {
	id, made, err := ReadIdentity(Directory(dir))
	switch kept := cmp.Or(id.LogStore, Bolt); {
	case err != nil:
		return "", err
	case !made:
		return cmp.Or(requested, Bolt), nil
	case requested != "" && requested != kept:
		return "", &OtherLogError{
			fmt.Sprintf(
				"data directory %s keeps its log in %s, not in %s: leave the log store as it is, or take this server out of the cluster "+
					"(hoist cluster remove %s) and start it with an empty data directory, which it fills from the others",
				dir, kept, requested, id.ServerID),
		}
	default:
		return kept, nil
	}
}

// checkComplete rejects a directory whose log is missing, because the server could then vote twice in a term. The log is created before the
// identity, so an identity without a log means that data was lost.
func checkComplete(dir string) error {
	_, made, err := ReadIdentity(Directory(dir))
	if err != nil || !made {
		return err
	}
	if info, err := os.Stat(filepath.Join(dir, "raft.db")); errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return &CorruptError{What: "the data directory", Err: errors.New("raft.db is missing")}
	}
	return nil
}

// openBolt checks the pages of the bolt file, then opens it.
func openBolt(dir string) (bolt *raftboltdb.BoltStore, err error) {
	path := filepath.Join(dir, "raft.db")
	if err := checkBolt(path); err != nil {
		return nil, boltError(dir, "raft.db", err)
	}
	err = CatchPanic("raft.db", func() error {
		bolt, err = raftboltdb.New(raftboltdb.Options{
			Path: path,
			BoltOptions: &bbolt.Options{
				Timeout:        time.Second,
				NoFreelistSync: true, // the list of free pages is rebuilt at each start; not writing it halves the size of a small commit
				FreelistType:   bbolt.FreelistMapType,
			},
			MsgpackUseNewTimeFormat: true,
		})
		return boltError(dir, "raft.db", err)
	})
	return bolt, err
}

// Directory stores Files in a directory.
type Directory string

// ReadFile reads a file. It returns a CorruptError if the checksum does not match.
func (d Directory) ReadFile(name string) ([]byte, error) {
	data, err := os.ReadFile(filepath.Join(string(d), name))
	if err != nil {
		return nil, err
	}
	return stripJSONChecksum(name, data)
}

// WriteFile replaces a file atomically; both the file and the directory are synced.
func (d Directory) WriteFile(name string, data []byte) error {
	return atomicfile.Write(filepath.Join(string(d), name), addJSONChecksum(data), atomicfile.Options{})
}

// ReadOptional is ReadFile, but returns nil for a file that does not exist.
func ReadOptional(f Files, name string) ([]byte, error) {
	data, err := f.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}
