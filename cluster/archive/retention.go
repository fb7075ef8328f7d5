package archive

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hoistflags/hoist/fsm/model"
)

const checkpointFile = "checkpoint"

// Checkpoint is the newest event that retention has deleted, without its record. The first retained event is chained to it, so Verify can
// distinguish expired events from missing ones, and its timestamp cannot be backdated. The zero value means that nothing has expired.
//
// It is stored in the format of a segment with a single event.
type Checkpoint struct {
	Row     model.Audit
	Encoded []byte
}

// ParseCheckpoint decodes a checkpoint and checks its hash.
func ParseCheckpoint(data []byte) (Checkpoint, error) {
	if len(data) < headerSize || string(data[:len(magic)]) != magic {
		return Checkpoint{}, errors.New("invalid checkpoint: the header is missing")
	}
	rest := bytes.NewReader(data[headerSize:])
	event, _, err := readEvent(rest)
	if err != nil {
		return Checkpoint{}, fmt.Errorf("invalid checkpoint: %w", err)
	}
	previous := hex.EncodeToString(data[len(magic)+8 : headerSize])
	if rest.Len() > 0 || event.Seq != binary.BigEndian.Uint64(data[len(magic):]) ||
		model.VerifyAudit(previous, []model.Audit{event.Audit}) != nil {
		return Checkpoint{}, errors.New("invalid checkpoint: it was altered")
	}
	return Checkpoint{event.Audit, data}, nil
}

func readCheckpoint(dir string) (Checkpoint, error) {
	data, err := os.ReadFile(filepath.Join(dir, checkpointFile))
	if errors.Is(err, os.ErrNotExist) {
		return Checkpoint{}, nil
	}
	if err != nil {
		return Checkpoint{}, err
	}
	return ParseCheckpoint(data)
}

// Checkpoint returns the archive's checkpoint.
func (a *Archive) Checkpoint() Checkpoint {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.checkpoint
}

// writeCheckpoint replaces the checkpoint atomically and durably.
func (a *Archive) writeCheckpoint(c Checkpoint) error {
	if err := writeFile(filepath.Join(a.dir, checkpointFile), c.Encoded); err != nil {
		return err
	}
	a.checkpoint = c
	return nil
}

// Expire deletes the oldest files whose events were all written before cutoff (Unix milliseconds) and are numbered below keepFrom. The
// newest file always stays. It returns the number of deleted files, and does nothing while Export runs.
func (a *Archive) Expire(cutoff int64, keepFrom uint64) (int, error) {
	if !a.exporting.TryLock() {
		return 0, nil
	}
	defer a.exporting.Unlock()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return 0, ErrClosed
	}
	n := 0
	for n < len(a.segments)-1 && a.segments[n].until < cutoff && a.segments[n].end() < keepFrom {
		n++
	}
	if n == 0 {
		return 0, nil
	}
	// Write the checkpoint first. If a crash leaves expired files behind, Verify ignores them and the next call deletes them.
	if newest := a.segments[n-1]; newest.end() > a.checkpoint.Row.Seq {
		c, err := checkpointOf(newest)
		if err == nil {
			err = a.writeCheckpoint(c)
		}
		if err != nil {
			return 0, err
		}
	}
	for i, s := range a.segments[:n] {
		for _, path := range []string{s.indexPath(), s.path} {
			if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
				return i, fmt.Errorf("archive: %w", err)
			}
		}
		a.segments = a.segments[1:]
	}
	return n, nil
}

// checkpointOf builds the checkpoint for the last event of a segment.
func checkpointOf(s *segment) (Checkpoint, error) {
	previous, last := "", model.Written{Audit: model.Audit{Hash: s.previous}}
	if _, _, err := scan(s.path, func(_ int64, event model.Written) bool {
		previous, last.Audit = last.Hash, event.Audit
		return true
	}); err != nil {
		return Checkpoint{}, wrapEventError(s.path, last.Seq+1, err)
	}
	head, err := header(last.Seq, previous)
	if err != nil {
		return Checkpoint{}, err
	}
	return ParseCheckpoint(appendFrame(head, &last))
}

// StartAfter makes an empty archive begin after the checkpoint of another server.
func (a *Archive) StartAfter(c Checkpoint) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.closed:
		return ErrClosed
	case a.head > 0:
		return fmt.Errorf("archive: cannot start after event %d: the archive is not empty", c.Row.Seq)
	}
	if err := a.writeCheckpoint(c); err != nil {
		return err
	}
	a.head, a.hash = c.Row.Seq, c.Row.Hash
	return nil
}
