package fsm

import (
	"cmp"
	"slices"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/direction"
	"github.com/hoistflags/hoist/fsm/definitions/exposure"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// This file keeps the distance between planned raises: after a raise has run late, the next one runs as much later.

// minDelay is the lateness from which a raise delays the later ones. The election of a leader takes less.
const minDelay = 10 * time.Second

// plannedRun is a step of a one-time schedule, a ramp or a request that has run. Times are unix ms.
type plannedRun struct {
	due, ran int64
	revision uint64
}

func (r plannedRun) isLate() bool { return r.ran-r.due >= minDelay.Milliseconds() }

// lateRaise is a planned run that was late, and has only given variants to more users.
type lateRaise struct {
	plannedRun
	variants []string
}

// delayOf returns how much later a step runs that is planned for a time, and causes some moves.
func (r lateRaise) delayOf(due int64, moves []exposure.Move) int64 {
	givesOther := func(m exposure.Move) bool { return !slices.Contains(r.variants, m.To) }
	if due < r.due || len(moves) == 0 || slices.ContainsFunc(moves, givesOther) {
		return 0
	}
	return r.ran - r.due
}

// scheduleDelay returns how much later than planned the step of a schedule runs, in ms.
func (e *Environment) scheduleDelay(x model.Override, step int) int64 {
	s := x.Schedule
	if s.Cron != "" || s.End != "" && step == model.StepEnd {
		return 0
	}
	raise, ok := e.lastLateRaise(x.Flag)
	if !ok {
		return 0
	}
	due, now := enddate.Parse(x.StepTime(step)), playState{view: e.latest()}
	isSame := func(old model.Override) bool { return old.Owner == x.Owner && old.Schedule.Equal(s) }
	if due > raise.ran && !slices.ContainsFunc(e.EffectAt(raise.revision).Before.Flag(x.Flag).Overrides, isSame) {
		return 0 // its author has chosen the time after that raise
	}
	return raise.delayOf(due, servedMoves(now, now.afterScheduleStep(x, step), x.Flag))
}

// changeDelay is scheduleDelay for a request. It reads the moves that the author was shown, and is the longest delay of its flags.
func (e *Environment) changeDelay(c *Change) (delay int64) {
	if c.Directions == "" || c.Footprint == nil {
		return 0
	}
	var plan direction.Plan
	for _, node := range c.Footprint.Writes {
		flag, _ := flagKey(node)
		raise, ok := e.lastLateRaise(flag)
		if !ok {
			continue
		}
		if then, whole := c.AsOf(raise.revision); c.StartTime() > raise.ran && (!whole || then.StartTime() != c.StartTime()) {
			continue
		}
		if plan == nil {
			plan, _ = direction.Decode(c.Directions) // the verdict on the request reports the error
		}
		var moves []exposure.Move
		for _, ofTarget := range plan[flag] {
			moves = append(moves, ofTarget...)
		}
		delay = max(delay, raise.delayOf(c.StartTime(), moves))
	}
	return delay
}

// lastLateRaise returns the last planned run that has moved users of a flag, if it is a late raise.
func (e *Environment) lastLateRaise(flag string) (raise lateRaise, ok bool) {
	runs := e.plannedRuns(flag)
	if !slices.ContainsFunc(runs, plannedRun.isLate) {
		return raise, false
	}
	slices.SortFunc(runs, func(a, b plannedRun) int { return cmp.Compare(b.revision, a.revision) })
	for _, run := range runs {
		w := e.EffectAt(run.revision)
		if !w.Before.hasHistoryOf(flag) || w.Before.Flag(flag).Definition == nil {
			break
		}
		moves := servedMoves(playState{view: w.Before}, playState{view: w.After}, flag)
		if len(moves) == 0 {
			continue
		}
		raise.plannedRun = run
		for _, m := range moves {
			raise.variants = append(raise.variants, m.To)
		}
		isOff := func(variant string) bool { return flagrule.HasOffValue(w.After.Flag(flag).Definition, variant) }
		return raise, run.isLate() && !slices.ContainsFunc(raise.variants, isOff)
	}
	return raise, false
}

// plannedRuns returns the planned runs that the history of a flag still has.
func (e *Environment) plannedRuns(flag string) (runs []plannedRun) {
	for _, x := range e.Overrides(flag) {
		if x.Schedule == nil || x.Schedule.Cron != "" {
			continue
		}
		for _, r := range x.Progress.Runs {
			if r.Skipped == 0 {
				runs = append(runs, plannedRun{due: enddate.Parse(r.At), ran: r.Time, revision: r.Revision})
			}
		}
	}
	for _, v := range e.versions(model.ObjectFlag, flag) {
		if v.Origin == nil {
			continue
		}
		if c, exists := e.Change(v.Origin.ChangeID); exists && c.StartTime() != 0 && c.Executed == v.Revision {
			runs = append(runs, plannedRun{due: c.StartTime(), ran: c.ExecutedAt, revision: v.Revision})
		}
	}
	return runs
}

// servedMoves returns the moves of a flag's users between two states, apart from kills. A config has none.
func servedMoves(before, after playState, flag string) []exposure.Move {
	if f := before.flag(flag).Definition; f == nil || f.Kind == evaluator.KindConfig {
		return nil
	}
	serve := func(_ string, s FlagState) *evaluator.Flag { return s.apartFromKills(true) }
	return exposure.Moves(servedDefinitions{before, serve}, servedDefinitions{after, serve}, flag)
}
