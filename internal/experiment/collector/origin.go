package collector

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

// trusts reports whether a metric takes outcomes from the sender of the batch.
func (in *ingestion) trusts(m *model.MetricOutcomes) bool {
	if m.ServersOnly {
		return !in.fromClient && !in.fromAnyone
	}
	return !in.fromClient || m.Metric.From != rolloutrule.FromServers
}

// counts reports whether a metric uses an outcome of the batch. To a client token, a metric of servers appears not to exist.
func (in *ingestion) counts(m *model.MetricOutcomes, o *Outcome) bool {
	return m.Metric.CountsEvent(o.Event) && in.trusts(m)
}

// mayDependOn reports whether an outcome that a metric does not count may be its only kind of data, so that the metric must not pass
// without it. That is not so if the metric itself excludes the sender: a visitor could otherwise stall it.
func (in *ingestion) mayDependOn(m *model.MetricOutcomes, o *Outcome) bool {
	return m.ServersOnly && m.Metric.CountsEvent(o.Event) && (m.Metric.From == "" || !in.fromClient)
}

// concerns reports whether an unknown event of the batch may be a misspelling of one that the subject counts.
func (in *ingestion) concerns(s *subject) bool {
	return !s.countsOnlyPages() && slices.ContainsFunc(s.metrics, func(m model.MetricOutcomes) bool { return in.trusts(&m) })
}

// countsOnlyPages reports whether the subject compares page errors, which excludes other metrics. An exposure by a backend, or by a page
// that reports no errors, would start a window in which no error can arrive.
func (s *subject) countsOnlyPages() bool {
	return len(s.metrics) > 0 && s.metrics[0].Metric.Key == rolloutrule.PageErrorsKey
}
