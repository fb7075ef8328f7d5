package cluster

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/admission/restore"
)

// Recovery is the result of Recover.
type Recovery struct {
	ServerID  string
	ClusterID string     // the new cluster ID
	Epoch     string     // the new epoch
	Revision  uint64     // revision of the recovered state
	Committed int        // number of trailing log entries that were not known to be committed and were kept
	State     *fsm.State // the state with which the new cluster starts
}

// RecoverOptions modify a recovery.
type RecoverOptions struct {
	Freeze bool // the cluster is frozen until an operator unfreezes it
	DryRun bool // compute the result without changing the data directory
}

// Recover makes the server of a data directory the only voter of a new cluster. It is the last resort after a permanent loss of quorum. The
// server must be stopped.
//
// Every entry in the local log is treated as committed, and entries that only the lost servers had are lost. The cluster gets a new ID, so
// that returning servers cannot outvote it, and a new epoch, so that clients reload their data. An audit event records the recovery.
func Recover(dir string) (Recovery, error) { return RecoverWith(dir, RecoverOptions{}) }

// RecoverWith is Recover with options.
func RecoverWith(dir string, options RecoverOptions) (r Recovery, err error) {
	logger := newRaftLogger(slog.New(slog.DiscardHandler))
	stores, _, err := storage.Open(dir, "", logger)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, stores.Close()) }()
	id, made, err := storage.ReadIdentity(stores.Files)
	if err != nil {
		return r, err
	}
	if !made {
		return r, fmt.Errorf("%s is not a data directory: %s not found", dir, storage.IdentityFile)
	}
	r = Recovery{ServerID: id.ServerID, ClusterID: uuid.NewString(), Epoch: uuid.NewString()}
	before, err := storage.LoadProgress(stores.Files)
	if err != nil {
		return r, err
	}
	last, err := stores.Log.LastIndex()
	if err != nil {
		return r, err
	}
	if applied := max(before.Index, stores.Marked); last > applied {
		r.Committed = int(last - applied)
	}
	survived, err := replayAll(stores, last)
	if err != nil {
		return r, err
	}
	r.State, err = restore.Amend(
		survived.WithNewEpoch(r.Epoch, r.ClusterID),
		survived,
		restore.FromSurvivor(lastCurrent(before, survived)),
		restore.Options{Freeze: options.Freeze},
		time.Now().UnixMilli(),
	)
	if err != nil {
		return r, fmt.Errorf("recover: %w", err)
	}
	if r.Revision = r.State.Index(); options.DryRun {
		return r, nil
	}
	if err := rewriteAsSingleVoter(stores, id, r.State, logger); err != nil {
		return r, err
	}
	id.ClusterID = r.ClusterID
	return r, id.Save(stores.Files)
}

// replayAll returns the state after the whole log.
func replayAll(stores *storage.Stores, last uint64) (*fsm.State, error) {
	m := offlineMachine()
	if _, err := replay(stores, m, last); err != nil {
		return nil, fmt.Errorf("the log of this data directory cannot be replayed: %w", err)
	}
	if m.store.State().Epoch() == "" {
		return nil, errors.New("the data directory holds no cluster data: choose another surviving server, or restore a backup")
	}
	return m.store.State(), nil
}

// offlineMachine returns a state machine that replays a log without a node.
func offlineMachine() *stateMachine {
	return &stateMachine{store: fsm.NewStore(), heavyBatch: make(chan struct{}, 1),
		applied: func(uint64, uint64) {}, configuration: func(uint64, raft.Configuration) {},
		fail: func(error) {}, duration: newMetrics().apply}
}

// rewriteAsSingleVoter replaces the log with a snapshot of state, for a new cluster whose only member is this server.
func rewriteAsSingleVoter(stores *storage.Stores, id storage.Identity, state *fsm.State, logger *raftLogger) error {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(id.ServerID)
	c.Logger = logger
	// Raft requires an address. The server replaces this placeholder once it leads.
	address, transport := raft.NewInmemTransport("")
	self := raft.Configuration{Servers: []raft.Server{{ID: c.LocalID, Address: address}}}
	log := &storage.GuardedLog{
		LogStore: stores.Log,
		Stable:   stores.Stable,
		Duration: newMetrics().fsync,
		Fail:     func(error) {},
		Isolate:  func() {},
		MakeRoom: func() bool { return false },
		Absent:   func() {},
	}
	err := raft.RecoverCluster(c, recoveredMachine{state}, log, log, recoveredSnapshots{stores.Snapshots, state.Index()}, transport, self)
	if err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	return nil
}

// recoveredMachine gives raft.RecoverCluster a state that is already complete, and ignores its replay of the log.
type recoveredMachine struct{ state *fsm.State }

// Apply, Restore and Snapshot implement raft.FSM.
func (recoveredMachine) Apply(*raft.Log) any         { return nil }
func (recoveredMachine) Restore(io.ReadCloser) error { return nil }
func (m recoveredMachine) Snapshot() (raft.FSMSnapshot, error) {
	return &snapshot{state: m.state, done: func() {}}, nil
}

// recoveredSnapshots makes the new log begin after the revisions that the recovery has added to the state.
type recoveredSnapshots struct {
	raft.SnapshotStore
	revision uint64
}

// Create implements raft.SnapshotStore.
func (s recoveredSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, servers raft.Configuration, serversIndex uint64, transport raft.Transport,
) (raft.SnapshotSink, error) {
	return s.SnapshotStore.Create(version, max(index, s.revision), term, servers, serversIndex, transport)
}
