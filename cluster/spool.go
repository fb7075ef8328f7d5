package cluster

import (
	"bytes"
	"errors"
	"io"
	"os"
)

// spool holds a backup or a compressed state while it is written, checked and transferred. They can be as large as the state, so they are
// kept in a temporary file.
type spool interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
}

// newSpool returns a spool in the data directory. It uses memory if there is no such directory or if its disk is full, because a backup
// must still succeed then, and must leave the remaining space to kills.
func (n *Node) newSpool() spool {
	if n.cfg.DataDir == "" || n.diskMonitor.full.Load() {
		return &memorySpool{}
	}
	f, err := os.CreateTemp(n.cfg.DataDir, "spool-*")
	if err != nil {
		n.log.Warn("cannot create a temporary file, so the backup is kept in memory", "error", err)
		return &memorySpool{}
	}
	// A crash leaves nothing behind, except on Windows, which cannot remove an open file.
	return fileSpool{File: f, isRemoved: os.Remove(f.Name()) == nil}
}

type fileSpool struct {
	*os.File
	isRemoved bool
}

func (s fileSpool) Close() error {
	if s.isRemoved {
		return s.File.Close()
	}
	return errors.Join(s.File.Close(), os.Remove(s.Name()))
}

type memorySpool struct{ data []byte }

func (s *memorySpool) ReadAt(p []byte, offset int64) (int, error) {
	return bytes.NewReader(s.data).ReadAt(p, offset)
}

func (s *memorySpool) WriteAt(p []byte, offset int64) (int, error) {
	s.data = append(s.data, make([]byte, max(int(offset)+len(p)-len(s.data), 0))...)
	return copy(s.data[offset:], p), nil
}

func (*memorySpool) Close() error { return nil }

// writeSection returns the part of a spool, from an offset on, that write has filled.
func writeSection(s spool, offset int64, write func(io.Writer) error) (*io.SectionReader, error) {
	w := io.NewOffsetWriter(s, offset)
	if err := write(w); err != nil {
		return nil, err
	}
	size, err := w.Seek(0, io.SeekCurrent)
	return io.NewSectionReader(s, offset, size), err
}

// fromStart returns an independent reader of the whole section.
func fromStart(r *io.SectionReader) *io.SectionReader { return io.NewSectionReader(r, 0, r.Size()) }
