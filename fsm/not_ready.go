package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// This file announces the plans that will miss their time although no stop holds them. leader_not_ready.go finds them.

const auditScheduleNotReady = "schedule.not-ready"

// announceNotReady adds an event to a plan, unless the plan has changed since the revision that the leader has read.
func (d *draft) announceNotReady(plan verdict.NotReady, read uint64) {
	if old, isRequest := d.env.Change(plan.Request); isRequest && old.Revision <= read {
		ct := d.sideTransition(old, new(*old))
		ct.action, ct.reason = changeActionNotReady, plan.Reason
		ct.commit()
		d.otherDataChanged = true
	}
	isUnchanged := func(x model.Override) bool { return x.Schedule != nil && x.Owner == plan.Owner && x.Revision <= read }
	if slices.ContainsFunc(d.before.Overrides(plan.Flag), isUnchanged) {
		t := d.editOf(model.ObjectFlag, plan.Flag)
		at := slices.IndexFunc(t.overrides, ownedBy(plan.Owner))
		d.schedules().announce(t, at, *t.overrides[at].Progress, auditScheduleNotReady, plan.Reason)
	}
}
