package cluster

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
)

const (
	progressEvery       = time.Second
	ageEvery            = time.Minute
	idleSnapshotDivisor = 8 // an idle node takes a snapshot at 1/8 of SnapshotBytes
)

// progressTracker persists the applied index, so that a restarted node can serve its data immediately, and triggers snapshots, so that a
// restart has little to replay.
type progressTracker struct {
	node      *Node
	saved     uint64 // applied index in applied.json
	savedAge  int64  // freshness timestamp in applied.json, in Unix milliseconds
	startedAt time.Time
	upgraded  atomic.Pointer[upgradeTime] // nil if this server knows of no older release to downgrade to
	// identityLock guards writes of node.json. It is a channel because a mutex that is held during a write stops virtual time in tests.
	identityLock chan struct{}
}

// saveProgress persists the applied index if it has advanced, and the freshness timestamp periodically.
func (pr *progressTracker) saveProgress() error {
	p := storage.Progress{Index: pr.node.cfg.Store.State().Index(), Current: time.Now().Add(-pr.node.Age()).UnixMilli(),
		StateVersion: fsm.StateVersion, Upgraded: pr.recordOlderCluster()}
	stale := time.Duration(p.Current-pr.savedAge) * time.Millisecond
	// Each save costs an fsync. Without new entries, save only once a minute and at shutdown.
	if p.Index == pr.saved && (stale < ageEvery && !pr.node.closing.Load() || stale <= 0) {
		return nil
	}
	if err := p.Save(pr.node.stores.Files); err != nil {
		return err
	}
	pr.saved, pr.savedAge = p.Index, p.Current
	return nil
}

// runSaveLoop saves the progress once a second. After an idle second it saves the next change immediately, so that a kill survives a crash
// right after it.
func (pr *progressTracker) runSaveLoop() {
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	var changes <-chan struct{} // nil after a save, so that the next change waits for the tick
	var warnedAt time.Time
	for {
		var err error
		select {
		case <-tick.C:
			pr.node.runner.checkAhead()
			pr.node.freshness.observeApplied(pr.node.cfg.Store.State().Index()) // also detects that the machine was suspended
			err = errors.Join(pr.syncIdentity(), pr.node.stores.Mark.Err())
		case <-changes:
		case <-pr.node.ctx.Done():
			return
		}
		changed, before := pr.node.cfg.Store.Changed(), pr.saved
		if err = errors.Join(err, pr.saveProgress()); err != nil && time.Since(warnedAt) >= time.Minute {
			warnedAt = time.Now()
			pr.node.log.Warn("cannot save the progress of this server; retrying", "error", err)
		}
		if changes = nil; pr.saved == before {
			changes = changed
		}
	}
}

// syncIdentity calls syncIdentityLocked under identityLock.
func (pr *progressTracker) syncIdentity() error {
	pr.identityLock <- struct{}{}
	defer func() { <-pr.identityLock }()
	return pr.syncIdentityLocked()
}

// syncIdentityLocked writes the state's cluster ID and state version to node.json if they have changed.
func (pr *progressTracker) syncIdentityLocked() error {
	state := pr.node.cfg.Store.State()
	id := *pr.node.identity.Load()
	id.StateVersion = max(id.StateVersion, state.ClusterVersion())
	if named := state.ClusterID(); named != "" { // the ID changes when a cluster is recovered from quorum loss
		id.ClusterID = named
	}
	if id == *pr.node.identity.Load() {
		return nil
	}
	if err := id.Save(pr.node.stores.Files); err != nil {
		return err
	}
	pr.node.identity.Store(&id)
	if pr.node.network != nil && pr.node.gossip != nil {
		pr.node.spawn(func() { pr.node.gossip.publishMeta() }) // servers of other clusters must see the cluster ID immediately
	}
	return nil
}

// runSnapshotLoop takes a snapshot when a restart would have too much log to replay. Raft's threshold counts only entries, and a thousand
// large ones take seconds. An idle node takes the snapshot much earlier.
func (pr *progressTracker) runSnapshotLoop() {
	pause := time.NewTimer(progressEvery)
	defer pause.Stop()
	before, heavy := int64(-1), pr.node.machine.heavyBatch
	for {
		select {
		case <-heavy:
		case <-pause.C:
		case <-pr.node.ctx.Done():
			return
		}
		next, tail, limit := progressEvery, pr.node.machine.tailCost.Load(), pr.node.cfg.SnapshotBytes
		// Nothing was applied since the last check, so a snapshot does not compete with writes.
		if tail == before {
			limit /= idleSnapshotDivisor
		}
		before, heavy = tail, pr.node.machine.heavyBatch
		tail -= int64(fsm.StagedBytes(pr.node.cfg.Store.State())) // staged parts load no faster from a snapshot
		if err := pr.snapshotIfLong(tail, limit); err != nil && pr.node.ctx.Err() == nil {
			pr.node.log.Warn("cannot write a snapshot; the log grows, and the next start will take longer", "error", err)
			next, heavy = time.Minute, nil
		}
		pause.Reset(next)
	}
}

func (pr *progressTracker) snapshotIfLong(tail, limit int64) error {
	// After a restart the state is ahead of Raft, which cannot take a snapshot until a leader has confirmed the log.
	if tail < limit || pr.node.cfg.Store.State().Index() > pr.node.raft().AppliedIndex() {
		return nil
	}
	list, err := pr.node.stores.Snapshots.List()
	if err != nil {
		return err
	}
	if len(list) > 0 && tail < 2*list[0].Size { // a large snapshot costs more than replaying some of the log
		return nil
	}
	_, err = pr.node.Snapshot(pr.node.ctx)
	return err
}
