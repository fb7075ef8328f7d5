package fsm

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// This file links the rollback of a promotion that needs approval to a change request, which is listed and reviewed like any other. The
// commands of that request describe the rollback for diffs, scopes and conflicts. Applying it restores the promotion's images instead, as a
// direct rollback does.

// AwaitsRollback reports whether the rollback of a completed promotion was requested and needs further approvals.
func (c *Change) AwaitsRollback() bool {
	return c.Status == ChangeCompleted && c.detail != nil && (len(c.Undo) > 0 || c.RevertedBy != "")
}

// runContent writes the content of a change request that is not a promotion to the draft.
func (d *draft) runContent(c *Change) error {
	if c.Reverts == "" {
		return d.applyBatch(c.Commands())
	}
	return d.restorePromotedItems(c)
}

// restorePromotedItems restores the images of a promotion, or of the request that rolls it back.
func (d *draft) restorePromotedItems(c *Change) error {
	command := TransitionChange{Scope: model.Scope{Tenant: d.env.tenant, Environment: d.env.key}, ID: c.ID, Action: ChangeActionRollback}
	ct := &changeTransition{draft: d, command: command, change: c, action: command.Action}
	for i := range c.detail.images {
		if err := ct.restoreImage(&c.detail.images[i]); err != nil {
			return err
		}
	}
	return nil
}

// mayOverrideApprovals reports whether the actor has the operator's permission to roll back the promotion alone.
func (ct *changeTransition) mayOverrideApprovals() bool {
	env := model.Scope{Tenant: ct.draft.env.tenant, Environment: ct.draft.env.key}.Target(model.ObjectEnvironment, ct.draft.env.key)
	return Can(ct.draft.state, ct.actor(), verbOverride, env) == nil && ct.checkScope(ct.actor(), verbOverride) == nil
}

// flagExposedByRollback returns a flag whose users the rollback can move away from the off variant, if the policy lets no operator release
// a feature alone. Otherwise it returns "".
func (ct *changeTransition) flagExposedByRollback() string {
	d := ct.draft
	if d.state.version < stateversion.ReviewedRollbacks {
		return ""
	}
	if g := d.policies().governance(); !g.Protected || g.Rollouts == model.RolloutsDirect {
		return ""
	}
	trial := d.scratchCopy()
	if trial.restorePromotedItems(ct.change) != nil {
		return "" // the rollback fails with the same error
	}
	return d.before.exposedFlag(trial.edits)
}

// FlagExposedByRollback returns the flag because of which an operator needs approval to roll back a completed promotion. It returns "" if
// there is none, or if the actor needs approval anyway.
func (s *State) FlagExposedByRollback(e *Environment, promotion *Change, by model.Actor) string {
	if promotion.Status != ChangeCompleted || promotion.detail == nil {
		return ""
	}
	ct := s.trialTransition(e, promotion, by, 0)
	if !ct.mayOverrideApprovals() {
		return ""
	}
	return ct.flagExposedByRollback()
}

// openRollbackReview opens a review if a rollback in a protected environment has skipped the approvals that the policy requires.
func (ct *changeTransition) openRollbackReview(c TransitionChange) error {
	d := ct.draft
	if d.state.version < stateversion.ReviewedRollbacks {
		return nil
	}
	if g := d.policies().governance(); !g.Protected || g.RequiredApprovals == 0 || len(ct.rollbackApprovals) > 0 {
		return nil
	}
	return d.policies().openReview(c, recordf("emergency: rollback of the %s", ct.change.Title), cmp.Or(c.Comment, d.proposal.Comment))
}

