package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

// In state version 7, the end date of a target was only a REMOVE_TARGET schedule, which ran like any other. This file has the rules for
// the logs of that version, and for its guards that still run after the upgrade.

// withoutTargetInVersion7 returns the definition after the run of a REMOVE_TARGET schedule.
func withoutTargetInVersion7(t *itemEdit, s *model.Schedule) *evaluator.Flag {
	return t.datedItem().WithoutKeys(enddate.Dates{s.TargetingKey: s.Start}, controlledRules(t.overrides)...).Flag
}

// withLaterEnds returns the undo data of a guarded write as if the flag's stored end schedules had existed then. Each belongs to
// one key, so a revert keeps those that were set or deleted since.
func (u overrideUndo) withLaterEnds(current []model.Override) overrideUndo {
	isIn := func(list []model.Override, x model.Override) bool {
		return slices.ContainsFunc(list, func(y model.Override) bool { return sameSchedules([]model.Override{x}, []model.Override{y}) })
	}
	before, after := slices.DeleteFunc(slices.Clone(u.Before), isEndSchedule), slices.DeleteFunc(slices.Clone(u.After), isEndSchedule)
	hasDate := map[string]bool{}
	for _, x := range current {
		if !isEndSchedule(x) {
			continue
		}
		if after = append(after, x); isIn(u.Before, x) || !isIn(u.After, x) {
			before, hasDate[x.Schedule.TargetingKey] = append(before, x), hasDate[x.Schedule.TargetingKey] || x.Progress.Reached == 0
		}
	}
	for _, x := range u.Before {
		if isEndSchedule(x) && !isIn(u.After, x) && !hasDate[x.Schedule.TargetingKey] {
			before = append(before, x)
		}
	}
	u.Before, u.After = before, after
	return u
}
