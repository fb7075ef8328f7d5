package effect

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/internal/schedules/calendar"
	"github.com/hoistflags/hoist/internal/schedules/due"
)

// This file stands in for the controller: it finds what is due in a fork, and proposes the commands. The state machine executes them.

// stepKind is what a step belongs to.
type stepKind uint8

const (
	wakeUp stepKind = iota // does nothing, but other steps become due: the end of a freeze or of a recurring schedule
	scheduleRun
	requestRun
	rolloutStep
	expiry
)

// step is the next action of a schedule, a scheduled request, a rollout, a freeze or the end dates of an item.
type step struct {
	kind   stepKind
	flag   string // empty for a request, a freeze and a segment
	owner  string // such as "schedule/s4", "change/ID", "promotion/ID" or "rollout/ID"
	due    int64  // unix ms; later than planned if it keeps its distance from a late raise
	zone   string
	origin string // the owner of the request that creates the schedule or rollout, which has no ID yet; otherwise empty

	schedule  *model.Schedule
	request   *fsm.Change
	rollout   *model.Rollout
	completes bool          // the step ends the rollout
	dates     enddate.Dates // of an expiry, including the later ones
}

func (s step) id() string { return s.flag + " " + s.owner }

// recurs reports whether the step is a run of a recurring schedule before its end.
func (s step) recurs() bool {
	return s.schedule != nil && s.schedule.Cron != "" && (s.schedule.End == "" || model.Instant(s.due) < s.schedule.End)
}

// editsDefinition reports whether the step writes a definition, which an override can hide.
func (s step) editsDefinition() bool {
	return s.request != nil || s.kind == expiry || s.completes || s.schedule != nil && s.schedule.Permanent
}

// branch is one side of a timeline.
type branch struct {
	*fsm.Fork
	future   *future
	flags    []string
	dated    []string          // see pending.dated
	requests []*fsm.Change     // those that have not run yet
	origins  map[string]string // by the ID of a step; see step.origin
	promotes bool              // operators end every wait of a rollout at once
}

func (b *branch) state() sideState { return sideState{b.View(), b.Environment()} }

// steps returns the next step of everything that is pending. A freeze replaces the steps that it holds.
func (b *branch) steps() (steps []step) {
	env := b.Environment()
	add := func(s step, t fsm.StepTime) {
		s.due = t.At
		if t.At != fsm.Never {
			steps = append(steps, s)
		}
		if t.Freeze != nil && t.Freeze.Until > 0 {
			steps = append(steps, step{kind: wakeUp, due: t.Freeze.Until})
		}
	}
	for _, flag := range b.flags {
		for _, x := range env.Overrides(flag) {
			s, ok := b.stepOf(env, x)
			if !ok {
				continue
			}
			s.origin = b.origins[s.id()]
			if x.Schedule == nil {
				add(s, unlessFrozen(s.due, env.FrozenFor(flag)))
				continue
			}
			t := env.ScheduleTime(x, b.Now())
			add(s, t)
			if x.Schedule.Cron != "" && x.Schedule.End != "" && t.Freeze == nil { // the timeline skips the runs that lead there
				steps = append(steps, step{kind: wakeUp, due: parseInstant(x.Schedule.End).UnixMilli()})
			}
		}
	}
	for _, node := range b.dated {
		if s, ok := b.expiryOf(env, node); ok {
			add(s, unlessFrozen(s.due, env.FreezeOfExpiry(node)))
		}
	}
	for _, c := range b.requests {
		add(step{kind: requestRun, owner: requestOwner(c), zone: c.Zone, request: c}, env.ChangeTime(c))
	}
	return steps
}

// unlessFrozen returns the time of a step that is due at a time, and that a freeze delays unless it is nil.
func unlessFrozen(due int64, f *model.Frozen) fsm.StepTime {
	if f != nil {
		return fsm.StepTime{At: fsm.Never, Freeze: f}
	}
	return fsm.StepTime{At: due}
}

