package collector

import (
	"time"
	"unsafe"

	"github.com/hoistflags/hoist/internal/experiment/outcomes"
)

// All subjects of a server use one memory budget. Above it the largest subject halves its sample of users. The server reports that in the
// subject's intake, and all servers adopt the smallest sample: otherwise the leader would count users whose outcomes another server has
// dropped. The stored sample also applies when a server reads its journal after a restart.

// minSampledBytes is the size below which halving a subject's sample is not worth the loss of users.
const minSampledBytes = 32 << 10

// unmatchedDivisor limits the outcomes that wait for a late exposure to this fraction (1/n) of an account's capacity.
const unmatchedDivisor = 20

// bytes estimates the heap that the subject's users take. The caller holds Collector.mu.
func (s *subject) bytes() int64 {
	n := s.account.Bytes() + int64(cap(s.intake.unmatched))*int64(unsafe.Sizeof(outcomes.Outcome{}))
	if s.weight != nil {
		n += s.weight.Bytes()
	}
	return n
}

// halvings returns how often the smallest sample of the subject's accounts was halved. The caller holds Collector.mu.
func (s *subject) halvings() (most int) {
	for _, account := range s.accounts() {
		most = max(most, account.Halvings())
	}
	return most
}

// usage returns the estimated heap of all subjects, and the largest subject. The caller holds Collector.mu.
func (subs *subjects) usage() (total int64, largest *subject) {
	var most int64
	for _, s := range subs.byID {
		n := s.bytes()
		if total += n; n > most {
			most, largest = n, s
		}
	}
	return total, largest
}

// enforceBudget samples subjects until they fit the budget together. The caller holds c.mu.
func (c *Collector) enforceBudget() {
	for c.budget > 0 {
		total, largest := c.running.Load().usage()
		if total <= c.budget || largest.bytes() < minSampledBytes {
			return
		}
		largest.sample(largest.halvings() + 1)
		c.cfg.Logger.Warn(
			"experiments and rollouts have reached their memory budget, so the largest now counts a sample of its users; "+
				"end some of them, or give the servers more memory", "name", largest.name,
			"tenant", largest.scope.Tenant, "environment", largest.scope.Environment,
			"sample_rate", largest.account.SampleRate(), "budget_bytes", c.budget)
	}
}

// sample keeps one in 2^halvings users. The caller holds Collector.mu.
func (s *subject) sample(halvings int) {
	if halvings > s.account.Halvings() {
		s.intake.unmatched = nil
	}
	for _, account := range s.accounts() {
		account.Sample(halvings)
	}
}

// manageMemory updates the budget, adopts the samples of other servers, and drops old unmatched outcomes, which are worth less than
// users. It must not run before the journal is read: until then an outcome may only seem unmatched.
func (c *Collector) manageMemory(running *subjects, now time.Time) {
	c.mu.Lock()
	for _, s := range running.byID {
		s.sample(s.storedHalvings())
	}
	total, _ := running.usage()
	c.mu.Unlock()
	budget := c.cfg.MemoryBudget(total) // may collect garbage

	c.mu.Lock()
	defer c.mu.Unlock()
	c.budget = budget
	keep := c.cfg.Capacity / unmatchedDivisor
	if budget > 0 && total > budget/2 {
		keep = 0
	}
	for _, s := range running.byID {
		for _, account := range s.accounts() {
			account.DropUnmatched(keep, now)
		}
	}
	c.enforceBudget()
}

func (s *subject) storedHalvings() int {
	if s.storedIntake == nil {
		return 0
	}
	return s.storedIntake.Halvings
}
