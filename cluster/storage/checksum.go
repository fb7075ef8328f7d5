package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/hashicorp/raft"
)

// Everything in a data directory has a checksum, so that a single flipped bit is detected. Older releases ignore the checksums, and data
// that they wrote without one is accepted.

// ErrChecksum means that stored data was changed or is incomplete.
var ErrChecksum = errors.New("the checksum does not match the content")

// checksummedLog stores a checksum in the Extensions field of each log entry.
type checksummedLog struct{ raft.LogStore }

func (c checksummedLog) StoreLog(log *raft.Log) error { return c.StoreLogs([]*raft.Log{log}) }

func (c checksummedLog) StoreLogs(logs []*raft.Log) error {
	summed := make([]raft.Log, len(logs)) // copies, since raft still uses the originals
	all := make([]*raft.Log, len(logs))
	for i, l := range logs {
		summed[i] = *l
		summed[i].Extensions = binary.BigEndian.AppendUint32(slices.Clone(l.Extensions), entrySum(l))
		all[i] = &summed[i]
	}
	return c.LogStore.StoreLogs(all)
}

// GetLog reads an entry. It returns a CorruptError if the entry is corrupt.
func (c checksummedLog) GetLog(index uint64, log *raft.Log) error {
	err := CatchPanic("the log", func() error { return c.LogStore.GetLog(index, log) })
	if err == nil {
		err = checkEntry(index, log)
	}
	if err == nil || errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	return Corrupted("the log", fmt.Errorf("entry %d: %w", index, err))
}

// checkEntry checks an entry and removes its checksum.
func checkEntry(index uint64, log *raft.Log) error {
	if n := len(log.Extensions); n >= crc32.Size {
		sum := binary.BigEndian.Uint32(log.Extensions[n-crc32.Size:])
		log.Extensions = log.Extensions[:n-crc32.Size]
		if len(log.Extensions) == 0 {
			log.Extensions = nil
		}
		if sum != entrySum(log) {
			return ErrChecksum
		}
	}
	switch {
	case log.Index != index:
		return fmt.Errorf("it has index %d", log.Index)
	case log.Type > raft.LogConfiguration:
		return fmt.Errorf("unknown entry type %d", log.Type)
	case log.Type == raft.LogConfiguration: // raft panics if it cannot be decoded
		return CatchPanic("the list of servers", func() error { raft.DecodeConfiguration(log.Data); return nil })
	}
	return nil
}

func entrySum(l *raft.Log) uint32 {
	head := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(make([]byte, 0, 17), l.Index), l.Term)
	sum := checksum(append(head, byte(l.Type)))
	return crc32.Update(crc32.Update(sum, castagnoli, l.Extensions), castagnoli, l.Data)
}

// checksummedStable adds a checksum to terms and votes.
type checksummedStable struct{ raft.StableStore }

// sumMark separates a value from its checksum. Neither ids nor addresses contain it.
const sumMark = "\x00\x00"

func (s checksummedStable) Set(key, value []byte) error {
	return s.StableStore.Set(key, encodeValue(key, value))
}

func (s checksummedStable) SetUint64(key []byte, value uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

func (s checksummedStable) Get(key []byte) ([]byte, error) {
	value, err := s.StableStore.Get(key)
	if err != nil {
		return nil, err
	}
	return decodeString(key, value)
}

func (s checksummedStable) GetUint64(key []byte) (uint64, error) {
	value, err := s.StableStore.Get(key)
	if err != nil {
		return 0, err
	}
	return decodeNumber(key, value)
}

// decodeString returns a stored vote. A value without a valid checksum is accepted if it is plain text, as older releases wrote it.
// Anything else is corrupt.
func decodeString(key, value []byte) ([]byte, error) {
	text, whole := decodeValue(key, value)
	if !whole && bytes.ContainsFunc(value, func(r rune) bool { return r < ' ' }) {
		return nil, Corrupted(string(key), ErrChecksum)
	}
	return text, nil
}

func decodeNumber(key, value []byte) (uint64, error) {
	number, whole := decodeValue(key, value)
	if len(value) == 8 { // an older release wrote it without a checksum
		number, whole = value, true
	}
	if !whole || len(number) != 8 {
		return 0, Corrupted(string(key), ErrChecksum)
	}
	return binary.BigEndian.Uint64(number), nil
}

// encodeValue appends a checksum over key and value, so that a value under the wrong key is also detected.
func encodeValue(key, value []byte) []byte {
	return binary.BigEndian.AppendUint32(append(slices.Clone(value), sumMark...), checksum(append(slices.Clone(key), value...)))
}

// decodeValue strips a valid checksum. Otherwise it returns the value unchanged and false.
func decodeValue(key, value []byte) (content []byte, whole bool) {
	at := max(0, len(value)-crc32.Size-len(sumMark))
	if !bytes.Equal(encodeValue(key, value[:at]), value) {
		return value, false
	}
	return value[:at], true
}

// Each metadata file is one JSON object. Its last field is a checksum of everything before it.
const (
	sumBefore = `, "sum": "`
	sumAfter  = "\"}\n"
)

// addJSONChecksum adds the checksum field to a JSON object. Other input is returned unchanged.
//
//	{"index":42,"current":1700000000000, "sum": "1a2b3c4d"}
func addJSONChecksum(data []byte) []byte {
	body, isObject := bytes.CutSuffix(bytes.TrimSpace(data), []byte("}"))
	body = bytes.TrimSpace(body)
	if !isObject || len(body) < 2 {
		return data
	}
	return fmt.Appendf(nil, "%s%s%08x%s", body, sumBefore, checksum(body), sumAfter)
}

// stripJSONChecksum verifies and removes the checksum. A file written by hand or by an older release has none, and is accepted.
func stripJSONChecksum(name string, data []byte) ([]byte, error) {
	at := len(data) - len(sumBefore) - 2*crc32.Size - len(sumAfter)
	if at < 0 || !bytes.HasPrefix(data[at:], []byte(sumBefore)) || !bytes.HasSuffix(data, []byte(sumAfter)) {
		return data, nil
	}
	if fmt.Sprintf("%08x", checksum(data[:at])) != string(data[at+len(sumBefore):len(data)-len(sumAfter)]) {
		return nil, Corrupted(name, ErrChecksum)
	}
	return append(slices.Clone(data[:at]), '}'), nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }
