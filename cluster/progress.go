package cluster

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
)

const (
	progressEvery = time.Second
	ageEvery      = time.Minute
	quietShare    = 8 // while nobody writes, an eighth of SnapshotBytes is worth a snapshot
)

// progress saves how far this node has applied the log, so that a restart serves it at once, and makes snapshots so that a
// restart has little to replay.
type progress struct {
	node     *Node
	saved    uint64 // applied index in the file
	savedAge int64  // when the data was known to be current, as in the file; unix milliseconds
	began    time.Time
	upgraded atomic.Pointer[upgraded] // nil: this server knows of no older release that anybody could go back to
	// Held while node.json is written; not a mutex, since one that is held during a write stops virtual time in tests.
	learning chan struct{}
}

// saveProgress saves the applied index when it has moved, and now and then that the data is still current.
func (pr *progress) saveProgress() error {
	p := storage.Progress{Index: pr.node.cfg.Store.State().Index(), Current: time.Now().Add(-pr.node.Age()).UnixMilli(),
		StateVersion: fsm.StateVersion, Upgraded: pr.noteOlderCluster()}
	stale := time.Duration(p.Current-pr.savedAge) * time.Millisecond
	// Each save waits for the disk. Without new entries, one a minute is enough, and one when the node is closed.
	if p.Index == pr.saved && (stale < ageEvery && !pr.node.closing.Load() || stale <= 0) {
		return nil
	}
	if err := p.Save(pr.node.stores.Files); err != nil {
		return err
	}
	pr.saved, pr.savedAge = p.Index, p.Current
	return nil
}

// keepProgress saves the progress once a second. After a quiet second it does so at once, so that a flag that was killed then
// stays killed when the process crashes right after it.
func (pr *progress) keepProgress() {
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	var news <-chan struct{} // nil after a change, so that the next one waits for the tick
	for {
		var err error
		select {
		case <-tick.C:
			pr.node.runner.checkAhead()
			pr.node.fresh.reached(pr.node.cfg.Store.State().Index()) // notices that the machine was suspended
			err = errors.Join(pr.learnNow(), pr.node.stores.Mark.Err())
		case <-news:
		case <-pr.node.ctx.Done():
			return
		}
		changed, before := pr.node.cfg.Store.Changed(), pr.saved
		if err = errors.Join(err, pr.saveProgress()); err != nil {
			pr.node.log.Warn("the progress of this server could not be saved; it is tried again", "error", err)
		}
		if news = nil; pr.saved == before {
			news = changed
		}
	}
}

// learnNow is learn for any goroutine.
func (pr *progress) learnNow() error {
	pr.learning <- struct{}{}
	defer func() { <-pr.learning }()
	return pr.learn()
}

// learn saves the cluster id and the state version in node.json once the state shows them.
func (pr *progress) learn() error {
	state := pr.node.cfg.Store.State()
	id := *pr.node.identity.Load()
	id.StateVersion = max(id.StateVersion, state.ClusterVersion())
	if named := state.ClusterID(); named != "" { // it changes when a lost cluster is recovered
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
		pr.node.spawn(func() { pr.node.gossip.spread() }) // servers of other clusters must see at once where this node belongs
	}
	return nil
}

// boundTail makes a snapshot when a restart would have much of the log to replay. Raft counts only entries, and a thousand large
// ones take seconds. While nobody writes, a snapshot is made much earlier.
func (pr *progress) boundTail() {
	pause := time.NewTimer(progressEvery)
	defer pause.Stop()
	before, heavy := int64(-1), pr.node.machine.heavy
	for {
		select {
		case <-heavy:
		case <-pause.C:
		case <-pr.node.ctx.Done():
			return
		}
		next, tail, limit := progressEvery, pr.node.machine.tail.Load(), pr.node.cfg.SnapshotBytes
		// Nothing was applied since the last look, so a snapshot is in nobody's way.
		if tail == before {
			limit /= quietShare
		}
		before, heavy = tail, pr.node.machine.heavy
		tail -= int64(fsm.StagedBytes(pr.node.cfg.Store.State())) // a snapshot makes these no quicker to read
		if err := pr.snapshotIfLong(tail, limit); err != nil && pr.node.ctx.Err() == nil {
			pr.node.log.Warn("no snapshot could be written; the next start takes longer", "error", err)
			next, heavy = time.Minute, nil
		}
		pause.Reset(next)
	}
}

func (pr *progress) snapshotIfLong(tail, limit int64) error {
	// After a start the state is ahead of raft, which can make no snapshot before a leader has confirmed the log.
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
