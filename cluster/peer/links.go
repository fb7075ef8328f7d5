package peer

import (
	"sync"
	"time"
)

// DialFailure describes failing dials to a server that was running meanwhile, as its own requests to this server show.
type DialFailure struct {
	Since   time.Time // when the first of the failed dials began
	HeardAt time.Time // arrival of the server's latest request
	Err     error     // of the latest dial
}

// link is the state of the connections with one server, in both directions.
type link struct {
	heardSince time.Time // start of the period in which its requests have arrived without a gap of idleTimeout
	failure    DialFailure
}

// linkTable compares the outcome of dials with incoming requests, to tell a server that cannot be dialed from one that is down or stalled.
type linkTable struct {
	mu   sync.Mutex
	byID map[string]link
}

// recordRequest records a request from a server. A new session or a gap discards earlier failures, because the server may have been
// restarting or stalled at that time.
func (t *linkTable) recordRequest(id string, newSession bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, l := time.Now(), t.byID[id]
	if newSession || now.Sub(l.failure.HeardAt) >= idleTimeout {
		l = link{heardSince: now}
	}
	l.failure.HeardAt = now
	t.byID[id] = l
}

// recordDial records the outcome of a dial that began at the given time.
func (t *linkTable) recordDial(id string, began time.Time, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l, known := t.byID[id]
	if !known || err != nil && began.Before(l.heardSince) {
		return
	}
	if l.failure.Err == nil {
		l.failure.Since = began
	}
	l.failure.Err = err
	t.byID[id] = l
}

// DialFailure reports whether this server's latest attempt to open a session with a server has failed, although that server's requests
// have arrived regularly since before the attempt. A slow response on an open session is never such a failure.
func (p *Port) DialFailure(id string) (failure DialFailure, failing bool) {
	p.links.mu.Lock()
	defer p.links.mu.Unlock()
	failure = p.links.byID[id].failure
	return failure, failure.Err != nil && time.Since(failure.HeardAt) < idleTimeout
}
