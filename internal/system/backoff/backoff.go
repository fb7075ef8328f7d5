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
	return rand.N(min(limit, firstLimit<<min(failures, 6)))
}
