package fsm

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/pmap"
	"github.com/hoistflags/hoist/fsm/definitions/direction"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// This file makes the leader's verdict on a schedule that has a direction. schedule_direction.go applies it.

// ScheduleVerdict returns the Proposal.Verdict of an encoded AdvanceSchedule. It returns nil for any other command, and if the schedule
// needs no verdict. It changes nothing and may run concurrently with Apply.
func (s *State) ScheduleVerdict(command []byte) *verdict.Change {
	if len(command) < 2 || uint64(command[1]) != advanceScheduleDescriptor.number {
		return nil
	}
	if c, ok := decodeUnlessStage(command).(AdvanceSchedule); ok {
		return s.scheduleVerdict(c)
	}
	return nil
}

func (s *State) scheduleVerdict(c AdvanceSchedule) *verdict.Change {
	e, ok := s.Environment(c.Tenant, c.Environment)
	if !ok {
		return nil
	}
	overrides := e.Overrides(c.Flag)
	at := slices.IndexFunc(overrides, ownedBy(scheduleOwner(c.Rule, c.ID)))
	if at < 0 || !awaitsVerdict(overrides[at]) {
		return nil
	}
	v, x := &verdict.Change{Revision: s.index}, overrides[at]
	if c.Recheck {
		v.Notice = e.ScheduleNotice(x)
	} else if reason, _ := judgeSchedule(direction.Lasting(e.storedFlag(x.Flag), overrides), x, x.Progress.Follows); reason != "" {
		v.Conflicts = []verdict.Conflict{{Summary: reason}}
	}
	return v
}

// judgeSchedule returns why a schedule must not run while a flag is served, or "". hasLostEffect is set if it was planned to move users,
// and moves none. follows is what the planned step before it serves, or nil.
func judgeSchedule(served *evaluator.Flag, x model.Override, follows *evaluator.Serve) (reason string, hasLostEffect bool) {
	plan, err := direction.Decode(x.Progress.Direction)
	if err != nil {
		return err.Error(), false
	}
	after, targets := direction.AfterRun(served, x.Schedule), []string{x.Controls}
	hadEffect := len(plan) > 0
	if x.Controls == model.TargetEnabled {
		targets = direction.Targets(served)
	} else if follows != nil {
		plan.Add(model.WithServe(served, x.Controls, *follows), after, x.Controls)
	}
	if x.Controls != model.TargetEnabled && direction.IsOvertaken(plan[x.Flag][x.Controls], served, after, x.Controls) {
		return "it " + direction.Reversal(served, after, x.Controls), false
	}
	movesUsers := func(target string) bool { return len(direction.Moves(served, after, target)) > 0 }
	return "", hadEffect && !slices.ContainsFunc(targets, movesUsers)
}

// ScheduleNotice returns why a waiting one-time schedule no longer does what its author was shown, or "".
func (e *Environment) ScheduleNotice(x model.Override) string { return noticeOf(e.forecastSchedule(x)) }

func noticeOf(skipped string, hasLostEffect bool) string {
	return cmp.Or(skipped, ifElse(hasLostEffect, "it no longer changes what any user gets", ""))
}

// SchedulesAffectedSince returns those of Scheduled whose blocker or notice can differ in an earlier version of the environment, in the
// same order. Both depend only on the schedule's flag, on its overrides, and on the scheduled requests. A nil earlier selects all.
func (e *Environment) SchedulesAffectedSince(earlier *Environment) (affected []model.Override) {
	if earlier == nil {
		return e.Scheduled()
	}
	hasSameRequests := slices.Equal(e.ScheduledChanges(), earlier.ScheduledChanges())
	pmap.All(e.overrides, func(flag string, overrides []model.Override, _ uint64) bool {
		now, _ := e.item(model.ObjectFlag, flag)
		then, _ := earlier.item(model.ObjectFlag, flag)
		old := earlier.Overrides(flag) // lists are replaced, and never modified
		isSame := now == then && len(old) == len(overrides) && (len(old) == 0 || &old[0] == &overrides[0])
		for _, x := range overrides {
			if x.Schedule == nil || x.Schedule.Declared() {
				continue
			}
			if !isSame || !hasSameRequests && e.followsScheduledChange(x) != earlier.followsScheduledChange(x) {
				affected = append(affected, x)
			}
		}
		return true
	})
	slices.SortFunc(affected, compareNewestChangeFirst)
	return affected
}

// forecastSchedule is judgeSchedule for a later run, after the earlier schedules of the flag. It finds nothing while a request for the
// flag is scheduled before it.
func (e *Environment) forecastSchedule(x model.Override) (skipped string, hasLostEffect bool) {
	if !awaitsVerdict(x) || e.followsScheduledChange(x) {
		return "", false
	}
	flag := e.storedFlag(x.Flag)
	if flag == nil {
		return "", false
	}
	overrides := e.Overrides(x.Flag)
	steps := slices.DeleteFunc(slices.Clone(overrides), func(other model.Override) bool {
		return !direction.IsStep(other.Schedule) || other.Owner == x.Owner || other.Progress.Reached > 0 || other.Progress.State != "" ||
			other.Schedule.Start > x.Schedule.Start || other.Schedule.Start == x.Schedule.Start && other.Controls == model.TargetEnabled
	})
	slices.SortStableFunc(steps, func(a, b model.Override) int { return cmp.Compare(a.Schedule.Start, b.Schedule.Start) })
	served, follows := direction.Lasting(flag, overrides), map[string]*evaluator.Serve{}
	for _, step := range append(steps, x) {
		skipped, hasLostEffect = "", false
		if awaitsVerdict(step) {
			skipped, hasLostEffect = judgeSchedule(served, step, cmp.Or(follows[step.Controls], step.Progress.Follows))
		}
		after := direction.AfterRun(served, step.Schedule)
		served, follows[step.Controls] = ifElse(skipped == "", after, served), model.ServeAt(after, step.Controls)
	}
	return ifElse(skipped != "", skipped+", so it will be skipped", ""), hasLostEffect
}
