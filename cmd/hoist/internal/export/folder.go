package export

import (
	"context"
	"path/filepath"

	"github.com/hoistflags/hoist/internal/system/atomicfile"
)

// Folder is a Destination in the file system.
type Folder string

func (f Folder) String() string { return string(f) }

// Upload writes a hidden temporary file and renames it, so that readers never see a partial object.
func (f Folder) Upload(_ context.Context, name string, content []byte) error {
	path := filepath.Join(string(f), filepath.FromSlash(name))
	if err := atomicfile.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return err
	}
	return atomicfile.Write(path, content, atomicfile.Options{Mode: 0o640, TempName: "." + filepath.Base(path) + atomicfile.TempSuffix})
}
