// Package atomicfile replaces files so that a reader, also after a crash or a power loss, finds either the old content or all of the new
// content. It writes a temporary file in the same directory, syncs it, renames it and syncs the directory.
package atomicfile

import (
	"cmp"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
)

// TempSuffix is appended to a file's name to get the default name of its temporary file.
const TempSuffix = ".tmp"

// Options configures a write. The zero value is valid.
type Options struct {
	// Mode holds the permissions of the new file, before the umask. Default: 0600.
	Mode fs.FileMode

	// TempName is the name of the temporary file, without a directory. Its last "*" is replaced with a random number, which is required if
	// the file can have concurrent writers. The default is the file's name with TempSuffix, so the next write reuses what a crash left.
	TempName string

	// Verify, if set, checks the synced temporary file. If it returns an error, the file is not replaced.
	Verify func(tempPath string) error
}

// Write replaces or creates the file at path with data. See WriteFunc for its errors.
func Write(path string, data []byte, opts Options) error {
	return WriteFunc(path, opts, func(f *os.File) error {
		_, err := f.Write(data)
		return err
	})
}

// WriteFunc replaces or creates the file at path with what fill writes. fill must not close the file. After an error no temporary file
// remains, and path is unchanged unless only the sync of the directory failed.
func WriteFunc(path string, opts Options, fill func(*os.File) error) error {
	f, err := createTemp(path, opts)
	if err != nil {
		return err
	}
	if err = fill(f); err == nil {
		err = f.Sync() // or a power loss could leave the name pointing to an empty file
	}
	if err = errors.Join(err, f.Close()); err == nil && opts.Verify != nil {
		err = opts.Verify(f.Name())
	}
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // the original error is the one to report
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// createTemp creates the temporary file in the directory of path, because a rename cannot cross file systems.
func createTemp(path string, opts Options) (*os.File, error) {
	name, flag := cmp.Or(opts.TempName, filepath.Base(path)+TempSuffix), os.O_TRUNC
	if i := strings.LastIndex(opts.TempName, "*"); i >= 0 {
		name, flag = name[:i]+strconv.FormatUint(rand.Uint64(), 10)+name[i+1:], os.O_EXCL
	}
	return os.OpenFile(filepath.Join(filepath.Dir(path), name), os.O_WRONLY|os.O_CREATE|flag, cmp.Or(opts.Mode, 0o600))
}

// SyncDir makes the creation, renaming and removal of files in dir durable. It does nothing where that is impossible: on Windows, on file
// systems that cannot sync a directory, and in a directory that the process may write but not read.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	d, err := os.Open(dir)
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	if err != nil {
		return err
	}
	if err = d.Sync(); errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		err = nil
	}
	return errors.Join(err, d.Close())
}

// MkdirAll is like os.MkdirAll, and also syncs the parent of each directory that it creates. Otherwise a power loss could remove the
// directory together with its synced files.
func MkdirAll(dir string, mode fs.FileMode) error {
	var parents []string
	for missing := filepath.Clean(dir); missing != filepath.Dir(missing); missing = filepath.Dir(missing) {
		if _, err := os.Stat(missing); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		parents = append(parents, filepath.Dir(missing))
	}
	if err := os.MkdirAll(dir, mode); err != nil {
		return err
	}
	for _, parent := range parents {
		if err := SyncDir(parent); err != nil {
			return err
		}
	}
	return nil
}
