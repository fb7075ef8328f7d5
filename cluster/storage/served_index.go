package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
)

const markFile = "applied.mark"

// ServedIndex records the index of the entries that are about to be served, by overwriting a 12-byte file before each batch is applied. The
// file is not synced, but the page cache survives a killed process, so a restarted node serves at least what it served before. Progress,
// which is synced once a second, bounds the loss in a power failure.
type ServedIndex struct {
	file    *os.File
	highest uint64                // the index in the file; only Note uses it
	failure atomic.Pointer[error] // error of the last write
}

// openServedIndex opens or creates the file. The index is 0 if the file holds no valid record.
func openServedIndex(dir string) (m *ServedIndex, index uint64, err error) {
	path := filepath.Join(dir, markFile)
	data, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, 0, fmt.Errorf("read %s: %w", markFile, err)
	}
	if len(data) == 12 && crc32.ChecksumIEEE(data[:8]) == binary.LittleEndian.Uint32(data[8:]) {
		index = binary.LittleEndian.Uint64(data)
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, 0, fmt.Errorf("open %s: %w", markFile, err)
	}
	return &ServedIndex{file: f, highest: index}, index, nil
}

// Note writes index if it is the highest so far. It must be called from a single goroutine. Err returns any write error.
func (i *ServedIndex) Note(index uint64) {
	if i == nil || index <= i.highest {
		return
	}
	i.highest = index
	var b [12]byte
	binary.LittleEndian.PutUint64(b[:], index)
	binary.LittleEndian.PutUint32(b[8:], crc32.ChecksumIEEE(b[:8]))
	if _, err := i.file.WriteAt(b[:], 0); err != nil {
		err = fmt.Errorf("write %s: %w", markFile, err)
		i.failure.Store(&err)
		return
	}
	if i.failure.Load() != nil {
		i.failure.Store(nil)
	}
}

// Err returns the error of the last write.
func (i *ServedIndex) Err() error {
	if i == nil {
		return nil
	}
	if failure := i.failure.Load(); failure != nil {
		return *failure
	}
	return nil
}

// Close closes the file.
func (i *ServedIndex) Close() error { return i.file.Close() }