// firstStep returns the step that runs first among some that are due at the time now. Package due orders schedules and requests. Rollouts
// advance after them, as in the controller.
func (b *branch) firstStep(steps []step, now int64) step {
	if len(steps) == 1 {
		return steps[0]
	}
	first, order := -1, due.Step{}
	for i, s := range steps {
		if s.kind == wakeUp || s.kind == rolloutStep {
			continue
		}
		if own := b.orderOf(s, now); first < 0 || due.Compare(own, order) < 0 {
			first, order = i, own
		}
	}
	if first >= 0 {
		return steps[first]
	}
	return slices.MinFunc(steps, func(a, b step) int { return cmp.Or(cmp.Compare(a.due, b.due), cmp.Compare(a.id(), b.id())) })
}

// orderOf returns the position of a schedule's or a request's step at the time now.
func (b *branch) orderOf(s step, now int64) due.Step {
	env := b.Environment()
	if s.kind == requestRun {
		return due.OfChange(env, s.request)
	}
	if s.kind == expiry {
		return due.OfExpiry(enddate.Expiry{Node: s.expiringNode(), At: s.due})
	}
	return due.OfSchedule(b.overrideOf(s), now)
}

// overrideOf returns the override of the schedule that a step belongs to.
func (b *branch) overrideOf(s step) model.Override {
	overrides := b.Environment().Overrides(s.flag)
	return overrides[slices.IndexFunc(overrides, func(x model.Override) bool { return x.Owner == s.owner })]
}

func requestOwner(c *fsm.Change) string {
	return choose(c.Kind == fsm.ChangePromotion, "promotion/", "change/") + c.ID
}

func (b *branch) stepOf(env *fsm.Environment, x model.Override) (s step, ok bool) {
	if x.Schedule != nil {
		s = step{kind: scheduleRun, flag: x.Flag, owner: x.Owner, zone: x.Schedule.Zone, schedule: x.Schedule}
		return s, x.Next() != "" && env.RunsSchedule(x)
	}
	r := liveRollout(env, x)
	if r == nil || r.WaitsFor(model.ReasonUnseen) || isWaiting(r) && !b.promotes {
		return s, false
	}
	s = step{kind: rolloutStep, flag: x.Flag, owner: x.Owner, rollout: r, completes: r.Step >= len(r.Steps())-1}
	switch current := r.Current(); {
	case isWaiting(r) || current == nil:
	case current.Hold != nil:
		s.due = r.HoldEnd
	case current.Analysis != nil:
		s.due = r.Since + model.ExpectedAnalysisTime(current.Analysis.Metrics)
	}
	return s, true
}

// liveRollout returns the live rollout that owns an override, or nil.
func liveRollout(env *fsm.Environment, x model.Override) *model.Rollout {
	id, _ := splitNode(x.Owner)
	if r, ok := env.Rollout(id); ok && r.Owner() == x.Owner && r.Phase.Live() {
		return r
	}
	return nil
}

// isWaiting reports whether a rollout waits for an operator or a gate, so that no time is known for its next step.
func isWaiting(r *model.Rollout) bool {
	return slices.ContainsFunc(r.Waiting(), func(w model.Wait) bool {
		return w.Reason != model.ReasonUnseen && w.Reason != model.ReasonNoData
	})
}

// errTooLarge ends a timeline whose work exceeds the limit.
var errTooLarge = errors.New("too many pending changes")

