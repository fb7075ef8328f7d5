package operations

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/internal/leader/coverage"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

// This file protects the approved, scheduled requests that take a feature away. In a protected environment, keeping a feature on needs an
// approver, as launching it does.

// checkEndsProtected rejects a command with which a caller who is not an approver would keep such a request from running at its time.
func (wr *writer) checkEndsProtected(ctx context.Context, state *fsm.State, w *checkedWrite, cmd fsm.Command) error {
	if content, ok := unreviewedContent(state, cmd); ok {
		if err := wr.checkEndsProtected(ctx, state, w, content); err != nil {
			return err
		}
	}
	t := fsm.TargetOf(cmd)
	env, ok := state.Environment(t.Tenant, t.Environment)
	if !ok || t.Object != model.ObjectChange && (!warnings.MayLaunch(cmd) || w.IsUrgent) {
		return nil
	}
	policy, _ := state.Governance(t.Tenant, t.Environment)
	approved := slices.DeleteFunc(env.ScheduledChanges(), func(c *fsm.Change) bool {
		isOthersDirectWrite := c.Direct && !model.SameApprover(c.Author, w.proposal.Actor) // such as a kill, which needs no approval
		return c.ValidApprovals() == 0 && !isOthersDirectWrite
	})
	if !policy.Protected || len(approved) == 0 {
		return nil
	}
	isStopped := func(c *fsm.Change) bool {
		_, isEdit := cmd.(fsm.EditChange) // an edit is the remedy for a conflict
		return c.ID == t.Key && altersScheduledChange(cmd, c, w.request.Options.GetGuard() != "") &&
			!(isEdit && changereview.HasConflict(state, env, c.ID))
	}
	format := "%s takes a feature away at %s, and %s is protected, so only an approver may cancel, reschedule or edit it; ask an approver"
	if t.Object != model.ObjectChange {
		trial := &checkedWrite{}
		receipt, err := wr.simulate(ctx, w.proposal, cmd, trial)
		if err != nil {
			return err
		}
		after, _ := trial.simulated.Environment(t.Tenant, t.Environment)
		reached := effect.ReachedRequests(trial.simulated, after.EffectAt(receipt.Revision))
		isStopped = func(c *fsm.Change) bool {
			return reached[c.ID] && !willRun(trial.simulated, after, c.ID) && willRun(state, env, c.ID)
		}
		format = "it would block %s, which takes a feature away at %s, and %s is protected; " +
			"ask an approver, or send it as a change request (--change TITLE on the command line)"
	}
	for _, c := range approved {
		if isStopped(c) && !isApprover(state, w.proposal, policy, env, c.ID) && effect.TakesFeatureAway(state, env, c) {
			return t.Annotate(&model.Error{Kind: model.KindDenied, Op: cmd.Verb(),
				Detail: fmt.Sprintf(format, changereview.Name(c), problem.TimeText(c.NotBefore), env.Key())})
		}
	}
	return nil
}

// willRun reports whether a request is scheduled, has no blocker, and is covered by its approvals.
func willRun(state *fsm.State, env *fsm.Environment, id string) bool {
	c, ok := env.Change(id)
	return ok && c.Status == fsm.ChangeScheduled && len(state.Blockers(env, c, c.Author)) == 0 &&
		coverage.Of(state, env, c, time.Now()).Uncovered() == ""
}

// altersScheduledChange reports whether a command can keep a scheduled request from taking effect at its time.
func altersScheduledChange(cmd fsm.Command, scheduled *fsm.Change, setsGuard bool) bool {
	switch c := cmd.(type) {
	case fsm.EditChange:
		return true
	case fsm.TransitionChange:
		return c.Action == fsm.ChangeActionCancel || c.Action == fsm.ChangeActionSchedule && (c.At != scheduled.NotBefore || setsGuard)
	}
	return false
}

// isApprover reports whether the actor of a proposal may approve a request, or could if the actor were not its author.
func isApprover(state *fsm.State, p fsm.Proposal, policy model.Governance, env *fsm.Environment, id string) bool {
	scope := model.Scope{Tenant: env.Tenant(), Environment: env.Key()}
	command, err := fsm.EncodeCommand(fsm.TransitionChange{Scope: scope, ID: id, Action: fsm.ChangeActionApprove})
	if err == nil {
		_, _, err = state.Simulate(&fsm.Proposal{RequestID: p.RequestID, Actor: p.Actor, Command: command})
	}
	if rejection, ok := errors.AsType[*model.Error](err); ok && rejection.Kind == model.KindSelfApproval {
		return state.Eligible(p.Actor, policy.Approvers)
	}
	return err == nil
}

// checkKillPrecedesUnkill rejects a new time that would move a planned kill past its planned unkill, so that the kill would never end. The
// leader's verdict checks the order of all other requests, but a kill has no verdict.
func checkKillPrecedesUnkill(env *fsm.Environment, kill *fsm.Change, at int64) error {
	for _, end := range env.ScheduledChanges() {
		if kill.StartTime() == 0 || end.StartTime() <= kill.StartTime() || end.StartTime() > at {
			continue
		}
		for _, c := range end.Commands() {
			if unkill, isUnkill := c.(fsm.Unkill); isUnkill && killsFlag(kill, unkill.Key) {
				return &model.Error{Kind: model.KindConflict, Detail: fmt.Sprintf("it would then run after request %s (%q), "+
					"and flag %s would stay killed; postpone or cancel that request first", end.ID, end.Title, unkill.Key)}
			}
		}
	}
	return nil
}

func killsFlag(request *fsm.Change, key string) bool {
	return slices.ContainsFunc(request.Commands(), func(c fsm.Command) bool {
		kill, isKill := c.(fsm.Kill)
		return isKill && kill.Key == key
	})
}
