package storage

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	waltypes "github.com/hashicorp/raft-wal/types"
)

const (
	segmentsDir = "wal"
	// segmentSize is the preallocated size of a log segment. One or two segments hold the usual 80,000 entries. raft-wal's default of 64
	// MiB is too large for a small disk.
	segmentSize = 16 << 20
)

// walStore is a raft-wal log. Its append-only segments need one sync per append, where bbolt needs two.
type walStore struct {
	*wal.WAL
}

// openWAL opens or creates the log in a data directory. The caller must hold the directory lock, because raft-wal would wait for its own
// lock forever.
func openWAL(dir string, size int, logger hclog.Logger) (*walStore, error) {
	dir = filepath.Join(dir, segmentsDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if err := checkPages(filepath.Join(dir, "wal-meta.db"), nil); err != nil {
		return nil, boltError(dir, "wal-meta.db", err)
	}
	var log *wal.WAL
	table := &segmentTable{}
	err := CatchPanic("the log", func() (err error) {
		log, err = wal.Open(dir, wal.WithLogger(logger), wal.WithSegmentSize(size), wal.WithMetaStore(table),
			wal.WithSegmentFiler(segment.NewFiler(dir, segmentFiles{walfs.New()})))
		return err
	})
	if errors.Is(err, fs.ErrExist) { // a segment file exists that the table does not list
		err = &CorruptError{What: "the log", Err: fmt.Errorf("its segment table is incomplete: %w", err)}
	}
	if err != nil {
		return nil, errors.Join(Corrupted("the log", fmt.Errorf("open the log in %s: %w", dir, err)), table.Close())
	}
	return &walStore{log}, nil
}

var _ raft.LogStore = (*walStore)(nil)

// segmentTable adds a checksum to raft-wal's segment table. The table must be right, because unlisted files are deleted at the next start.
type segmentTable struct {
	metadb.BoltMetaDB
	sum []byte // checksum of the current table
}

// tableSums is the key of the table's checksums before and after its last change. Either is valid, because a crash can occur between
// writing the checksums and writing the table.
var tableSums = []byte("sums")

// Load reads the table.
func (s *segmentTable) Load(dir string) (waltypes.PersistentState, error) {
	state, err := s.BoltMetaDB.Load(dir)
	if err != nil {
		return state, err
	}
	sums, err := s.GetStable(tableSums)
	if err != nil {
		return state, err
	}
	s.sum, err = tableSum(state)
	if err != nil {
		return state, err
	}
	if n := len(s.sum); len(sums) > 0 && (len(sums) != 2*n || !bytes.Equal(sums[:n], s.sum) && !bytes.Equal(sums[n:], s.sum)) {
		return state, fmt.Errorf("its segment table: %w", ErrChecksum)
	}
	return state, nil
}

// CommitState replaces the table.
func (s *segmentTable) CommitState(state waltypes.PersistentState) error {
	sum, err := tableSum(state)
	if err != nil {
		return err
	}
	if err := s.SetStable(tableSums, append(slices.Clone(s.sum), sum...)); err != nil {
		return err
	}
	s.sum = sum
	return s.BoltMetaDB.CommitState(state)
}

func tableSum(state waltypes.PersistentState) ([]byte, error) {
	text, err := json.Marshal(state)
	return binary.BigEndian.AppendUint32(nil, checksum(text)), err
}

// segmentFiles changes raft-wal's file handling in two ways: appends use fdatasync, and the tail segment is repaired before it is read.
type segmentFiles struct{ *walfs.FS }

// Create creates a file with its full size, so that later syncs need not write its length.
func (s segmentFiles) Create(dir, name string, size uint64) (waltypes.WritableFile, error) {
	created, err := s.FS.Create(dir, name, size)
	if err != nil {
		return nil, err
	}
	f, ok := created.(*walfs.File)
	if !ok {
		return nil, errors.Join(fmt.Errorf("unexpected raft-wal file type %T", created), created.Close())
	}
	return &segmentFile{File: &f.File, first: f.Sync}, nil
}

// OpenWriter opens the file to which entries are appended.
func (s segmentFiles) OpenWriter(dir, name string) (waltypes.WritableFile, error) {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := repairTail(f); err != nil {
		return nil, errors.Join(fmt.Errorf("repair %s: %w", name, err), f.Close())
	}
	return &segmentFile{File: f, first: f.Sync}, nil
}

// segmentFile is one file of the log.
type segmentFile struct {
	*os.File
	first func() error // the first sync, which also makes the directory entry durable; nil afterwards
}

// Sync makes what was written durable.
func (f *segmentFile) Sync() error {
	if f.first == nil {
		return syncData(f.File)
	}
	err := f.first()
	if err == nil {
		f.first = nil
	}
	return err
}

// The frames of raft-wal's format 0. A header holds a type, three zero bytes and a length. In a commit frame, the length is replaced by the
// CRC of everything since the previous commit. The payload follows, zero-padded to a multiple of eight bytes.
const (
	fileHeader  = 32
	entryHeader = 8
	kindEntry   = 1
	kindIndex   = 2
	kindCommit  = 3
)

// repairTail works around two crash recovery bugs of raft-wal v0.4.2 in the tail segment.
//
// First, raft-wal checks only the last append, and can mistake the remains of an older torn append for proof that the last one is complete.
// Everything after the last complete append is therefore zeroed. That is safe because a torn append was never acknowledged. A complete
// append after a corrupt one means that the disk lost data, and the log is rejected.
//
// Second, a full segment ends with an index. If the process exited before the next segment was added to the table, raft-wal never appends
// again. The index is therefore replaced with the commit frame that the last append would have had without it, and the next append fills
// the segment again.
func repairTail(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	content := make([]byte, info.Size())
	if _, err := io.ReadFull(f, content); err != nil {
		return err
	}
	end, commit, err := findIntactEnd(content)
	if err != nil {
		return err
	}
	if commit != nil { // write the commit before zeroing the index, or a crash in between would lose the append
		if _, err := f.WriteAt(commit, end-entryHeader); err != nil {
			return err
		}
		if err := f.Sync(); err != nil {
			return err
		}
	}
	rest := content[end:]
	if len(bytes.TrimLeft(rest, "\x00")) == 0 {
		return nil
	}
	clear(rest)
	if _, err := f.WriteAt(rest, end); err != nil {
		return err
	}
	return f.Sync()
}

// findIntactEnd returns the end offset of the last complete append. If that append has an index, commit is the frame to write in place of
// the index, and end is where that frame ends.
func findIntactEnd(content []byte) (end int64, commit []byte, err error) {
	// began and index are the offsets of the current append and of its index (0 if none). broken means that an earlier append is corrupt.
	began, index, broken := 0, 0, false
	for at := fileHeader; at+entryHeader <= len(content); {
		kind, number := content[at], binary.LittleEndian.Uint32(content[at+4:])
		switch kind {
		case kindEntry, kindIndex:
			if kind == kindIndex && index == 0 {
				index = at
			}
			if number > uint32(len(content)) {
				return end, nil, nil
			}
			at += entryHeader + (int(number)+7)&^7
		case kindCommit:
			whole := number == checksum(content[began:at])
			if whole && broken {
				return 0, nil, fmt.Errorf("the append at byte %d is corrupt, but later entries are intact: the disk lost data; "+
					"take this server out of the cluster and start it with an empty data directory", end)
			}
			at += entryHeader
			broken = broken || !whole
			if !broken {
				end = int64(at)
				if index != 0 {
					commit = binary.LittleEndian.AppendUint32([]byte{kindCommit, 0, 0, 0}, checksum(content[began:index]))
					return int64(index + entryHeader), commit, nil
				}
			}
			began, index = at, 0
		default:
			return end, nil, nil
		}
	}
	return end, nil, nil
}
