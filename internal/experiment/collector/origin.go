package collector

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

// trusts reports whether a metric takes outcomes from the sender of the batch.
func (in *ingestion) trusts(m *model.OutcomeMetric) bool {
	return !in.fromClient || m.From != rolloutrule.FromServers
}

// counts reports whether a metric uses an outcome of the batch. To a client token, a metric of servers appears not to exist.
func (in *ingestion) counts(m *model.OutcomeMetric, o *Outcome) bool {
	return m.CountsEvent(o.Event) && in.trusts(m)
}

// concerns reports whether an unknown event of the batch may be a misspelling of one that the subject counts.
func (in *ingestion) concerns(s *subject) bool {
	return !s.countsOnlyPages() && slices.ContainsFunc(s.metrics, func(m model.MetricOutcomes) bool { return in.trusts(&m.Metric) })
}

// countsOnlyPages reports whether the subject compares page errors, which excludes other metrics. An exposure by a backend, or by a page
// that reports no errors, would start a window in which no error can arrive.
func (s *subject) countsOnlyPages() bool {
	return len(s.metrics) > 0 && s.metrics[0].Metric.Key == rolloutrule.PageErrorsKey
}
