package effect

import (
	"time"

	"github.com/hoistflags/hoist/fsm"
)

// NewDefinitionForecast returns a function that plays the timeline of a flag until a time, in unix ms. The resulting environment is exact
// for that flag, and nil if the forecast is partial. The function is not safe for concurrent use.
func NewDefinitionForecast(state *fsm.State, env *fsm.Environment, now time.Time) func(key string, until int64) *fsm.Environment {
	f := newOutlookFuture(state, env, now)
	return func(key string, until int64) *fsm.Environment {
		if until < f.start {
			return env
		}
		flags, _ := f.present.dependencies(key) // unknown dependencies do not change the flag's own definition
		p := f.pendingOf(flags)
		if p == nil {
			return env
		}
		if t := f.play(p, nil, until); !t.isCut {
			return t.branches[afterSide].Environment()
		}
		return nil
	}
}
