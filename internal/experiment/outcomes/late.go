package outcomes

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Bounds of the time that an accepted event has for reaching the server that counts it.
const (
	minTransit = 3 * time.Second
	maxTransit = 15 * time.Second
)

// OpenFor returns how long after a user's first exposure the metric accepts that user's events: the window and the grace period.
func (m Metric) OpenFor() time.Duration { return m.Window + m.grace() }

// Delay returns how long after the first exposure a user is counted.
func (m Metric) Delay() time.Duration {
	return m.OpenFor() + min(max(m.grace(), minTransit), maxTransit)
}

func (m Metric) grace() time.Duration { return cmp.Or(m.Grace, Late-maxTransit) }

// Closed reports whether it is too late for any outcome of this user and metric. It is false for a user without an exposure.
func (a *Account) Closed(o Outcome, now time.Time) bool {
	p, known := a.users[o.User]
	return known && p.first != never && now.Sub(a.time(p.first+1)) > a.cfg.Metrics[o.Metric].OpenFor()
}

// Holds reports whether the account holds an outcome with the same user, metric and Event, whatever its time.
func (a *Account) Holds(o Outcome) bool {
	return a.findOutcome(o.User, a.users[o.User], outcomeKey{o.Event, byEvent, uint8(o.Metric)}) != 0
}

// DropUnmatched drops the oldest outcomes that wait for an exposure until at most keep remain. Those younger than Late always stay.
func (a *Account) DropUnmatched(keep int, now time.Time) {
	waiting := 0
	for _, users := range a.early {
		waiting += len(users)
	}
	if waiting <= keep {
		return
	}
	recent := a.ticks(now.Add(-Late)) / slotTicks
	for _, s := range slices.Sorted(maps.Keys(a.early)) {
		if waiting <= keep || s >= recent {
			return
		}
		for _, hash := range distinct(a.early[s]) {
			a.forget(hash, s, precedesExposure)
		}
		waiting -= len(a.early[s])
		delete(a.early, s)
		a.unmatchedFrom = max(a.unmatchedFrom, (s+1)*slotTicks)
	}
}

// DroppedAfter reports whether DropUnmatched may have dropped outcomes that belong to an exposure at this time. Counting that exposure
// would count its user without them.
func (a *Account) DroppedAfter(at time.Time) bool { return a.ticks(at) < a.unmatchedFrom }

func precedesExposure(p userState, o outcome) bool { return o.at < p.first }

// shortestDelay returns the age from which an exposure can no longer arrive, because a metric has counted its slot.
func (a *Account) shortestDelay() (shortest time.Duration) {
	for _, m := range a.cfg.Metrics {
		if m.Window > 0 && (shortest == 0 || m.Delay() < shortest) {
			shortest = m.Delay()
		}
	}
	return cmp.Or(shortest, Late)
}
