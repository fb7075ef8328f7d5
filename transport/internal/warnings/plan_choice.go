package warnings

import (
	"context"
	"fmt"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// This file shows authors and approvers the choice between keeping and holding the plans of a flag that loses a rule, or its users.

// OfKeepablePlans returns the warning about the plans for which the author of a write has that choice, if there are any.
func OfKeepablePlans(plans []fsm.HeldPlan, areKept bool) problem.List {
	switch {
	case len(plans) == 0:
		return nil
	case areKept:
		return problem.List{problem.New(problem.KeepsPlans, "this removes a rule or its users, and keeps %s running", planNames(plans))}
	}
	return problem.List{problem.New(problem.HoldsPlans, "this only removes a rule or its users, but it holds %s", planNames(plans))}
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

// planNames lists the first plans. Requests that have the same title also get their time, or their ID if they have no time.
func planNames(plans []fsm.HeldPlan) string {
	const maxNamed = 10
	counts := map[string]int{}
	for _, plan := range plans {
		name, _ := namePlan(plan)
		counts[name]++
	}
	var names []string
	for _, plan := range plans[:min(len(plans), maxNamed)] {
		name, _ := namePlan(plan)
		if counts[name] > 1 && plan.Hold.DueAt != 0 {
			name += " at " + problem.TimeText(plan.Hold.DueAt)
		} else if counts[name] > 1 {
			name += " (" + plan.ID + ")"
		}
		names = append(names, name)
	}
	if more := len(plans) - maxNamed; more > 0 {
		names = append(names, fmt.Sprintf("%d more plans", more))
	}
	return english.WordSeries(names, "and")
}
