package archive

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/atomicfile"
)

// writeBatchBytes is the approximate size of one write system call.
const writeBatchBytes = 64 << 10

// ErrClosed is returned by an archive that was closed.
var ErrClosed = errors.New("archive: closed")

// Archive is a directory of hash-chained events. It supports one writer and concurrent readers.
type Archive struct {
	dir        string
	Damaged    []string             // descriptions of corrupt files that were renamed
	mu         sync.RWMutex         // guards everything below except indexes
	indexes    sync.Mutex           // held while an index is opened
	segments   []*segment           // oldest first; events are appended to the last
	file       *os.File             // the active segment's file; if nil, the next event starts a new segment
	live       *postings            // in-memory index of the active segment
	head       uint64               // sequence number of the newest event
	hash       string               // hash of the newest event
	unsynced   int                  // events appended since the last sync
	synced     int64                // bytes of the active segment that are synced
	syncFailed bool                 // a sync has failed since the last successful one
	sync       func(*os.File) error // (*os.File).Sync; tests replace it
	closed     bool

	checkpoint Checkpoint
	exporting  sync.RWMutex // read-locked by Export, so that Expire deletes none of its files; taken before mu
}

var zeroHash = strings.Repeat("0", 64)

// Open loads the archive in dir, creating the directory if needed. An event that a crash left incomplete is truncated. If the last file is
// corrupt elsewhere, it is renamed to *.damaged and listed in Damaged, and its events must be fetched again.
func Open(dir string) (*Archive, error) {
	a, read, err := OpenLater(dir)
	if err != nil {
		return nil, err
	}
	if err := read(); err != nil {
		return nil, err
	}
	return a, nil
}

// OpenLater is like Open but defers loading. The caller must call read exactly once; all other methods block until it returns. If read
// fails, the archive is closed.
func OpenLater(dir string) (a *Archive, read func() error, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, nil, fmt.Errorf("archive: %w", err)
	}
	a = &Archive{dir: dir, sync: (*os.File).Sync}
	// The lock is held until read returns, which blocks every other method.
	a.mu.Lock()
	return a, func() error {
		defer a.mu.Unlock()
		err := a.load()
		a.closed = err != nil
		return err
	}, nil
}

