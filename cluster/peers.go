package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/peer"
	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/quota"
)

const (
	pollEvery            = time.Second
	pollTimeout          = time.Second
	healthyFor           = 3 * pollEvery // a server that responded within this time is healthy
	maxLag               = 1000          // maximum entries that a non-voter may lag and still be promoted
	adminTimeout         = 10 * time.Second
	changeEnqueueTimeout = 5 * time.Second // for Raft to enqueue a configuration change
)

// peerMonitor polls the other servers once a second and handles their requests.
type peerMonitor struct {
	node    *Node
	reports peerReports
	catchUp catchUpTarget
}

// peerState is a server's response to a status poll.
type peerState struct {
	ServerID      string        `json:"id"`
	ClusterID     string        `json:"cluster_id,omitempty"`
	OldestVersion int           `json:"law_low"`  // oldest supported state version; the JSON name is fixed by the protocol
	NewestVersion int           `json:"law_high"` // newest supported state version
	Term          uint64        `json:"term"`
	Last          uint64        `json:"last"`    // index of its last log entry
	Applied       uint64        `json:"applied"` // its applied index
	Leader        bool          `json:"leader"`  // it leads an established term
	Settled       bool          `json:"settled"` // it leads, and Servers is committed
	Servers       []raft.Server `json:"servers,omitempty"`
	BootstrapSet  []string      `json:"founders,omitempty"` // the bootstrap set that it agreed to
	Wall          int64         `json:"wall"`               // its wall clock in Unix microseconds
	Epoch         string        `json:"epoch,omitempty"`
	Domain        string        `json:"domain,omitempty"` // domain hash of its state
	Age           int64         `json:"age,omitempty"`    // age of its state in milliseconds
	DiskFree      uint64        `json:"disk_free,omitempty"`
	DiskSize      uint64        `json:"disk_size,omitempty"` // 0 if unknown
	DiskFull      bool          `json:"disk_full,omitempty"` // it rejects writes
	// milliseconds since it was upgraded to NewestVersion; 0 if it started with that version
	Upgraded  int64 `json:"upgraded,omitempty"`
	RaisesIn  int64 `json:"raises_in,omitempty"` // leader only: milliseconds until it activates the next state version
	Archiving bool  `json:"archiving,omitempty"` // its archives have not yet caught up in this epoch

	Election *electionState `json:"election,omitempty"` // nil unless it runs a failoverMonitor
	Links    *linkState     `json:"links,omitempty"`    // nil unless it supports reverse connections

	AppendsFail bool  `json:"appends_fail,omitempty"` // see Node.AppendError
	TimeOffset  int64 `json:"time_offset,omitempty"`  // Node.TimeOffset in milliseconds

	Quota quota.Quota `json:"quota,omitzero"` // its own, not the smallest of the cluster

	OfferedKey string `json:"offered_key,omitempty"` // see keyAdoption.offeredID
}

// localState returns this server's response to a status poll.
func (m *peerMonitor) localState() peerState {
	servers := m.node.servers() // read first: a failed change ends the term, which the checks below then detect
	settled := m.node.membership.changes.Load() == 0
	l := m.node.leadership.Load()
	leads := l != nil && m.node.raft().State() == raft.Leader && m.node.raft().CurrentTerm() == l.term
	state := m.node.cfg.Store.State()
	var raisesIn time.Duration
	if u := m.upgradeStatus(); leads && u.Next > u.Version {
		raisesIn = m.node.terms.downgradeTimeLeft(l, u.Next)
	}
	offset, _ := m.node.TimeOffset()
	return peerState{
		ServerID: m.node.id(), ClusterID: m.node.clusterID(), OldestVersion: fsm.OldestStateVersion, NewestVersion: fsm.StateVersion,
		Term: m.node.raft().CurrentTerm(), Last: m.node.raft().LastIndex(), Applied: state.Index(),
		Epoch: state.Epoch(), Domain: state.DomainHash(), Age: m.node.Age().Milliseconds(),
		Leader: leads, Settled: leads && settled, Servers: servers, BootstrapSet: m.node.joining.bootstrapSet.chosen(),
		Wall:     m.node.cfg.Hooks.Wall().UnixMicro(),
		DiskFree: m.node.diskMonitor.free.Load(), DiskSize: m.node.diskMonitor.size.Load(), DiskFull: m.node.diskMonitor.full.Load(),
		Upgraded: m.node.progress.sinceUpgrade().Milliseconds(), RaisesIn: raisesIn.Milliseconds(),
		Archiving: m.node.archives.catchingUp(state.Epoch()),
		Election:  m.node.failover.localState(),
		Links:     m.node.links.localState(), AppendsFail: m.node.AppendError() != nil, TimeOffset: offset.Milliseconds(),
		Quota: m.node.quota.own(), OfferedKey: m.node.keyring.adoption.offeredID(),
	}
}

