package cluster

import (
	"sync"
	"time"
)

// leaderWatch cancels requests to a deposed leader. A frozen leader never responds, and its callers should retry on the new one.
type leaderWatch struct {
	mu    sync.Mutex
	id    string        // leader's server ID; empty if unknown
	gone  chan struct{} // closed when that server no longer leads; nil before the first call of set
	since time.Time     // when id last changed
}

// set records the current leader and cancels requests to the previous one.
func (w *leaderWatch) set(id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if id == w.id && w.gone != nil {
		return
	}
	if w.gone != nil {
		close(w.gone)
	}
	w.id, w.gone, w.since = id, make(chan struct{}), time.Now()
}

// leaderGone returns a channel that closes when the given server stops leading, as far as this node knows.
func (rr *raftRunner) leaderGone(id string) <-chan struct{} {
	w := &rr.leader
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.id == id && w.gone != nil {
		return w.gone
	}
	return nil // the leader is not recorded yet; the caller's deadline bounds the request
}

// watchRaft tracks leader changes. It cancels requests to a deposed leader and wakes writes that are waiting for a new one.
func (rr *raftRunner) watchRaft() {
	first := !rr.node.cfg.standalone() // the startup timeouts are still in effect
	poll := func() {
		_, id := rr.node.raft().LeaderWithID()
		if first && id != "" {
			first = false
			rr.useProfileTimeouts()
		}
		if id != "" {
			rr.elections.record(rr.node.raft().CurrentTerm(), time.Now())
		}
		rr.leader.set(string(id))
		rr.node.changed.raise()
	}
	poll()
	tick := time.NewTicker(progressEvery) // Raft drops observations that arrive in a burst
	defer tick.Stop()
	for {
		select {
		case <-rr.observations:
			poll()
		case <-tick.C:
			if _, id := rr.node.raft().LeaderWithID(); !rr.leader.is(string(id)) {
				poll()
			}
		case <-rr.node.ctx.Done():
			return
		}
	}
}

func (w *leaderWatch) is(id string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.id == id
}

// changedAt returns when this server learned of the current leader, or lost the last one.
func (w *leaderWatch) changedAt() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.since
}
