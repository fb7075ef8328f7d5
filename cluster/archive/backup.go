package archive

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"

	"github.com/hoistflags/hoist/internal/system/atomicfile"
)

// Export writes the checkpoint and the events up to head to w, as files below folder. The files are copied without verification, so Verify
// reports the same findings for the copy as for the original. Concurrent appends are allowed.
func (a *Archive) Export(w *tar.Writer, folder string, head uint64) error {
	a.exporting.RLock()
	defer a.exporting.RUnlock()
	parts, err := a.partsUpTo(head)
	if err != nil {
		return err
	}
	for _, p := range parts {
		f, err := os.Open(p.path)
		if err != nil {
			return fmt.Errorf("archive: %w", err)
		}
		if err = w.WriteHeader(&tar.Header{Name: folder + "/" + filepath.Base(p.path), Mode: 0o600, Size: p.size}); err == nil {
			_, err = io.CopyN(w, f, p.size)
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return fmt.Errorf("archive: copy %s: %w", p.path, err)
		}
	}
	return nil
}

// filePart is the first size bytes of a file.
type filePart struct {
	path string
	size int64
}

func (a *Archive) partsUpTo(head uint64) (parts []filePart, err error) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	if a.closed {
		return nil, ErrClosed
	}
	if size := len(a.checkpoint.Encoded); size > 0 {
		parts = append(parts, filePart{filepath.Join(a.dir, checkpointFile), int64(size)})
	}
	for _, s := range a.segments {
		if s.count == 0 || s.first > head {
			continue
		}
		size := s.size
		if s.end() > head {
			if size, err = a.offsetOf(s, int(head+1-s.first)); err != nil {
				return nil, wrapEventError(s.path, head+1, err)
			}
		}
		parts = append(parts, filePart{s.path, size})
	}
	return parts, nil
}

var exportedName = regexp.MustCompile(`^(\d{20}\.rows|` + checkpointFile + `)$`)

// ImportFile stores one file of an Export in dir, which must not belong to an open archive.
func ImportFile(dir, name string, content io.Reader) error {
	if !exportedName.MatchString(name) {
		return fmt.Errorf("archive: unexpected file %q", name)
	}
	if err := atomicfile.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return writeStream(filepath.Join(dir, name), content)
}

func writeStream(path string, content io.Reader) error {
	return atomicfile.WriteFunc(path, atomicfile.Options{}, func(f *os.File) error {
		_, err := io.Copy(f, content)
		return err
	})
}

// Covers reports whether a holds every event of other, with the same hash chain.
func (a *Archive) Covers(other *Archive) (bool, error) {
	seq, hash := other.Head()
	if seq == 0 {
		return true, nil
	}
	events, err := a.AuditEvents(seq-1, 1, 1)
	if err != nil || len(events) == 0 || events[0].Hash != hash {
		return false, err
	}
	next := other.Checkpoint().Row.Seq + 1
	a.mu.RLock()
	defer a.mu.RUnlock()
	for _, s := range a.segments {
		if s.first <= next {
			next = max(next, s.end()+1)
		}
	}
	return next > seq, nil
}

// Replace swaps the archive's folder for dir, and returns where the previous folder is kept. If the process crashes before dir
// is in place, dir still exists and Replace can be repeated.
func (a *Archive) Replace(dir string) (aside string, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return "", ErrClosed
	}
	if aside, err = unusedPath(a.dir + ".parted"); err != nil {
		return "", err
	}
	if a.file != nil {
		if err := errors.Join(a.syncLocked(), a.file.Close()); err != nil {
			return "", errors.Join(err, a.load())
		}
	}
	if err = os.Rename(a.dir, aside); err == nil {
		if err = os.Rename(dir, a.dir); err != nil {
			err = errors.Join(err, os.Rename(aside, a.dir))
		} else if inside := filepath.Join(a.dir, "previous.parted"); os.Rename(aside, inside) == nil {
			aside = inside // Part also keeps its files in the archive directory
		}
	}
	return aside, errors.Join(err, atomicfile.SyncDir(filepath.Dir(a.dir)), a.load())
}