// peerReport is the last poll result for a server.
type peerReport struct {
	state          peerState
	at             time.Time // time of the last response
	requestedAt    time.Time // when the poll of that response was sent
	refusedAt      time.Time // when the last poll was sent, if the server's port refused the connection
	lastPollFailed bool      // the last poll got no response
	failedAt       time.Time // when the last poll failed
	since          time.Time // start of its current healthy period
	wall           time.Time // its wall clock at the time of the last response
	lag            uint64    // committed entries that it lacked
}

func (r peerReport) healthy(now time.Time) bool {
	return !r.at.IsZero() && now.Sub(r.at) < healthyFor
}

// current reports whether the server responded to the last poll, and recently.
func (r peerReport) current() bool { return !r.lastPollFailed && r.healthy(time.Now()) }

// peerReports holds the latest report for each server.
type peerReports struct {
	mu   sync.Mutex
	byID map[string]peerReport
}

func (r *peerReports) get(id string) peerReport {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byID[id]
}

// recordResponse stores a poll response. commit is the local commit index when the request was sent, so that entries written during the
// round trip do not count as lag. wall is the peer's estimated clock when the response arrived.
func (r *peerReports) recordResponse(id string, s peerState, wall time.Time, commit uint64, requested, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byID == nil {
		r.byID = map[string]peerReport{}
	}
	old := r.byID[id]
	if !old.healthy(now) {
		old.since = now
	}
	r.byID[id] = peerReport{state: s, at: now, requestedAt: requested, since: old.since, wall: wall, lag: commit - min(commit, s.Last)}
}

// recordFailure records that a poll, sent at the given time, failed with err.
func (r *peerReports) recordFailure(id string, requested time.Time, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byID == nil {
		r.byID = map[string]peerReport{}
	}
	known := r.byID[id]
	known.lastPollFailed, known.failedAt, known.refusedAt = true, time.Now(), time.Time{}
	if errors.Is(err, syscall.ECONNREFUSED) {
		known.refusedAt = requested
	}
	r.byID[id] = known
}

