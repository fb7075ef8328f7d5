package cluster

import (
	"archive/tar"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime/debug"

	"github.com/klauspost/compress/zstd"

	"github.com/hoistflags/hoist/cluster/archiver"
	"github.com/hoistflags/hoist/fsm"
)

// In a backup, the archives follow the state as a compressed tar file inside a skippable zstd frame (RFC 8878, section 3.1.2).
const (
	skippableMagic  = 0x184D2A50
	skippableHeader = 8 // the magic and the size, both little endian
)

// archiveBudget returns the maximum size of the compressed archives in a backup. The backup must stay below MaxBackup to be restorable, and
// must fit into memory while the disk is full.
func archiveBudget(stateSize int64) int64 {
	return min(MaxBackup-maxManifest-stateSize, debug.SetMemoryLimit(-1)/8)
}

// export writes the skippable frame with the archived events of state into a spool, and returns its size. The size is 0 if there are no
// archives or the export fails. An error together with a size means that the newest events may be missing.
func (as *archiveSet) export(state *fsm.State, to spool, offset, budget int64) (int64, error) {
	if as.audit == nil {
		return 0, nil
	}
	frame := &cappedWriter{to: io.NewOffsetWriter(to, offset+skippableHeader), limit: budget - skippableHeader}
	compressed, err := zstd.NewWriter(frame, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(snapshotWindow))
	if err != nil {
		return 0, err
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
		return 0, fmt.Errorf("the archives exceed the %d MiB that a backup of this server can hold: set archive_retention",
			max(budget, 0)>>20)
	} else if err != nil {
		return 0, err
	}
	header := binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(nil, skippableMagic), uint32(frame.written))
	if _, err := to.WriteAt(header, offset); err != nil {
		return 0, err
	}
	return skippableHeader + frame.written, lagging
}

// stage unpacks a backup's archive frame. The archivers switch to the unpacked files when the state enters epoch.
func (as *archiveSet) stage(frame *io.SectionReader, epoch string) error {
	if as.audit == nil || frame.Size() == 0 {
		return nil
	}
	plain, err := zstd.NewReader(io.NewSectionReader(frame, skippableHeader, frame.Size()-skippableHeader), zstd.WithDecoderConcurrency(1))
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

// cappedWriter is a writer that fails beyond a limit.
type cappedWriter struct {
	to             io.Writer
	written, limit int64
}

func (w *cappedWriter) Write(p []byte) (int, error) {
	w.written += int64(len(p))
	if w.written > w.limit {
		return 0, errOverBudget
	}
	return w.to.Write(p)
}
