package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// openedFiles records the identity of the opened files and directories, to detect their deletion. A deleted file that is still open accepts
// writes, but they are lost when the process exits.
type openedFiles []openedFile

type openedFile struct {
	path string
	info os.FileInfo
}

// statFiles records those of the named paths that exist in dir.
func statFiles(dir string, names ...string) (openedFiles, error) {
	var h openedFiles
	for _, name := range names {
		path := filepath.Join(dir, name)
		info, err := os.Stat(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return h, fmt.Errorf("data directory: %w", err)
		}
		h = append(h, openedFile{path, info})
	}
	return h, nil
}

// check returns an error if a recorded path was deleted or replaced. Other stat errors are ignored.
func (o openedFiles) check() error {
	for _, f := range o {
		switch now, err := os.Stat(f.path); {
		case errors.Is(err, fs.ErrNotExist):
			return fmt.Errorf("%s was deleted while this server ran", f.path)
		case err == nil && !os.SameFile(f.info, now):
			return fmt.Errorf("%s was replaced while this server ran", f.path)
		}
	}
	return nil
}
