// Package clients tracks the clients of each environment and the revisions that they serve.
//
// Every server and edge has a [Registry] of the clients that it has heard from. An edge relays its registry upstream. A [Directory] merges
// the registries of all servers, to list clients and to confirm the delivery of a revision. See "Delivery" in transport/DESIGN.md.
package clients

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const (
	// silentAfter is how long a client counts as present after it was last heard from. Clients report at least every 25 s.
	silentAfter = time.Minute
	// retention is how long a client that reports revisions is remembered after that.
	retention = 10 * time.Minute
	// edgeRetention is how long an edge is remembered, and presumed to be serving, after it was last heard from. presumedServing states it.
	edgeRetention = 30 * time.Minute

	// Limits per environment. Client tokens are public, so they have their own.
	maxClients            = 50_000
	maxClientTokenClients = 1_000
)

// Registry holds the clients of one server or edge, by environment. The zero value is ready to use. It is safe for concurrent use.
type Registry struct {
	mu           sync.Mutex
	environments map[model.Scope]*Environment
	lostAt       time.Time // when the server lost its clients in a crash, or took over those of another cluster in a restore
	usesLostAt   time.Time // when it began without the earlier uses of tokens: at such a restore, or with an older or damaged file

	dueOnce sync.Once
	due     chan struct{} // see copiesDue
}

// copiesDue returns the channel that signals that an edge has appeared, a replicated client has exited, or the summary of a token's
// use has changed.
func (r *Registry) copiesDue() chan struct{} {
	r.dueOnce.Do(func() { r.due = make(chan struct{}, 1) })
	return r.due
}

// Environment returns the clients of an environment, which the caller must know to exist.
func (r *Registry) Environment(scope model.Scope) *Environment {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.environments[scope] == nil {
		if r.environments == nil {
			r.environments = map[model.Scope]*Environment{}
		}
		r.environments[scope] = &Environment{entries: map[identity]*entry{}, uses: map[tokenUse]useHistory{}, copiesDue: r.copiesDue()}
	}
	return r.environments[scope]
}

// Forget removes the clients of a deleted environment.
func (r *Registry) Forget(scope model.Scope) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.environments, scope)
}

func (r *Registry) all() map[model.Scope]*Environment {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.environments)
}

// Environment holds the clients of one environment on one server or edge.
type Environment struct {
	evaluating    sync.Map      // set of the remoteCallers that were recorded in the last few seconds
	confirmations atomic.Uint64 // counts the clients that reached a requested revision; it only paces the rounds of a wait
	copiesDue     chan<- struct{}

	mu        sync.Mutex // guards the fields below, and the entries
	entries   map[identity]*entry
	counts    [2]int // number of entries, by budgetOf
	uses      map[tokenUse]useHistory
	evictedAt time.Time
	droppedAt time.Time // when a client that reports revisions was last dropped at a limit, here or on an edge
	relay     relayState
	request   confirmRequest
}

// identity is the key of a client on every server and edge. The session of a client that does not report is derived from what is known of
// it.
type identity struct {
	session string
	reports bool
}

func identityOf(s *hoistv1.ClientStatus) identity {
	return identity{s.GetClient().GetSession(), !s.GetCannotConfirm()}
}

// entry is the registry's record of one client.
type entry struct {
	status   atomic.Pointer[hoistv1.ClientStatus] // immutable; its AgeMs is not used. Streams read it without the lock
	lastSeen time.Time
	updated  time.Time // when it was last recorded or marked for the upstream
	streams  int       // open streams on this server or edge
	changed  uint64    // relayState.changes at the last update
	lifetime lifetime
	copied   bool // it has been replicated

	firstSeen    time.Time // here, or on its edge
	disconnected time.Time // when its last stream ended; zero while it has one, or if it never had one
}

// connections returns the client's open streams, here and on an edge that still reports them.
func (e *entry) connections(now time.Time) uint32 {
	if now.Sub(e.updated) > silentAfter {
		return uint32(e.streams)
	}
	return uint32(e.streams) + e.status.Load().GetConnections()
}

func budgetOf(s *hoistv1.ClientStatus) (index, limit int) {
	if s.GetClientToken() {
		return 1, maxClientTokenClients
	}
	return 0, maxClients
}

// record stores the status of a client that is in contact now, and the use of its token. It returns nil if the client is dropped at the
// limit. The caller holds e.mu.
func (e *Environment) record(s *hoistv1.ClientStatus, now time.Time) *entry {
	one := e.store(s, now)
	if one != nil {
		e.recordTokenUse(s, now, one.firstSeen)
	}
	return one
}

