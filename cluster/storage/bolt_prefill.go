package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

const (
	// prefillMargin is the unused space at the end of the bolt file below which it is extended, to twice that.
	prefillMargin = 256 << 10
	// maxPrefill limits the time that one append spends on extending the file.
	maxPrefill = 4 << 20
	// entryOverhead is about the size of a stored entry without its data.
	entryOverhead = 128
)

// prefilledLog extends the bolt file with zeros before bbolt needs the space. bbolt would extend it with a hole, and syncing a page in a
// hole takes twice as long, because the file system must also allocate a block. fallocate has the same cost.
//
// The zeros are written with O_APPEND, so they cannot overwrite a page, even during another transaction.
type prefilledLog struct {
	raft.LogStore
	file     *os.File
	pageSize int64
	// grown estimates the bytes added since the last check. Checking for each append would make syncs slower by a third, because querying
	// the file causes updates of its timestamps.
	grown atomic.Int64
}

// prefill returns log with prefilling, and a function that closes the additional file descriptor. Only Linux is known to benefit.
func prefill(log raft.LogStore, path string) (_ raft.LogStore, closeFile func() error, err error) {
	if runtime.GOOS != "linux" {
		return log, func() error { return nil }, nil
	}
	file, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND, 0)
	if err != nil {
		return nil, nil, err
	}
	pages := pageChecker{file: file}
	if _, err := pages.readMeta(); err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	s := &prefilledLog{LogStore: log, file: file, pageSize: int64(pages.size)}
	s.grown.Store(prefillMargin) // check at the first append
	return s, file.Close, nil
}

func (p *prefilledLog) StoreLog(log *raft.Log) error { return p.StoreLogs([]*raft.Log{log}) }

func (p *prefilledLog) StoreLogs(logs []*raft.Log) error {
	needed := p.pageSize
	for _, l := range logs {
		needed += 2 * int64(entryOverhead+len(l.Data)) // bbolt fills half of each page
	}
	if p.grown.Add(needed) >= prefillMargin/2 {
		p.grown.Store(0)
		if err := p.extend(needed); err != nil && !IsFull(err) { // on a full disk, the entries may still fit into free pages
			return fmt.Errorf("extend raft.db: %w", err)
		}
	}
	return p.LogStore.StoreLogs(logs)
}

// extend makes the file long enough for the given number of further bytes and the margin.
func (p *prefilledLog) extend(needed int64) error {
	used, err := p.usedBytes()
	if err != nil {
		return err
	}
	info, err := p.file.Stat()
	if err != nil {
		return err
	}
	missing := used + needed + prefillMargin - info.Size()
	if missing <= 0 {
		return nil
	}
	// Larger writes would create large folios in the page cache, which are then written back in full for each changed page.
	page := make([]byte, p.pageSize)
	for range min(missing+prefillMargin, maxPrefill) / p.pageSize {
		if _, err := p.file.Write(page); err != nil {
			return err
		}
	}
	return p.file.Sync()
}

// usedBytes returns the high-water mark of the file. A concurrent transaction can make it outdated, which only delays the extension.
func (p *prefilledLog) usedBytes() (used int64, err error) {
	var end [8]byte
	for meta := range int64(2) {
		if _, err := p.file.ReadAt(end[:], meta*p.pageSize+pageHeader+metaEndOffset); err != nil {
			return 0, err
		}
		used = max(used, int64(binary.NativeEndian.Uint64(end[:]))*p.pageSize)
	}
	return used, nil
}
