package cluster

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/zstd"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/testsupport/fault"
)

// snapshotWindow is the zstd window size, which determines the memory needed to write or read a snapshot. A 4 MiB window did not make a
// snapshot of 10,000 flags any smaller.
const snapshotWindow = 512 << 10

// snapshot is a captured state. It is compressed here, so that both the file and the copy for a follower are small.
type snapshot struct {
	state         *fsm.State
	verifier      *snapshotVerifier
	flushArchives func(*fsm.State) error // see stateMachine.flushArchives
	done          func()
}

// Persist writes and verifies the snapshot. It closes the sink itself, because only then is the snapshot durable and the log safe to
// truncate. Raft closes the sink again, or cancels it after an error, in which case the older snapshots and the log remain.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	if s.flushArchives != nil {
		if err := s.flushArchives(s.state); err != nil {
			return err
		}
	}
	if err := s.verifier.write(s.state, sink); err != nil {
		return err
	}
	if err := sink.Close(); err != nil {
		return err
	}
	s.done()
	return nil
}

// Release does nothing: an immutable state holds no resources.
func (s *snapshot) Release() {}

// snapshotVerifier checks that each snapshot loads while it is written. The zero value has no memory limit.
type snapshotVerifier struct {
	claimMemory func() (need func(bytes int64) error, release func()) // see Config.ClaimMemory
	loadedUpTo  atomic.Uint64                                         // revision of the last snapshot that was loaded or verified
	failure     atomic.Pointer[string]                                // why the last snapshot was rejected; nil after a success
}

// claim begins a reservation of memory for a verification.
func (v *snapshotVerifier) claim() (need func(bytes int64) error, release func()) {
	if v.claimMemory == nil {
		return reserveWithoutLimit, func() {}
	}
	return v.claimMemory()
}

// write writes the compressed snapshot of a state to w. It returns an error if that snapshot does not load.
//
// A lack of memory never prevents a snapshot, because the log would then fill the disk. Definitions are only hashed in that case, and the
// next snapshot that has the memory compiles them.
func (v *snapshotVerifier) write(state *fsm.State, w io.Writer) error {
	need, release := v.claim()
	defer release()
	var memoryErr error
	destination := &errorRecorder{Writer: w}
	err := saveAndVerify(state, destination, func(written io.Reader) error {
		err := verifyCompressed(written, v.loadedUpTo.Load(), func(bytes int64) error {
			memoryErr = need(bytes)
			return memoryErr
		})
		if memoryErr != nil {
			_, err = io.Copy(io.Discard, written)
		}
		return err
	})
	if err == nil && memoryErr != nil { // a state always has the same encoding
		err = saveAndVerify(state, io.Discard, func(written io.Reader) error {
			return verifyCompressed(written, state.Index(), reserveWithoutLimit)
		})
	}
	switch {
	case destination.err != nil:
		return destination.err
	case err != nil:
		err = fmt.Errorf("the snapshot of revision %d does not load, which is a defect of hoist: %w", state.Index(), err)
		v.failure.Store(new(err.Error()))
	case memoryErr != nil:
		v.failure.Store(nil)
	default:
		v.recordLoaded(state)
	}
	return err
}

// saveAndVerify writes the compressed snapshot of a state to w, while verify reads the same bytes.
func saveAndVerify(state *fsm.State, w io.Writer, verify func(written io.Reader) error) error {
	written, toVerifier := io.Pipe()
	saved := make(chan struct{})
	go func() {
		defer close(saved)
		toVerifier.CloseWithError(catchPanic(func() error { return saveCompressed(state, io.MultiWriter(w, toVerifier)) }))
	}()
	err := verify(written)
	written.CloseWithError(err)
	<-saved
	return err
}

// recordLoaded records that a snapshot of the state loads.
func (v *snapshotVerifier) recordLoaded(state *fsm.State) {
	v.loadedUpTo.Store(state.Index())
	v.failure.Store(nil)
}

// lastFailure returns why the last snapshot was rejected, or "" if it was not.
func (v *snapshotVerifier) lastFailure() string {
	if failure := v.failure.Load(); failure != nil {
		return *failure
	}
	return ""
}

func reserveWithoutLimit(int64) error { return nil }

// errorRecorder keeps the error of its writer, which distinguishes a failing disk from a snapshot that does not load.
type errorRecorder struct {
	io.Writer
	err error
}

func (r *errorRecorder) Write(p []byte) (n int, err error) {
	if n, err = r.Writer.Write(p); err != nil {
		r.err = err
	}
	return n, err
}

func saveCompressed(state *fsm.State, to io.Writer) error {
	w, err := zstd.NewWriter(to, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest),
		zstd.WithWindowSize(snapshotWindow))
	if err != nil {
		return err
	}
	return errors.Join(state.Save(fault.SnapshotWriter(w)), w.Close())
}

// verifyCompressed returns the error that loading a compressed snapshot would return. On success it has read r to its end.
func verifyCompressed(r io.Reader, loadedUpTo uint64, reserve func(bytes int64) error) error {
	_, err := summarizeCompressed(r, loadedUpTo, reserve)
	return err
}

// summarizeCompressed is verifyCompressed, and also describes the state.
func summarizeCompressed(r io.Reader, loadedUpTo uint64, reserve func(bytes int64) error) (summary fsm.SnapshotSummary, err error) {
	err = readCompressed(r, func(plain io.Reader) (err error) {
		if summary, err = fsm.SummarizeSnapshot(plain, loadedUpTo, reserve); err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, plain)
		return err
	})
	return summary, err
}

// readCompressed calls read with the content of a compressed snapshot. A panic in read is returned as an error.
func readCompressed(r io.Reader, read func(plain io.Reader) error) error {
	plain, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return err
	}
	defer plain.Close()
	return catchPanic(func() error { return read(plain) })
}

// setAsideReceivedSnapshot sets aside the leader's snapshot, which Raft has stored and which does not load. The leader keeps sending it,
// and three copies would displace the snapshots that load.
func (n *Node) setAsideReceivedSnapshot(cause error) {
	n.machine.verifier.failure.Store(new("the snapshot that the leader sent does not load: " + cause.Error()))
	unloadable, err := verifyNewest(n.stores.Snapshots) // Raft does not pass the snapshot's ID
	if err == nil {
		err = n.setAsideUnloadable(unloadable)
	}
	if err != nil {
		n.log.Error("cannot set aside a snapshot that does not load", "error", err)
	}
}

// verifyNewest returns the newest stored snapshot if it does not load.
func verifyNewest(snapshots raft.SnapshotStore) ([]unloadableSnapshot, error) {
	list, err := snapshots.List()
	if err != nil || len(list) == 0 {
		return nil, err
	}
	meta, content, err := snapshots.Open(list[0].ID)
	if err != nil {
		return nil, err
	}
	if err = errors.Join(verifyCompressed(content, 0, reserveWithoutLimit), content.Close()); isCorruption(err) {
		return []unloadableSnapshot{{meta, err}}, nil
	}
	return nil, err
}

// setAsideUnloadable moves snapshots out of Raft's reach, and reports each of them.
func (n *Node) setAsideUnloadable(snapshots []unloadableSnapshot) error {
	for _, s := range snapshots {
		directory, err := n.stores.SetUnloadableAside(s.meta.ID)
		if err != nil {
			return err
		}
		n.log.Error("a snapshot does not load and was set aside; this server continues with an older snapshot and its log",
			"snapshot", s.meta.ID, "error", s.err, "directory", directory, "fix", "see "+defectRunbook)
	}
	return nil
}
