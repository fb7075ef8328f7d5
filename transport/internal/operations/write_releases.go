package operations

import (
	"context"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

// This file decides who confirms the end of a stop: the caller, or the approvers of a request.

// releasesToConfirm returns the warnings of the stops that a write ends, unless it needs no confirmation by its caller.
func (wr *writer) releasesToConfirm(ctx context.Context, w *checkedWrite, p fsm.Proposal, built, shaped fsm.Command) problem.List {
	env, exists := w.EnvironmentBefore()
	if len(w.Releases.Warnings) == 0 || !exists || w.request.resumesPlans {
		return nil
	}
	if action, isAction := built.(fsm.TransitionChange); isAction {
		c, _ := env.Change(action.ID) // it has releases, so it exists
		if action.Action == fsm.ChangeActionRollback {
			if receipt, err := wr.simulate(ctx, p, shaped, &checkedWrite{}); err != nil || receipt.Items == 0 {
				return nil // the write fails too, or only requests the rollback
			}
		} else if isReviewed(w.Before.WithRequiredApprovals(env, c)) {
			return nil
		}
		return w.Releases.WithEffect()
	}
	if w.Options.GetChangeTitle() == "" && w.Options.GetChangeId() == "" {
		return w.Releases.WithEffect()
	}
	// Only a request that is scheduled without an approval runs without a further action.
	policy, _ := w.Before.Governance(env.Tenant(), env.Key())
	if w.Options.GetStartAt() != "" && policy.RequiredApprovals == 0 {
		return w.Releases.WithEffect()
	}
	return nil
}

// isReviewed reports whether an approval or a resume confirms the effect of a request.
func isReviewed(c *fsm.Change) bool {
	if c.Required > 0 || c.ValidApprovals() > 0 || c.Hold != nil {
		return true
	}
	return slices.ContainsFunc(c.Commands(), func(inner fsm.Command) bool {
		return inner.Verb() == (fsm.ResumeChange{}).Verb() || inner.Verb() == (fsm.SwitchSchedule{Running: true}).Verb()
	})
}

// checkHoldsAreSupported rejects a raise whose hold needs a newer state version. A stop always runs, so it gets a warning instead.
func (wr *writer) checkHoldsAreSupported(ctx context.Context, w *checkedWrite, p fsm.Proposal, cmd fsm.Command) error {
	env, exists := w.EnvironmentBefore()
	if !exists || p.KeepsPlans {
		return nil
	}
	plans, isRaise := w.Before.PlansHeldOnlyAfterUpgrade(env, p.Actor, unbatched(cmd))
	if len(plans) == 0 {
		return nil
	}
	warning := warnings.OfUnsupportedHolds(plans)
	if !isRaise {
		w.holdWarnings = problem.List{warning}
		return nil
	}
	if _, err := wr.simulate(ctx, p, cmd, &checkedWrite{}); err != nil { // a write that would fail anyway gets that error
		return err
	}
	return w.Target.Annotate(&model.Error{Kind: model.KindState, Op: cmd.Verb(), Detail: warning.Message,
		Command: warning.Command, Purpose: warning.Remedy})
}
