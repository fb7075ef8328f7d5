//go:build unix

package storage

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/hoistflags/hoist/internal/system/atomicfile"
)

const ballastFile = "ballast"

// newDiskSpace returns the DiskSpace for the disk that holds the data directory.
func newDiskSpace(d Directory) DiskSpace { return d }

// Space returns the available and total bytes of the file system.
func (d Directory) Space() (free, size uint64, err error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(string(d), &s); err != nil {
		return 0, 0, fmt.Errorf("free space of %s: %w", string(d), err)
	}
	block := uint64(s.Bsize)                                       //nolint:unconvert // its type differs between systems
	return uint64(s.Bavail) * block, uint64(s.Blocks) * block, nil //nolint:unconvert // the same
}

// Ballast returns the size of the ballast file, or 0 if there is none.
func (d Directory) Ballast() int64 {
	info, err := os.Stat(filepath.Join(string(d), ballastFile))
	if err != nil {
		return 0
	}
	return info.Size()
}

// SetBallast creates the ballast file with allocated blocks, because a sparse file would reserve nothing. A size of 0 deletes it.
func (d Directory) SetBallast(bytes int64) error {
	path := filepath.Join(string(d), ballastFile)
	if bytes == 0 {
		if err := os.Remove(path); err != nil && !os.IsNotExist(err) {
			return fmt.Errorf("delete the ballast: %w", err)
		}
		return nil
	}
	if err := atomicfile.WriteFunc(path, atomicfile.Options{}, func(f *os.File) error { return reserveSpace(f, bytes) }); err != nil {
		return fmt.Errorf("write the ballast: %w", err)
	}
	return nil
}
