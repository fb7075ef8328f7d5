package operations

import (
	"context"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/transport/auth"
)

// This file protects the plans of a cluster that was upgraded, and still runs state version 13 so that it can be downgraded. That version
// ends the hold of a request as soon as the request has its approvals, and treats a request with AutoApply as a planned step.

// keepsHolds reports whether only a resume ends the hold of a request.
func keepsHolds(state *fsm.State) bool { return state.ClusterVersion() >= stateversion.LastingHolds }

// resumeCommandOfVersion13 returns the action that brings a request or promotion as close to running as its approvals allow.
func (p plannedChange) resumeCommandOfVersion13() fsm.Command {
	action := fsm.TransitionChange{Scope: p.scope(), ID: p.change.ID, Action: fsm.ChangeActionApply, Resumes: p.change.Hold != nil}
	switch {
	case p.change.Open() && p.change.Status != fsm.ChangeInvalid && !p.hasApprovals():
		action.Action, action.Comment = fsm.ChangeActionComment, "It is resumed, and waits for approval."
	case p.startsLater():
		action.Action, action.At, action.Zone = fsm.ChangeActionSchedule, p.change.StartTime(), p.change.Zone
	}
	return action
}

// checkHoldsOfVersion13 rejects the writes that would end a hold or pass one by in that version.
func checkHoldsOfVersion13(ctx context.Context, state *fsm.State, w *checkedWrite, cmd fsm.Command) error {
	t := fsm.TargetOf(cmd)
	env, exists := state.Environment(t.Tenant, t.Environment)
	if keepsHolds(state) || !exists || w.Caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, env.Key()) != nil {
		return nil
	}
	if err := checkPlannedUnkill(env, w, cmd); err != nil {
		return t.Annotate(err)
	}
	if err := checkAutoApplyMeetsNoPlan(state, env, w, cmd); err != nil {
		return t.Annotate(err)
	}
	id := w.Options.GetChangeId()
	if action, ok := cmd.(fsm.TransitionChange); ok && !action.Resumes {
		endingActions := []fsm.ChangeAction{fsm.ChangeActionApprove, fsm.ChangeActionApply, fsm.ChangeActionSchedule}
		if slices.Contains(endingActions, action.Action) {
			id = action.ID
		}
	}
	if _, exists := env.Change(id); !exists {
		return nil
	}
	plan, err := findPlannedRequest(ctx, state, model.Scope{Tenant: t.Tenant, Environment: t.Environment}, id)
	if err != nil || !plan.change.IsHeld() {
		return err
	}
	return t.Annotate(unfinalizedHoldError(plan.change))
}

// checkPlannedUnkill rejects the planned end of a planned kill, which that kill would hold.
func checkPlannedUnkill(env *fsm.Environment, w *checkedWrite, cmd fsm.Command) *model.Error {
	if w.Options.GetStartAt() == "" {
		return nil
	}
	for _, c := range unbatched(cmd) {
		unkill, isUnkill := c.(fsm.Unkill)
		plansKill := func(c *fsm.Change) bool { return killsFlag(c, unkill.Key) }
		if isUnkill && slices.ContainsFunc(env.ScheduledChanges(), plansKill) {
			return unfinalizedError("the planned kill of flag " + unkill.Key + " would hold this unkill")
		}
	}
	return nil
}

// unbatched returns the commands of a batch, or else the command itself.
func unbatched(cmd fsm.Command) []fsm.Command {
	if batch, isBatch := cmd.(fsm.Batch); isBatch {
		return batch.Commands
	}
	return []fsm.Command{cmd}
}

// checkAutoApplyMeetsNoPlan rejects the option auto_apply for a write whose flags have plans, which it would neither hold nor overtake.
// A write that only reduces exposure is a stop, so it is accepted.
func checkAutoApplyMeetsNoPlan(state *fsm.State, env *fsm.Environment, w *checkedWrite, cmd fsm.Command) *model.Error {
	commands := unbatched(cmd)
	if !w.Options.GetAutoApply() || fsm.Check(cmd) != nil || env.OnlyReducesExposure(commands) {
		return nil
	}
	for _, c := range commands {
		t := fsm.TargetOf(c)
		if t.Object != model.ObjectFlag {
			continue
		}
		isWaiting := func(x model.Override) bool { return x.Schedule != nil && !x.Done() }
		if slices.ContainsFunc(env.Overrides(t.Key), isWaiting) || len(ListPlannedWrites(state, env, t.Key, "")) > 0 {
			return unfinalizedError("with --auto-apply, the write would neither hold nor overtake the plans of flag " + t.Key +
				"; omit that option, and apply the request after its approval")
		}
	}
	return nil
}

func unfinalizedHoldError(c *fsm.Change) *model.Error {
	return unfinalizedError("it is held, because " + c.Hold.Reason + ", and this action would end the hold; " +
		"resume it first, with hoist flag schedule resume " + c.ID)
}

func unfinalizedError(detail string) *model.Error {
	return &model.Error{Kind: model.KindState, Detail: "the upgrade of the cluster is not final: " + detail,
		Command: "hoist cluster finalize", Purpose: "to end the possibility of a downgrade, and activate the new rules"}
}
