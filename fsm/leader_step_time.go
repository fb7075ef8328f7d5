package fsm

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/hoistflags/hoist/evaluator/pmap"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// This file decides when a planned step runs. See "Freezes and late steps" in DESIGN.md.

// Never is the time of a step that runs only after another write.
const Never = math.MaxInt64

// StepTime states when a plan runs its next step, unless something else is written first.
type StepTime struct {
	At     int64         // unix ms, or Never
	Freeze *model.Frozen // it delays the step that is planned first, although a later one may run at At; or nil
}

// ChangeTime returns when a request or promotion runs that is scheduled, or will be scheduled for its start time.
func (e *Environment) ChangeTime(c *Change) StepTime {
	if f := e.HoldingFreeze(c); f != nil {
		return StepTime{At: Never, Freeze: f}
	}
	return StepTime{At: c.StartTime() + e.changeDelay(c)}
}

// ScheduleTime returns when a schedule runs next, as seen at the time now, in unix ms.
func (e *Environment) ScheduleTime(x model.Override, now int64) StepTime {
	if x.Next() == "" {
		return StepTime{At: Never}
	}
	steps, t := e.eligibleSteps(x, now), StepTime{At: Never}
	for _, step := range steps {
		at := enddate.Parse(x.StepTime(step))
		if f := e.freezeOfStep(x, step); f != nil {
			t.Freeze = ifElse(step == steps[0], f, t.Freeze)
			continue
		}
		if step == steps[0] {
			at += e.scheduleDelay(x, step)
		}
		t.At = min(t.At, at)
	}
	return t
}

// PassesFreeze reports whether a freeze covers a schedule, and does not delay the step that is due at the time now, in unix ms.
func (e *Environment) PassesFreeze(x model.Override, now int64) bool {
	return x.Next() != "" && e.FrozenFor(x.Flag) != nil && e.freezeOfStep(x, e.eligibleSteps(x, now)[0]) == nil
}

// eligibleSteps returns the step that a schedule runs if it is advanced at the time now, and then the later steps that would skip it.
func (e *Environment) eligibleSteps(x model.Override, now int64) (steps []int) {
	s, p := x.Schedule, x.Progress
	switch {
	case p.State == model.ScheduleHeld:
		return p.Hold.Steps[:1]
	case s.Declared():
		flag := e.storedFlag(x.Flag)
		steps = append(steps, dueLevel(flag, x, now))
		for level := steps[0] + 1; level < len(s.Levels); level++ {
			if isReduction(flag, s, level) {
				steps = append(steps, level)
			}
		}
		return steps
	case s.End == "":
		return []int{model.StepRuns}
	case x.HasOnlyEndLeft() || s.End <= model.Instant(now):
		return []int{model.StepEnd}
	}
	return []int{model.StepRuns, model.StepEnd}
}

// freezeOfStep returns the freeze that delays a step of a schedule, or nil.
func (e *Environment) freezeOfStep(x model.Override, step int) *model.Frozen {
	f := e.FrozenFor(x.Flag)
	if f != nil && e.isEndOrReduction(x, step) {
		return e.freezesOfEnds().FrozenFor(x.Flag)
	}
	return f
}

// IsEndOrReduction reports whether the next step of a schedule ends what it serves, or only moves users to the off variant.
func (e *Environment) IsEndOrReduction(x model.Override) bool {
	return x.Next() != "" && e.isEndOrReduction(x, e.eligibleSteps(x, 0)[0])
}

func (e *Environment) isEndOrReduction(x model.Override, step int) bool {
	if x.Schedule.End != "" && step == model.StepEnd {
		return x.Progress.On
	}
	// A recurring enable moves no user while it is in effect, but it is not a reduction.
	return x.Schedule.Action != model.ActionEnable && e.stepOnlyMovesUsersOff(x, step)
}

