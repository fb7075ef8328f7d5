package changecheck

import (
	"context"
	"iter"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/coverage"
)

// Watcher finds the requests of one environment for which the action "recheck" has something to record. The zero value is ready for use.
type Watcher struct {
	covered map[string]checkedState // by the ID of the request
	selects func(*fsm.Change) bool  // nil for all requests
}

// checkedState identifies everything on which the coverage of a request depends, apart from the time.
type checkedState struct {
	revision uint64
	inputs   string
}

// Outdated yields the requests whose approvals no longer cover their effect, and those with a conflict, a weakened removal or a notice that
// was not announced. It compares the effect of a request only if its inputs have changed since the last call.
func (w *Watcher) Outdated(ctx context.Context, state *fsm.State, env *fsm.Environment, now time.Time) iter.Seq[*fsm.Change] {
	return func(yield func(*fsm.Change) bool) {
		state, earlier := state.SharingForks(), w.covered
		w.covered = map[string]checkedState{}
		for _, c := range env.WatchedChanges() {
			if w.selects != nil && !w.selects(c) {
				continue
			}
			effect := coverage.Of(state, env, c, now)
			isOutdated := hasUnannouncedConflict(state, env, c)
			if !isOutdated && c.Shown != nil {
				current := checkedState{c.Revision, effect.Inputs()}
				if isOutdated = earlier[c.ID] != current && hasUnannouncedEffect(state, env, c, effect); !isOutdated {
					w.covered[c.ID] = current
				}
			}
			if ctx.Err() != nil || isOutdated && !yield(c) {
				return
			}
		}
	}
}

// AfterRechecks returns an environment as the controller will leave it after a write, by running the same checks and actions on a copy.
// One request that loses its approvals can cost the next its own. before and after are the states around the write, which must both have
// the environment. Only the selected requests are checked. With an error, the result has the actions so far.
func AfterRechecks(
	ctx context.Context, before, after *fsm.State, scope model.Scope, selects func(*fsm.Change) bool, now time.Time,
) (*fsm.Environment, error) {
	w := Watcher{covered: map[string]checkedState{}, selects: selects}
	env, _ := before.Environment(scope.Tenant, scope.Environment)
	for _, c := range env.WatchedChanges() {
		if selects(c) {
			w.covered[c.ID] = checkedState{c.Revision, before.EffectInputs(env, c)}
		}
	}
	after, err := after.AfterHolds(ctx, scope)
	if env, _ = after.Environment(scope.Tenant, scope.Environment); err != nil {
		return env, err
	}
	for hasChanged := true; hasChanged; {
		hasChanged = false
		for c := range w.Outdated(ctx, after, env, now) {
			next, receipt, err := SimulateAction(ctx, after, fsm.TransitionChange{Scope: scope, ID: c.ID, Action: fsm.ChangeActionRecheck},
				now)
			if err != nil {
				return env, err
			}
			after, hasChanged = next, hasChanged || receipt.Changed
			env, _ = after.Environment(scope.Tenant, scope.Environment)
		}
	}
	return env, ctx.Err()
}

func hasUnannouncedConflict(state *fsm.State, env *fsm.Environment, c *fsm.Change) bool {
	if c.Status != fsm.ChangeScheduled || c.Footprint == nil || c.Footprint.Blocked {
		return false
	}
	v := state.MergeVerdict(env, c, fsm.TransitionChange{Action: fsm.ChangeActionRecheck})
	return v != nil && len(v.Conflicts) > 0
}

func hasUnannouncedEffect(state *fsm.State, env *fsm.Environment, c *fsm.Change, effect *coverage.Effect) bool {
	if len(c.Approvals) > 0 && (effect.Uncovered() != "" || effect.Weakening() != nil) {
		return true
	}
	return c.Status != fsm.ChangePending && c.Status != fsm.ChangeValidated &&
		c.Notice != notice(c, effect, state.MergeVerdict(env, c, fsm.TransitionChange{Action: fsm.ChangeActionRecheck}))
}
