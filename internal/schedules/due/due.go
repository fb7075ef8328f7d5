// Package due defines the order in which the runs of schedules, scheduled change requests and scheduled promotions happen. The controller
// and the timeline of package effect both follow it, so a forecast has the order of the server.
//
// Steps run in the order of their times. At one time, ends run before starts, and within each group expiries and schedules run before
// requests. The steps of rollouts follow all of them. The state machine does not enforce the order, so a correction needs no state
// version.
package due

import (
	"cmp"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/internal/schedules/calendar"
)

// Step is the next run of a schedule, a scheduled change request or promotion, or an expiry. Exactly one of Schedule, Change and Expiry
// is set.
type Step struct {
	At       int64 // unix ms; 0 for a recurring schedule whose first time is not computed yet
	Schedule *model.Override
	Change   *fsm.Change
	Expiry   string // the node whose keys reach their end date, such as "segment/trials"

	isEnd bool
}

// OfSchedule returns the step of a running schedule at the time now, in unix ms. A recurring schedule executes only the latest of its
// missed runs, so the step has the time of that run.
func OfSchedule(x model.Override, now int64) Step {
	s := x.Schedule
	step := Step{Schedule: &x, isEnd: s.Action == model.ActionDisable || s.Action == model.ActionRemoveTarget || x.HasOnlyEndLeft()}
	next, err := time.Parse(model.InstantLayout, x.Next())
	if err != nil {
		return step
	}
	step.At = next.UnixMilli()
	if s.Cron == "" || x.HasOnlyEndLeft() || now-step.At < time.Minute.Milliseconds() {
		return step
	}
	if cron, err := calendar.New(s.Cron, s.Zone); err == nil { // the controller ends a schedule whose expression is invalid
		step.At = cron.Previous(LimitToEnd(s, time.UnixMilli(now))).UnixMilli()
	}
	return step
}

// LimitToEnd returns the earlier of a time and the end of a schedule. No run is due after that end.
func LimitToEnd(s *model.Schedule, at time.Time) time.Time {
	if end, err := time.Parse(model.InstantLayout, s.End); err == nil && end.Before(at) {
		return end
	}
	return at
}

// OfExpiry returns the step that removes keys at their end date.
func OfExpiry(x enddate.Expiry) Step { return Step{At: x.At, Expiry: x.Node, isEnd: true} }

// OfChange returns the step of a request or promotion that has a start time. Whether it is an end depends on env.
func OfChange(env *fsm.Environment, c *fsm.Change) Step {
	return Step{At: c.StartTime(), Change: c, isEnd: c.IsEnd(env)}
}

// Compare returns a negative number if a runs before b, and a positive number if it runs after b.
func Compare(a, b Step) int {
	if order := cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.rank(), b.rank())); order != 0 {
		return order
	}
	if a.Change != nil {
		return cmp.Compare(a.Change.Created, b.Change.Created)
	}
	if a.Expiry != "" || b.Expiry != "" {
		return cmp.Compare(a.Expiry, b.Expiry)
	}
	return cmp.Or(cmp.Compare(a.Schedule.Flag, b.Schedule.Flag), cmp.Compare(a.Schedule.Owner, b.Schedule.Owner))
}

func (s Step) rank() (rank int) {
	if !s.isEnd {
		rank += 2
	}
	if s.Change != nil {
		rank++
	}
	return rank
}

// List returns the steps of an environment that are due at the time now, in order, and when to ask again, or [fsm.Never]. It omits the
// steps
// that wait for the end of a freeze, or for their distance from a late raise. Times are unix ms.
func List(env *fsm.Environment, now int64) (steps []Step, next int64) {
	expiries, next := env.DueExpiries(now)
	for _, x := range expiries {
		steps = append(steps, OfExpiry(x))
	}
	add := func(step Step, at int64) {
		if at <= now {
			steps = append(steps, step)
		} else {
			next = min(next, at)
		}
	}
	for _, x := range schedulesOf(env) {
		switch at, unknown := x.NextTime(); {
		case unknown:
			add(OfSchedule(x, now), 0)
		case at > model.Instant(now):
			next = min(next, enddate.Parse(at))
		case at != "":
			add(OfSchedule(x, now), env.ScheduleTime(x, now).At)
		}
	}
	for _, c := range env.ScheduledChanges() {
		if c.NotBefore > now {
			next = min(next, c.NotBefore)
		} else {
			add(OfChange(env, c), env.ChangeTime(c).At)
		}
	}
	slices.SortFunc(steps, Compare)
	return steps, next
}

// schedulesOf returns the overrides of all schedules that run, including those from flag files.
func schedulesOf(env *fsm.Environment) []model.Override {
	list := slices.DeleteFunc(env.Scheduled(), func(x model.Override) bool { return !env.RunsSchedule(x) })
	for _, s := range env.Schedules() {
		overrides := env.Overrides(s.Flag)
		list = append(list, overrides[slices.IndexFunc(overrides, func(x model.Override) bool { return x.Owner == s.Owner() })])
	}
	return list
}