// stepOnlyMovesUsersOff reports whether each user keeps their result after the step of a schedule, or gets the off variant.
func (e *Environment) stepOnlyMovesUsersOff(x model.Override, step int) bool {
	it, exists := e.item(model.ObjectFlag, x.Flag)
	if !exists {
		return false
	}
	now := playState{view: e.latest()}
	before, after := now.flag(x.Flag).apartFromKills(false), now.afterScheduleStep(x, step).flag(x.Flag).apartFromKills(false)
	return flagrule.OnlyMovesUsersOff(StateVersion, before, after, nil) &&
		e.exposedDependent(StateVersion, []*itemEdit{e.proposedEditFrom(it, before, after)}) == ""
}

// DueSchedule identifies a schedule and the time of its next run.
type DueSchedule struct {
	Flag     string
	At       time.Time       // zero for a recurring schedule whose first time the leader has not computed yet
	Schedule *model.Schedule // immutable
	Progress *model.Progress // immutable
}

// Command returns the AdvanceSchedule that advances the schedule. For a recurring schedule the caller must add the times.
func (due DueSchedule) Command(scope model.Scope) AdvanceSchedule {
	return AdvanceSchedule{Scope: scope, Flag: due.Flag, Rule: due.Schedule.Rule, ID: due.Schedule.ID, Due: due.Progress.Next}
}

// NextSchedule returns the environment's schedule whose next step is planned first; ok is false if there is none. It omits the schedules
// that a freeze delays entirely. No schedule runs before At, so the caller need not ask ScheduleTime until then.
func (e *Environment) NextSchedule() (next DueSchedule, ok bool) {
	earliest := "" // instants sort as strings, and an unknown time comes first
	pmap.All(e.overrides, func(_ string, list []model.Override, _ uint64) bool {
		for _, x := range list {
			if !e.RunsSchedule(x) {
				continue
			}
			text, unknown := x.NextTime()
			// An unfreeze changes the state, which wakes the caller.
			if !unknown && (text == "" || e.FrozenFor(x.Flag) != nil && e.ScheduleTime(x, 0).At == Never) {
				continue
			}
			// Index order varies, so break ties by name to keep the result deterministic.
			order := cmp.Or(cmp.Compare(text, earliest), cmp.Compare(x.Flag, next.Flag))
			if !ok || order < 0 || order == 0 && x.Schedule.Owner() < next.Schedule.Owner() {
				next, earliest, ok = DueSchedule{Flag: x.Flag, Schedule: x.Schedule, Progress: x.Progress}, text, true
			}
		}
		return true
	})
	if earliest != "" {
		next.At = time.UnixMilli(enddate.Parse(earliest)).UTC()
	}
	return next, ok
}

// CheckLevelsKept rejects a command that resumes a ramp at the time now, in unix ms, if the active state version would skip its first
// overdue raise and serve a later one.
func (s *State) CheckLevelsKept(c Command, now int64) error {
	if s.version >= stateversion.SpacedLevels {
		return nil
	}
	for _, inner := range nestedCommands(s, c) {
		if err := s.CheckLevelsKept(inner, now); err != nil {
			return err
		}
	}
	resume, isSwitch := c.(SwitchSchedule)
	e, exists := s.Environment(resume.Tenant, resume.Environment)
	if !isSwitch || !exists || !resume.Running || resume.ID != "" {
		return nil
	}
	skipsRaise := func(x model.Override) bool {
		return x.Owner == scheduleOwner(resume.Rule, "") && x.Schedule.Reached(now) > dueLevel(e.storedFlag(x.Flag), x, now)+1
	}
	if slices.ContainsFunc(e.Overrides(resume.Flag), skipsRaise) {
		return forCommand(c, &model.Error{Kind: model.KindState, Detail: "several levels of this ramp are overdue, and would run at once",
			Command: "hoist cluster finalize", Purpose: "to complete the upgrade, after which they keep their distance"})
	}
	return nil
}
