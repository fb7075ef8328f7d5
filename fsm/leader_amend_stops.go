package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// This file builds the commands with which an [Amendment] repeats the cuts and the holds of a later state. They are for [State.Amend] only.

// RepeatItem returns the command that gives a flag the definition and the schedules that it has in e, or a segment its rules. It also
// creates the items that those need. The item must exist in both states.
func (e *Environment) RepeatItem(kind model.ObjectKind, key string) Command {
	return repeatedCommand{e.putOf(kind, key), func(d *draft) error {
		if err := d.repeatMissingDependencies(e, kind, key); err != nil {
			return err
		}
		if kind == model.ObjectSegment {
			return d.repeatSegmentRules(e, key)
		}
		return d.repeatFlag(e, key)
	}}
}

// putOf returns the command that writes an item as it is stored.
func (e *Environment) putOf(kind model.ObjectKind, key string) Command {
	scope := model.Scope{Tenant: e.tenant, Environment: e.key}
	if kind == model.ObjectSegment {
		record, _ := e.Segment(key)
		return PutSegment{Scope: scope, Segment: record.Segment()}
	}
	return PutFlag{Scope: scope, Flag: e.storedFlag(key)}
}

// repeatMissingDependencies creates the flags and segments that an item uses in a later environment, and that the draft lacks.
func (d *draft) repeatMissingDependencies(later *Environment, kind model.ObjectKind, key string) error {
	it, _ := later.item(kind, key)
	for _, node := range it.referencedNodes() {
		usedKind, usedKey := splitNode(node)
		if d.editOf(usedKind, usedKey).after != nil {
			continue
		}
		if err := later.putOf(usedKind, usedKey).apply(d); err != nil {
			return err
		}
		if err := d.repeatMissingDependencies(later, usedKind, usedKey); err != nil {
			return err
		}
		if kill, _ := later.KillOf(usedKey); usedKind == model.ObjectFlag && kill != nil {
			scope := model.Scope{Tenant: later.tenant, Environment: later.key}
			if err := d.repeatKill(Kill{Scope: scope, Key: usedKey, Reason: kill.Reason}, later); err != nil {
				return err
			}
		}
	}
	return nil
}

// repeatSegmentRules replaces only the rules of a segment, because editing its keys is no stop.
func (d *draft) repeatSegmentRules(later *Environment, key string) error {
	put := later.putOf(model.ObjectSegment, key).(PutSegment)
	segment := *d.editOf(model.ObjectSegment, key).segmentDefinition()
	segment.Rules = put.Segment.Rules
	return d.putSegment(put, &segment)
}

// repeatFlag replaces the definition and the schedules of a flag. Either alone could serve more than both do together.
func (d *draft) repeatFlag(later *Environment, key string) error {
	put, t := later.putOf(model.ObjectFlag, key).(PutFlag), d.editOf(model.ObjectFlag, key)
	// A definition that came from flag files is no drift, so the next apply can edit it as before the restore.
	d.fromFiles = later.History(model.ObjectFlag, key)[0].Files
	// It is recorded as a revert, so that a second restore keeps an undone value too.
	if err := d.putFlag(Restore{Scope: put.Scope, Object: model.ObjectFlag, Key: key}, put.Flag); err != nil {
		return err
	}
	isSchedule := func(x model.Override) bool { return x.Schedule != nil }
	overrides := slices.DeleteFunc(slices.Clone(t.overrides), isSchedule)
	for _, x := range selectOverrides(later.Overrides(key), isSchedule) {
		overrides = append(overrides, d.schedules().override(x.Schedule, *x.Progress, x.By))
	}
	if !slices.Equal(overrides, t.overrides) {
		t.setOverrides(put, "", overrides)
	}
	return nil
}

// RepeatChangeHold returns the command that holds an open request or promotion for the same reason as its version in e.
func (e *Environment) RepeatChangeHold(held *Change) Command {
	return repeatedCommand{HoldPlans{Scope: model.Scope{Tenant: e.tenant, Environment: e.key}}, func(d *draft) error {
		if c, exists := d.env.Change(held.ID); exists && c.Open() {
			d.holdChange(c, held.Hold.Stop, held.Hold.Reason)
		}
		return nil
	}}
}

// RepeatScheduleHold returns the command that holds a schedule for the same reason as its version in e. The same steps still run.
func (e *Environment) RepeatScheduleHold(held model.Override) Command {
	return repeatedCommand{HoldPlans{Scope: model.Scope{Tenant: e.tenant, Environment: e.key}}, func(d *draft) error {
		h := held.Progress.Hold
		d.schedules().hold(d.editOf(model.ObjectFlag, held.Flag), verdict.HeldSchedule{Owner: held.Owner, Steps: h.Steps},
			verdict.Hold{Stop: h.Stop, Reason: h.Reason})
		return nil
	}}
}
