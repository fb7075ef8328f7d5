package fsm

import (
	"maps"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/internal/stateversion"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file stops the schedules of flags that are not killed, and keeps guards and earlier change requests from resuming them.

// haltAll stops a flag's schedules for KillRollouts.
func (d scheduleDraft) haltAll(t *itemEdit) {
	if d.state.version < stateversion.HaltedSchedules {
		d.suspend(t)
		return
	}
	t.overrides = slices.Clone(t.overrides)
	for i, x := range t.overrides {
		t.overrides[i] = d.halt(t, x)
	}
}

// halt stops a schedule until it is resumed. A schedule that keeps the flag off is paused, and so keeps its effect. Any other is suspended.
func (d scheduleDraft) halt(t *itemEdit, x model.Override) model.Override {
	switch {
	case x.Schedule == nil || x.Progress.State == model.ScheduleSuspended:
		return x
	case x.Progress.On && !keepsOff(t.flagDefinition(), x):
		return d.withState(x, model.ScheduleSuspended)
	case x.Done():
		return x
	case x.Progress.On:
		return d.withState(x, model.SchedulePaused)
	}
	return d.withState(x, model.ScheduleSuspended)
}

func (d scheduleDraft) withState(x model.Override, state model.ScheduleState) model.Override {
	p := *x.Progress
	p.State = state
	return d.override(x.Schedule, p, x.By)
}

// keepsOff reports whether a schedule in effect disables the flag, or only moves users to its off variant. A file-defined schedule does
// not count: like a rollout, it is a gradual release of its variant, whichever that is.
func keepsOff(f *evaluator.Flag, x model.Override) bool {
	if x.Seat == model.TargetEnabled || x.Schedule.Declared() || f.Kind == evaluator.KindConfig {
		return x.Schedule.Action == model.ActionDisable
	}
	own := model.ServeAt(f, x.Seat)
	if own == nil {
		return false
	}
	before, after := weightsOf(*own), weightsOf(x.Effect.Serve)
	for key, weight := range after {
		if key != f.Off && weight > before[key] {
			return false
		}
	}
	return after[f.Off] > before[f.Off]
}

// killConfig suspends the schedules of a config if one of them serves its value, and reports whether it did.
func (d scheduleDraft) killConfig(t *itemEdit, c Kill) bool {
	if d.state.version < stateversion.HaltedSchedules ||
		!slices.ContainsFunc(t.overrides, func(x model.Override) bool { return x.Schedule != nil && x.Effect != nil }) {
		return false
	}
	d.suspend(t)
	t.setOverrides(c, c.Reason, t.overrides)
	return true
}

// recordHalt notes a KillRollouts in the undo data of the guards. A schedule that a guarded write has removed is stored only there.
func (d guardDraft) recordHalt() {
	if d.state.version < stateversion.HaltedSchedules {
		return
	}
	for _, g := range d.env.guards.newestFirst() {
		if g.undo == nil {
			continue
		}
		overrides, changed := maps.Clone(g.undo.overrides), false
		for key, undo := range overrides {
			if len(undo.Before) > 0 && !undo.Halted {
				undo.Halted, changed = true, true
				overrides[key] = undo
			}
		}
		if changed {
			putGuard(d.state, d.env, g, &storedGuard{Guard: g.Guard, undo: assembleUndo(g.undo.images, overrides)})
			d.otherDataChanged = true
		}
	}
}

// keepHalted returns a schedule that a revert restores, stopped as it would be by now without the guarded write. If the write replaced the
// schedule, the replacement shows whether an operator has stopped or resumed it.
func (d scheduleDraft) keepHalted(t *itemEdit, x model.Override, halted bool) model.Override {
	at := slices.IndexFunc(t.overrides, ownedBy(x.Owner))
	switch {
	case d.state.version < stateversion.HaltedSchedules || x.Progress.State == model.ScheduleSuspended:
	case at >= 0 && t.overrides[at].Progress.State != "":
		return d.withState(x, t.overrides[at].Progress.State)
	case at < 0 && halted:
		return d.halt(t, x)
	}
	return x
}

// ResumedSchedule returns the suspended schedule that a command would resume, by name or by replacing it, or nil.
func (e *Environment) ResumedSchedule(c Command) *model.Override {
	var resumes func(model.Override) bool
	switch c := c.(type) {
	case PutSchedule:
		resumes = func(x model.Override) bool {
			return c.Schedule.Declared() && x.Owner == c.Schedule.Owner() && !x.Schedule.Equal(c.Schedule)
		}
	case SwitchSchedule:
		resumes = func(x model.Override) bool { return c.Running && x.Owner == scheduleOwner(c.Rule, c.ID) }
	default:
		return nil
	}
	for _, x := range e.Overrides(c.target().Key) {
		if x.Schedule != nil && x.Progress.State == model.ScheduleSuspended && resumes(x) {
			return &x
		}
	}
	return nil
}
