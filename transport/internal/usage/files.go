package usage

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hoistflags/hoist/internal/system/sealed"
)

// files is where a Store keeps its data. Names are relative and separated by slashes. Implementations are safe for concurrent use.
type files interface {
	// list returns the sorted entries of a directory, or none if it does not exist.
	list(dir string) ([]string, error)
	// read returns fs.ErrNotExist for a missing file, and sealed.ErrDamaged for a corrupt one.
	read(name string) ([]byte, error)
	// write replaces a file atomically.
	write(name string, data []byte) error
	// remove deletes a file, or a directory with its contents.
	remove(name string) error
}

// diskFiles stores checksummed files under a directory.
type diskFiles string

func (d diskFiles) path(name string) string {
	return filepath.Join(string(d), filepath.FromSlash(name))
}

func (d diskFiles) list(dir string) (names []string, err error) {
	entries, err := os.ReadDir(d.path(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names, err
}

func (d diskFiles) read(name string) ([]byte, error) { return sealed.Read(d.path(name)) }

func (d diskFiles) write(name string, data []byte) error {
	// A data directory that was deleted must not be created again, or the next start would find it incomplete.
	if _, err := os.Stat(filepath.Dir(string(d))); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(d.path(name)), 0o700); err != nil {
		return err
	}
	return sealed.Write(d.path(name), func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

func (d diskFiles) remove(name string) error { return os.RemoveAll(d.path(name)) }

// memoryFiles holds the files of a server without a data directory.
type memoryFiles struct {
	mu   sync.Mutex
	data map[string][]byte
}

func (m *memoryFiles) list(dir string) (names []string, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name := range m.data {
		if dir == "" {
			first, _, _ := strings.Cut(name, "/")
			names = append(names, first)
		} else if path.Dir(name) == dir {
			names = append(names, path.Base(name))
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

func (m *memoryFiles) read(name string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if data, ok := m.data[name]; ok {
		return data, nil
	}
	return nil, fs.ErrNotExist
}

func (m *memoryFiles) write(name string, data []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.data[name] = data
	return nil
}

func (m *memoryFiles) remove(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.data, func(key string, _ []byte) bool { return key == name || path.Dir(key) == name })
	return nil
}
