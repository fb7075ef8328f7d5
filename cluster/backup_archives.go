package cluster

import (
	"archive/tar"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/klauspost/compress/zstd"

	"github.com/hoistflags/hoist/cluster/archiver"
	"github.com/hoistflags/hoist/fsm"
)

// In a backup, the archives follow the state as a compressed tar file inside a skippable zstd frame (RFC 8878, section 3.1.2).
// Releases that do not know them skip the frame, so they can still restore the state.
const (
	skippableMagic  = 0x184D2A50
	skippableHeader = 8 // the magic and the size, both little endian
)

// archiveBudget returns the maximum size of the compressed archives in a backup. The backup must stay below MaxBackup to be restorable, and
// several copies of it are in memory while it is written and verified.
func archiveBudget(stateSize int) int {
	const manifestSize = 64 << 10
	return int(min(int64(MaxBackup-manifestSize-stateSize), debug.SetMemoryLimit(-1)/8))
}

// export returns the skippable frame with the archived events of state, or nil if there are no archives or the export fails. An error
// together with a frame means that the newest events may be missing.
func (as *archiveSet) export(state *fsm.State, budget int) ([]byte, error) {
	if as.audit == nil {
		return nil, nil
	}
	frame := &cappedBuffer{limit: budget}
	frame.buffer.Write(make([]byte, skippableHeader))
	compressed, err := zstd.NewWriter(frame, zstd.WithEncoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	files := tar.NewWriter(compressed)
	var lagging error
	for _, a := range []*archiver.Archiver{as.audit, as.rollouts} {
		lagging = errors.Join(lagging, a.WaitDurable(state))
		if err = a.Export(files, state); err != nil {
			break
		}
	}
	if err == nil {
		err = files.Close()
	}
	if err = errors.Join(err, compressed.Close()); errors.Is(err, errOverBudget) {
		return nil, fmt.Errorf("the archives exceed the %d MiB that a backup of this server can hold: set archive_retention",
			max(budget, 0)>>20)
	} else if err != nil {
		return nil, err
	}
	out := frame.buffer.Bytes()
	binary.LittleEndian.PutUint32(out, skippableMagic)
	binary.LittleEndian.PutUint32(out[4:], uint32(len(out)-skippableHeader))
	return out, lagging
}

// stage unpacks a backup's archive frame. The archivers switch to the unpacked files when the state enters epoch.
func (as *archiveSet) stage(frame []byte, epoch string) error {
	if as.audit == nil || len(frame) == 0 {
		return nil
	}
	plain, err := zstd.NewReader(bytes.NewReader(frame[skippableHeader:]), zstd.WithDecoderConcurrency(1))
	if err != nil {
		return err
	}
	defer plain.Close()
	return archiver.Stage(tar.NewReader(plain), epoch, as.audit, as.rollouts)
}

// stageNewEvents appends the newest events of a state to the archives that are staged for its epoch.
func (as *archiveSet) stageNewEvents(state *fsm.State) error {
	if as.audit == nil {
		return nil
	}
	return errors.Join(as.audit.StageNewEvents(state), as.rollouts.StageNewEvents(state))
}

// catchingUp reports whether an archive has not yet caught up with the state since epoch began.
func (as *archiveSet) catchingUp(epoch string) bool {
	return as.audit != nil && !(as.audit.Complete(epoch) && as.rollouts.Complete(epoch))
}

var errOverBudget = errors.New("the size limit is exceeded")

// cappedBuffer is a buffer whose writes fail beyond a limit.
type cappedBuffer struct {
	buffer bytes.Buffer
	limit  int
}

func (b *cappedBuffer) Write(p []byte) (int, error) {
	if b.buffer.Len()+len(p) > b.limit {
		return 0, errOverBudget
	}
	return b.buffer.Write(p)
}
