package fsm

import (
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// A due step can run before an earlier one, which a freeze holds or a full disk has rejected. The earlier step would undo it when it runs
// at last. This file stops the earlier step, in the entry of the step that overtakes it.

// stopOvertakenByChange stops the overdue steps that a scheduled request has overtaken on its flags. due is its time in unix ms.
func (d *draft) stopOvertakenByChange(due int64) {
	if d.state.version < stateversion.MitigationStops {
		return
	}
	var flags []*itemEdit
	for _, t := range d.edits {
		if t.kind != model.ObjectFlag {
			continue
		}
		flags = append(flags, t)
		disables := t.switched && t.after != nil && !t.flagDefinition().Enabled
		d.schedules().skipOverdueRuns(t, model.Instant(due), func(s *model.Schedule) bool {
			return s.Permanent && s.Action != model.ActionDisable && !flagrule.EndsTarget(s) || disables && s.Action == model.ActionEnable
		})
	}
	d.stopOverdueChanges(due, flags...)
}

// stopOvertakenByRun stops the overdue steps that the run of a schedule has overtaken. due is the instant of the run.
func (d scheduleDraft) stopOvertakenByRun(t *itemEdit, s *model.Schedule, due string) {
	if d.state.version < stateversion.MitigationStops {
		return
	}
	d.skipOverdueRuns(t, due, func(other *model.Schedule) bool {
		return other.Owner() != s.Owner() && other.RolloutTarget() == s.RolloutTarget()
	})
	if at, err := time.Parse(model.InstantLayout, due); err == nil && (s.Permanent || s.Action == model.ActionDisable) {
		d.stopOverdueChanges(at.UnixMilli(), t)
	}
}

// stopOverdueChanges stops the scheduled requests for some flags that were due before a time in unix ms.
func (d *draft) stopOverdueChanges(at int64, flags ...*itemEdit) {
	reasons := make(map[string]string, len(flags))
	for _, t := range flags {
		reasons[t.node] = recordf("it was overdue, and a later change of flag %s has run", t.key)
	}
	d.stopChangesOf(reasons, func(c *Change) bool { return c.Status == ChangeScheduled && c.NotBefore < at })
}

// skipOverdueRuns notes in the selected schedules of a flag that their runs before an instant must be skipped. It cannot advance them,
// because only the leader computes the times of a recurring schedule.
func (d scheduleDraft) skipOverdueRuns(t *itemEdit, instant string, selects func(*model.Schedule) bool) {
	for i, x := range t.overrides {
		s := x.Schedule
		if s == nil || s.Declared() || x.Next() == "" || x.Next() >= instant || x.HasOnlyEndLeft() || !selects(s) {
			continue
		}
		t.overrides = slices.Clone(t.overrides)
		t.overrides[i] = d.override(s, x.Progress.Note(d.newOccurrence(instant, 0, overtakenReason())), x.By)
	}
}

// overtakenReason returns the text with which a schedule's history records that a later step has overtaken its overdue run.
func overtakenReason() string {
	return recordf("it was overdue, and a later change of the flag has run")
}

// wasOvertaken reports whether a step with a later time has run before a schedule's run at the instant due.
func wasOvertaken(p model.Progress, due string) bool {
	return slices.ContainsFunc(p.Runs, func(r model.Occurrence) bool { return r.At > due && r.Why == overtakenReason() })
}
