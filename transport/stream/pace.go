package stream

import (
	"sync"
	"time"
)

const (
	pollDuration = 950 * time.Millisecond // see Request.Poll; below maxMarkInterval, so that a poll does not race with a periodic mark
	pollWithin   = 100 * time.Millisecond // reconnect window after a poll

	stalePollAge       = 15 * time.Second // polls are paced while the data is older than this
	maxStalePollWithin = 30 * time.Second
	maxSearchWithin    = time.Minute          // see Progress.retry_within_ms
	returnGap          = 5 * time.Millisecond // the intended time between two subscribers that return

	secondGap       = 10 * time.Millisecond // the intended time between two new second streams
	maxSecondWithin = time.Minute
)

// returnPacer spreads the subscribers that keep returning to a server whose data is old. Without a quorum they all do, and could keep a
// briefly overloaded server overloaded. A few subscribers are hardly delayed.
type returnPacer struct {
	mu       sync.Mutex
	nextFree time.Time
}

// nextWindow returns the time within which one more subscriber should return.
func (p *returnPacer) nextWindow(limit time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	delay := min(max(time.Until(p.nextFree), 0)+returnGap, limit/2)
	p.nextFree = time.Now().Add(delay)
	return 2 * delay // the subscriber's random delay is half the window on average
}

// pollWindow returns the time within which a subscriber should return after a poll. age is the age of the data.
func (p *returnPacer) pollWindow(age time.Duration) time.Duration {
	if age <= stalePollAge {
		return pollWithin
	}
	return max(p.nextWindow(maxStalePollWithin), pollWithin)
}

// secondWindow returns the time within which the subscribers of a hub with this many streams should open a second stream. After a fault of
// another upstream, many of them need one.
func secondWindow(streams int64) time.Duration {
	return min(time.Duration(streams)*secondGap, maxSecondWithin)
}
