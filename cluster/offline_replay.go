package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"slices"
	"sort"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/restore"
)

// offlineMachine returns a state machine that replays a log without a node.
func offlineMachine() *stateMachine {
	return &stateMachine{store: fsm.NewStore(), heavyBatch: make(chan struct{}, 1), log: slog.New(slog.DiscardHandler),
		applied: func(uint64, uint64) {}, configuration: func(uint64, raft.Configuration) {},
		fail: func(error) {}, restoreFailed: func(error) {}, duration: newMetrics().apply}
}

// offlineReplay computes states from the data directory of a stopped server.
type offlineReplay struct {
	stores        *storage.Stores
	recomputeHash bool // see RecoverOptions
}

// replayTo returns a machine that has applied the log up to an index, from a snapshot that ends at or before newestSnapshot.
func (o offlineReplay) replayTo(index, newestSnapshot uint64) (*stateMachine, error) {
	m, stores := offlineMachine(), *o.stores
	stores.Snapshots = snapshotsUpTo{stores.Snapshots, newestSnapshot}
	if o.recomputeHash {
		m.ignoreHash, stores.Log = true, logWithoutChecksums{stores.Log}
	}
	if _, err := replay(&stores, m, index); err != nil || !o.recomputeHash {
		return m, err
	}
	var saved bytes.Buffer
	if err := catchPanic(func() error { return saveCompressed(m.store.State(), &saved) }); err != nil {
		return m, err
	}
	return m, m.load(&saved)
}

// replayAll returns a machine that has applied the whole log, which ends at last.
func (o offlineReplay) replayAll(last uint64) (*stateMachine, error) {
	m, err := o.replayTo(last, math.MaxUint64)
	if err == nil {
		err = o.checkSnapshotLoads(m)
	}
	return m, err
}

// replayBefore returns a machine that has applied the log before a revision. The log ends at last.
func (o offlineReplay) replayBefore(revision, last uint64) (*stateMachine, error) {
	if revision > last {
		return nil, fmt.Errorf("revision %d is not in the log, which ends at %d: choose an earlier revision or another server",
			revision, last)
	}
	first, err := o.stores.Log.FirstIndex()
	if err != nil {
		return nil, err
	}
	list, err := snapshotsUpTo{o.stores.Snapshots, revision - 1}.List()
	if err != nil {
		return nil, err
	}
	notStored := fmt.Errorf("the state before revision %d is no longer stored, because the log was compacted: "+
		"choose another server, or restore a backup", revision)
	if first > 1 && (len(list) == 0 || list[0].Index+1 < first) {
		return nil, notStored
	}
	m, err := o.replayTo(revision-1, revision-1)
	if err != nil {
		return nil, err
	}
	if m.store.State().Index() >= revision { // a snapshot that was taken just after a restart is ahead of its index
		return nil, notStored
	}
	return m, o.checkSnapshotLoads(m)
}

// checkSnapshotLoads returns an error if a snapshot of the machine's state would not load. The error names the revision that caused it,
// which takes one replay for each step of a binary search.
func (o offlineReplay) checkSnapshotLoads(m *stateMachine) error {
	good, bad := m.replayedFrom, m.store.State().Index()
	cause := m.verifier.write(m.store.State(), io.Discard)
	if cause == nil {
		return nil
	}
	var replayErr error
	first := good + 1 + uint64(sort.Search(int(bad)-int(good)-1, func(i int) bool {
		at, err := o.replayTo(good+1+uint64(i), good)
		replayErr = errors.Join(replayErr, err)
		return err != nil || at.verifier.write(at.store.State(), io.Discard) != nil
	}))
	if replayErr != nil || good >= bad {
		return errors.Join(cause, replayErr)
	}
	return &storage.ExitError{Code: storage.ExitDefect, Detail: fmt.Sprintf(
		"%v; this began with revision %d: run hoist cluster recover with --recompute-hash if only the hash differs, or with --stop-before %[2]d",
		cause,
		first,
	)}
}

// discardRest applies the rest of the log to the machine, one entry at a time, and returns the record of what a recovery at its present
// state discards. Entries that cannot be applied are skipped.
func (o offlineReplay) discardRest(m *stateMachine, from, last uint64) (*restore.Rewind, error) {
	rewind, log := restore.NewRewind(m.store.State()), logWithoutChecksums{o.stores.Log}
	for index := from; index <= last; index++ {
		entry := new(raft.Log)
		if err := log.GetLog(index, entry); err != nil {
			return nil, storage.Corrupted("the log", fmt.Errorf("entry %d: %w", index, err))
		}
		if entry.Type != raft.LogCommand {
			continue
		}
		outcomes, err := tryApply(m.store, entriesOf([]*raft.Log{entry}))
		if err == nil {
			if _, fatal := errors.AsType[*model.UnsupportedEntryError](outcomes[0].Err); !fatal {
				rewind.AddApplied(index, entry.Data, outcomes[0], m.store.State())
				continue
			}
		}
		m.store.Apply([]fsm.Entry{{Index: index}})
		rewind.AddSkipped(index, entry.Data, m.store.State())
	}
	return rewind, nil
}

// snapshotsUpTo hides the snapshots that end after an index.
type snapshotsUpTo struct {
	raft.SnapshotStore
	index uint64
}

// List implements raft.SnapshotStore.
func (s snapshotsUpTo) List() ([]*raft.SnapshotMeta, error) {
	list, err := s.SnapshotStore.List()
	return slices.DeleteFunc(list, func(meta *raft.SnapshotMeta) bool { return meta.Index > s.index }), err
}

// logWithoutChecksums hides the entries that carry the leader's hash, for a replay whose hash is expected to differ.
type logWithoutChecksums struct{ raft.LogStore }

// GetLog implements raft.LogStore.
func (l logWithoutChecksums) GetLog(index uint64, entry *raft.Log) error {
	if err := l.LogStore.GetLog(index, entry); err != nil {
		return err
	}
	if tailEntry(entry).Verb == (fsm.Checksum{}).Verb() {
		entry.Type = raft.LogNoop
	}
	return nil
}