// store stores a status that was current at heard, unless a later one of the session is stored. It returns nil if the client is dropped at
// the limit. The caller holds e.mu.
func (e *Environment) store(s *hoistv1.ClientStatus, heard time.Time) *entry {
	found := e.entries[identityOf(s)]
	if found == nil {
		budget, limit := budgetOf(s)
		if e.counts[budget] >= limit {
			e.evict(budget, limit)
		}
		if e.counts[budget] >= limit {
			e.recordDropped(s)
			return nil
		}
		found = &entry{firstSeen: heard}
		e.entries[identityOf(s)] = found
		e.counts[budget]++
	}
	old := found.status.Load()
	if old == nil || s.GetSequence() >= old.GetSequence() && s.GetClientToken() == old.GetClientToken() {
		found.status.Store(s)
		if old.GetRevision() < e.request.revision && s.GetRevision() >= e.request.revision {
			e.confirmations.Add(1)
		}
	}
	if heard.After(found.lastSeen) {
		found.lastSeen = heard
	}
	found.lifetime.extend(heard)
	if old == nil && isReportingEdge(s) || found.copied && s.GetClosing() {
		e.requestCopies()
	}
	e.recordChange(found, old == nil || s.GetClosing())
	return found
}

func (e *Environment) requestCopies() {
	select {
	case e.copiesDue <- struct{}{}:
	default:
	}
}

// recordDropped makes the view partial if the client is one that a wait would have to include.
func (e *Environment) recordDropped(s *hoistv1.ClientStatus) {
	if !s.GetCannotConfirm() && !s.GetClientToken() && !s.GetClosing() {
		e.droppedAt = time.Now()
	}
}

// evict removes the clients of a full budget that are gone or silent. It scans at most once a second.
func (e *Environment) evict(budget, limit int) {
	now := time.Now()
	if now.Sub(e.evictedAt) < time.Second {
		return
	}
	e.evictedAt = now
	e.expire(now)
	if e.counts[budget] < limit {
		return
	}
	for id, one := range e.entries {
		s := one.status.Load()
		gone := s.GetClosing() || now.Sub(one.lastSeen) > silentAfter && !isReportingEdge(s)
		if own, _ := budgetOf(s); own == budget && one.streams == 0 && gone {
			e.recordDropped(s) // a wait that is in progress may still need it
			e.remove(id, s)
		}
	}
}

// expire removes the clients that have not been heard from for too long. For a client that does not report, an open stream counts as being
// heard from.
func (e *Environment) expire(now time.Time) {
	for id, one := range e.entries {
		switch age := now.Sub(one.lastSeen); {
		case one.streams > 0 && !id.reports && age > relayEvery:
			one.lastSeen = now
			e.relay.mark(one)
		case one.streams > 0 && now.Sub(one.updated) > silentAfter/2: // so that the upstream knows that it is still connected
			e.relay.mark(one)
		case one.connections(now) == 0 && age > retentionOf(one.status.Load()):
			e.remove(id, one.status.Load())
		}
	}
}

// retentionOf returns how long a client without a stream is remembered after it was last heard from.
func retentionOf(s *hoistv1.ClientStatus) time.Duration {
	switch {
	case s.GetCannotConfirm():
		return silentAfter
	case isReportingEdge(s):
		return edgeRetention
	}
	return retention
}

func (e *Environment) remove(id identity, s *hoistv1.ClientStatus) {
	budget, _ := budgetOf(s)
	e.counts[budget]--
	delete(e.entries, id)
}

func (e *Environment) isEmpty() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.expire(time.Now())
	return len(e.entries) == 0
}

// export returns the clients that changed after a value of relayState.changes. The caller holds e.mu.
func (e *Environment) export(after uint64) (list []*hoistv1.ClientStatus) {
	now := time.Now()
	e.expire(now)
	if after == 0 {
		list = make([]*hoistv1.ClientStatus, 0, len(e.entries))
	}
	for _, one := range e.entries {
		if one.changed > after {
			list = append(list, one.statusAt(now))
		}
	}
	return list
}

// statusAt returns a copy of the client's status with its age and its connections.
func (e *entry) statusAt(now time.Time) *hoistv1.ClientStatus {
	s := copyStatus(e.status.Load())
	s.AgeMs, s.Connections = now.Sub(e.lastSeen).Milliseconds(), e.connections(now)
	s.KnownMs = now.Sub(e.firstSeen).Milliseconds()
	if !e.disconnected.IsZero() {
		s.DisconnectedMs = max(now.Sub(e.disconnected).Milliseconds(), 1)
	}
	return s
}

// copyStatus returns a shallow copy without unknown fields.
func copyStatus(s *hoistv1.ClientStatus) *hoistv1.ClientStatus {
	return &hoistv1.ClientStatus{
		Client: s.GetClient(), Sequence: s.GetSequence(), Epoch: s.GetEpoch(), Revision: s.GetRevision(),
		LastChange: s.GetLastChange(), Form: s.GetForm(),
		Unreadable: s.GetUnreadable(), UnreadableCount: s.GetUnreadableCount(), Closing: s.GetClosing(),
		Via: s.GetVia(), Protocol: s.GetProtocol(),
		CannotConfirm: s.GetCannotConfirm(), ClientToken: s.GetClientToken(), EdgeToken: s.GetEdgeToken(), Address: s.GetAddress(),
		TokenId: s.GetTokenId(), TokenName: s.GetTokenName(), Connections: s.GetConnections(), ScopedToken: s.GetScopedToken(),
		CountsRequests: s.GetCountsRequests(), Idle: s.GetIdle(),
	}
}
