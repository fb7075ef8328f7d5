package collector

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/definitions/pageerrors"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

// countMuted counts an exposure whose page may not see its errors. The user still counts, because the errors that arrive prove harm.
func (in *ingestion) countMuted(s *subject, e *Exposure, arm int) {
	kind := pageerrors.Muted(e.Attributes[pageerrors.MutedAttribute])
	isOfPages := func(m model.MetricOutcomes) bool {
		return m.Metric.Event == rolloutrule.PageErrorsEvent && m.Metric.From != rolloutrule.FromServers
	}
	if kind.IsKnown() && s.rollout != nil && slices.ContainsFunc(s.metrics, isOfPages) {
		in.reject(s, Result(kind.IntakeReason(arm)))
	}
}
