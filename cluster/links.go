package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/fsm/model"
)

const (
	// aliveMargin is how long after a failed dial a server's message must arrive to prove that the server outlived the dial. An earlier
	// message may have been in transit when the server crashed.
	aliveMargin   = 250 * time.Millisecond
	offerPause    = 250 * time.Millisecond // minimum time between reverse connections after an error
	handOverPause = 10 * time.Second       // after a failed leadership transfer, because each attempt blocks writes
)

// linkMonitor handles servers that are running but cannot be dialed. Heartbeats do not reveal them, because the leader dials for
// heartbeats, whereas a follower dials for writes. See "One-way connectivity" in DESIGN.md.
type linkMonitor struct {
	node     *Node
	offering sync.Map // IDs of the servers to which reverse connections are being offered

	// These fields are owned by peerMonitor.watch.
	logged       []string  // the undialable servers that have been logged
	nextHandOver time.Time // earliest time of the next leadership transfer
}

// linkState is the part of peerState that describes a server's outgoing connections.
type linkState struct {
	Reached       []string `json:"reached,omitempty"`        // IDs of the servers that responded to its last poll
	Undialable    []string `json:"undialable,omitempty"`     // IDs of the servers that are running, but that it cannot dial
	CannotForward bool     `json:"cannot_forward,omitempty"` // see Node.ForwardError
}

// localState returns this server's linkState.
func (m *linkMonitor) localState() *linkState {
	s := &linkState{CannotForward: m.node.ForwardError() != nil}
	for _, server := range m.node.servers() {
		switch id := string(server.ID); {
		case m.dialError(id) != nil:
			s.Undialable = append(s.Undialable, id)
		case m.node.peers.reports.get(id).current():
			s.Reached = append(s.Reached, id)
		}
	}
	return s
}

// dialError returns why a server cannot be dialed, provided that its requests prove that it is running. Otherwise it returns nil.
func (m *linkMonitor) dialError(id string) error {
	if m.node.network == nil {
		return nil
	}
	if failure, failing := m.node.network.DialFailure(id); failing && failure.HeardAt.Sub(failure.Since) >= aliveMargin {
		return failure.Err
	}
	return nil
}

// ForwardError returns an error of kind NOT_LEADER while this follower receives the leader's heartbeats but cannot dial it. No election
// will end that state, so writes and linearizable reads fail at once with this error. It returns nil if the leader is down or silent.
func (n *Node) ForwardError() error {
	if n.network == nil {
		return nil
	}
	_, leader := n.raft().LeaderWithID()
	failure, failing := n.network.DialFailure(string(leader))
	if !failing || n.ready.lastMessageAt().Sub(failure.Since) < aliveMargin || n.reachableLeader() == "" {
		return nil
	}
	return &model.Error{Kind: model.KindNotLeader, Op: "forward", Err: failure.Err,
		Detail: "server " + n.cfg.NodeName + " cannot connect to the leader, so it accepts no writes or linearizable reads: " +
			"use another server"}
}

// voterLinks returns the current linkState of each voter that reports one, including this server.
func (m *linkMonitor) voterLinks() []*linkState {
	var all []*linkState
	for _, s := range m.node.servers() {
		switch r := m.node.peers.reports.get(string(s.ID)); {
		case s.Suffrage != raft.Voter:
		case string(s.ID) == m.node.id():
			all = append(all, m.localState())
		case r.current() && r.state.Links != nil:
			all = append(all, r.state.Links)
		}
	}
	return all
}

// countLinks returns how many voters report that they reach a server, and how many report that they cannot dial it.
func (m *linkMonitor) countLinks(id string) (reached, undialable int) {
	for _, s := range m.voterLinks() {
		if slices.Contains(s.Reached, id) {
			reached++
		}
		if slices.Contains(s.Undialable, id) {
			undialable++
		}
	}
	return reached, undialable
}

func (m *linkMonitor) quorum() int { return m.node.membership.countVoters()/2 + 1 }

// majorityCannotDial reports whether a majority of the voters has evidence that a running server cannot be dialed.
func (m *linkMonitor) majorityCannotDial(id string) bool {
	_, undialable := m.countLinks(id)
	return undialable >= m.quorum()
}

// check runs after each round of polls.
func (m *linkMonitor) check() {
	m.logChanges()
	if m.node.leadership.Load() != nil && !time.Now().Before(m.nextHandOver) && m.majorityCannotDial(m.node.id()) {
		m.handOver()
	}
}

// logChanges logs each server that has become undialable, or can be dialed again.
func (m *linkMonitor) logChanges() {
	undialable := m.localState().Undialable
	for _, id := range undialable {
		if !slices.Contains(m.logged, id) {
			m.node.log.Error("cannot connect to a server that is running; writes through this server fail while that server leads",
				"server", m.node.membership.nameOf(id), "address", m.node.peers.addressOf(id), "error", m.dialError(id),
				"fix", "check the firewall or proxy in front of its peer port, its peer_advertise, and this server's dial_via")
		}
	}
	for _, id := range m.logged {
		switch {
		case slices.Contains(undialable, id):
		case m.node.peers.reports.get(id).current():
			m.node.log.Info("the connection to a server works again", "server", m.node.membership.nameOf(id))
		default: // still failing, so it is not logged again
			undialable = append(undialable, id)
		}
	}
	m.logged = undialable
}

// handOver transfers leadership to a voter that a majority can dial, if there is one.
func (m *linkMonitor) handOver() {
	to, ok := m.node.terms.pickSuccessor(m.canSucceed)
	if !ok {
		return
	}
	name := m.node.membership.nameOf(string(to.ID))
	m.node.log.Warn("a majority of the voters cannot connect to this server; transferring leadership", "to", name)
	ctx, cancel := context.WithTimeout(m.node.ctx, adminTimeout)
	defer cancel()
	if err := m.node.terms.transferTo(ctx, to); err != nil {
		m.nextHandOver = time.Now().Add(handOverPause)
		m.node.log.Warn(fmt.Sprintf("cannot transfer leadership; retrying in %s", handOverPause), "to", name, "error", err)
	}
}

// canSucceed reports whether a voter keeps up, is reached by a majority, and accepts reverse connections.
func (m *linkMonitor) canSucceed(r peerReport) bool {
	reached, _ := m.countLinks(r.state.ServerID)
	return r.current() && r.lag <= maxLag && r.state.Links != nil && reached+1 >= m.quorum() // it also reaches itself
}

// offerConnections opens reverse connections to a server in the background, for as long as it reports that it cannot dial this one. This
// server thereby keeps receiving the log, and its clients keep receiving kills.
func (m *linkMonitor) offerConnections(id string) {
	needed := func() bool {
		r := m.node.peers.reports.get(id)
		return m.node.ctx.Err() == nil && r.current() && r.state.Links != nil && slices.Contains(r.state.Links.Undialable, m.node.id())
	}
	if !needed() {
		return
	}
	if _, running := m.offering.LoadOrStore(id, true); running {
		return
	}
	m.node.spawn(func() {
		defer m.offering.Delete(id)
		for needed() {
			if err := m.node.network.OfferConnection(id); err != nil {
				m.node.log.Debug("cannot open a reverse connection; retrying", "server", m.node.membership.nameOf(id), "error", err)
				select {
				case <-time.After(offerPause):
				case <-m.node.ctx.Done():
				}
			}
		}
	})
}
