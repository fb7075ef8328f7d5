package rolloutcmd

import (
	"fmt"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// explainMetricEvidence prints a metric's state at a transition and recomputes its verdict. It returns 1 if the verdict differs from the
// recorded one, and 0 otherwise.
func explainMetricEvidence(a *command.App, plan *model.Plan, e *hoistv1.RolloutEvent, x *hoistv1.RolloutEvidence) int {
	m := x.GetMetric()
	if !wasMeasured(m) {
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
	result, matches := recomputeVerdict(plan, e, x)
	if result != "" {
		a.Print("      %s\n", result)
	}
	if !matches {
		return 1
	}
	return 0
}

func wasMeasured(m *hoistv1.RolloutMetric) bool { return m.GetCount()+m.GetErrors()+m.GetNoData() > 0 }

// recomputeVerdict words the verdict that the plan gives for the evidence, and reports whether it matches the recorded one. The result is
// empty for a verdict that measurements did not decide.
func recomputeVerdict(plan *model.Plan, e *hoistv1.RolloutEvent, x *hoistv1.RolloutEvidence) (result string, matches bool) {
	m, by := x.GetMetric(), findPlanMetric(plan, x)
	if by == nil {
		return "the plan has no such metric", false
	}
	state := model.MetricState{Count: int(m.GetCount()), Successful: int(m.GetSuccessful()), Failed: int(m.GetFailed()),
		Inconclusive: int(m.GetInconclusive()), Errors: int(m.GetErrors()), NoData: int(m.GetNoData()),
		ConsecutiveErrors: int(m.GetConsecutiveErrors()), ConsecutiveSuccess: int(m.GetConsecutiveSuccess())}
	recorded := model.RunPhase(m.GetPhase())
	switch recorded {
	case model.RunCancelled, model.RunOverridden, model.RunNoData:
		// set by the end of the run, an operator or a deadline, not by measurements
		return "", true
	}
	phase, reason := state.Evaluate(by, e.GetAt().AsTime().UnixMilli())
	if phase != recorded {
		return fmt.Sprintf("recomputed: %s (%s), but %s was recorded", phase, reason, recorded), false
	}
	return fmt.Sprintf("recomputed: %s, because %s", phase, reason), true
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
