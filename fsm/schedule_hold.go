package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// This file keeps a stopped schedule stopped when a write edits it. See "Edits under overrides" in DESIGN.md.

// keepHold returns the progress with which a new schedule starts. p is the progress that it has unless it replaces a stopped schedule.
func (d scheduleDraft) keepHold(c PutSchedule, t *itemEdit, s *model.Schedule, p model.Progress) (model.Progress, error) {
	if d.state.version < stateversion.HeldSchedules {
		return p, nil
	}
	replaced := selectOverrides(t.oldOverrides, func(x model.Override) bool { return isReplacedBy(x, s, t.overrides) })
	if len(replaced) == 0 {
		return p, nil
	}
	if err := d.checkCanResume(c, s.Flag); err != nil { // a stop that awaits its verdict must first hold the earlier schedule
		return p, err
	}
	for _, old := range replaced {
		switch {
		case s.Declared() && old.Schedule.Declared() && old.Progress.State != "":
			return d.keepRampStopped(t.flagDefinition(), old, s, p), nil
		case !s.Declared() && isHalted(old) && mayGiveFeature(t, s):
			p.State, p.Hold = model.ScheduleHeld, d.continuedHold(*ScheduleHold(old), nil, s.Start)
			return p, nil
		}
	}
	return p, nil
}

// isReplacedBy reports whether a new schedule is an edit of x: it has the same owner, or controls the same part of the flag as a schedule
// that the same write has deleted. remaining holds the flag's overrides before s is added.
func isReplacedBy(x model.Override, s *model.Schedule, remaining []model.Override) bool {
	if x.Schedule == nil || isEndSchedule(x) || x.Controls != s.RolloutTarget() {
		return false
	}
	return x.Owner == s.Owner() || !slices.ContainsFunc(remaining, ownedBy(x.Owner))
}

// mayGiveFeature reports whether a schedule with an action may serve anything that the flag does not serve now, apart from off.
func mayGiveFeature(t *itemEdit, s *model.Schedule) bool {
	if !setsVariants(s) {
		return s.Action != model.ActionDisable
	}
	f := t.flagDefinition()
	return givesMore(f, s, lastingServe(f, t.overrides, s.RolloutTarget()), s.EffectAt(&model.Progress{On: true}).Serve)
}

// givesMore reports whether one serve of a schedule gives a feature to more users than another. The base of the schedule is what users
// fall back to, so it counts as a feature only if the schedule moves users from it to off.
func givesMore(f *evaluator.Flag, s *model.Schedule, from, to evaluator.Serve) bool {
	was := flagrule.WeightsOf(from)
	for variant, weight := range flagrule.WeightsOf(to) {
		isFallback := variant == s.Base && !flagrule.HasOffValue(f, s.Variant)
		if weight > was[variant] && !isFallback && !flagrule.HasOffValue(f, variant) {
			return true
		}
	}
	return false
}

// keepRampStopped returns the progress of a schedule from flag files that replaces a stopped one. It serves no more than the earlier one
// does now. If it is held, it still runs the levels that give nothing.
func (d scheduleDraft) keepRampStopped(f *evaluator.Flag, old model.Override, s *model.Schedule, p model.Progress) model.Progress {
	served := scheduledServe(&old)
	gives := func(reached int) bool {
		level := s.EffectAt(&model.Progress{On: true, Reached: reached, Split: p.Split}).Serve
		return givesMore(f, s, served, level) || selectsOtherUsers(served, level) || s.Base != old.Schedule.Base
	}
	if gives(p.Reached) {
		p.Cut = &served
	}
	p.State = old.Progress.State
	if isHalted(old) && old.Progress.Hold == nil && p.State == model.SchedulePaused { // so that it still counts as halted
		p = p.Note(d.newOccurrence(model.Instant(d.state.now), 0, haltReason()))
	}
	if old.Progress.Hold == nil {
		return p
	}
	var running []int
	firstHeld := ""
	for step := p.Reached; step < len(s.Levels); step++ {
		switch {
		case !gives(step + 1):
			running = append(running, step)
		case firstHeld == "":
			firstHeld = s.Levels[step].At
		}
	}
	p.Hold = d.continuedHold(*old.Progress.Hold, running, firstHeld)
	return p
}

// selectsOtherUsers reports whether two splits assign users to buckets in different ways.
func selectsOtherUsers(from, to evaluator.Serve) bool {
	return from.Split != nil && to.Split != nil && !flagrule.CanContinue(to.Split, from.Split)
}

// continuedHold returns a hold with the same cause for an edited schedule. dueAt is the instant of its first held step, or empty.
func (d scheduleDraft) continuedHold(old model.PlanHold, running []int, dueAt string) *model.PlanHold {
	h := model.PlanHold{Stop: old.Stop, Reason: old.Reason, Steps: running}
	if dueAt != "" {
		h.DueAt = enddate.Parse(dueAt)
	}
	return h.WithNextReminder(d.state.now)
}

// ScheduleHold returns the hold of a schedule, or nil. That includes an end date or an older schedule that a kill has stopped.
func ScheduleHold(x model.Override) *model.PlanHold {
	if x.Progress.Hold != nil || !isHalted(x) {
		return x.Progress.Hold
	}
	return &model.PlanHold{Stop: x.Revision, Reason: recordf("a kill has stopped it")}
}