// run executes a step at the given time. It reports whether the step took effect: a scheduled request can fail.
func (b *branch) run(s step, now int64) (ran bool, err error) {
	if !b.future.spend(stepCost) {
		return false, errTooLarge
	}
	scope := b.future.scope()
	switch s.kind {
	case scheduleRun:
		c := fsm.AdvanceSchedule{Scope: scope, Flag: s.flag, Rule: s.schedule.Rule, ID: s.schedule.ID}
		x := b.overrideOf(s)
		c.PassesFreeze = b.Environment().PassesFreeze(x, now)
		if s.schedule.Cron != "" {
			s.due = parseInstant(x.Next()).UnixMilli() // a freeze may have delayed it until the end
			at := b.future.latestRun(s, now)
			c.Due, c.At, c.Next = x.Next(), model.Instant(at), b.future.nextRun(s.schedule, at)
		}
		err := b.Run(c)
		b.dropUnscheduled()
		return true, err
	case expiry:
		return true, b.expire(s, now)
	case requestRun:
		if s.request.Oversized() || !b.future.spend(len(s.request.Commands())) {
			return false, errTooLarge
		}
		b.requests = slices.DeleteFunc(b.requests, func(c *fsm.Change) bool { return c == s.request })
		c := fsm.TransitionChange{Scope: scope, ID: s.request.ID, Action: fsm.ChangeActionDue}
		if s.request == b.future.proposed {
			c.Action = fsm.ChangeActionApply
		}
		before := b.Environment()
		err := b.Run(c)
		b.recordOrigins(before, s.owner)
		b.addDatedWrites(before)
		b.dropUnscheduled()
		after, ok := b.Environment().Change(c.ID)
		return ok && after.Executed > 0, err
	case rolloutStep:
		c := fsm.TransitionRollout{Scope: scope, ID: s.rollout.ID, Action: model.RolloutActionPromote}
		if s.rollout.Current() == nil {
			c.Action = model.RolloutActionPromoteFull
		}
		return true, b.Run(c)
	}
	return false, nil
}

// dropUnscheduled removes the requests that a stop has held, and that therefore do not run.
func (b *branch) dropUnscheduled() {
	b.requests = slices.DeleteFunc(b.requests, func(c *fsm.Change) bool {
		current, ok := b.Environment().Change(c.ID)
		return c != b.future.proposed && (!ok || current.Status != fsm.ChangeScheduled)
	})
}

// recordOrigins attributes the overrides that were added since an earlier state to a request.
func (b *branch) recordOrigins(before *fsm.Environment, request string) {
	for _, flag := range b.flags {
		for _, x := range b.Environment().Overrides(flag) {
			if !slices.ContainsFunc(before.Overrides(flag), func(other model.Override) bool { return other.Owner == x.Owner }) {
				b.origins[step{flag: flag, owner: x.Owner}.id()] = request
			}
		}
	}
}

// startSchedules stores the first run of each new recurring schedule.
func (b *branch) startSchedules(now int64) error {
	for _, flag := range b.flags {
		for _, x := range b.Environment().Overrides(flag) {
			if x.Schedule == nil {
				continue
			}
			if _, unknown := x.NextTime(); !unknown {
				continue
			}
			if !b.future.spend(stepCost) {
				return errTooLarge
			}
			c := fsm.AdvanceSchedule{Scope: b.future.scope(), Flag: flag, Rule: x.Schedule.Rule, ID: x.Schedule.ID}
			c.Next = b.future.nextRun(x.Schedule, now)
			if err := b.Run(c); err != nil {
				return err
			}
		}
	}
	return nil
}

// calendarOf returns nil for an invalid cron expression, which the API rejects.
func (f *future) calendarOf(s *model.Schedule) *calendar.Calendar {
	c, ok := f.calendars[s]
	if !ok {
		c, _ = calendar.New(s.Cron, s.Zone)
		f.calendars[s] = c
	}
	return c
}

// nextRun returns the first run of a recurring schedule after a time, or "" if there is none.
func (f *future) nextRun(s *model.Schedule, after int64) string {
	if c := f.calendarOf(s); c != nil {
		if at, err := c.First(parseInstant(s.Start), time.UnixMilli(after)); err == nil {
			return model.Instant(at.UnixMilli())
		}
	}
	return ""
}

// latestRun returns the last run of a recurring schedule until a time. The step must be due by then.
func (f *future) latestRun(s step, until int64) int64 {
	until = due.LimitToEnd(s.schedule, time.UnixMilli(until)).UnixMilli()
	if next := f.nextRun(s.schedule, s.due); next == "" || next > model.Instant(until) {
		return s.due
	}
	return f.calendarOf(s.schedule).Previous(time.UnixMilli(until)).UnixMilli()
}