// departed returns the servers that responded after since and are not among members.
func (r *peerReports) departed(members []string, since time.Time) (ids []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, report := range r.byID {
		if report.at.After(since) && !slices.Contains(members, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// watch polls every other server once a second. The responses provide health, lag, clock offsets and supported state versions. They also
// inform a server that it was removed while it was down.
func (m *peerMonitor) watch() {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for { // poll immediately, so that a leader that is waiting for this node notices that it is back
		var round sync.WaitGroup
		for id := range m.ids() {
			round.Go(func() { m.poll(id) })
		}
		round.Wait()
		m.node.links.check()
		m.node.quota.update()
		_, offset, _ := m.majorityTime()
		m.node.metrics.offset.Set(offset.Seconds())
		m.node.gossip.publishMeta()
		m.node.keyring.reconnectAfterRemoval()
		if err := m.node.keyring.adoptDefaultKey(); err != nil {
			m.node.log.Error("cannot adopt the default gossip key", "error", err)
		}
		select {
		case <-tick.C:
		case <-m.node.ctx.Done():
			return
		}
	}
}

// PollServers polls the other servers so that Status is up to date. It waits for the slowest response, at most one second.
func (n *Node) PollServers() {
	if n.network == nil {
		return
	}
	var round sync.WaitGroup
	for id := range n.peers.ids() {
		round.Go(func() { n.peers.poll(id) })
	}
	round.Wait()
	n.quota.update()
}

// hasReturned reports whether a server has sent a request since its last poll failed, so that the next poll will probably succeed.
func (m *peerMonitor) hasReturned(id string) bool {
	if m.node.network == nil {
		return false
	}
	link, undialable := m.node.network.DialFailure(id)
	return !undialable && link.HeardAt.After(m.reports.get(id).failedAt) && time.Since(link.HeardAt) < pollEvery
}

// ids returns the other servers that are in the Raft configuration or alive in gossip.
func (m *peerMonitor) ids() map[string]bool {
	ids := map[string]bool{}
	for _, s := range m.node.servers() {
		ids[string(s.ID)] = true
	}
	for _, s := range m.node.gossip.all() {
		if s.alive {
			ids[s.id] = true
		}
	}
	delete(ids, m.node.id())
	return ids
}

// poll requests one server's state and passes it to the components that depend on it.
func (m *peerMonitor) poll(id string) (s peerState, ok bool) {
	ctx, cancel := context.WithTimeout(m.node.ctx, pollTimeout)
	defer cancel()
	start := time.Now()
	commit := m.node.raft().CommitIndex()
	s, err := m.requestState(ctx, id)
	if err != nil {
		m.reports.recordFailure(id, start, err)
		return s, false // its last report ages until it is unhealthy
	}
	m.catchUp.observe(s)
	m.node.transport.RecordContact(id)
	// The peer's clock advanced by about half the round trip while the response was in transit.
	trip := time.Since(start)
	m.reports.recordResponse(id, s, time.UnixMicro(s.Wall).Add(trip/2), commit, start, time.Now())
	m.checkMembership(s)
	m.node.ready.onLeaderSeen(s)
	m.node.links.offerConnections(id)
	return s, true
}

func (m *peerMonitor) requestState(ctx context.Context, id string) (s peerState, err error) {
	body, err := m.node.network.Request(ctx, id, m.addressOf(id), kindPeers, nil)
	if err != nil {
		return s, err
	}
	return s, json.Unmarshal(body, &s)
}

// checkMembership determines from an established leader's state whether this server is a member. The local log is not conclusive: an old
// configuration may lack this server, and the entry that added it may never have been committed.
func (m *peerMonitor) checkMembership(s peerState) {
	if !s.Leader || !s.Settled || s.ClusterID == "" || s.ClusterID != m.node.clusterID() || s.Term < m.node.raft().CurrentTerm() {
		return
	}
	switch {
	case includes(s.Servers, m.node.id()):
		m.node.joining.member.Store(true)
	case m.node.joining.member.Load():
		m.stopRemoved(s)
	default:
		m.node.joining.notMember.Store(true)
	}
}

func includes(servers []raft.Server, id string) bool {
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == id })
}

// stopRemoved persists that this server was removed from the cluster, and fails the node.
func (m *peerMonitor) stopRemoved(s peerState) {
	removal := storage.Removal{ClusterID: s.ClusterID, ServerID: m.node.id(), Revision: s.Last}
	if err := removal.Save(m.node.stores.Files); err != nil {
		m.node.log.Error("cannot save the removal; this server checks with its cluster again at the next start", "error", err)
	}
	m.node.failf(storage.ExitRemoved,
		"server %s was removed from cluster %s; to join again, start it with an empty data directory", m.node.id(), s.ClusterID)
}

// handleRequest dispatches a peer's request. It returns nil for a malformed or unknown request.
func (m *peerMonitor) handleRequest(ctx context.Context, kind byte, body []byte) []byte {
	switch kind {
	case kindForward:
		return m.handleForward(ctx, body)
	case kindReadIndex:
		return m.handleReadIndex(ctx, body)
	case kindPeers:
		var bootstrapServers []string // a bootstrapping server sends its proposed set with the poll
		if json.Unmarshal(body, &bootstrapServers) == nil {
			m.node.joining.agreeTo(bootstrapServers)
		}
		return encodeResponse(m.localState())
	case kindJoin:
		var r joinRequest
		if json.Unmarshal(body, &r) != nil {
			return nil
		}
		return encodeResponse(m.node.membership.admit(ctx, r))
	case kindAdmin:
		var o adminRequest
		if json.Unmarshal(body, &o) != nil {
			return nil
		}
		return encodeResponse(packResult(m.node.membership.execute(ctx, o)))
	case kindKeyring:
		var o keyRequest
		if json.Unmarshal(body, &o) != nil {
			return nil
		}
		return encodeResponse(m.node.keyring.execute(o))
	case kindAudit, kindRollouts:
		return m.node.archives.handleFetch(kind, body)
	case kindQuery:
		return m.node.queries.handle(ctx, body)
	case kindPrecompute:
		return m.node.precompute.handle(ctx, body)
	case kindEvents:
		if j := m.node.events.Load(); j != nil {
			return j.Respond(body, peer.MaxFrame-64)
		}
	}
	return nil
}

func encodeResponse(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil { // unreachable: responses hold only strings and numbers
		return nil
	}
	return b
}

// packResult encodes a response that carries only success or an error.
func packResult(err error) packedError {
	if err == nil {
		return packedError{}
	}
	return packError(err)
}

// handleForward commits a forwarded write if this node leads. It never forwards the write again.
func (m *peerMonitor) handleForward(ctx context.Context, body []byte) []byte {
	left, data, err := parseTimeout(body)
	if err != nil {
		return nil
	}
	p, err := fsm.DecodeProposal(data)
	if err != nil {
		return attempt{
			err: &model.Error{
				Kind:   model.KindMalformed,
				Op:     "propose",
				Detail: "the leader cannot read the write that this server forwarded: do all servers run compatible releases?",
				Err:    err,
			},
		}.encode()
	}
	l := m.node.leadership.Load()
	if l == nil || m.node.reachableLeader() == "" {
		return attempt{status: notLogged}.encode()
	}
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	return m.node.proposer.applyLocally(ctx, l, p).encode()
}

// handleReadIndex returns the commit index if this node still leads. Concurrent requests share one confirmation round.
func (m *peerMonitor) handleReadIndex(ctx context.Context, body []byte) []byte {
	left, _, err := parseTimeout(body)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	if m.node.leadership.Load() == nil {
		return encodeResponse(readIndexResponse{Error: errNoLeader.Error()})
	}
	round, err := m.node.reads.joinRound(ctx)
	if err != nil {
		return encodeResponse(readIndexResponse{Error: err.Error()})
	}
	return encodeResponse(readIndexResponse{Index: round.index, Epoch: round.epoch})
}

// readIndexResponse is the response to kindReadIndex.
type readIndexResponse struct {
	Index uint64 `json:"index"`           // the read must wait until this index is applied
	Epoch string `json:"epoch,omitempty"` // epoch of the leader's state
	Error string `json:"error,omitempty"` // why there is no index
}

// requestReadIndex requests a read index from the leader.
func (m *peerMonitor) requestReadIndex(ctx context.Context, leader string) (index uint64, epoch string, err error) {
	deadline, _ := ctx.Deadline() // runRounds always sets a deadline
	body, err := m.node.network.RequestUntil(ctx, m.node.runner.leaderGone(leader), leader,
		kindReadIndex, appendTimeout(nil, time.Until(deadline)))
	if err != nil {
		return 0, "", err
	}
	var a readIndexResponse
	if err := json.Unmarshal(body, &a); err != nil {
		return 0, "", peer.ErrMalformed
	}
	if a.Error != "" {
		return 0, "", fmt.Errorf("the leader cannot confirm that it still leads: %s", a.Error)
	}
	return a.Index, a.Epoch, nil
}

// maxRestartLag is how many entries a restarted node may lag and still accept writes. The leader would accept them regardless, but this
// node can only respond after applying all earlier entries, whereas other nodes respond immediately.
const maxRestartLag = 64

// catchUpTarget records the cluster's applied index at the time this node restarted. Raft's messages are not a reliable source, because the
// first may have been sent while this node was down. Only a leader's state counts, because followers may be restarting too.
type catchUpTarget struct {
	until atomic.Uint64 // the index that the leader had applied
	known atomic.Bool   // until is set
}

// observe records the applied index of the first leader that responds.
func (t *catchUpTarget) observe(s peerState) {
	if s.Leader && !t.known.Load() {
		t.until.Store(s.Applied)
		t.known.Store(true)
	}
}

// missedEntries returns how many entries this node lacks up to its catchUpTarget. It polls the leader if the target is not set yet. known
// is false if the leader did not respond.
func (m *peerMonitor) missedEntries(ctx context.Context, leader string) (entries uint64, known bool) {
	if !m.catchUp.known.Load() {
		ctx, cancel := context.WithTimeout(ctx, pollTimeout)
		defer cancel()
		if s, err := m.requestState(ctx, leader); err == nil {
			m.catchUp.observe(s)
		}
	}
	until := m.catchUp.until.Load()
	return until - min(until, m.node.cfg.Store.State().Index()), m.catchUp.known.Load()
}

// addressOf returns a server's peer address from gossip, or else from the Raft configuration. It returns "" if the address is unknown.
func (m *peerMonitor) addressOf(id string) string {
	if id == m.node.id() {
		return m.node.network.Address()
	}
	if a := m.node.gossip.peerAddress(id); a != "" {
		return a
	}
	r := m.node.raft()
	if r == nil {
		return ""
	}
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if string(s.ID) == id {
			return string(s.Address)
		}
	}
	return ""
}
