package archive

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// The format of a segment file. Numbers are big endian.
//
//	header      magic, first sequence number (8 bytes), hash of the previous event (32 bytes)
//	each event  length (4 bytes), CRC-32C (4 bytes), and the event as encoded by model.Written
const (
	magic      = "HOISTAU1"
	headerSize = len(magic) + 8 + 32
	frameSize  = 8        // length and checksum before each event
	maxFrame   = 64 << 20 // a greater length is treated as corruption
)

// A segment is sealed when it reaches either limit.
const (
	maxSegmentEvents = 16_384
	maxSegmentBytes  = 64 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// segment is the in-memory metadata of one segment file.
type segment struct {
	path        string
	first       uint64 // sequence number of the first event
	count       int    // number of events
	size        int64  // bytes up to the end of the last event
	previous    string // hex hash of the event before the first
	last        string // hex hash of the last event
	from, until int64  // leader timestamps of the first and last event
	checked     bool   // its index was verified; guarded by Archive.indexes
}

func (s *segment) full() bool { return s.count >= maxSegmentEvents || s.size >= maxSegmentBytes }

func (s *segment) end() uint64 { return s.first + uint64(s.count) - 1 }

func segmentPath(dir string, first uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%020d.rows", first))
}

func (s *segment) indexPath() string { return strings.TrimSuffix(s.path, ".rows") + ".index" }

func header(first uint64, previous string) ([]byte, error) {
	hash, err := hex.DecodeString(previous)
	if err != nil || len(hash) != 32 {
		return nil, fmt.Errorf("archive: invalid event hash %q: expected 64 hex digits", previous)
	}
	return append(binary.BigEndian.AppendUint64([]byte(magic), first), hash...), nil
}

// frameCapacity estimates the size of an event on disk.
func frameCapacity(event *model.Written) int { return frameSize + 512 + len(event.Record) }

// appendFrame appends the on-disk encoding of one event to b.
func appendFrame(b []byte, event *model.Written) []byte {
	at := len(b)
	b = event.Encode(append(slices.Grow(b, frameCapacity(event)), make([]byte, frameSize)...))
	head, body := b[at:at+frameSize], b[at+frameSize:]
	binary.BigEndian.PutUint32(head, uint32(len(body)))
	binary.BigEndian.PutUint32(head[4:], crc32.Checksum(body, castagnoli))
	return b
}

// errTorn means that a file ends in the middle of an event, as after a crash.
var errTorn = errors.New("the file ends in the middle of an event")

// scan calls row for each event of a segment file until it returns false. good is the end offset of the last intact event that was
// accepted.
func scan(path string, event func(at int64, w model.Written) bool) (s segment, good int64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return s, 0, err
	}
	defer f.Close() //nolint:errcheck // only read
	s = segment{path: path}
	in := newReader(f)
	head := make([]byte, headerSize)
	if _, err := io.ReadFull(in, head); err != nil {
		return s, 0, errTorn
	}
	if string(head[:len(magic)]) != magic {
		return s, 0, errors.New("invalid header: expected an archive segment")
	}
	s.first, s.previous = binary.BigEndian.Uint64(head[len(magic):]), hex.EncodeToString(head[len(magic)+8:])
	s.last, good = s.previous, int64(headerSize)
	for {
		w, size, err := readEvent(in)
		if errors.Is(err, io.EOF) {
			s.size = good
			return s, good, nil
		}
		if err != nil {
			return s, good, err
		}
		if want := s.first + uint64(s.count); w.Seq != want {
			return s, good, fmt.Errorf("found event %d where event %d was expected", w.Seq, want)
		}
		if s.count == 0 {
			s.from = w.At
		}
		s.count, s.last, s.until = s.count+1, w.Hash, w.At
		if !event(good, w) {
			return s, good, nil
		}
		good += size
	}
}

// readEvent reads the next event. It returns io.EOF at the end of the input, and errTorn if the input ends mid-event.
func readEvent(in io.Reader) (w model.Written, size int64, err error) {
	var head [frameSize]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		if errors.Is(err, io.EOF) {
			return w, 0, io.EOF
		}
		return w, 0, errTorn
	}
	length := binary.BigEndian.Uint32(head[:])
	if length > maxFrame {
		return w, 0, fmt.Errorf("invalid event length of %d bytes", length)
	}
	body := make([]byte, length)
	if _, err := io.ReadFull(in, body); err != nil {
		return w, 0, errTorn
	}
	if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(head[4:]) {
		return w, 0, errChecksum
	}
	w, err = model.DecodeWritten(body)
	return w, frameSize + int64(length), err
}

var errChecksum = errors.New("the checksum of an event does not match")

// wrapEventError adds the file and the sequence number to an error.
func wrapEventError(path string, seq uint64, err error) error {
	return fmt.Errorf("archive: event %d in %s: %w", seq, path, err)
}
