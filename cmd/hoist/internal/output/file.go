package output

import (
	"os"
	"path/filepath"

	"github.com/hoistflags/hoist/internal/system/atomicfile"
)

// WriteFile writes to a path that the user named. It replaces only a regular file, and does so atomically. It follows a symbolic link,
// and writes into a pipe or a device. options.Mode is required.
func WriteFile(path string, data []byte, options atomicfile.Options) error {
	if target, err := filepath.EvalSymlinks(path); err == nil { // it fails for a new file, and for a link to one or to an unnamed pipe
		path = target
	}
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
		return os.WriteFile(path, data, options.Mode)
	}
	return atomicfile.Write(path, data, options)
}
