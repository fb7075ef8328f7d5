package clients

import (
	"cmp"
	"slices"
	"time"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const (
	relayEvery   = 5 * time.Second // the longest that an edge holds back a routine report of a client
	confirmEvery = time.Second     // interval at which a confirmation request is repeated
	// the same for one client; repeating sooner would add reports while servers are overloaded with them
	repeatRequestAfter = 10 * time.Second
	confirmFor         = 3 * time.Second // how long after a request an edge relays reports immediately
)

// relayState tracks which entries an edge still has to send upstream.
type relayState struct {
	flush     func() // sends a report soon and does not block; nil on a server
	instance  string // the edge's name, for ClientStatus.Via
	changes   uint64 // counts updates of entries
	accepted  uint64 // the upstream has all updates up to this one
	scheduled bool   // a timer will call flush
}

func (r *relayState) mark(one *entry) {
	r.changes++
	one.changed, one.updated = r.changes, time.Now()
}

// confirmRequest is the last request to confirm a revision that was put on the streams.
type confirmRequest struct {
	revision uint64
	at       time.Time
}

// RelayAs makes e the registry of an edge. flush is called, with e locked, when Downstream has something to send.
func (e *Environment) RelayAs(instance string, flush func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.relay.instance, e.relay.flush = cmp.Or(printable(instance), edgeSDK), flush
}

// recordChange marks an entry for the next upstream report. That is sent at once if the change is urgent or a caller is waiting. The caller
// holds e.mu.
func (e *Environment) recordChange(one *entry, urgent bool) {
	e.relay.mark(one)
	switch {
	case e.relay.flush == nil:
	case urgent || time.Since(e.request.at) < confirmFor:
		e.relay.flush()
	case !e.relay.scheduled:
		e.relay.scheduled = true
		time.AfterFunc(relayEvery, func() {
			e.mu.Lock()
			defer e.mu.Unlock()
			e.relay.scheduled = false
			e.relay.flush()
		})
	}
}

// Downstream returns the clients that changed since accepted was last called. incomplete reports that clients were dropped at a limit.
//
// Edges come last. If the list is split, an edge's confirmation then never arrives before the clients behind that edge.
func (e *Environment) Downstream() (list []*hoistv1.ClientStatus, incomplete bool, accepted func()) {
	e.mu.Lock()
	list = e.export(e.relay.accepted)
	upTo, instance, incomplete := e.relay.changes, e.relay.instance, time.Since(e.droppedAt) < silentAfter
	e.mu.Unlock()
	rank := func(s *hoistv1.ClientStatus) int {
		switch {
		case s.GetClient().GetSdk() != edgeSDK:
			return 0
		case s.GetVia() != "":
			return 1
		}
		return 2
	}
	slices.SortFunc(list, func(a, b *hoistv1.ClientStatus) int { return rank(a) - rank(b) })
	for _, s := range list {
		if s.GetVia() != "" {
			continue
		}
		s.Via = instance
		if c := s.GetClient(); s.GetCannotConfirm() { // other edges derive the same session
			s.Client = &hoistv1.ClientInfo{
				Session:     deriveSession(c.GetSession(), instance),
				Application: c.GetApplication(),
				Instance:    c.GetInstance(),
				Sdk:         c.GetSdk(),
				SdkVersion:  c.GetSdkVersion(),
			}
		}
	}
	return list, incomplete, func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.relay.accepted = max(e.relay.accepted, upTo)
	}
}

// BeginConfirm notes that a caller waits for a revision, and reports whether to put a request on the streams. Concurrent waits share
// requests.
func (e *Environment) BeginConfirm(revision uint64) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	interval := confirmEvery
	if e.relay.flush != nil {
		interval /= 2 // the upstream's requests do not arrive exactly one interval apart
	}
	if revision <= e.request.revision && time.Since(e.request.at) < interval {
		return false
	}
	e.request = confirmRequest{revision, time.Now()}
	return true
}
