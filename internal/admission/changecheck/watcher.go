package changecheck

import (
	"context"
	"iter"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/coverage"
)

// Watcher finds the requests of one environment for which the action "recheck" has something to record. The zero value is ready for use.
type Watcher struct {
	covered map[string]checkedState // by the ID of the request
}

// checkedState identifies everything on which the coverage of a request depends, apart from the time.
type checkedState struct {
	revision uint64
	inputs   string
}

// Outdated yields the requests whose approvals no longer cover their effect, and the scheduled requests with a conflict that was not
// announced. It compares the effect of a request only if its inputs have changed since the last call.
func (w *Watcher) Outdated(ctx context.Context, state *fsm.State, env *fsm.Environment, now time.Time) iter.Seq[*fsm.Change] {
	return func(yield func(*fsm.Change) bool) {
		earlier := w.covered
		w.covered = map[string]checkedState{}
		for _, c := range env.WatchedChanges() {
			effect := coverage.Of(state, env, c, now)
			isOutdated := hasUnannouncedConflict(state, env, c)
			if !isOutdated && len(c.Approvals) > 0 && c.Shown != nil {
				current := checkedState{c.Revision, effect.Inputs()}
				if isOutdated = earlier[c.ID] != current && effect.Uncovered() != ""; !isOutdated {
					w.covered[c.ID] = current
				}
			}
			if ctx.Err() != nil || isOutdated && !yield(c) {
				return
			}
		}
	}
}

func hasUnannouncedConflict(state *fsm.State, env *fsm.Environment, c *fsm.Change) bool {
	if c.Status != fsm.ChangeScheduled || c.Footprint == nil || c.Footprint.Blocked {
		return false
	}
	v := state.MergeVerdict(env, c, fsm.TransitionChange{Move: fsm.ChangeActionDue})
	return v != nil && len(v.Conflicts) > 0
}
