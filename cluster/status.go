package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/hashicorp/raft"
)

// Status is what `hoist cluster status` shows.
type Status struct {
	ClusterID   string
	ClusterName string
	NodeID      string
	NodeName    string
	Role        string // leader, follower, candidate, non-voter, joining, waiting
	Leader      string // ID of the leader; empty if there is none, or contact with it is lost
	Term        uint64
	Commit      uint64 // the highest index known to be committed
	Applied     uint64 // revision of the local state
	Epoch       string
	Age         time.Duration // age of the local data; see Node.Age
	Quorum      int           // voters needed for a write; 0 outside a cluster
	CanLose     int           // healthy voters that may still fail before writes stop; 0 without a leader
	Margin      string        // human-readable description of CanLose
	Waiting     string        // see Node.Waiting
	Insecure    bool          // no gossip key is set, so any process that reaches the ports can join
	PeerAddr    string        // address that other servers connect to
	GossipAddr  string
	Upgrade     Upgrade // progress of an upgrade, and whether a downgrade is possible
	Members     []Member

	RecentElections int // new leaders, including transfers, that this server has seen in the last ten minutes

	SnapshotError      string // why this server's last snapshot was rejected; empty if it was not
	UnloadableSnapshot string // directory of a snapshot that did not load and was set aside; empty if there is none
}

// Member is a server in the Raft configuration, or one that is known only to gossip.
type Member struct {
	ID          string
	Name        string
	Role        string // leader, voter, non-voter, gossip-only
	Health      string // alive, suspect, dead, unknown
	PeerAddr    string
	GossipAddr  string
	APIAddr     string
	Version     string
	Lag         uint64        // committed entries that it lacked at the last poll
	LastContact time.Duration // time since its last response; 0 for this node and for servers that never responded
	DiskFree    uint64        // bytes
	DiskSize    uint64        // bytes; 0 if unknown
	DiskFull    bool          // it rejects writes

	AppendsFail   bool // it misses committed entries because it cannot store them
	CannotForward bool // it receives the leader's heartbeats, but cannot connect to the leader

	// The member's state as of its last response.
	Epoch   string
	Applied uint64
	Hash    string // domain hash; empty if unknown
	Age     time.Duration
}

// Status returns this node's state and its view of the other servers. It never blocks. The view may be a few seconds old; call PollServers
// first to refresh it.
func (n *Node) Status() Status {
	state := n.cfg.Store.State()
	leader := n.reachableLeader()
	s := Status{
		ClusterID: n.clusterID(), ClusterName: n.cfg.ClusterName, NodeID: n.id(), NodeName: n.cfg.NodeName,
		Leader: leader, Term: n.raft().CurrentTerm(), Commit: n.raft().CommitIndex(), Applied: state.Index(),
		Epoch: state.Epoch(), Age: n.Age(), Insecure: n.isKeyless(), RecentElections: n.runner.elections.count(time.Now()),
		SnapshotError: n.machine.verifier.lastFailure(), UnloadableSnapshot: n.stores.UnloadableSnapshot(),
	}
	if n.network != nil {
		s.PeerAddr = n.network.Address()
		if own, ok := n.gossip.find(n.id()); ok {
			s.GossipAddr = own.gossip
		}
	}
	s.Upgrade = n.peers.upgradeStatus()
	if u := &s.Upgrade; u.Next > u.Version {
		u.At = n.terms.activationTime(leader, u.Next)
	}
	s.Members = n.membership.members()
	// A server that is in no configuration yet is either joining, or waiting for peers to bootstrap with.
	s.Role = "joining"
	if n.cfg.BootstrapExpect > 0 && !n.hadState {
		s.Role = "waiting"
	}
	for _, m := range s.Members {
		if m.ID == s.NodeID {
			s.Role = n.membership.localRole(m.Role)
		}
	}
	voters, healthy := s.countVoters()
	if voters > 0 {
		s.Quorum = voters/2 + 1
		s.CanLose = max(healthy-s.Quorum, 0)
	}
	s.Margin = describeMargin(voters, healthy, s.Quorum)
	s.Waiting = n.Waiting()
	if voters == 0 && s.Waiting != "" {
		s.Margin = s.Waiting
	}
	if s.Leader == "" && healthy >= s.Quorum && voters > 1 { // a server that died in the last seconds still counts as healthy
		s.CanLose = 0
		s.Margin = fmt.Sprintf("no leader: %d of %d voters responded in the last %s, and %d are needed",
			healthy, voters, healthyFor, s.Quorum)
	}
	return s
}

