// Package backoff computes how long a subscriber waits before it reconnects. See "Searching" in sdk/spec/stream.md.
package backoff

import (
	"math/rand/v2"
	"time"
)

const (
	firstLimit = 500 * time.Millisecond // doubles with every failure
	earlyLimit = 5 * time.Second        // most outages are short, and a subscriber misses kills while it waits
	lateLimit  = 30 * time.Second

	// EarlyPeriod is the part of an outage in which delays are at most 5 s.
	EarlyPeriod = time.Minute
)

// Delay returns a random delay, given the number of earlier consecutive failures and the duration of the outage so far. The jitter keeps
// subscribers that lost the same server from reconnecting together.
func Delay(failures int, outage time.Duration) time.Duration {
	limit := lateLimit
	if outage < EarlyPeriod {
		limit = earlyLimit
	}
	return delayUpTo(limit, failures)
}

// Resume is Delay for a subscriber that has data and can reach none of its addresses, which it tries in turn. It serves that data without
// the latest kills, so the delays of a round add up to at most 5 s however long the outage lasts.
func Resume(failures, addresses int) time.Duration {
	return delayUpTo(earlyLimit/time.Duration(addresses), failures)
}

func delayUpTo(limit time.Duration, failures int) time.Duration {
	return rand.N(min(limit, firstLimit<<min(failures, 6)))
}
