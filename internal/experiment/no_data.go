package experiment

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

// withoutEvents reports whether users were counted and none of them had the event, or the denominator event of a ratio.
func withoutEvents(m *model.MetricOutcomes) bool {
	if withoutDenominator(m) {
		return true
	}
	var users int64
	for _, arm := range slices.Concat(m.Arms, slices.Concat(m.Strata...)) {
		if hasEvents(arm) {
			return false
		}
		users += arm.Users
	}
	return users > 0
}

func hasEvents(arm model.OutcomeCount) bool { return arm.Events > 0 || arm.Squares > 0 }

func withoutDenominator(m *model.MetricOutcomes) bool {
	return m.Metric.IsRatio() && users(m.Arms) > 0 && !slices.ContainsFunc(m.Arms, func(arm model.OutcomeCount) bool {
		return arm.Denominator.Users > 0
	})
}

// noData reports whether zero events indicate missing instrumentation instead of a measurement. That is so if the environment has never
// accepted the event, or if events are desirable: no conversion in either variant is not a healthy result. Users who were
// counted before a late first event may predate its instrumentation, so they do not suffice either.
func noData(m *model.MetricOutcomes) bool {
	return withoutDenominator(m) || withoutEvents(m) && (!m.Accepted || m.Metric.Good == model.GoodUp || awaitsLaterUsers(m))
}

// noDataText explains why noData is true. by is the attribute that identifies users.
func noDataText(m *model.MetricOutcomes, by string) string {
	switch {
	case !m.Metric.PerUser() || withoutDenominator(m):
	case !m.Accepted:
		return fmt.Sprintf("this environment has never accepted the event %q; check its name", m.Metric.Event)
	case awaitsLaterUsers(m):
		return fmt.Sprintf("the event %q was first accepted during this rollout; waiting for users who are exposed after that",
			m.Metric.Event)
	}
	return missingEventText(m, by)
}

func awaitsLaterUsers(m *model.MetricOutcomes) bool {
	return m.AcceptedAt > 0 && m.Until <= m.AcceptedAt
}

// missingEventText explains a metric without events. by is the attribute that identifies users.
func missingEventText(m *model.MetricOutcomes, by string) string {
	event := m.Metric.Event
	if withoutDenominator(m) {
		event = m.Metric.Denominator
	}
	switch {
	case !m.Metric.PerUser():
		return fmt.Sprintf("no request had the event so far; if some should have, check %s", m.Metric.Prometheus.Events)
	case m.Metric.Kind == model.OutcomeQuantile:
		return fmt.Sprintf("no counted user had the event %q above %g; if some should have, check its name, its value and its %s",
			m.Metric.Event, m.Metric.Threshold, cmp.Or(by, "targetingKey"))
	}
	text := fmt.Sprintf(
		"no counted user had the event %q; if some should have, check its name and that it carries the same %s as the exposures",
		event, cmp.Or(by, "targetingKey"))
	if m.ServersOnly || m.Metric.From == rolloutrule.FromServers {
		text += "; the metric ignores events that are sent with a client token"
	}
	return text
}

// isOnlyFromPages reports whether a metric has ignored the events of pages, and has received none from a server.
func isOnlyFromPages(m *model.MetricOutcomes, o model.OutcomeIntake) bool {
	return o.FromPages > 0 && o == model.OutcomeIntake{FromPages: o.FromPages} &&
		!slices.ContainsFunc(slices.Concat(m.Arms, slices.Concat(m.Strata...)), hasEvents)
}

// onlyFromPagesText explains why isOnlyFromPages is true.
func onlyFromPagesText(m *model.MetricOutcomes, o model.OutcomeIntake) string {
	return fmt.Sprintf("ignored %s %q from pages or an edge without authentication, and no server has sent any; to count them, run "+
		"`hoist metric put %s --from any` and start again (for a rollout, with `--supersede`); if they are forged, use `--from servers`",
		english.Plural(int(o.FromPages), "event", ""), m.Metric.Event, m.Metric.Key)
}
