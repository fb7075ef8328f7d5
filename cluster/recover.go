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
	ClusterID string // the new one
	Epoch     string // likewise
	Revision  uint64 // the data is kept up to this revision
	Committed int    // entries at the end of the log that were not known to be committed, and are now
}

// Recover makes the server of a data directory the only voter of a new cluster. It is the last resort when a majority of the
// servers is lost for good, and no process may run on the directory.
//
// Everything in its log counts as committed; what only the lost servers had is lost. The new cluster has its own id, so that old
// servers that come back cannot outvote it, and its own epoch, so that clients load a new snapshot.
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
		return r, fmt.Errorf("%s is no data directory: it holds no %s", dir, storage.IdentityFile)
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
	if err := compactInto(stores, m, id, r, logger); err != nil {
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
		return errors.New("the data directory holds no data of a cluster: choose another surviving server, or restore a backup")
	}
	return nil
}

// offlineMachine is a state machine that replays a log without a node.
func offlineMachine() *machine {
	return &machine{store: fsm.NewStore(), heavy: make(chan struct{}, 1),
		applied: func(uint64, uint64) {}, configuration: func(uint64, raft.Configuration) {},
		fail: func(error) {}, duration: newMetrics().apply}
}

// compactInto replaces the log by a snapshot of a new cluster with this server as its only one. raft.RecoverCluster does the work: it
// replays the log into m, writes the snapshot that m gives it, and deletes the log.
func compactInto(stores *storage.Stores, m *machine, id storage.Identity, r Recovery, logger *raftLogger) error {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(id.ServerID)
	c.Logger = logger
	// Raft requires an address here. The server replaces it by its own one when it leads.
	address, transport := raft.NewInmemTransport("")
	self := raft.Configuration{Servers: []raft.Server{{ID: c.LocalID, Address: address}}}
	log := &storage.GuardedLog{LogStore: stores.Log, Stable: stores.Stable, Duration: newMetrics().fsync, Fail: func(error) {}, Isolate: func() {}, MakeRoom: func() bool { return false }, Absent: func() {}}
	err := raft.RecoverCluster(c, recoveredMachine{m, r}, log, log, stores.Snapshots, transport, self)
	if err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	return nil
}

// recoveredMachine is a state machine whose snapshots have another cluster id and epoch.
type recoveredMachine struct {
	*machine
	recovery Recovery
}

// Snapshot captures the state with its new id and epoch.
func (b recoveredMachine) Snapshot() (raft.FSMSnapshot, error) {
	return &snapshot{state: b.store.State().Reborn(b.recovery.Epoch, b.recovery.ClusterID), done: func() {}}, nil
}
