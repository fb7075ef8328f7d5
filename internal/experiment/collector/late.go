package collector

import (
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/outcomes"
)

// maxClockSkew is how far in the future an event may be dated.
const maxClockSkew = 5 * time.Second

// Details of too_old.
const (
	tooOldEvent  = "it happened %s ago, and its window and grace period last %s; send events sooner, or give the metric a longer grace period. If the clock is wrong, send sentAt"
	tooOldClosed = "the user's window and its grace period have ended; send events sooner, or give the metric a longer grace period"
)

// timing returns the window and the grace period of a metric.
func timing(m *model.OutcomeMetric) outcomes.Metric {
	return outcomes.Metric{Window: m.Window.Of(), Grace: m.Grace.Of()}
}

// exposuresOpenFor returns how late an exposure may arrive: every metric must still be able to count its user.
func exposuresOpenFor(metrics []model.MetricOutcomes) (shortest time.Duration) {
	for i := range metrics {
		if m := &metrics[i].Metric; m.PerUser() && (shortest == 0 || timing(m).OpenFor() < shortest) {
			shortest = timing(m).OpenFor()
		}
	}
	return shortest
}

// correctTime converts the time of an event to this server's clock, or returns the reason for rejecting it.
func (in *ingestion) correctTime(at time.Time) (_ time.Time, rejected Result) {
	switch {
	case at.IsZero():
		return in.now, ""
	case at.Unix() < 0:
		in.addFinding(BadTime, 1, "invalid time %s: expected a time after 1970", at.Format(time.RFC3339))
		return at, BadTime
	}
	at = at.Add(in.correction)
	switch {
	case at.After(in.now.Add(maxClockSkew)):
		in.addFinding(InFuture, 1, "it happened %s in the future; send sentAt, the time by the same clock, and the server corrects it",
			at.Sub(in.now).Round(time.Second))
		return at, InFuture
	case at.After(in.now):
		return in.now, ""
	}
	return at, ""
}

// tooOld reports whether an event is older than limit, and adds the finding if so.
func (in *ingestion) tooOld(at time.Time, limit time.Duration) bool {
	age := in.now.Sub(at)
	if age > limit {
		in.addFinding(TooOld, 1, tooOldEvent, age.Round(time.Second), limit)
	}
	return age > limit
}

// admit decides whether an outcome is in time for its user, and may change its time. It returns an empty result if the account should
// take the outcome. The caller holds Collector.mu.
//
// A batch that is resent with its original sentAt looks like one from a clock that is behind: the correction moves its events later by
// the delay. That must neither turn a repetition into a new outcome nor push an outcome out of its window.
func (o *outcome) admit(account *outcomes.Account, now time.Time) Result {
	if !o.uncorrectedAt.IsZero() {
		if account.Holds(o.Outcome) {
			return Repeated
		}
		original := o.Outcome
		original.At = o.uncorrectedAt
		if account.Match(o.Outcome) == outcomes.AfterWindow && account.Match(original) == outcomes.InWindow {
			o.Outcome = original
		}
	}
	if account.Closed(o.Outcome, now) && account.Match(o.Outcome) != outcomes.AfterWindow {
		return TooOld
	}
	return ""
}
