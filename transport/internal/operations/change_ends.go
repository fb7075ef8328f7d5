package operations

import (
	"errors"
	"fmt"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/effect"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// checkEndProtected rejects a command with which a caller who is not an approver would cancel, reschedule or edit an approved, scheduled
// request that takes a feature away. In a protected environment, keeping a feature on needs an approver, as launching it does.
func checkEndProtected(state *fsm.State, w *checkedWrite, cmd fsm.Command) error {
	t := fsm.TargetOf(cmd)
	env, ok := state.Environment(t.Tenant, t.Environment)
	if !ok || t.Object != model.ObjectChange {
		return nil
	}
	c, ok := env.Change(t.Key)
	policy, _ := state.Governance(t.Tenant, t.Environment)
	if !ok || !policy.Protected || c.Status != fsm.ChangeScheduled || c.ValidApprovals() == 0 ||
		!altersScheduledChange(cmd, c, w.request.Options.GetGuard() != "") ||
		isApprover(state, w.proposal, policy, t) || !effect.TakesFeatureAway(state, env, c) {
		return nil
	}
	return &model.Error{Kind: model.KindDenied, Op: cmd.Verb(), Target: t.String(), Detail: fmt.Sprintf(
		"%s takes a feature away at %s, and %s is protected, so only an approver may cancel, reschedule or edit it; ask an approver",
		changeName(c), problem.TimeText(c.NotBefore), env.Key())}
}

// altersScheduledChange reports whether a command can keep a scheduled request from taking effect at its time.
func altersScheduledChange(cmd fsm.Command, scheduled *fsm.Change, setsGuard bool) bool {
	switch c := cmd.(type) {
	case fsm.EditChange:
		return true
	case fsm.TransitionChange:
		return c.Move == fsm.ChangeActionCancel || c.Move == fsm.ChangeActionSchedule && (c.At != scheduled.NotBefore || setsGuard)
	}
	return false
}

// isApprover reports whether the actor of a proposal may approve a request, or could if the actor were not its author.
func isApprover(state *fsm.State, p fsm.Proposal, policy model.Governance, request model.Target) bool {
	scope := model.Scope{Tenant: request.Tenant, Environment: request.Environment}
	command, err := fsm.EncodeCommand(fsm.TransitionChange{Scope: scope, ID: request.Key, Move: fsm.ChangeActionApprove})
	if err == nil {
		_, _, err = state.Simulate(&fsm.Proposal{RequestID: p.RequestID, Actor: p.Actor, Command: command})
	}
	if rejection, ok := errors.AsType[*model.Error](err); ok && rejection.Kind == model.KindSelfApproval {
		return state.Eligible(p.Actor, policy.Approvers)
	}
	return err == nil
}

// changeName names a change request or a promotion in a message.
func changeName(c *fsm.Change) string {
	if c.Kind == fsm.ChangePromotion {
		return "promotion " + c.ID
	}
	return fmt.Sprintf("change request %s (%q)", c.ID, c.Title)
}
