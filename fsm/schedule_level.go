package fsm

import (
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// This file selects the level that a ramp runs if several are due.

// instantsToReach returns how many instants of a non-recurring schedule have passed after it is advanced at the time now, in unix ms.
func (s *State) instantsToReach(f *evaluator.Flag, x model.Override, now int64) int {
	due := x.Schedule.Reached(now)
	if s.version < stateversion.SpacedLevels {
		return due
	}
	if !x.Schedule.Declared() {
		return due
	}
	return min(due, dueLevel(f, x, now)+1)
}

// dueLevel returns the index of the level that a ramp runs next: its last due reduction, which skips the levels before it, or else its
// first pending level. With 25 % at 10:00 and 100 % at 11:00, a run at 11:30 serves 25 %. With 80 % and then 20 %, it serves 20 %.
func dueLevel(f *evaluator.Flag, x model.Override, now int64) int {
	for level := x.Schedule.Reached(now) - 1; level > x.Progress.Reached; level-- {
		if isReduction(f, x.Schedule, level) {
			return level
		}
	}
	return x.Progress.Reached
}

// isReduction reports whether a level of a ramp gives its feature to fewer users than the level before it.
func isReduction(f *evaluator.Flag, s *model.Schedule, level int) bool {
	return givesMore(f, s, s.Share(s.Levels[level].Weight), s.Share(s.Levels[level-1].Weight))
}