// load discards the in-memory state and rereads the directory.
func (a *Archive) load() error {
	paths, err := listSegments(a.dir)
	if err != nil {
		return err
	}
	a.segments, a.file, a.live, a.head, a.hash, a.unsynced = nil, nil, nil, 0, zeroHash, 0
	a.checkpoint, err = readCheckpoint(a.dir)
	if err == nil && a.checkpoint.Row.Seq > 0 { // Verify reports an invalid one
		a.head, a.hash = a.checkpoint.Row.Seq, a.checkpoint.Row.Hash
	}
	for i, path := range paths {
		if i < len(paths)-1 {
			err = a.openSealed(path)
		} else {
			err = a.openLast(path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// openSealed reads the index of a sealed segment, and rebuilds it if it is missing or corrupt.
func (a *Archive) openSealed(path string) error {
	s, err := readSummary(path)
	if err != nil {
		live := newPostings()
		scanned, _, why := scan(path, live.add)
		if why != nil {
			return a.quarantine(path, scanned.first+uint64(scanned.count), why)
		}
		if err := live.write(&scanned); err != nil {
			return err
		}
		s = scanned
	}
	a.segments = append(a.segments, &s)
	a.head, a.hash = s.end(), s.last
	return nil
}

// openLast scans the last segment, which has no index file yet, and truncates a torn final event.
func (a *Archive) openLast(path string) error {
	live := newPostings()
	s, good, why := scan(path, live.add)
	if errors.Is(why, errTorn) || errors.Is(why, errChecksum) && isLastFrame(path, good) {
		if err := truncateSegment(path, good); err != nil {
			return err
		}
		s.size, why = good, nil
	}
	switch {
	case why != nil:
		return a.quarantine(path, s.first+uint64(s.count), why)
	case s.count == 0:
		return os.Remove(path) // the process crashed before writing the first event
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("archive: %w", err)
	}
	if err := a.sync(f); err != nil { // a killed process may have left unsynced events
		return errors.Join(fmt.Errorf("archive: %w", err), f.Close())
	}
	a.segments, a.file, a.live, a.synced = append(a.segments, &s), f, live, s.size
	a.head, a.hash = s.end(), s.last
	return nil
}

// isLastFrame reports whether the frame at the given offset is the last in its file. Only the last frame can be torn by a crash.
func isLastFrame(path string, at int64) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // only read
	info, err := f.Stat()
	var head [frameSize]byte
	if err != nil {
		return false
	}
	if _, err := f.ReadAt(head[:], at); err != nil {
		return true
	}
	length := int64(head[0])<<24 | int64(head[1])<<16 | int64(head[2])<<8 | int64(head[3])
	return at+frameSize+length >= info.Size()
}

// truncateSegment truncates a segment file to size bytes and syncs it.
func truncateSegment(path string, size int64) error {
	if size < int64(headerSize) {
		return os.Truncate(path, 0) // the file is now empty, and the caller deletes it
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("archive: %w", err)
	}
	return errors.Join(f.Truncate(size), f.Sync(), f.Close())
}

// quarantine renames a corrupt file, so that its events are fetched again and the file can still be examined.
func (a *Archive) quarantine(path string, seq uint64, why error) error {
	aside := path + ".damaged"
	if err := os.Rename(path, aside); err != nil {
		return fmt.Errorf("archive: %w", err)
	}
	a.Damaged = append(a.Damaged, fmt.Sprintf("event %d in %s: %v; the file is kept as %s", seq, path, why, aside))
	return nil
}

// Size returns the bytes of all events, without their indexes.
func (a *Archive) Size() (bytes int64) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	for _, s := range a.segments {
		bytes += s.size
	}
	return bytes
}

// Head returns the sequence number and hash of the newest event, or 0 and an all-zero hash for an empty archive.
func (a *Archive) Head() (seq uint64, hash string) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.head, a.hash
}

// Append writes events that continue the hash chain. They are not durable until Sync. On error, the events before the failing one are kept.
func (a *Archive) Append(events []model.Written) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	size := 0
	for i := 0; i < len(events) && size < writeBatchBytes; i++ {
		size += frameCapacity(&events[i])
	}
	frames := make([]byte, 0, size)
	var ends []int
	for len(events) > 0 {
		if err := a.prepareAppend(&events[0]); err != nil {
			return err
		}
		frames, ends = a.encodeBatch(frames[:0], ends[:0], events)
		if err := a.writeBatch(events[:len(ends)], frames, ends); err != nil {
			return err
		}
		events = events[len(ends):]
	}
	return nil
}

// prepareAppend checks that an event continues the chain, and ensures that there is an active segment with space for it.
func (a *Archive) prepareAppend(event *model.Written) error {
	if a.closed {
		return ErrClosed
	}
	if event.Seq != a.head+1 {
		return fmt.Errorf("archive: event %d does not follow event %d", event.Seq, a.head)
	}
	if err := model.VerifyAudit(a.hash, []model.Audit{event.Audit}); err != nil {
		return fmt.Errorf("archive: %w", err)
	}
	if a.file != nil && a.last().full() {
		if err := a.seal(); err != nil {
			return err
		}
	}
	if a.file == nil {
		return a.createSegment(event.Seq)
	}
	return nil
}

// encodeBatch encodes the leading events that are consecutive and fit in the active segment, so that one system call writes them all. It
// appends their frames to frames and the end offset of each to ends.
func (a *Archive) encodeBatch(frames []byte, ends []int, events []model.Written) ([]byte, []int) {
	then := *a.last()
	began := then.size
	for i := range events {
		event := &events[i]
		if i > 0 && (then.full() || len(frames) >= writeBatchBytes || event.Seq != events[i-1].Seq+1 ||
			model.VerifyAudit(events[i-1].Hash, []model.Audit{event.Audit}) != nil) {
			break // the next prepareAppend reports an invalid event
		}
		frames = appendFrame(frames, event)
		ends = append(ends, len(frames))
		then.size, then.count = began+int64(len(frames)), then.count+1
	}
	return frames, ends
}

