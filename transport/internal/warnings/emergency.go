package warnings

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// emergencyWarnings reports that a write was an emergency change, and names its review.
func emergencyWarnings(w *Write) problem.List {
	for _, env := range w.After.Environments(w.Caller.Tenant) { // a replay does not know its environment
		review, ok := env.Opened(w.revision())
		if !ok || review.Kind != fsm.ChangeReview || !w.Receipt.GetChanged() {
			continue
		}
		if w.Receipt.GetDryRun() {
			return problem.List{
				problem.New(problem.Emergency, "this would be an emergency change, which skips approval and opens a review"),
			}
		}
		warning := problem.New(problem.Emergency, "this emergency change skipped approval, and opened review %s", review.ID)
		return problem.List{
			warning.About(model.ObjectChange, review.ID).WithCommand("another approver closes it", "hoist change approve "+review.ID),
		}
	}
	return nil
}

// rollbackWarnings explains to an operator why the rollback of a promotion was only requested.
func (*Checker) rollbackWarnings(_ context.Context, w *Write) problem.List {
	env, promotion, ok := w.After.Change(w.Caller.Tenant, w.rollsBack)
	if !ok {
		return nil
	}
	flag := w.After.FlagExposedByRollback(env, promotion, w.Caller.Actor)
	if flag == "" {
		return nil
	}
	warning := problem.New(problem.NeedsApproval,
		"this rollback can move users of %s away from its off variant, so the policy of %s requires approval even from an operator",
		flag, env.Key())
	return problem.List{warning.About(model.ObjectFlag, flag).WithRemedy("to limit harm meanwhile, kill or disable the faulty flag")}
}
