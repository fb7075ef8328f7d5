package cluster

import (
	"time"

	"github.com/hashicorp/raft"
)

// leaderContactTimeout is how long a server with ProfileAuto reports a leader without contact. Raft keeps the leader for longer, so that a
// stall causes no election. It exceeds the longest interval between heartbeats, which is a fifth of the heartbeat timeout.
const leaderContactTimeout = 400 * time.Millisecond

// lastContact returns when this server last heard from a leader, or as the leader from a quorum. It is zero if that never happened.
func (n *Node) lastContact() time.Time {
	if n.raft().State() == raft.Leader {
		return n.transport.QuorumContact(n.id(), n.servers())
	}
	return n.raft().LastContact()
}

// reachableLeader returns the ID of the leader, or "" if there is none or contact with it is lost. A leader that has lost contact with its
// quorum returns "" too.
func (n *Node) reachableLeader() string {
	_, id := n.raft().LeaderWithID()
	if n.timings.monitored && time.Since(n.lastContact()) > leaderContactTimeout {
		return ""
	}
	return string(id)
}

const (
	// cutOffWait is how long a request waits on a server that can reach neither a leader nor enough voters to elect one.
	cutOffWait = 1300 * time.Millisecond
	// electionWait is how long a request waits for an election that is in progress, in heartbeat timeouts. It covers the detection of a
	// silent leader and two rounds of votes, the first of which may be split.
	electionWait = 5
)

// leaderWaitOver reports whether a request should stop waiting for a leader. It began at start, and has found no leader since leaderless.
func (n *Node) leaderWaitOver(start, leaderless time.Time) bool {
	if !n.timings.monitored {
		return time.Since(leaderless) >= n.timings.heartbeat+time.Second
	}
	return n.failover.cutOff.Load() && time.Since(start) >= cutOffWait || time.Since(leaderless) >= electionWait*n.timings.heartbeat
}

// electionPending reports whether this server has no leader, but is in contact with enough voters to elect one.
func (n *Node) electionPending() bool {
	return n.timings.monitored && !n.failover.cutOff.Load() && n.reachableLeader() == ""
}
