package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// The approved, scheduled requests form a plan, and each request is reviewed together with it. This file stores what the approval of one
// request adds to the approved effects of the others. The leader decides that; see "The plan" in internal/leader/coverage/DESIGN.md.

// approvedExtension is a part of a request's effect that was approved with another request.
type approvedExtension struct {
	By       string `json:"by"`       // ID of the other request
	Revision uint64 `json:"revision"` // at which that request was scheduled or applied
	Rows     string `json:"rows"`
}

// planVerdict returns the verdict of the entry for the rules of this file. It is empty if there is none, or if those rules do not apply.
func (ct *changeTransition) planVerdict() verdict.Change {
	if ct.draft.state.version < stateversion.RequestPlans {
		return verdict.Change{}
	}
	if v := ct.draft.proposal.Verdict; v != nil {
		return *v
	}
	return verdict.Change{}
}

// mayJoinPlan reports whether a further approval can schedule a request that is approved, but was kept out of the plan.
func (ct *changeTransition) mayJoinPlan() bool {
	return ct.change.Status == ChangeApproved && ct.planVerdict().Inputs != ""
}

// approvesForEarlierRequest reports whether the action approves a change request that was kept out of the plan. The approvers of the
// earlier request may do that although none of its items is in their scope. Their approval then counts for none of those items.
func (ct *changeTransition) approvesForEarlierRequest() bool {
	c := ct.change
	return ct.action == ChangeActionApprove && ct.mayJoinPlan() && c.Kind == ChangeEdit && c.StartAt > ct.draft.state.now
}

// updatePlan follows the commit of an action. It extends the approved effects of other requests, or announces that the approval has not
// scheduled the request.
func (ct *changeTransition) updatePlan() {
	d, v := ct.draft, ct.planVerdict()
	if ct.noop {
		return
	}
	if v.LaterConflict != "" && ct.change.Status == ChangeApproved {
		side := d.sideTransition(ct.change, new(*ct.change))
		side.action, side.reason = changeActionBlock, v.LaterConflict
		side.commit()
	}
	if !ct.change.Status.isScheduledOrApplied() {
		return
	}
	for _, x := range v.Extensions {
		old, ok := d.env.Change(x.ID)
		if !ok || old.Status != ChangeScheduled || old.Hash != x.Hash || !old.hasCoveredApprovals() {
			continue
		}
		c := *old
		c.Shown = new(*old.Shown)
		c.Shown.Extensions = append(d.env.liveExtensions(old), approvedExtension{By: ct.change.ID, Revision: d.state.index, Rows: x.Rows})
		storeChange(d.state, d.env, old, &c)
	}
}

func (s ChangeStatus) isScheduledOrApplied() bool {
	return s == ChangeScheduled || s == ChangeApplied || s == ChangeCompleted
}

// liveExtensions returns a new list of the extensions of a request whose own requests have been scheduled or applied ever since.
func (e *Environment) liveExtensions(c *Change) []approvedExtension {
	return slices.DeleteFunc(slices.Clone(c.Shown.Extensions), func(x approvedExtension) bool {
		by, ok := e.Change(x.By)
		return !ok || by.Events[0].Revision > x.Revision || slices.ContainsFunc(by.Events, func(event ChangeEvent) bool {
			return event.Revision > x.Revision && !event.To.isScheduledOrApplied()
		})
	})
}

// ApprovedExtensions returns the opaque rows that the approvals of other requests have added to the approved effect of an open request.
func (s *State) ApprovedExtensions(e *Environment, c *Change) (rows []string) {
	if c.Shown == nil {
		return nil
	}
	for _, x := range e.liveExtensions(c) {
		if by, _ := e.Change(x.By); !by.Open() || s.ApprovalsSatisfy(e, by, c) { // an approval can lapse until its request has run
			rows = append(rows, x.Rows)
		}
	}
	return rows
}

// ApprovalsSatisfy reports whether the approvals of one request would be enough for another, open request: in their number, their scopes
// and their teams, and without the authors of that request. At least one approval is needed, even if the policy requires none.
func (s *State) ApprovalsSatisfy(e *Environment, approved, other *Change) bool {
	trial := *s.withMerge(e, s.WithRequiredApprovals(e, other))
	trial.Required, trial.Approvals = max(trial.Required, 1), nil
	for _, a := range approved.Approvals {
		if a.Hash == approved.Hash && !other.isAuthor(a.By, s.sameApprover) {
			trial.Approvals = append(trial.Approvals, ChangeApproval{By: a.By, Hash: other.Hash})
		}
	}
	return s.trialTransition(e, &trial, model.Actor{Kind: model.ActorSystem}, 0).checkApprovalCount() == nil
}
