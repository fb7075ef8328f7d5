package cluster

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// HastenElection states that a kill is waiting for the leader, until release is called. A quorum of followers then replaces a leader that
// has been silent for leaderContactTimeout. That applies only in the current term, so that slow servers can finish an election.
func (n *Node) HastenElection() (release func()) {
	n.failover.killTerm.Store(n.raft().CurrentTerm())
	n.failover.kills.Add(1)
	return func() { n.failover.kills.Add(-1) }
}

func (m *failoverMonitor) killWaits() bool {
	return m.kills.Load() > 0 && m.killTerm.Load() == m.node.raft().CurrentTerm()
}

// anyKillWaits reports whether a kill is waiting on this server, or another one has reported that since the last contact with the leader.
func (m *failoverMonitor) anyKillWaits(contact time.Time) bool {
	return m.killWaits() || slices.ContainsFunc(m.node.servers(), func(s raft.Server) bool {
		report := m.node.peers.reports.get(string(s.ID))
		return report.requestedAt.After(contact) && report.state.Election != nil && report.state.Election.KillWaits
	})
}
