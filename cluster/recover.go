package cluster

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
)

// Recovery is the result of Recover.
type Recovery struct {
	ServerID  string
	ClusterID string // the new cluster ID
	Epoch     string // the new epoch
	Revision  uint64 // revision of the recovered state
	Committed int    // number of trailing log entries that were not known to be committed and were kept
}

// Recover makes the server of a data directory the only voter of a new cluster. It is the last resort after a permanent loss of quorum. The
// server must be stopped.
//
// Every entry in the local log is treated as committed, and entries that only the lost servers had are lost. The cluster gets a new ID, so
// that returning servers cannot outvote it, and a new epoch, so that clients reload their data.
func Recover(dir string) (r Recovery, err error) {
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
	m := offlineMachine()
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
	if err := checkReplay(stores, last); err != nil {
		return r, err
	}
	if err := rewriteAsSingleVoter(stores, m, id, r, logger); err != nil {
		return r, err
	}
	r.Revision = m.store.State().Index()
	id.ClusterID = r.ClusterID
	return r, id.Save(stores.Files)
}

// checkReplay makes sure that the whole log can be replayed before anything is changed.
func checkReplay(stores *storage.Stores, last uint64) error {
	probe := offlineMachine()
	if _, err := replay(stores, probe, last); err != nil {
		return fmt.Errorf("the log of this data directory cannot be replayed: %w", err)
	}
	if probe.store.State().Epoch() == "" {
		return errors.New("the data directory holds no cluster data: choose another surviving server, or restore a backup")
	}
	return nil
}

// offlineMachine returns a state machine that replays a log without a node.
func offlineMachine() *stateMachine {
	return &stateMachine{store: fsm.NewStore(), heavyBatch: make(chan struct{}, 1),
		applied: func(uint64, uint64) {}, configuration: func(uint64, raft.Configuration) {},
		fail: func(error) {}, duration: newMetrics().apply}
}

// rewriteAsSingleVoter replaces the log with a snapshot of a new cluster whose only member is this server. raft.RecoverCluster replays the
// log into m, writes m's snapshot, and deletes the log.
func rewriteAsSingleVoter(stores *storage.Stores, m *stateMachine, id storage.Identity, r Recovery, logger *raftLogger) error {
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
	err := raft.RecoverCluster(c, recoveredMachine{m, r}, log, log, stores.Snapshots, transport, self)
	if err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	return nil
}

// recoveredMachine is a state machine whose snapshots carry the new cluster ID and epoch.
type recoveredMachine struct {
	*stateMachine
	recovery Recovery
}

// Snapshot captures the state with its new id and epoch.
func (m recoveredMachine) Snapshot() (raft.FSMSnapshot, error) {
	return &snapshot{state: m.store.State().WithNewEpoch(m.recovery.Epoch, m.recovery.ClusterID), done: func() {}}, nil
}
