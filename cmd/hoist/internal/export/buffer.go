package export

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/internal/system/atomicfile"
)

// maxSegmentBytes bounds the memory of an upload, which holds one compressed segment.
const maxSegmentBytes = 32 << 20

const segmentTimeLayout = "20060102T150405Z"

// segmentName matches the file of a segment: its creation time, a random suffix, and its table.
var segmentName = regexp.MustCompile(`^(\d{8}T\d{6}Z)-(\w+)\.(\w+)\.jsonl$`)

var errBufferFull = errors.New("the export buffer is full")

// segment is a file of JSON lines that belong to one table and one hour. Once sealed, it is immutable and becomes one object.
type segment struct {
	path      string
	table, id string
	created   time.Time
	size      int64
	file      *os.File // nil once sealed
}

// buffer holds segments on the local disk until they are uploaded. It is safe for concurrent use.
type buffer struct {
	dir   string
	limit int64
	size  atomic.Int64

	mu     sync.Mutex
	open   map[string]*segment // by table
	sealed []*segment          // oldest first
}

// openBuffer treats the files of earlier runs as sealed.
func openBuffer(dir string, limit int64) (*buffer, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	b := &buffer{dir: dir, limit: limit, open: map[string]*segment{}}
	for _, entry := range entries {
		parts := segmentName.FindStringSubmatch(entry.Name())
		if parts == nil {
			continue
		}
		created, timeErr := time.Parse(segmentTimeLayout, parts[1])
		info, err := entry.Info()
		if err := errors.Join(timeErr, err); err != nil {
			return nil, fmt.Errorf("%s: %w", entry.Name(), err)
		}
		b.sealed = append(b.sealed, &segment{
			path:    filepath.Join(dir, entry.Name()),
			table:   parts[3],
			id:      parts[2],
			created: created,
			size:    info.Size(),
		})
		b.size.Add(info.Size())
	}
	return b, nil
}

// append writes complete lines to the table's segment for the hour of received.
func (b *buffer) append(table string, received time.Time, lines []byte) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.size.Load()+int64(len(lines)) > b.limit {
		return errBufferFull
	}
	s := b.open[table]
	if s != nil && (s.size >= maxSegmentBytes || !s.created.Truncate(time.Hour).Equal(received.Truncate(time.Hour))) {
		if err := b.seal(s); err != nil {
			return err
		}
		s = nil
	}
	if s == nil {
		s = &segment{table: table, id: rand.Text(), created: received.UTC()}
		s.path = filepath.Join(b.dir, fmt.Sprintf("%s-%s.%s.jsonl", s.created.Format(segmentTimeLayout), s.id, table))
		var err error
		s.file, err = os.OpenFile(s.path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		b.open[table] = s
	}
	n, err := s.file.Write(lines)
	s.size += int64(n)
	b.size.Add(int64(n))
	if err != nil && n > 0 {
		return errors.Join(err, b.seal(s)) // a later line must not continue the torn one
	}
	return err
}

// seal closes a segment and queues it for upload. The caller holds b.mu.
func (b *buffer) seal(s *segment) error {
	err := errors.Join(s.file.Sync(), s.file.Close())
	s.file = nil
	delete(b.open, s.table)
	b.sealed = append(b.sealed, s)
	return err
}

func (b *buffer) sealAll() (err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, table := range slices.Sorted(maps.Keys(b.open)) {
		err = errors.Join(err, b.seal(b.open[table]))
	}
	return err
}

// sync flushes the open segments to disk without blocking append.
func (b *buffer) sync() error {
	var files []*os.File
	b.mu.Lock()
	for _, s := range b.open {
		files = append(files, s.file)
	}
	b.mu.Unlock()
	if len(files) == 0 {
		return nil
	}
	for _, f := range files {
		if err := f.Sync(); err != nil && !errors.Is(err, os.ErrClosed) {
			return err
		}
	}
	return atomicfile.SyncDir(b.dir)
}

func (b *buffer) sealedSegments() []*segment {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.sealed)
}

// remove deletes a sealed segment.
func (b *buffer) remove(s *segment) error {
	if err := os.Remove(s.path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sealed = slices.DeleteFunc(b.sealed, func(other *segment) bool { return other == s })
	b.size.Add(-s.size)
	return nil
}

// objectName is the same for every attempt, so that a repeated upload replaces the object.
func (s *segment) objectName() string {
	return fmt.Sprintf("%s/date=%s/hour=%02d/%s-%s.jsonl.gz", s.table, s.created.Format(time.DateOnly),
		s.created.Hour(), s.created.Format(segmentTimeLayout), s.id)
}

// compress returns the gzipped content. It leaves out the lines that a crash has damaged, because a warehouse would reject the whole file.
// A file that was deleted counts as one damaged line.
func (s *segment) compress() (content []byte, rows, damaged int, err error) {
	f, err := os.Open(s.path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, 0, 1, nil
	}
	if err != nil {
		return nil, 0, 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	var out bytes.Buffer
	zipped, lines := gzip.NewWriter(&out), bufio.NewReader(f)
	for {
		line, err := lines.ReadBytes('\n')
		switch {
		case err != nil && !errors.Is(err, io.EOF):
			return nil, 0, 0, err
		case len(line) == 0:
			err = zipped.Close()
			return out.Bytes(), rows, damaged, err
		case err != nil || !json.Valid(line):
			damaged++
		default:
			rows++
			if _, err := zipped.Write(line); err != nil {
				return nil, 0, 0, err
			}
		}
	}
}
