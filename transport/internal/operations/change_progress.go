package operations

import (
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// This file reports what an open request waits for, and what the caller's review would do about it. The response to a write has neither,
// because a retry must repeat it.

// Progress returns what the request waits for, given the result of [ChangeView.Blockers]. It returns nil if the request has ended.
func (v *ChangeView) Progress(blockers []*hoistv1.ChangeBlocker) *hoistv1.ReviewProgress {
	c := v.Change
	if v.receipt != nil || !c.Open() {
		return nil
	}
	needs := v.State.ApprovalNeeds(v.Environment, c)
	p := &hoistv1.ReviewProgress{
		MissingApprovals: int32(needs.Missing),
		Obstacles:        slices.DeleteFunc(slices.Clone(blockers), lacksApproval),
	}
	isFrozen := v.waitsForFreeze(p.GetObstacles())
	isBlocked := len(p.GetObstacles()) > 0 && !isFrozen
	p.NeedsApproval = v.acceptsApprovals() && !needs.IsMet() && !isBlocked
	switch {
	case c.IsHeld():
		p.State = "held"
	case isBlocked:
		p.State = "blocked"
	case !v.acceptsApprovals():
		p.State = "returned"
	case p.GetNeedsApproval():
		p.State = "awaiting-approval"
	case isFrozen:
		p.State = "frozen"
	case c.Status == fsm.ChangeScheduled:
		p.State = "scheduled"
	default:
		p.State = "ready"
	}
	return p
}

func lacksApproval(b *hoistv1.ChangeBlocker) bool {
	return b.GetDetail().GetCode() == string(problem.NeedsApproval)
}

func (v *ChangeView) acceptsApprovals() bool {
	return slices.Contains(v.Change.Allowed(), fsm.ChangeActionApprove)
}

// waitsForFreeze reports whether only a freeze keeps a scheduled request from running. A promotion does not wait, but fails.
func (v *ChangeView) waitsForFreeze(obstacles []*hoistv1.ChangeBlocker) bool {
	if v.Change.Status != fsm.ChangeScheduled || v.Change.Kind == fsm.ChangePromotion {
		return false
	}
	isOther := func(b *hoistv1.ChangeBlocker) bool { return b.GetCode() != string(model.KindFrozen) }
	return len(obstacles) > 0 && !slices.ContainsFunc(obstacles, isOther)
}

// ReviewPermission returns whether the caller may review the request, given the result of [ChangeView.Progress]. It returns nil if the
// status allows no approval.
func (v *ChangeView) ReviewPermission(progress *hoistv1.ReviewProgress) *hoistv1.ReviewPermission {
	if v.receipt != nil || !v.acceptsApprovals() {
		return nil
	}
	c, actor := v.Change, v.caller.Actor
	approved, err := v.State.CheckReviewer(v.Environment, c, actor)
	if err != nil {
		return &hoistv1.ReviewPermission{Denial: problem.FromError(apierror.From(err)).Encode()}
	}
	out := &hoistv1.ReviewPermission{Allowed: true, Approved: approved}
	if !approved && progress.GetNeedsApproval() {
		c = v.State.WithApprovalBy(c, actor)
		remaining := v.State.ApprovalNeeds(v.Environment, c)
		// An operator's approval also counts towards the required number, so no other approver is needed for the last one.
		out.Awaited = !remaining.NeedsOperator || remaining.Missing > 0 || remaining.NeedsTeam
		out.Completes = remaining.IsMet()
	}
	out.NeedsOtherExecutor = v.State.NeedsOtherExecutor(v.Environment, c, actor)
	return out
}
