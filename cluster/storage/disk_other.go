//go:build !unix

package storage

import "errors"

// newDiskSpace returns nil, because free space is not monitored on this platform.
func newDiskSpace(Directory) DiskSpace { return nil }

// Space returns [errors.ErrUnsupported].
func (Directory) Space() (free, size uint64, err error) { return 0, 0, errors.ErrUnsupported }