// writeBatch appends encoded events to the active segment and indexes them. ends holds each event's end offset in frames.
func (a *Archive) writeBatch(events []model.Written, frames []byte, ends []int) error {
	s := a.last()
	if _, err := a.file.Write(frames); err != nil {
		return errors.Join(fmt.Errorf("archive: %w", err), a.file.Truncate(s.size)) // remove a partial write
	}
	if s.count == 0 {
		s.from = events[0].At
	}
	at := s.size
	for i := range events {
		a.live.add(s.size, events[i])
		s.size = at + int64(ends[i])
	}
	newest := &events[len(events)-1]
	s.count, s.last, s.until = s.count+len(events), newest.Hash, newest.At
	a.head, a.hash = newest.Seq, newest.Hash
	a.unsynced += len(events)
	return nil
}

func (a *Archive) last() *segment {
	if len(a.segments) == 0 {
		return nil
	}
	return a.segments[len(a.segments)-1]
}

// Skip leaves a gap for events that no server has. The next appended event must follow seq, which has the given hash.
func (a *Archive) Skip(seq uint64, hash string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return ErrClosed
	}
	if seq <= a.head {
		return fmt.Errorf("archive: event %d already exists", seq)
	}
	if a.file != nil {
		if err := a.seal(); err != nil {
			return err
		}
	}
	a.head, a.hash = seq, hash
	return nil
}

// createSegment starts the next segment file. Its header continues the hash chain.
func (a *Archive) createSegment(first uint64) error {
	head, err := header(first, a.hash)
	if err != nil {
		return err
	}
	path := segmentPath(a.dir, first)
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("archive: %w", err)
	}
	if _, err := f.Write(head); err != nil {
		return errors.Join(fmt.Errorf("archive: %w", err), f.Close(), os.Remove(path))
	}
	a.file, a.live, a.synced, a.syncFailed = f, newPostings(), 0, false
	a.segments = append(a.segments, &segment{path: path, first: first, size: int64(headerSize), previous: a.hash, last: a.hash})
	return atomicfile.SyncDir(a.dir)
}

// seal syncs and closes the active segment and writes its index file.
func (a *Archive) seal() error {
	if err := a.syncLocked(); err != nil {
		return err
	}
	err := a.file.Close()
	a.file = nil
	if err != nil {
		return fmt.Errorf("archive: %w", err)
	}
	live := a.live
	a.live = nil
	return live.write(a.last())
}

// Sync makes the appended events durable.
func (a *Archive) Sync() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.file == nil || a.unsynced == 0 {
		return nil
	}
	return a.syncLocked()
}

// syncLocked syncs the active segment. Linux reports a failed fsync only once and then treats the lost pages as clean, so after a failure
// everything since the last successful sync is rewritten.
func (a *Archive) syncLocked() error {
	if a.syncFailed {
		if err := a.rewriteUnsynced(); err != nil {
			return fmt.Errorf("archive: rewrite events after a failed sync: %w", err)
		}
	}
	err := a.sync(a.file)
	a.syncFailed = err != nil
	if a.syncFailed {
		return fmt.Errorf("archive: %w", err)
	}
	a.unsynced, a.synced = 0, a.last().size
	return nil
}

// rewriteUnsynced rewrites the unsynced end of the active segment. If the data cannot be read back intact, the archive is reloaded with its
// complete events, and the caller must append the rest again.
func (a *Archive) rewriteUnsynced() error {
	path, size := a.last().path, a.last().size
	all, err := os.ReadFile(path)
	if err == nil {
		err = a.file.Truncate(a.synced)
	}
	if err == nil {
		_, err = a.file.Write(all[min(a.synced, int64(len(all))):])
	}
	if err == nil {
		var good int64
		if _, good, err = scan(path, func(int64, model.Written) bool { return true }); err == nil && good == size {
			return nil
		}
	}
	file := a.file
	a.file, a.syncFailed = nil, false
	return errors.Join(err, file.Close(), a.load())
}

// Close syncs everything and closes the archive.
func (a *Archive) Close() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return nil
	}
	a.closed = true
	if a.file == nil {
		return nil
	}
	err := a.syncLocked()
	if a.file != nil {
		err = errors.Join(err, a.file.Close())
	}
	return err
}

func newReader(r io.Reader) *bufio.Reader { return bufio.NewReaderSize(r, 64<<10) }
