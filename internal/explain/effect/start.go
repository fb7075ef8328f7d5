package effect

import (
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// AtStart returns an environment as it will be at the start time of an open request, without and with the request. Both are exact for the
// items of the request and for the given flags. ok is false if the request has no start time in the future, if it cannot be applied then,
// or if the timeline exceeds its limit.
func AtStart(state *fsm.State, env *fsm.Environment, request *fsm.Change, flags ...string) (before, after *fsm.Environment, ok bool) {
	f := newFuture(state, fsm.EffectBetween(env, env), Options{Request: request})
	own := slices.IndexFunc(f.requests, func(r fsm.ScheduledChange) bool { return f.proposed != nil && r.After == f.proposed })
	if own < 0 || len(f.requests[own].Writes) == 0 {
		return nil, nil, false
	}
	roots := slices.Clone(f.requests[own].Writes)
	for _, key := range flags {
		roots = append(roots, itemnode.Flag(key))
	}
	t := f.play(f.pendingFor(f.addRequests(roots...)), nil, request.StartTime())
	if t.isCut {
		return nil, nil, false
	}
	before, after = t.branches[beforeSide].Environment(), t.branches[afterSide].Environment()
	applied, ok := after.Change(request.ID)
	return before, after, ok && applied.Executed > 0 // a freeze can hold it
}
