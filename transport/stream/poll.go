package stream

import (
	"sync"
	"time"
)

const (
	pollDuration = time.Second            // see Request.Poll
	pollWithin   = 100 * time.Millisecond // reconnect window after a poll

	stalePollAge       = 15 * time.Second     // polls are paced while the data is older than this
	stalePollGap       = 5 * time.Millisecond // the intended time between two such polls
	maxStalePollWithin = 30 * time.Second
)

// pollPacer spreads the polls at a server that has no news for them. A subscriber falls back to polling whenever a new stream responds
// slowly, and without a quorum all subscribers keep opening streams. Their polls could then keep a briefly overloaded server overloaded.
type pollPacer struct {
	mu       sync.Mutex
	nextFree time.Time
}

// reconnectWindow returns the time within which a subscriber should return after a poll. age is the age of the data.
func (p *pollPacer) reconnectWindow(age time.Duration) time.Duration {
	if age <= stalePollAge {
		return pollWithin
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	delay := min(max(time.Until(p.nextFree), 0)+stalePollGap, maxStalePollWithin/2)
	p.nextFree = time.Now().Add(delay)
	return max(2*delay, pollWithin) // the subscriber's random delay is half the window on average
}
