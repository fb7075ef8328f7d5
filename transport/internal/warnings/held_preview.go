package warnings

import (
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// willHoldWarnings names the plans that a previewed write holds, and that run without it. after must be the result of a preview on state.
// c is the previewed request, or nil. The plans that it could keep are omitted, because [OfKeepablePlans] names them.
func willHoldWarnings(state *fsm.State, before, after *fsm.Environment, c *fsm.Change) (warnings problem.List) {
	plans := slices.DeleteFunc(state.HeldPlans(after), func(plan fsm.HeldPlan) bool { return plan.Hold.Stop <= state.Index() })
	if len(plans) == 0 {
		return nil
	}
	omitted := state.HeldPlans(before)
	if c != nil {
		omitted = append(omitted, state.KeepablePlansOf(before, c)...)
	}
	for _, plan := range plans {
		isSame := func(other fsm.HeldPlan) bool { return other.ID == plan.ID && other.Kind == plan.Kind }
		if slices.ContainsFunc(omitted, isSame) {
			continue
		}
		name, kind := namePlan(plan)
		warnings = append(warnings, problem.New(problem.Held, "%s will be held%s, until someone resumes it", name, heldStepText(plan)).
			About(kind, plan.ID).WithTime(plan.Hold.DueAt))
	}
	return warnings.Limit(maxFlagWarnings, "%d more plans will be held")
}

// OfUnsupportedHolds names the plans that a write cannot hold before the cluster has the newest state version.
func OfUnsupportedHolds(plans []fsm.HeldPlan) problem.Problem {
	return problem.New(problem.Scheduled, "%s would still run, because this write can hold plans only after the upgrade is finalized; "+
		"cancel or pause each of them", planNames(plans)).WithCommand("to finalize it", "hoist cluster finalize")
}
