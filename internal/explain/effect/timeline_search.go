package effect

import (
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// SearchTimelines returns a function that finds the first moment of a flag's timeline at which a condition holds, in the time zone of its
// cause. That function returns the zero time if there is none, if no schedule or request is pending for the flag itself, or once all its
// calls together have reached the limit of work. It keeps no timeline in memory, and is not safe for concurrent use.
func SearchTimelines(
	state *fsm.State, env *fsm.Environment, now time.Time, holds func(env *fsm.Environment, key string) bool,
) func(key string) time.Time {
	f, found := newOutlookFuture(state, env, now), map[string]time.Time{}
	return func(key string) time.Time {
		isScheduled := slices.ContainsFunc(env.Overrides(key), func(x model.Override) bool { return x.Schedule != nil && !x.Done() })
		if at, known := found[key]; known || !isScheduled && len(f.writers[itemnode.Flag(key)]) == 0 || !f.spend(1) {
			return at
		}
		flags, _ := f.present.dependencies(key)
		p := f.pendingOf(flags)
		t := f.play(p, nil, forever)
		for _, flag := range p.flags { // they share the timeline
			i := slices.IndexFunc(t.moments, func(m *moment) bool { return len(m.causes) > 0 && holds(m.sides[afterSide].env, flag) })
			if found[flag] = (time.Time{}); i >= 0 {
				found[flag] = timeIn(t.moments[i].at, t.moments[i].causeOf(flag).zone)
			}
		}
		return found[key]
	}
}
