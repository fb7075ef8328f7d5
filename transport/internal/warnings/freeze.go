package warnings

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/transport/internal/impact"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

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
