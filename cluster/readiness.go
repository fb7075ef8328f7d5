package cluster

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/fsm/model"
)

// readiness decides whether this node serves evaluations. After startup or a long loss of contact with the leader, the node is behind: it
// directs callers to other servers until it has caught up.
//
// Being behind is always temporary. A node that has no leader, has a full disk, or has not caught up within catchUpLimit serves its local
// data and reports its age. So does a node that stays in contact with the leader but cannot keep up.
type readiness struct {
	node   *Node
	behind atomic.Bool // read by every evaluation

	mu            sync.Mutex
	startedAt     time.Time // when the node fell behind
	lastContact   time.Time // last contact with a leader
	lastContactAt time.Time // when an established leader first reported its commit index, or zero
	lastMessage   time.Time // last message from a leader, including heartbeats; see withSuspensions
	lastArrival   time.Time // the same, without the shift
	gaveUp        bool      // the last attempt to catch up hit catchUpLimit, and the data has not been current since
	ended         signal    // raised when the node is no longer behind
}

// catchUpLimit is how long a node rejects reads while it catches up.
const catchUpLimit = time.Minute

// markBehind marks the node as behind, unless it is known to be unable to catch up.
func (r *readiness) markBehind(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.gaveUp = r.gaveUp && !r.node.freshness.provenSince(r.startedAt)
	if !r.behind.Load() && !r.gaveUp && !r.node.diskMonitor.full.Load() {
		r.startedAt, r.lastContact, r.lastContactAt = now, now, time.Time{}
		r.behind.Store(true)
	}
}

// withSuspensions shifts a reading of the monotonic clock so that differences include the time for which the machine was suspended.
func withSuspensions(now time.Time) time.Time { return now.Add(suspendedTime()) }

// outOfContact reports whether the data is old and no leader's message has arrived for leaderLossTimeout. A node that led until now
// received no such message either, but its data is current.
func (r *readiness) outOfContact(now time.Time) bool {
	if r.node.Age() < r.leaderLossTimeout() {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return withSuspensions(now).Sub(r.lastMessage) >= r.leaderLossTimeout()
}

// observeLeader records contact with a leader. established means that the leader confirmed its commit index.
func (r *readiness) observeLeader(now time.Time, established bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastContact = now
	if established && r.lastContactAt.IsZero() {
		r.lastContactAt = now
	}
}

// checkCaughtUp clears the behind flag if the data has been current since the node fell behind, or if waiting longer would not help.
func (r *readiness) checkCaughtUp() {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case !r.behind.Load():
		return
	case r.node.freshness.provenSince(r.startedAt), time.Since(r.lastContact) >= r.leaderLossTimeout(), r.node.diskMonitor.full.Load():
	case time.Since(r.startedAt) >= catchUpLimit:
		r.gaveUp = true
		r.node.log.Warn("this server has not caught up with the leader; it serves stale data until it has", "waited", catchUpLimit,
			"fix", "check its disk and its network connection to the leader")
	default:
		return
	}
	r.behind.Store(false)
	r.ended.raise()
}

const (
	catchUpWait   = time.Second     // how long callers wait while the node catches up with a known leader, before they get BEHIND
	maxCallerWait = 4 * time.Second // maximum wait of a caller; except with the WAN profile, a leader is found sooner
)

// callerWait returns how long a caller should currently wait for the node to catch up.
func (r *readiness) callerWait() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lastContactAt.IsZero() {
		return maxCallerWait
	}
	return catchUpWait - time.Since(r.lastContactAt)
}

// Behind reports whether this node is catching up, so that callers should use another server. It costs one atomic load.
func (n *Node) Behind() bool { return n.ready.behind.Load() }

// CaughtUp returns when the node is not behind, or an error of kind BEHIND when that takes longer than a caller should wait.
func (n *Node) CaughtUp(ctx context.Context) error {
	ended := n.ready.ended.wait()
	if !n.Behind() {
		return nil
	}
	timeout := time.NewTimer(n.ready.callerWait())
	defer timeout.Stop()
	select {
	case <-ended:
		return nil
	case <-timeout.C:
	case <-ctx.Done():
	}
	return &model.Error{Kind: model.KindBehind, Op: "read", Revision: n.cfg.Store.State().Index(), Err: ctx.Err(),
		Detail: "this server is catching up with its cluster: try another server, or retry in a moment"}
}

