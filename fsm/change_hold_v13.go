package fsm

import "github.com/hoistflags/hoist/fsm/replay/stateversion"

// holdByClearingApprovals clears the approvals and the scheduling of a request, even if the policy requires no approval. The request keeps
// its time as its start time, and its kills if it was scheduled.
func (d *draft) holdByClearingApprovals(old *Change, stop uint64, reason string) {
	c := *d.state.WithRequiredApprovals(d.env, old)
	ct := d.sideTransition(old, &c)
	if ct.clearApprovals(reason); c.Status == ChangeApproved || c.Status == ChangeScheduled {
		c.markUnapproved()
		ct.action, ct.reason = changeActionReset, reason
	}
	if c.Kind != ChangePromotion {
		ct.renewHash()
	}
	if d.state.version >= stateversion.Holds {
		c.Hold, ct.action, ct.reason = d.newChangeHold(old, stop, reason), changeActionHold, reason
	}
	ct.commitSideEffect()
	d.otherDataChanged = true
}