// staleAfter is the age of a server's data above which it counts as cut off from the leader.
const staleAfter = 5 * time.Second

// FailingServers returns the servers that may be missing writes, by name. Each has its fault as a predicate, such as "has not responded
// for 12s". It uses the last polls, and never blocks.
//
// It is called after a commit, which proves that the leader and a majority work. Polls that contradict this are outdated, and are ignored.
func (n *Node) FailingServers() map[string]string {
	s := Status{Members: n.membership.configuredMembers(time.Now())}
	voters, _ := s.countVoters()
	faults := map[string]string{} // by ID
	s.Members = slices.DeleteFunc(s.Members, func(m Member) bool {
		faults[m.ID] = n.describeFault(m)
		return faults[m.ID] == ""
	})
	leavesNoQuorum := func() bool {
		failing, _ := s.countVoters()
		return voters-failing <= voters/2
	}
	if leavesNoQuorum() { // gossip notices a server's return before the next poll does
		s.Members = slices.DeleteFunc(s.Members, func(m Member) bool { return m.Health == healthAlive || m.Health == healthSuspect })
	}
	failing := map[string]string{}
	for _, m := range s.Members {
		if !leavesNoQuorum() && m.Role != roleLeader {
			failing[cmp.Or(m.Name, m.ID)] = faults[m.ID]
		}
	}
	return failing
}

// describeFault returns why a member of the Raft configuration may be missing writes, or "".
func (n *Node) describeFault(m Member) string {
	switch report := n.peers.reports.get(m.ID); {
	case m.Health == healthSuspect && m.ID == n.id():
		return "cannot be reached by the other servers"
	case m.Health != healthAlive && !report.current() && !n.peers.hasReturned(m.ID):
		if m.LastContact < time.Second {
			return "does not respond"
		}
		return "has not responded for " + m.LastContact.Round(time.Second).String()
	case m.AppendsFail:
		return "cannot store writes"
	case report.requestedAt.Before(n.runner.leader.changedAt().Add(pollEvery)): // without a leader, every server was stale
	case m.Age > staleAfter && m.Epoch != "":
		return "is cut off from the leader or lags behind it"
	}
	return ""
}

// countVoters returns the number of voters and how many of them are alive and store writes.
func (s *Status) countVoters() (all, healthy int) {
	for _, m := range s.Members {
		if m.Role != roleLeader && m.Role != roleVoter {
			continue
		}
		all++
		if m.Health == healthAlive && !m.AppendsFail {
			healthy++
		}
	}
	return all, healthy
}

// describeMargin describes the cluster's failure tolerance for an operator.
func describeMargin(voters, healthy, quorum int) string {
	switch {
	case voters == 0:
		return "not in a cluster yet"
	case healthy < quorum:
		return fmt.Sprintf("no quorum: %d of %d voters are healthy and %d are needed; start %s",
			healthy, voters, quorum, english.Plural(quorum-healthy, "more server", ""))
	case voters == 1:
		return "only one server: if it stops, writes stop"
	case healthy == quorum:
		return fmt.Sprintf("no more server may fail: %d of %d voters are healthy and all are needed", healthy, voters)
	}
	return "can lose " + english.Plural(healthy-quorum, "more server", "")
}

const (
	roleLeader   = "leader"
	roleVoter    = "voter"
	roleNonVoter = "non-voter"
	roleGossip   = "gossip-only"

	healthAlive   = "alive"
	healthSuspect = "suspect"
	healthDead    = "dead"
	healthUnknown = "unknown"
)

// localRole returns this server's Status.Role, given its Member.Role.
func (ms *membership) localRole(role string) string {
	switch {
	case role == roleNonVoter || role == roleGossip:
		return role
	case role == roleLeader:
		return roleLeader
	case ms.node.raft().State() == raft.Candidate:
		return "candidate"
	}
	return "follower"
}

