package clustertest

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/fsm"
)

// Tape records the entries that all nodes apply, in one log. It detects the fundamental safety violation: two nodes that apply different
// entries at the same index.
type Tape struct {
	mu          sync.Mutex
	entries     map[uint64]Applied // by index
	conflicts   []string           // descriptions of safety violations
	stateHashes []StateHash
	installs    map[string][]time.Time // when each member got a snapshot
}

// Applied is one entry as the first node applied it.
type Applied struct {
	fsm.Entry
	At      time.Time
	Servers []raft.Server // of a configuration entry
}

// StateHash is the hash of one node's state at one index.
type StateHash struct {
	Member       string
	Epoch        string
	Index        uint64
	Domain, Full string // hashes, hex
}

// NewTape makes an empty tape.
func NewTape() *Tape { return &Tape{entries: map[uint64]Applied{}, installs: map[string][]time.Time{}} }

// Entries returns the applied entries, sorted by index. Raft's internal entries are not included.
func (t *Tape) Entries() []Applied {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.SortedFunc(maps.Values(t.entries), func(a, b Applied) int { return cmp.Compare(a.Index, b.Index) })
}

// Conflicts describes the indexes at which nodes applied different entries.
func (t *Tape) Conflicts() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.conflicts)
}

// StateHashes returns the state hashes after every batch on every node, in recording order.
func (t *Tape) StateHashes() []StateHash {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.stateHashes)
}

// Installs returns the times at which a member installed a snapshot.
func (t *Tape) Installs(member string) []time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.installs[member])
}

// record stores an applied batch. last is the index that the process applied before it, or 0 for its first batch.
func (t *Tape) record(member string, last uint64, logs []*raft.Log, after *fsm.State) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range logs {
		// Skipped indexes are Raft's internal entries, so no other node may have applied a command there.
		for i := last + 1; last > 0 && i < l.Index; i++ {
			if other, known := t.entries[i]; known {
				t.conflicts = append(t.conflicts,
					fmt.Sprintf("%s has no entry for the state machine at index %d, where another node applied one of term %d",
						member, i, other.Term))
			}
		}
		last = l.Index
		a := Applied{Entry: fsm.Entry{Index: l.Index, Term: l.Term}, At: time.Now()}
		if l.Type == raft.LogCommand {
			a.Data = l.Data
		} else {
			a.Servers = raft.DecodeConfiguration(l.Data).Servers
		}
		first, known := t.entries[l.Index]
		switch {
		case !known:
			t.entries[l.Index] = a
		case first.Term != a.Term || !bytes.Equal(first.Data, a.Data):
			t.conflicts = append(t.conflicts,
				fmt.Sprintf("%s applied an entry of term %d at index %d, where another node applied a different one of term %d",
					member, a.Term, a.Index, first.Term))
		}
	}
	if after.Index() == logs[len(logs)-1].Index {
		t.stateHashes = append(t.stateHashes, StateHash{member, after.Epoch(), after.Index(), after.DomainHash(), after.FullHash()})
	}
}

// recordingFSM wraps a node's state machine and records to the Tape.
type recordingFSM struct {
	inner   raft.FSM
	cluster *Cluster
	name    string
	store   *fsm.Store
	around  func(Point, *raft.Log)
	last    uint64 // last applied index; owned by Raft's state machine goroutine
}

// ApplyBatch implements raft.BatchingFSM.
func (f *recordingFSM) ApplyBatch(logs []*raft.Log) []any {
	f.cluster.Network.waitUnpaused(f.name)
	out := f.inner.(raft.BatchingFSM).ApplyBatch(logs)
	if tape := f.cluster.options.Tape; tape != nil {
		tape.record(f.name, f.last, logs, f.store.State())
	}
	f.last = logs[len(logs)-1].Index
	for _, l := range logs {
		f.around(HasApplied, l)
	}
	return out
}

// Apply implements raft.FSM.
func (f *recordingFSM) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// Snapshot implements raft.FSM.
func (f *recordingFSM) Snapshot() (raft.FSMSnapshot, error) { return f.inner.Snapshot() }

// Restore implements raft.FSM.
func (f *recordingFSM) Restore(r io.ReadCloser) error {
	if tape := f.cluster.options.Tape; tape != nil {
		tape.mu.Lock()
		tape.installs[f.name] = append(tape.installs[f.name], time.Now())
		tape.mu.Unlock()
	}
	f.last = 0
	return f.inner.Restore(r)
}