// reviewRollback carries the action "rollback" over to the promotion's revert request, and reports whether the rollback may run now.
// permitted is the result of collectRollbackApproval. The action opens the request, or else counts as an approval of it.
func (ct *changeTransition) reviewRollback(c TransitionChange, permitted bool) (bool, error) {
	d := ct.draft
	if d.state.version < stateversion.RevertRequests {
		return permitted, nil
	}
	if old, ok := d.env.Change(ct.change.RevertedBy); ok {
		own := *d.state.WithRequiredApprovals(d.env, old)
		request := d.sideTransition(old, &own)
		isCurrent := len(d.env.conflicts(d.state.version, old)) == 0
		if isCurrent && request.approve(c) == nil && !request.noop {
			request.action, request.reason, ct.noop = ChangeActionApprove, c.Comment, false
		}
		isApproved := isCurrent && request.checkReady() == nil
		switch {
		case isApproved:
			request.action, own.Status, own.Executed, own.ExecutedAt = ChangeActionApply, ChangeApplied, d.state.index, d.state.now
		case permitted:
			request.action, request.reason, own.Status = ChangeActionCancel, recordf(
				"the promotion was rolled back directly"), ChangeCancelled
		case !isCurrent:
			request.action, request.reason, own.Status = ChangeActionCancel, recordf("a new request replaces it"), ChangeCancelled
		}
		request.noop = request.action == ""
		if !own.Open() {
			own.NotBefore, ct.change.RevertedBy, ct.noop = 0, "", false
		}
		request.commit()
		ct.previous, _ = d.env.Change(ct.change.ID) // ending the request may have evicted the details of the stored promotion
		if isApproved {
			permitted, ct.verb, ct.rollbackApprovals = true, "", own.currentApprovals()
		}
	}
	if permitted || ct.change.RevertedBy != "" || ct.change.detail.bytes > maxChangeBytes/2 || len(ct.change.detail.images) > maxIDs {
		return permitted, nil
	}
	return false, ct.openRevertRequest(c)
}

// openRevertRequest opens the change request that rolls back the promotion.
func (ct *changeTransition) openRevertRequest(c TransitionChange) error {
	d, promotion := ct.draft, ct.change
	var commands []Command
	for _, m := range promotion.detail.images {
		switch isFlag := m.kind == model.ObjectFlag; {
		case m.before == nil && isFlag:
			commands = append(commands, DeleteFlag{Key: m.key})
		case m.before == nil:
			commands = append(commands, DeleteSegment{Key: m.key})
		case isFlag:
			commands = append(commands, PutFlag{Flag: mustDecode(evaluator.FlagOf(m.before.Record))})
		default:
			commands = append(commands, PutSegment{Segment: mustDecode(evaluator.SegmentOf(m.before.Record))})
		}
	}
	if len(commands) == 0 {
		return nil
	}
	request, err := newChange(d, c, &Change{
		Kind: ChangeEdit, Title: recordf("rollback of the %s", promotion.Title), Notes: d.notesWithComment(c.Comment),
		Author: ct.actor(), Reverts: promotion.ID,
	})
	if err != nil {
		return err
	}
	if err := request.setCommands(commands, nil, promotion.detail.images, 0); err != nil {
		return err
	}
	request.commit()
	promotion.RevertedBy, ct.noop = request.change.ID, false
	return nil
}

// updateRevertedPromotion carries a committed transition of a revert request over to its promotion. The rollback requests that the
// promotion has collected end with the request or with its approvals.
func (ct *changeTransition) updateRevertedPromotion() {
	request := ct.change
	old, ok := ct.draft.env.Change(request.Reverts)
	if !ok || old.RevertedBy != request.ID || request.Open() && ct.action != changeActionReset && ct.action != changeActionHold {
		return
	}
	promotion := *old
	side := ct.draft.sideTransition(old, &promotion)
	if !request.Open() {
		promotion.RevertedBy = ""
	}
	if request.Status == ChangeApplied {
		promotion.Status, promotion.Undone = ChangeRolledBack, ct.draft.state.index
		side.action, side.reason, side.draft.approverNames = ChangeActionRollback, request.Notes, ct.draft.approverNames
	} else {
		promotion.Undo = nil
	}
	side.commitSideEffect()
}

// withoutEditActions removes the actions that a revert request lacks, because its promotion determines its content.
func withoutEditActions(actions []ChangeAction) []ChangeAction {
	return slices.DeleteFunc(actions, func(a ChangeAction) bool { return a == ChangeActionEdit || a == ChangeActionReturn })
}
