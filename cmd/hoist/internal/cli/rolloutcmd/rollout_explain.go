package rolloutcmd

import (
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// explainMetricEvidence prints a metric's state at a transition and recomputes its verdict. It returns 1 if the verdict differs from the
// recorded one, and 0 otherwise.
func explainMetricEvidence(a *command.App, plan *model.Plan, e *hoistv1.RolloutEvent, x *hoistv1.RolloutEvidence) int {
	m := x.GetMetric()
	if m.GetCount()+m.GetErrors()+m.GetNoData() == 0 {
		return 0
	}
	printMetric(a, "    ", m)
	if m.GetQuery() != "" {
		a.Print("      query: %s\n", m.GetQuery())
	}
	if m.GetFailureCondition() != "" {
		a.Print("      fails if: %s\n", m.GetFailureCondition())
	}
	if m.GetSuccessCondition() != "" {
		a.Print("      succeeds if: %s\n", m.GetSuccessCondition())
	}
	by := findPlanMetric(plan, x)
	if by == nil {
		a.Print("      the plan has no such metric\n")
		return 1
	}
	state := model.MetricState{Count: int(m.GetCount()), Successful: int(m.GetSuccessful()), Failed: int(m.GetFailed()),
		Inconclusive: int(m.GetInconclusive()), Errors: int(m.GetErrors()), NoData: int(m.GetNoData()),
		ConsecutiveErrors: int(m.GetConsecutiveErrors()), ConsecutiveSuccess: int(m.GetConsecutiveSuccess())}
	recorded := model.RunPhase(m.GetPhase())
	switch recorded {
	case model.RunCancelled, model.RunOverridden, model.RunNoData:
		// set by the end of the run, an operator or a deadline, not by measurements
		return 0
	}
	phase, reason := state.Evaluate(by, e.GetAt().AsTime().UnixMilli())
	if phase != recorded {
		a.Print("      recomputed: %s (%s), but %s was recorded\n", phase, reason, recorded)
		return 1
	}
	a.Print("      recomputed: %s, because %s\n", phase, reason)
	return 0
}

// findPlanMetric returns the plan's metric that the evidence refers to, or nil.
func findPlanMetric(plan *model.Plan, x *hoistv1.RolloutEvidence) *model.Metric {
	var list []model.Metric
	steps := plan.ExpandedSteps()
	switch {
	case x.GetKind() == string(model.RunBackground) && plan.Analysis.Background != nil:
		list = plan.Analysis.Background.Metrics
	case int(x.GetStep()) < len(steps) && steps[x.GetStep()].Analysis != nil:
		list = steps[x.GetStep()].Analysis.Metrics
	}
	for i := range list {
		if list[i].Name == x.GetMetric().GetName() {
			return &list[i]
		}
	}
	return nil
}
