package cluster

import (
	"errors"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// stateMachine implements raft.FSM by applying committed entries to the fsm.Store without interpreting them. Its methods run on a single
// Raft goroutine and must not block.
type stateMachine struct {
	store         *fsm.Store
	mark          *storage.ServedIndex                           // records the index before entries become visible
	applied       func(index, term uint64)                       // called after each batch
	configuration func(index uint64, servers raft.Configuration) // called when a membership change is committed
	flushArchives func(*fsm.State) error                         // called before a snapshot is written; nil without archives
	// Both are nil, or are called around the load of a snapshot from the leader. The second gets the result of the first.
	beforeRestore func() int64
	afterRestore  func(int64)
	restoreFailed func(error) // called when a snapshot from the leader does not load
	fail          func(error)
	log           *slog.Logger
	duration      prometheus.Observer
	verifier      snapshotVerifier
	replayedFrom  uint64 // index of the snapshot that replay has loaded; 0 if there was none
	ignoreHash    bool   // see RecoverOptions.RecomputeHash

	halted     atomic.Bool   // set after an entry that this release cannot apply; no later entry is applied
	snapshotAt atomic.Int64  // time of the newest snapshot in Unix nanoseconds
	tailCost   atomic.Int64  // replay cost of the entries since that snapshot; see replayCost
	heavyBatch chan struct{} // signaled when one batch adds at least heavyWeight to tail
}

var errHalted = errors.New("this server halted at an entry that it cannot apply and is about to exit")

// ApplyBatch applies entries in order. Configuration changes only advance the index, for callers that wait for a revision.
func (m *stateMachine) ApplyBatch(logs []*raft.Log) []any { return m.apply(logs, entriesOf(logs)) }

// entriesOf converts Raft entries to state machine entries. A configuration change becomes an entry without data.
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

// apply records the index on disk, applies the entries, and notifies the rest of the node. An entry that this release cannot apply fails
// the node. No later entry is applied, because the state would diverge from the other replicas.
func (m *stateMachine) apply(logs []*raft.Log, entries []fsm.Entry) []any {
	responses := make([]any, len(logs))
	if m.halted.Load() {
		for i := range responses {
			responses[i] = fsm.Outcome{Err: errHalted}
		}
		return responses
	}
	m.mark.Note(logs[len(logs)-1].Index) // before readers can see the entries
	start := time.Now()
	var fatal *model.UnsupportedEntryError
	var weight int64
	for i, o := range m.applyOrFindDefect(entries) {
		responses[i] = o
		weight += replayCost(entries[i], o)
		if fatal == nil && errors.As(o.Err, &fatal) {
			m.halted.Store(true)
			m.fail(exitError(fatal))
		}
	}
	m.addTailCost(weight)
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

// changeWeight is the replay cost of one changed flag, in log bytes. It is about the size of a flag with two rules.
const changeWeight = 512

// replayCost estimates the cost of replaying an entry, in log bytes: its size, or the weight of the items that it changed if that is
// greater. The commit entry of a large write is small but takes as long as all its parts together.
func replayCost(e fsm.Entry, o fsm.Outcome) int64 {
	if o.Receipt.Items < 2 {
		return int64(len(e.Data))
	}
	return int64(max(len(e.Data), o.Receipt.Items*changeWeight))
}

const (
	// heavyWeight is the batch cost that triggers an immediate check whether a snapshot is due.
	heavyWeight = 1 << 20
	// A record of at least heavyWeight bytes adds 1/recordDivisor of its size, because a small entry can rewrite a large segment, as
	// restoring an old version does.
	recordDivisor = 8
)

// addTailCost adds the cost of the batch that was just applied to tail.
func (m *stateMachine) addTailCost(weight int64) {
	for _, row := range m.store.State().NewEvents() {
		if len(row.Record) >= heavyWeight {
			weight += int64(len(row.Record) / recordDivisor)
		}
	}
	if m.tailCost.Add(weight); weight >= heavyWeight {
		select {
		case m.heavyBatch <- struct{}{}:
		default:
		}
	}
}

// Apply applies one entry.
func (m *stateMachine) Apply(l *raft.Log) any { return m.ApplyBatch([]*raft.Log{l})[0] }

// Snapshot captures the state in constant time, because the state is immutable.
func (m *stateMachine) Snapshot() (raft.FSMSnapshot, error) {
	if m.halted.Load() {
		return nil, errHalted
	}
	// Entries applied while the snapshot is written are not in it, and stay counted.
	holds := m.tailCost.Load()
	return &snapshot{state: m.store.State(), verifier: &m.verifier, flushArchives: m.flushArchives, done: func() {
		m.snapshotAt.Store(time.Now().UnixNano())
		m.tailCost.Add(-holds)
	}}, nil
}

// Restore replaces the state with a snapshot that Raft has just stored. On error the old state is kept.
func (m *stateMachine) Restore(r io.ReadCloser) error {
	if m.beforeRestore != nil {
		defer m.afterRestore(m.beforeRestore())
	}
	err := m.load(r)
	if err != nil && !m.halted.Load() {
		m.restoreFailed(err)
	}
	return err
}

// load replaces the state with a compressed snapshot. On error the old state is kept.
func (m *stateMachine) load(r io.Reader) error {
	load := m.store.Load
	if m.ignoreHash {
		load = m.store.LoadIgnoringHash
	}
	err := readCompressed(r, load)
	if err == nil {
		m.tailCost.Store(0)
		m.verifier.recordLoaded(m.store.State())
	}
	var fatal *model.UnsupportedEntryError
	if errors.As(err, &fatal) {
		m.halted.Store(true)
		m.fail(exitError(fatal))
	}
	return err
}

// snapshotAge returns the time since the newest snapshot, or 0 if there is none.
func (m *stateMachine) snapshotAge() time.Duration {
	at := m.snapshotAt.Load()
	if at == 0 {
		return 0
	}
	return time.Since(time.Unix(0, at))
}
