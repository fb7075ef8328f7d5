package archive

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/atomicfile"
)

// TruncateAfter truncates the archive after seq, because a restore replaced the cluster's history from there. The removed events record
// real actions, so they are kept in *.parted files, whose names are returned.
func (a *Archive) TruncateAfter(seq uint64) (aside []string, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.closed:
		return nil, ErrClosed
	case seq >= a.head:
		return nil, nil
	}
	if a.file != nil {
		if err := a.seal(); err != nil {
			return nil, err
		}
	}
	// Process the newest segment first, so that the remaining events are contiguous after a crash.
	for i := len(a.segments) - 1; i >= 0 && a.segments[i].end() > seq; i-- {
		name, err := a.splitSegment(a.segments[i], seq)
		if err != nil {
			return aside, err
		}
		aside = append(aside, name)
	}
	if seq < a.checkpoint.Row.Seq {
		path := filepath.Join(a.dir, checkpointFile)
		name, err := unusedPath(path + ".parted")
		if err == nil {
			err = os.Rename(path, name)
		}
		if err != nil {
			return aside, errors.Join(err, a.load())
		}
		aside = append(aside, name)
	}
	return aside, errors.Join(atomicfile.SyncDir(a.dir), a.load())
}

// splitSegment preserves a segment as a *.parted file and keeps only the events up to seq in the archive.
func (a *Archive) splitSegment(s *segment, seq uint64) (string, error) {
	aside, err := unusedPath(s.path + ".parted")
	if err != nil {
		return "", err
	}
	if err := os.Remove(s.indexPath()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", fmt.Errorf("archive: %w", err)
	}
	if s.first > seq {
		return aside, os.Rename(s.path, aside)
	}
	if err := copyFile(s.path, aside); err != nil {
		return "", fmt.Errorf("archive: %w", err)
	}
	_, end, err := scan(s.path, func(_ int64, event model.Written) bool { return event.Seq <= seq })
	if err != nil {
		return "", wrapEventError(s.path, seq, err)
	}
	return aside, truncateSegment(s.path, end)
}

// unusedPath returns path if it does not exist, and otherwise path with the first unused numeric suffix.
func unusedPath(path string) (string, error) {
	name := path
	for n := 2; ; n++ {
		_, err := os.Lstat(name)
		if errors.Is(err, os.ErrNotExist) {
			return name, nil
		}
		if err != nil {
			return "", fmt.Errorf("archive: %w", err)
		}
		name = fmt.Sprintf("%s-%d", path, n)
	}
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close() //nolint:errcheck // only read
	return writeStream(to, in)
}
