package warnings

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/impact"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// frozenPlanWarnings reports that the request or the schedules that a write has planned will wait for the end of a freeze.
func (*Checker) frozenPlanWarnings(_ context.Context, w *Write) problem.List {
	env, ok := w.readableEnvironment()
	if !ok || len(env.Freezes()) == 0 || !w.Receipt.GetChanged() {
		return nil
	}
	waits := func(name string, f *model.Frozen, at int64) problem.List {
		if f == nil || f.Until != 0 && f.Until <= at {
			return nil
		}
		return problem.List{problem.New(problem.DuringFreeze, "the %s is frozen (%s), so %s does not run until the freeze ends",
			f.ScopeText(), f.Reason, name)}
	}
	if c, ok := w.ChangeRequest(env, w.Receipt); ok && c.Kind == fsm.ChangeEdit && c.Status == fsm.ChangePending && c.StartTime() != 0 {
		return waits("this request", env.FreezeOf(c), c.StartTime()) // blockedWarnings reports a scheduled request
	}
	for _, x := range env.ScheduledOf(w.Target.Key) {
		if x.Revision == w.revision() && x.Next() != "" {
			return waits("schedule "+x.Schedule.ID, env.ScheduleTime(x, w.After.Now()).Freeze, instantMillis(x.Next()))
		}
	}
	return nil
}

// newFreezeWarnings lists the planned steps that a new freeze does not delay, and the schedules that it delays. blockedWarnings has the
// requests that it delays.
func (*Checker) newFreezeWarnings(_ context.Context, w *Write) (warnings problem.List) {
	if w.freeze == nil {
		return nil
	}
	isNew := func(f *model.Frozen) bool {
		return f.Same(&model.Frozen{Of: w.freeze.Of, Flag: w.freeze.Flag}) && f.Reason == w.freeze.Reason
	}
	for _, env := range w.After.Environments(w.Caller.Tenant) {
		at := slices.IndexFunc(env.Freezes(), isNew)
		if at < 0 || w.Target.Environment != "" && w.Target.Environment != env.Key() ||
			w.Caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, env.Key()) != nil {
			continue
		}
		if !env.Freezes()[at].PassesEnds {
			return problem.List{problem.New(problem.DuringFreeze, "this freeze also delays planned ends, because the cluster's upgrade is "+
				"not complete").WithCommand("to complete it; then repeat the freeze", "hoist cluster finalize")}
		}
		warnings = append(warnings, stepsDuring(w.After, env, env.Freezes()[at])...)
	}
	return warnings.Limit(maxFlagWarnings, "%d more planned steps are due during the freeze")
}

// stepsDuring names the next step of each plan that runs during a freeze, and each schedule that waits for its end.
func stepsDuring(state *fsm.State, env *fsm.Environment, f *model.Frozen) (warnings problem.List) {
	end := cmp.Or(f.Until, fsm.Never)
	add := func(at int64, format string, args ...any) {
		if at < end {
			warnings = append(warnings, problem.New(problem.DuringFreeze, "the freeze does not delay %s in %s, at %s",
				fmt.Sprintf(format, args...), env.Key(), problem.TimeText(at)).WithTime(at))
		}
	}
	for _, x := range slices.Concat(env.Scheduled(), env.DeclaredSchedulesOf("")) {
		if !f.Covers(x.Flag) || !env.RunsSchedule(x) {
			continue
		}
		t, step := env.ScheduleTime(x, state.Now()), "the reduction by"
		if t.Freeze != nil && enddate.Parse(x.Next()) < end {
			warnings = append(warnings, delayedScheduleWarning(env, x))
		}
		if t.At == enddate.Parse(x.Schedule.End) {
			step = "the end of"
		}
		add(t.At, "%s schedule %s of flag %s", step, x.Schedule.PublicID(), x.Flag)
	}
	for _, c := range env.ScheduledChanges() {
		if c.Kind == fsm.ChangeEdit && (f.Of != model.OfFlag || slices.Contains(state.FlagsOfPlan(env, c), f.Flag)) {
			add(env.ChangeTime(c).At, "request %s (%q)", c.ID, c.Title)
		}
	}
	expiries, _ := env.DueExpiries(end - 1)
	for _, x := range expiries {
		if f.Of != model.OfFlag || x.Node == itemnode.Flag(f.Flag) {
			add(x.At, "the end dates of %s", strings.Replace(x.Node, "/", " ", 1))
		}
	}
	return warnings
}

func delayedScheduleWarning(env *fsm.Environment, x model.Override) problem.Problem {
	due := enddate.Parse(x.Next())
	warning := problem.New(problem.Blocked, "schedule %s of flag %s in %s will wait for the end of the freeze at its next time, %s",
		x.Schedule.PublicID(), x.Flag, env.Key(), problem.TimeText(due))
	if x.Schedule.End != "" && !x.Progress.On {
		warning.Message += "; no user gets its effect if the freeze outlasts the schedule's end"
	}
	return warning.About(objectSchedule, x.Schedule.PublicID()).WithTime(due)
}

// freezeWarning reports that a write gives a feature to more users during a freeze, which blocks no edit. A freeze holds a request with a
// start time, so that needs no warning.
func freezeWarning(w impact.Write, write *fsm.WriteEffect) problem.List {
	if len(w.After.Freezes()) == 0 || w.StartTime != 0 {
		return nil
	}
	affected, _ := write.Affected(maxTargetingChecks)
	at := slices.IndexFunc(affected, func(f fsm.AffectedFlag) bool {
		return w.After.FrozenFor(f.Key) != nil && effect.GivesFeature(write, f.Key)
	})
	if at < 0 {
		return nil
	}
	key := affected[at].Key
	f := w.After.FrozenFor(key)
	by := cmp.Or(f.By.ID, f.By.Kind)
	if f.Kind == model.FreezeBudget {
		by = "its error budget"
	}
	warning := problem.New(problem.DuringFreeze, "this gives flag %s to more users, although the %s is frozen by %s: %s",
		key, f.ScopeText(), by, f.Reason)
	return problem.List{warning.About(model.ObjectFlag, key)}
}
