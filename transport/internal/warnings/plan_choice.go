package warnings

import (
	"context"
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// This file shows authors and approvers the choice between keeping and holding the plans of a flag whose rule is removed or narrowed.

// OfKeepablePlans returns the warning about the plans for which the author of a write has that choice, if there are any.
func OfKeepablePlans(plans []fsm.HeldPlan, areKept bool) problem.List {
	switch {
	case len(plans) == 0:
		return nil
	case areKept:
		return problem.List{problem.New(problem.KeepsPlans, "this removes or narrows a rule, and keeps %s running", planNames(plans))}
	}
	return problem.List{problem.New(problem.HoldsPlans, "this only removes or narrows a rule, but it holds %s", planNames(plans))}
}

// planChoiceWarnings returns that warning for a dry run, and for the request that a write leaves pending.
func (*Checker) planChoiceWarnings(_ context.Context, w *Write) problem.List {
	if len(w.KeepablePlans) > 0 {
		return OfKeepablePlans(w.KeepablePlans, w.Options.GetKeepPlans())
	}
	env, ok := w.readableEnvironment()
	if !ok || w.Receipt.GetItems() > 0 {
		return nil
	}
	c, ok := w.ChangeRequest(env, w.Receipt)
	if !ok || !changereview.IsPending(c) || c.Status == fsm.ChangeDraft {
		return nil
	}
	return OfKeepablePlans(w.After.KeepablePlansOf(env, c), c.KeepsPlans)
}

func planNames(plans []fsm.HeldPlan) string {
	const maxNamed = 10
	var names []string
	for _, plan := range plans[:min(len(plans), maxNamed)] {
		name, _ := namePlan(plan)
		names = append(names, name)
	}
	if more := len(plans) - maxNamed; more > 0 {
		names = append(names, fmt.Sprintf("%d more plans", more))
	}
	return strings.Join(names, " and ")
}
