package warnings

import (
	"cmp"
	"context"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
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
			return waits("schedule "+x.Schedule.ID, env.FrozenFor(x.Flag), instantMillis(x.Next()))
		}
	}
	return nil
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