// othersMayBeAhead reports whether another server may have newer data: there is another voter, or this node has not joined its cluster yet.
func (r *readiness) othersMayBeAhead() bool {
	servers := r.node.servers()
	for _, s := range servers {
		if s.Suffrage == raft.Voter && string(s.ID) != r.node.id() {
			return true
		}
	}
	return len(servers) == 0 && !r.node.cfg.standalone()
}

// leaderLossTimeout returns how long a follower can be without contact before it considers the leader lost.
func (r *readiness) leaderLossTimeout() time.Duration { return 10 * r.node.timings.maxSilence() }

// onLeaderMessage is called for every AppendEntries request, before Raft receives it.
func (r *readiness) onLeaderMessage(a *raft.AppendEntriesRequest) {
	if r.node.raft() == nil || a.Term < r.node.raft().CurrentTerm() { // ignore a deposed leader
		return
	}
	now := time.Now()
	if a.LeaderCommitIndex == 0 { // a heartbeat, or an outdated request that the leader repeats
		r.node.freshness.observeApplied(r.node.cfg.Store.State().Index()) // adds a suspension of the machine to the age
	} else {
		r.node.appends.observeCommit(a.LeaderCommitIndex)
		r.node.freshness.observeCommit(a.Term, a.LeaderCommitIndex, r.node.cfg.Store.State().Index(), now)
	}
	if r.outOfContact(now) {
		r.markBehind(now)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastMessage, r.lastArrival, r.lastContact = withSuspensions(now), now, now
}

// lastMessageAt returns when the last message from a leader arrived.
func (r *readiness) lastMessageAt() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lastArrival
}

// inContactWithLeader reports whether another server has recently acted as the leader, in a message or in response to a poll.
func (r *readiness) inContactWithLeader() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.lastContact) < r.leaderLossTimeout()
}

// onLeaderSeen is called with each poll response and acts on those from a leader. The leader's messages may not be arriving here, because
// it has a stale address for this server or the network fails in one direction. Other servers still have newer data in that case.
func (r *readiness) onLeaderSeen(s peerState) {
	if !s.Leader || s.ClusterID != r.node.clusterID() || s.Term < r.node.raft().CurrentTerm() {
		return
	}
	now := time.Now()
	if r.outOfContact(now) {
		r.markBehind(now)
	}
	r.observeLeader(now, false)
	r.node.appends.observeCommit(s.Applied)
}

// runCatchUpLoop requests a read index whenever the leader's messages do not prove freshness, and detects when the node has caught up.
func (r *readiness) runCatchUpLoop() {
	for r.node.ctx.Err() == nil {
		changed := r.node.changed.wait()
		r.confirmWithLeader()
		r.checkCaughtUp()
		// Retry soon while freshness is unproven. Otherwise wait until the leader changes or a confirmation is needed.
		var again <-chan time.Time
		if r.node.Behind() || r.node.freshness.needsConfirmation() && r.isFollower() {
			again = time.After(retryPause)
		}
		select {
		case <-changed:
		case <-r.node.freshness.needConfirm:
		case <-again:
		case <-r.node.ctx.Done():
		}
	}
}

// isFollower reports whether another node is known to lead.
func (r *readiness) isFollower() bool {
	_, id := r.node.raft().LeaderWithID()
	return id != "" && string(id) != r.node.id()
}

// confirmWithLeader requests a read index if the leader's messages are not currently accepted as proof of freshness.
func (r *readiness) confirmWithLeader() {
	r.node.freshness.observeApplied(r.node.cfg.Store.State().Index())
	if !r.node.freshness.needsConfirmation() || !r.isFollower() {
		return
	}
	term, requested := r.node.raft().CurrentTerm(), time.Now()
	round, err := r.node.reads.joinRound(r.node.ctx)
	state := r.node.cfg.Store.State()
	if err != nil || round.epoch != "" && round.epoch != state.Epoch() && state.Index() >= round.index {
		return // retried shortly; data of another epoch is about to be replaced
	}
	r.observeLeader(time.Now(), true)
	r.node.freshness.confirm(term, round.index, state.Index(), requested)
}

// onFollowerResponse updates the leader's freshness when a follower acknowledges a message.
func (r *readiness) onFollowerResponse() {
	if l := r.node.leadership.Load(); l != nil && !l.onlyVoter.Load() {
		r.node.freshness.prove(r.node.transport.FollowedSince(r.node.id(), r.node.servers()))
	}
}
