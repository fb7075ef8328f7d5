package fsm

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// This file finds the plans that will miss their time although no stop holds them. See "Plans that are not ready" in DESIGN.md.

// timedPlan is a request, a promotion or a schedule whose next step has a time. Both times are unix ms.
type timedPlan struct {
	request   *Change
	override  model.Override // of the schedule
	due       int64
	changedAt int64
}

// reminderTimes returns the times at which the plan is announced if it is not ready: a day before it is due, and when it is due. An
// announcement changes the plan, so a time before its last change is over.
func (p timedPlan) reminderTimes() []int64 {
	return slices.DeleteFunc([]int64{p.due - 24*time.Hour.Milliseconds(), p.due}, func(at int64) bool { return at <= p.changedAt })
}

// timedPlans omits the held plans, which have reminders of their own, and the schedules that an operator has paused.
func (e *Environment) timedPlans() iter.Seq[timedPlan] {
	return func(yield func(timedPlan) bool) {
		for _, c := range registryGetAll(&e.changes, e.changes.openIDs) {
			if c.StartTime() != 0 && !c.IsHeld() && !yield(timedPlan{request: c, due: c.StartTime(), changedAt: c.UpdatedAt}) {
				return
			}
		}
		for x := range e.allSchedules {
			if x.Progress.State != "" || x.Next() == "" || isEndSchedule(x) {
				continue
			}
			if !yield(timedPlan{override: x, due: enddate.Parse(x.Next()), changedAt: x.At}) {
				return
			}
		}
	}
}

// NextReadinessCheck returns when FindNotReady must run again after a run at the time last, or math.MaxInt64. Both are unix ms.
func (s *State) NextReadinessCheck(e *Environment, last int64) int64 {
	next := int64(math.MaxInt64)
	for p := range e.timedPlans() {
		for _, at := range p.reminderTimes() {
			if at <= last { // the plan was ready then, but a freeze or a conflict can still come
				at = last + time.Minute.Milliseconds()
			}
			next = min(next, at)
		}
	}
	return next
}

// FindNotReady returns the command that announces the plans that need it at a time in unix ms, as many as fit into one entry. It changes
// nothing and may run concurrently with Apply.
func (s *State) FindNotReady(e *Environment, now int64) HoldPlans {
	command, size := HoldPlans{Scope: model.Scope{Tenant: e.tenant, Environment: e.key}, Revision: s.index}, 0
	for p := range e.timedPlans() {
		if times := p.reminderTimes(); len(times) == 0 || times[0] > now {
			continue
		}
		plan, obstacle := verdict.NotReady{Flag: p.override.Flag, Owner: p.override.Owner}, ""
		if p.request != nil {
			plan.Request, obstacle = p.request.ID, s.requestObstacle(e, p.request, now)
		} else {
			obstacle = e.scheduleObstacle(p, now)
		}
		if obstacle == "" {
			continue
		}
		text := fmt.Sprintf("it %s due at %s, but %s", ifElse(p.due <= now, "was", "is"), timeText(p.due), obstacle)
		plan.Reason = truncateText(text, maxNotes)
		command.NotReady = append(command.NotReady, plan)
		if size += len(mustEncode(plan)); size > maxVerdictBytes {
			break
		}
	}
	return command
}

// requestObstacle returns why a request or promotion does not run at its time, as the end of a sentence, or "".
func (s *State) requestObstacle(e *Environment, c *Change, now int64) string {
	switch {
	case c.Status == ChangeRequested:
		return "an approver has requested changes"
	case c.Status == ChangeDraft, c.Status == ChangeInvalid:
		return "it has not passed its validation"
	case c.Status == ChangePending, c.Status == ChangeValidated:
		return "it lacks approval"
	case c.Status == ChangeApproved:
		return "it is not scheduled"
	}
	if f := e.HoldingFreeze(c); lastsUntil(f, c.NotBefore) {
		return freezeObstacle(f)
	}
	if c.NotBefore <= now { // it runs or fails now, and either has its own event
		return ""
	}
	for _, blocker := range s.Blockers(e, c, c.Author) {
		return "it is blocked: " + blocker.Detail
	}
	return ""
}

// scheduleObstacle is requestObstacle for the next step of a schedule.
func (e *Environment) scheduleObstacle(p timedPlan, now int64) string {
	if f := e.ScheduleTime(p.override, now).Freeze; lastsUntil(f, p.due) {
		return freezeObstacle(f)
	}
	if p.due <= now { // it runs or is skipped now, and either has its own event
		return ""
	}
	if blocker := e.ScheduleBlocker(p.override); blocker != "" {
		return "it is blocked: " + blocker
	}
	return ""
}

// lastsUntil reports whether a freeze, which may be nil, is still in force at a time in unix ms.
func lastsUntil(f *model.Frozen, at int64) bool {
	return f != nil && cmp.Or(f.Until, math.MaxInt64) > at
}

func freezeObstacle(f *model.Frozen) string {
	return fmt.Sprintf("it waits for the end of the freeze of the %s (%s)", f.ScopeText(), f.Reason)
}
