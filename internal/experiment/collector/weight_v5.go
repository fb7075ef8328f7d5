package collector

import (
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// A rollout that started under state version 5 has one label for all weights. After a change of the weight, an SDK reports a user whose
// variant has changed immediately, and the others only once it has forgotten their last exposure. Until then the candidate would have more
// users in the middle of a session, so returning users have to wait.

// exposureMemory is how long an SDK suppresses the repetition of an exposure; see sdk/spec/reports.md.
const exposureMemory = 10 * time.Minute

// returningUsersLag is the time after a weight has settled within which SDKs report every active user in an exposure that counts. An SDK
// may suppress a repetition for twice exposureMemory, after an exposure that came just too early to count.
const returningUsersLag = 3 * exposureMemory

// returnsTooEarly reports whether the current weight does not count a returning user yet. The caller holds Collector.mu.
func (e *exposure) returnsTooEarly() bool {
	s, w := e.subject, e.subject.weight
	if s.labelsWeights() || !e.deduplicated || w.round == 1 || s.rollout.Weight == model.All ||
		!e.At.Before(w.settledAt.Add(exposureMemory)) {
		return false
	}
	first, ok := s.account.FirstExposure(e.User)
	return ok && first.At.Before(w.settledAt.Truncate(time.Second))
}

// endsReturningWait reports whether the subject waits for returning users, and the users up to a time include all of them.
func (s *subject) endsReturningWait(countedUntil time.Time) bool {
	return !s.labelsWeights() && !countedUntil.Before(s.weight.settledAt.Add(returningUsersLag))
}
