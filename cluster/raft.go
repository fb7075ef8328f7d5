package cluster

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// raftRunner runs Raft on the node's stores, tracks the leader, and restarts Raft in-process when its in-memory state and its log disagree.
type raftRunner struct {
	node         *Node
	instance     atomic.Pointer[raftInstance]
	notify       chan bool             // Raft reports that this node gained or lost leadership
	observations chan raft.Observation // Raft reports a change of the known leader
	leader       leaderWatch
	elections    electionHistory
	reloading    sync.Mutex // held by reload

	restarting sync.Mutex  // held while raft is restarted, and when the node closes
	restarts   []time.Time // restart times within the last minute
	aheadAt    uint64      // Raft's last index when it was last found ahead of the log; owned by runSaveLoop
}

// raftConfig returns the Raft configuration with the profile's timeouts. In-process restarts use it too.
func (rr *raftRunner) raftConfig(notify chan<- bool) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(rr.node.id())
	c.HeartbeatTimeout, c.ElectionTimeout = rr.node.timings.heartbeat, rr.node.timings.heartbeat
	c.LeaderLeaseTimeout = rr.node.timings.lease
	c.MaxAppendEntries = 64
	c.BatchApplyCh = true             // group commit
	c.ShutdownOnRemove = false        // the process exits instead, once a leader confirms the removal; see peerMonitor.checkMembership
	c.NoSnapshotRestoreOnStart = true // replay has already loaded it
	c.NoLegacyTelemetry = true
	c.SnapshotThreshold = rr.node.cfg.SnapshotThreshold
	c.SnapshotInterval = 30 * time.Second // how often Raft checks SnapshotThreshold
	c.TrailingLogs = rr.node.cfg.TrailingLogs
	c.NotifyCh = notify
	c.Logger = rr.node.raftLog
	if rr.node.cfg.Hooks.Raft != nil {
		rr.node.cfg.Hooks.Raft(c)
		// Write only on a change: other goroutines read the timings while Raft restarts.
		if now := (timings{c.HeartbeatTimeout, c.LeaderLeaseTimeout, rr.node.timings.monitored}); now != rr.node.timings {
			rr.node.timings = now
		}
	}
	return c
}

// singleVoterTimeout is the election timeout of a standalone node, which has no peers to wait for.
const singleVoterTimeout = 20 * time.Millisecond

// startRaft starts Raft on data that has already been replayed.
//
// The initial election timeout depends on which other servers could lead. Servers without data are usually being started together, so they
// wait three times as long. useProfileTimeouts restores the normal values once a leader is known.
func (rr *raftRunner) startRaft() error {
	c := rr.raftConfig(rr.notify)
	had, err := raft.HasExistingState(rr.node.logs, rr.node.disk, rr.node.stores.Snapshots)
	if err != nil {
		return fmt.Errorf("read the log: %w", err)
	}
	rr.node.hadState = had
	switch {
	case rr.node.cfg.standalone():
		c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = singleVoterTimeout, singleVoterTimeout, singleVoterTimeout
	case rr.node.timings.monitored: // the failoverMonitor starts the first election as soon as a quorum responds
	case rr.node.cfg.BootstrapExpect == 1 && len(rr.node.cfg.Join) == 0:
		c.HeartbeatTimeout, c.ElectionTimeout = c.LeaderLeaseTimeout, c.LeaderLeaseTimeout // a sole voter has no leader to wait for
	case !rr.node.hadState:
		c.HeartbeatTimeout, c.ElectionTimeout = 3*c.HeartbeatTimeout, 3*c.ElectionTimeout
	}
	rr.node.transport.Installed = func() {
		rr.restartIfAhead()
		rr.node.appends.observeInstall()
	}
	if err := rr.newRaft(c); err != nil {
		return err
	}
	rr.node.runBackground(func() { rr.node.terms.followLeadership(rr.notify) })
	return nil
}

// useProfileTimeouts replaces the startup timeouts with those of the profile. It is called when a leader is first known.
func (rr *raftRunner) useProfileTimeouts() {
	err := rr.reload(func(c *raft.ReloadableConfig) {
		c.HeartbeatTimeout, c.ElectionTimeout = rr.node.timings.heartbeat, rr.node.timings.heartbeat
	})
	if err != nil {
		rr.node.log.Warn("cannot reload the Raft configuration; the startup timeouts remain in effect", "error", err)
	}
}

// reload changes the configuration of the running Raft instance. Concurrent calls do not undo each other's changes.
func (rr *raftRunner) reload(change func(*raft.ReloadableConfig)) error {
	rr.reloading.Lock()
	defer rr.reloading.Unlock()
	r := rr.node.raft()
	c := r.ReloadableConfig()
	change(&c)
	return r.ReloadConfig(c)
}

// bootstrap creates a cluster of the given servers. Each of them calls it with the same list.
func (rr *raftRunner) bootstrap(servers []raft.Server) error {
	err := rr.node.raft().BootstrapCluster(raft.Configuration{Servers: servers}).Error()
	if errors.Is(err, raft.ErrCantBootstrap) { // another server bootstrapped first and has already replicated its log here
		return nil
	}
	return err
}

// servers returns the servers of the newest configuration, which may not be committed yet.
func (n *Node) servers() []raft.Server { return n.raft().GetConfiguration().Configuration().Servers }