// members lists the servers of the configuration, then those that only gossip knows.
func (ms *membership) members() []Member {
	now := time.Now()
	list := ms.configuredMembers(now)
	if ms.node.network == nil {
		return list
	}
	for _, g := range ms.node.gossip.all() {
		if g.alive && !slices.ContainsFunc(list, func(m Member) bool { return m.ID == g.id }) {
			list = append(list, ms.fillMember(Member{ID: g.id, Role: roleGossip, PeerAddr: g.Peer, Health: healthUnknown}, now))
		}
	}
	return list
}

// configuredMembers returns the servers of the Raft configuration.
func (ms *membership) configuredMembers(now time.Time) []Member {
	leader, servers := ms.node.reachableLeader(), ms.node.servers()
	list := make([]Member, 0, len(servers))
	for _, s := range servers {
		m := Member{ID: string(s.ID), Role: roleVoter, PeerAddr: string(s.Address), Health: healthUnknown}
		switch {
		case s.Suffrage != raft.Voter:
			m.Role = roleNonVoter
		case m.ID == leader:
			m.Role = roleLeader
		}
		list = append(list, ms.fillMember(m, now))
	}
	return list
}

// fillMember adds the data from gossip and from the server's last poll response.
func (ms *membership) fillMember(m Member, now time.Time) Member {
	if m.ID == ms.node.id() {
		m.Name, m.Version, m.APIAddr, m.Health = ms.node.cfg.NodeName, ms.node.cfg.Version, ms.node.cfg.APIAddr, healthAlive
		m.DiskFree, m.DiskSize, m.DiskFull =
			ms.node.diskMonitor.free.Load(), ms.node.diskMonitor.size.Load(), ms.node.diskMonitor.full.Load()
		state := ms.node.cfg.Store.State()
		m.Epoch, m.Applied, m.Hash, m.Age = state.Epoch(), state.Index(), state.DomainHash(), ms.node.Age()
	}
	if ms.node.network == nil {
		return m
	}
	g, ok := ms.node.gossip.find(m.ID)
	if ok {
		m.Name, m.Version, m.APIAddr, m.GossipAddr = g.Name, g.Version, g.API, g.gossip
		m.Health = healthDead
		if g.alive {
			m.Health = healthAlive
		}
	}
	if m.ID == ms.node.id() {
		m.Health, m.AppendsFail, m.CannotForward = healthAlive, ms.node.AppendError() != nil, ms.node.ForwardError() != nil
		if ms.node.links.majorityCannotDial(m.ID) {
			m.Health = healthSuspect
		}
		return m
	}
	r := ms.node.peers.reports.get(m.ID)
	if m.Health == healthAlive && !r.current() && (!r.at.IsZero() || ms.node.links.dialError(m.ID) != nil) {
		m.Health = healthSuspect // gossip reaches it, but its peer port does not respond
	}
	if r.current() {
		m.AppendsFail, m.CannotForward = r.state.AppendsFail, r.state.Links != nil && r.state.Links.CannotForward
	}
	m.DiskFree, m.DiskSize, m.DiskFull = r.state.DiskFree, r.state.DiskSize, r.state.DiskFull
	m.Epoch, m.Applied, m.Hash, m.Age = r.state.Epoch, r.state.Applied, r.state.Domain, time.Duration(r.state.Age)*time.Millisecond
	if !r.at.IsZero() {
		m.LastContact = now.Sub(r.at)
		m.Lag = r.lag
	}
	return m
}

// Snapshot takes a snapshot of the local state and compacts the log. It returns the last index that the newest snapshot covers.
func (n *Node) Snapshot(ctx context.Context) (index uint64, err error) {
	err = n.await(ctx, n.raft().Snapshot())
	if err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return 0, fmt.Errorf("snapshot: %w", err)
	}
	list, err := n.stores.Snapshots.List()
	if err != nil {
		return 0, fmt.Errorf("snapshot: %w", err)
	}
	if len(list) == 0 {
		return 0, errors.New("snapshot: nothing is applied yet")
	}
	return list[0].Index, nil
}
