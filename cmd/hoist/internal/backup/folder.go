package backup

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/hoistflags/hoist/internal/system/atomicfile"
)

// folder stores backups in a local directory.
type folder struct {
	dir    string
	logger *slog.Logger
}

// Folder returns a store in a local directory, which the first backup creates.
func Folder(dir string, logger *slog.Logger) Store { return folder{dir, logger} }

func (f folder) String() string { return f.dir }

func (folder) Setting() string { return "backup_dir" }

func (f folder) Names(context.Context) (names []string, err error) {
	entries, err := os.ReadDir(f.dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

// Put writes a temporary file, reads it back, and renames it only if verify succeeds, so an incomplete file never has a backup's name.
func (f folder) Put(_ context.Context, name string, file *io.SectionReader, verify func(back io.Reader) error) error {
	if err := atomicfile.MkdirAll(f.dir, 0o700); err != nil {
		return err
	}
	options := atomicfile.Options{
		Mode: 0o600, // the file contains token hashes
		Verify: func(tempPath string) error {
			back, err := os.Open(tempPath)
			if err != nil {
				return err
			}
			return errors.Join(verify(back), back.Close())
		},
	}
	return atomicfile.WriteFunc(filepath.Join(f.dir, name), options, func(to *os.File) error {
		_, err := io.Copy(to, file)
		return err
	})
}

func (f folder) Remove(_ context.Context, name string) error {
	return os.Remove(filepath.Join(f.dir, name))
}

// Clean removes temporary files left by a process that exited while writing.
func (f folder) Clean(backup func(name string) bool) {
	entries, _ := os.ReadDir(f.dir) // Names reports this error
	for _, e := range entries {
		name, unverified := strings.CutSuffix(e.Name(), atomicfile.TempSuffix)
		if !unverified || !backup(name) {
			continue
		}
		if err := os.Remove(filepath.Join(f.dir, e.Name())); err != nil {
			f.logger.Warn("cannot remove an unfinished backup", "error", err)
		}
	}
}
