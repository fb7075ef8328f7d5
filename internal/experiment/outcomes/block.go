package outcomes

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// slot is the minimum duration of a block. Block boundaries are multiples of it, so they do not depend on when Blocks is called.
const (
	slot      = 10 * time.Second
	slotTicks = uint32(slot / tick)
)

// MaxBlockDuration limits how long a block waits for users in every arm, which a comparison needs. The limit lets the sample ratio mismatch
// test see an arm that gets no users.
const MaxBlockDuration = 10 * time.Minute

// Block holds the totals of the users who were first exposed in a time range.
type Block struct {
	From, Until time.Time // Until is exclusive
	Arms        []Count
	Breakdown   []model.BreakdownGroup // see AddBreakdown
}

// Count holds the totals of one arm.
type Count struct {
	Users   int64
	Events  int64   // users with an outcome
	Sum     float64 // sum of the users' values
	Squares float64 // sum of the squares of the users' values

	Capped      int64 // users whose value Metric.Cap reduced
	Covariate   model.CovariateSums
	Denominator model.DenominatorSums
}

// Ready returns the time before which first exposures can be counted now, because the metric's window and the allowance for late events
// have passed.
func (a *Account) Ready(metric int, now time.Time) time.Time {
	return now.Add(-a.cfg.Metrics[metric].Delay()).Truncate(slot) // never split a slot
}

// TimeRange is a time range whose first exposures are to be counted.
type TimeRange struct {
	From, Until time.Time // Until is exclusive and must not be after Ready
	// Ends forces the last block to end at Until, because the weights changed then. Otherwise a block that still lacks an arm is left for a
	// later call.
	Ends bool
	// Single means that one arm has weight 0, so blocks do not wait for users in every arm.
	Single bool
}

// Blocks returns the totals of one metric for the time range s. The next range should start at the end of the last block, or where s starts
// if there is no block.
func (a *Account) Blocks(metric int, s TimeRange) []Block {
	if !s.Until.After(s.From) {
		return nil
	}
	slots := map[time.Time][]sums{}
	var arms []sums
	var current uint32
	for hash, p := range a.firstExposed(a.ticks(s.From), a.ticks(s.Until)) {
		if i := p.first / slotTicks; arms == nil || i != current {
			arms, current = make([]sums, a.cfg.Arms), i
			slots[a.time(i*slotTicks)] = arms
		}
		user := a.observe(p, uint8(metric))
		arms[p.arm()].add(user)
		if attributes := a.attributes.of(hash, p.first); attributes.HasCovariate {
			arms[p.arm()].addCovariate(user, attributes.Covariate, !a.cfg.Metrics[metric].Sums)
		}
	}
	return s.mergeSlots(a.cfg.Arms, slots)
}

// firstExposed yields the users whose first exposure lies between two times in ticks, slot by slot. until is excluded.
func (a *Account) firstExposed(from, until uint32) iter.Seq2[uint64, userState] {
	return func(yield func(uint64, userState) bool) {
		for i := from / slotTicks; i*slotTicks < until; i++ {
			for _, hash := range a.exposed[i] {
				// A user whose first exposure turned out to be earlier is in another slot too.
				if p := a.users[hash]; p.first >= from && p.first < until && p.first/slotTicks == i && !yield(hash, p) {
					return
				}
			}
		}
	}
}

// mergeSlots combines slots into blocks in chronological order. In this example the users of four slots form two blocks:
//
//	control      3   1 | 0   2
//	treatment    0   2 | 1   1
func (r TimeRange) mergeSlots(arms int, slots map[time.Time][]sums) []Block {
	var blocks []Block
	var open []sums              // totals of the open block; nil if there is none
	var from, deadline time.Time // of the open block; the deadline is a slot boundary, because slots are added whole
	end := func(until time.Time) {
		if until.After(r.Until) {
			until = r.Until
		}
		blocks = append(blocks, Block{From: from, Until: until, Arms: counts(open)})
		open = nil
	}
	for _, start := range slices.SortedFunc(maps.Keys(slots), time.Time.Compare) {
		if open != nil && !start.Before(deadline) {
			end(deadline)
		}
		if open == nil {
			open, from, deadline = make([]sums, arms), start, start.Add(MaxBlockDuration)
			if from.Before(r.From) { // the stretch starts within the slot
				from = r.From
			}
		}
		for i := range open {
			open[i].merge(&slots[start][i])
		}
		if r.Single || !slices.ContainsFunc(open, func(arm sums) bool { return arm.users == 0 }) {
			end(start.Add(slot))
		}
	}
	if open != nil && (r.Ends || !r.Until.Before(deadline)) {
		end(deadline)
	}
	return blocks
}

// Forget drops outcomes that can no longer count. counted is the time up to which every metric is counted. Users are kept, so that a
// returning user is not counted again.
func (a *Account) Forget(counted, now time.Time) {
	a.attributes.forgetBefore(a.ticks(counted) / slotTicks)
	for _, rule := range []struct {
		slots map[uint32][]uint64
		limit uint32 // earlier slots have expired
		over  func(p userState, o outcome) bool
	}{
		{a.exposed, a.ticks(counted) / slotTicks, func(p userState, o outcome) bool { return o.at >= p.first }},
		{a.early, a.ticks(now.Add(-a.shortestDelay())) / slotTicks, precedesExposure},
	} {
		for s, users := range rule.slots {
			if s >= rule.limit {
				continue
			}
			for _, hash := range distinct(users) {
				a.forget(hash, s, rule.over)
			}
			delete(rule.slots, s)
		}
	}
}

// forget drops a user's expired outcomes that are dated in a slot or belong to an exposure in that slot.
func (a *Account) forget(hash uint64, s uint32, over func(userState, outcome) bool) {
	p, known := a.users[hash]
	if !known {
		return
	}
	a.dropIndex(hash)
	kept := a.filterOutcomes(p.outcomes(), func(_ uint32, o outcome) bool {
		return !over(p, o) || p.first/slotTicks != s && o.at/slotTicks != s
	})
	if kept == 0 && p.first == never {
		delete(a.users, hash)
		return
	}
	a.users[hash] = newUserState(p.first, p.arm(), kept)
}
