package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
)

// This file tells readers which approvals a request lacks. It runs the checks of an apply on a private copy.

// ApprovalNeeds describes the approvals that a request lacks under the current policy.
type ApprovalNeeds struct {
	Missing       int  // of the required number
	NeedsTeam     bool // a flag lacks the approval of its team, or of enough approvers whose scope includes it
	NeedsOperator bool // no operator has authorized a proposed unkill
}

// IsMet reports whether the request needs no further approval.
func (n ApprovalNeeds) IsMet() bool { return n == ApprovalNeeds{} }

// ApprovalNeeds returns the approvals that an open request lacks. For a scheduled request, it checks the scheduled time.
func (s *State) ApprovalNeeds(e *Environment, c *Change) ApprovalNeeds {
	if c.Kind == ChangeReview { // any one approval ends the review of an emergency change
		return ApprovalNeeds{Missing: ifElse(len(c.Approvals) == 0, 1, 0)}
	}
	ct := s.trialTransition(e, s.WithRequiredApprovals(e, c), model.Actor{Kind: model.ActorSystem}, c.StartTime())
	return ApprovalNeeds{
		Missing:       max(0, ct.change.Required-ct.countValidApprovals()),
		NeedsTeam:     ct.checkScopedApprovals() != nil,
		NeedsOperator: ct.checkUnkillAuthorized() != nil,
	}
}

// WithApprovalBy returns a copy of the request that an actor has approved. [State.CheckReviewer] reports whether the actor may do that.
func (s *State) WithApprovalBy(c *Change, by model.Actor) *Change {
	approved := *c
	approved.Approvals = slices.DeleteFunc(slices.Clone(c.Approvals), func(a ChangeApproval) bool { return s.sameApprover(a.By, by) })
	approved.Approvals = append(approved.Approvals, ChangeApproval{By: by, At: s.now, Hash: c.Hash})
	return &approved
}

// NeedsOtherExecutor reports whether the two-person rule for revalidated promotions keeps an actor from executing one.
func (s *State) NeedsOtherExecutor(e *Environment, c *Change, by model.Actor) bool {
	if c.Kind != ChangePromotion || c.Status == ChangeScheduled {
		return false
	}
	return s.trialTransition(e, s.WithRequiredApprovals(e, c), by, 0).checkIndependentExecutor() != nil
}
