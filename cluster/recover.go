package cluster

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/admission/restore"
	"github.com/hoistflags/hoist/internal/format/spelling"
)

// Recovery is the result of Recover.
type Recovery struct {
	ServerID  string
	ClusterID string     // the new cluster ID
	Epoch     string     // the new epoch
	Revision  uint64     // revision of the recovered state
	Committed int        // number of trailing log entries that were not known to be committed and were kept
	State     *fsm.State // the state with which the new cluster starts

	Rewind *restore.Rewind // what RecoverOptions.StopBefore discards and keeps; nil without that option
}

// RecoverOptions modify a recovery.
type RecoverOptions struct {
	Freeze bool // the cluster is frozen until an operator unfreezes it
	DryRun bool // compute the result without changing the data directory

	// StopBefore discards the log from this revision on, and implies Freeze. The mitigations among the discarded writes, such as kills,
	// are kept where possible. 0 keeps the whole log.
	StopBefore uint64
	// RecomputeHash accepts snapshots and a state whose hash does not match their content, and gives the new cluster the hash of that
	// content.
	RecomputeHash bool
	// Kills are part of the first state that the new cluster serves. If one cannot be applied, nothing is recovered.
	Kills []fsm.Kill
}

// Recover makes the server of a data directory the only voter of a new cluster. It is the last resort after a permanent loss of quorum, or
// after a defect of the state machine. The server must be stopped.
//
// Every entry in the local log is treated as committed, and entries that only the lost servers had are lost. The cluster gets a new ID, so
// that returning servers cannot outvote it, and a new epoch, so that clients reload their data. An audit event records the recovery.
func Recover(dir string, options RecoverOptions) (r Recovery, err error) {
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
	if err := r.buildState(offlineReplay{stores, options.RecomputeHash}, last, before, options); err != nil {
		return r, err
	}
	r.Revision = r.State.Index()
	if options.DryRun {
		return r, nil
	}
	if err := rewriteAsSingleVoter(stores, id, r.State, logger); err != nil {
		return r, err
	}
	id.ClusterID = r.ClusterID
	return r, id.Save(stores.Files)
}

// buildState sets State, and Rewind if the options discard a part of the log, which ends at last.
func (r *Recovery) buildState(log offlineReplay, last uint64, progress storage.Progress, options RecoverOptions) (err error) {
	var m *stateMachine
	if options.StopBefore == 0 {
		m, err = log.replayAll(last)
	} else {
		m, err = log.replayBefore(options.StopBefore, last)
	}
	if err != nil {
		return err
	}
	survived, now := m.store.State(), time.Now().UnixMilli()
	if survived.Epoch() == "" && options.StopBefore > 0 {
		return fmt.Errorf("the cluster had no data before revision %d: choose a later revision", options.StopBefore)
	}
	if survived.Epoch() == "" {
		return errors.New("the data directory holds no cluster data: choose another surviving server, or restore a backup")
	}
	var kills []fsm.Command
	for _, kill := range options.Kills {
		if err := checkKillTarget(survived, kill); err != nil {
			return fmt.Errorf("cannot kill %s/%s/%s: %w", kill.Tenant, kill.Environment, kill.Key, err)
		}
		kills = append(kills, kill)
	}
	base := survived.WithNewEpoch(r.Epoch, r.ClusterID)
	if options.StopBefore == 0 {
		cause := restore.FromSurvivor(lastCurrent(progress, survived))
		r.State, err = restore.Amend(base, survived, cause, restore.Options{Freeze: options.Freeze}, now, kills...)
	} else {
		r.Rewind, err = log.discardRest(m, options.StopBefore, last)
		if err == nil {
			r.State, err = r.Rewind.Amend(base, options.StopBefore, now, kills...)
		}
	}
	if err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	return nil
}

// checkKillTarget returns an error if the state lacks the flag of a kill. No server runs that could list names, so the error suggests one.
func checkKillTarget(state *fsm.State, kill fsm.Kill) error {
	if tenants := state.Tenants(); !slices.Contains(tenants, kill.Tenant) {
		return missingInRecovery("tenant", kill.Tenant, tenants)
	}
	var names []string
	env, exists := state.Environment(kill.Tenant, kill.Environment)
	if !exists {
		for _, other := range state.Environments(kill.Tenant) {
			names = append(names, other.Key())
		}
		return missingInRecovery("environment", kill.Environment, names)
	}
	for _, flag := range env.Flags() {
		names = append(names, flag.Key)
	}
	if !slices.Contains(names, kill.Key) {
		return missingInRecovery("flag", kill.Key, names)
	}
	return nil
}

func missingInRecovery(kind, name string, known []string) error {
	const maxListed = 10
	remedy := "correct the name, or omit this kill"
	if nearest := spelling.Nearest(name, known); nearest != "" {
		remedy = fmt.Sprintf("did you mean %q?", nearest)
	} else if len(known) > 0 && len(known) <= maxListed {
		remedy = "omit this kill, or use one of " + strings.Join(known, ", ")
	}
	return fmt.Errorf("%s %q not found in the data to recover; %s", kind, name, remedy)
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
		LogStore:  stores.Log,
		Stable:    stores.Stable,
		Duration:  newMetrics().fsync,
		Fail:      func(error) {},
		Isolate:   func() {},
		FreeSpace: func() bool { return false },
		Absent:    func() {},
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
	return &snapshot{state: m.state, verifier: new(snapshotVerifier), done: func() {}}, nil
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
