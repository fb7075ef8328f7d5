package cluster

import (
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/zstd"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
)

// machine is the raft.FSM: it applies committed entries to the fsm.Store, whatever they mean. Its methods run on one goroutine
// of raft, so they must not wait.
type machine struct {
	store         *fsm.Store
	mark          *storage.Mark                                  // of the index that is about to be served
	applied       func(index, term uint64)                       // called after each batch
	configuration func(index uint64, servers raft.Configuration) // called when a change of the servers is committed
	secure        func(*fsm.State) error                         // called before a snapshot counts; nil: there are no archives
	fail          func(error)
	duration      prometheus.Observer

	halted     atomic.Bool   // an entry could not be applied by this release: nothing may be applied after it
	snapshotAt atomic.Int64  // unix nanoseconds of the newest snapshot
	tail       atomic.Int64  // weight of the log applied since that snapshot, see weigh
	heavy      chan struct{} // has an element when tail has grown by heavyWeight at once
}

var errHalted = errors.New("this server met an entry it must not apply and is about to end")

// ApplyBatch applies entries in order. Raft also passes changes of its configuration. They only move the index, for callers that
// wait for a revision.
func (m *machine) ApplyBatch(logs []*raft.Log) []any { return m.apply(logs, entriesOf(logs)) }

// entriesOf turns entries of raft into those of the state machine. A change of the servers becomes an entry without data.
func entriesOf(logs []*raft.Log) []fsm.Entry {
	entries := make([]fsm.Entry, len(logs))
	for i, l := range logs {
		entries[i] = fsm.Entry{Index: l.Index, Term: l.Term}
		if l.Type == raft.LogCommand {
			entries[i].Data = l.Data
		}
	}
	return entries
}

// apply notes the index on disk, applies the entries, and then tells the rest of the node. An entry that this release cannot apply
// ends the process; until then nothing more is applied, because the state would differ from that of the others.
func (m *machine) apply(logs []*raft.Log, entries []fsm.Entry) []any {
	responses := make([]any, len(logs))
	if m.halted.Load() {
		for i := range responses {
			responses[i] = fsm.Outcome{Err: errHalted}
		}
		return responses
	}
	m.mark.Note(logs[len(logs)-1].Index) // before a reader can see it
	start := time.Now()
	var fatal *fsm.LawError
	var weight int64
	for i, o := range m.store.Apply(entries) {
		responses[i] = o
		weight += weigh(entries[i], o)
		if fatal == nil && errors.As(o.Err, &fatal) {
			m.halted.Store(true)
			m.fail(exitError(fatal))
		}
	}
	m.lengthen(weight)
	m.duration.Observe(time.Since(start).Seconds())
	if m.halted.Load() {
		return responses
	}
	last := logs[len(logs)-1]
	m.applied(last.Index, last.Term)
	for _, l := range logs {
		if l.Type == raft.LogConfiguration {
			m.configuration(l.Index, raft.DecodeConfiguration(l.Data))
		}
	}
	return responses
}

// changeWeight is for how many bytes of log a changed flag counts: about what a flag with two rules takes there.
const changeWeight = 512

// weigh says how much an entry adds to what a restart has to replay: its bytes, or what it changed at once if that is more. The last
// entry of a large write is short and takes as long as all others together.
func weigh(e fsm.Entry, o fsm.Outcome) int64 {
	if o.Receipt.Items < 2 {
		return int64(len(e.Data))
	}
	return int64(max(len(e.Data), o.Receipt.Items*changeWeight))
}

const (
	// heavyWeight is worth asking at once whether a snapshot is due.
	heavyWeight = 1 << 20
	// A record of that size weighs one in so many of its bytes: a short entry can write all of a long segment, as a restore does.
	recordShare = 8
)

// lengthen adds the weight of the entries that were applied just now to the tail.
func (m *machine) lengthen(weight int64) {
	for _, row := range m.store.State().News() {
		if len(row.Record) >= heavyWeight {
			weight += int64(len(row.Record) / recordShare)
		}
	}
	if m.tail.Add(weight); weight >= heavyWeight {
		select {
		case m.heavy <- struct{}{}:
		default:
		}
	}
}

// Apply applies one entry.
func (m *machine) Apply(l *raft.Log) any { return m.ApplyBatch([]*raft.Log{l})[0] }

// Snapshot captures the state. It is immutable, so that takes no time.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	if m.halted.Load() {
		return nil, errHalted
	}
	// Entries applied while the snapshot is written are not in it, and stay counted.
	holds := m.tail.Load()
	return &snapshot{state: m.store.State(), secure: m.secure, done: func() {
		m.snapshotAt.Store(time.Now().UnixNano())
		m.tail.Add(-holds)
	}}, nil
}

// Restore replaces the state by a snapshot. After an error the old state stays.
func (m *machine) Restore(r io.ReadCloser) error {
	plain, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return err
	}
	defer plain.Close()
	if err = m.store.Load(plain); err == nil {
		m.tail.Store(0)
	}
	var fatal *fsm.LawError
	if errors.As(err, &fatal) {
		m.halted.Store(true)
		m.fail(exitError(fatal))
	}
	return err
}

// snapshotAge is the time since the newest snapshot, 0 before the first.
func (m *machine) snapshotAge() time.Duration {
	at := m.snapshotAt.Load()
	if at == 0 {
		return 0
	}
	return time.Since(time.Unix(0, at))
}

// snapshotWindow is the window of the compression. Writing or reading a snapshot takes as much memory. With the usual 4 MiB, the
// file of 10,000 flags was no smaller.
const snapshotWindow = 512 << 10

// snapshot is a captured state. It is compressed here, so that both the file and the copy for a follower are small.
type snapshot struct {
	state  *fsm.State
	secure func(*fsm.State) error // see machine
	done   func()
}

// Persist writes the snapshot. It closes the sink itself: only then is the snapshot on disk, and the log up to it may be
// deleted. Raft closes it once more, and cancels it after an error.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	if s.secure != nil {
		if err := s.secure(s.state); err != nil {
			return err
		}
	}
	w, err := zstd.NewWriter(sink, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest),
		zstd.WithWindowSize(snapshotWindow))
	if err != nil {
		return err
	}
	if err := errors.Join(s.state.Save(w), w.Close()); err != nil {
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
