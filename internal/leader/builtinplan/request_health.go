package builtinplan

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

// LacksRequestHealth reports whether a plan has none of the built-in plan's checks, although it could. A plan without analysis has declined
// them, and a blue-green plan never serves both variants to comparable users.
func LacksRequestHealth(p *model.Plan) bool {
	return !p.Analysis.None && p.Strategy != model.StrategyBlueGreen && !p.UsesMetric(rolloutrule.PageErrorsKey) &&
		!slices.ContainsFunc(p.Metrics(), func(m *model.Metric) bool { return m.Requests != nil })
}

// AddRequestHealth adds the built-in plan's metric of requests to a plan that lacks it, and reports whether it did.
func AddRequestHealth(p *model.Plan) bool {
	if !LacksRequestHealth(p) {
		return false
	}
	metric := model.Metric{Name: "requests", Requests: &model.Requests{}}
	if slices.ContainsFunc(p.Metrics(), func(m *model.Metric) bool { return m.Name == metric.Name }) {
		metric.Name = "request-health"
	}
	p.Analysis.Background = cmp.Or(p.Analysis.Background, &model.Background{})
	p.Analysis.Background.Metrics = append(p.Analysis.Background.Metrics, metric)
	if p.ProgressDeadline == 0 && p.OnDeadline == "" {
		p.ProgressDeadline, p.OnDeadline = progressDeadline, model.OnPause
	}
	return true
}

// DescribeLostCheck returns a warning for a default template that replaces the built-in plan without its check, and otherwise "".
func DescribeLostCheck(t *model.PlanTemplate) string {
	if !t.Default || !LacksRequestHealth(t.Plan) {
		return ""
	}
	return "rollouts with this default template do not check request health, as the built-in plan does; " +
		"to keep that, add the metric {name: requests, requests: {}}"
}
