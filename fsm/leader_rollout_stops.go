package fsm

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
)

// This file finds the stops of rollouts that no command has lifted. apply does not use it.

// AbortedRollout returns the rollout of a plan's candidate that was aborted last, or nil if a rollout of that candidate has been started or
// retried since. It ignores which default or rule each rollout controls, and the rollouts of a deleted flag with the same key.
func (e *Environment) AbortedRollout(p *model.Plan) (aborted *model.Rollout) {
	flag, exists := e.Flag(p.Flag)
	if !exists {
		return nil
	}
	var abortedAt, startedAt uint64 // revisions
	for _, r := range e.Rollouts() {
		if r.Flag != p.Flag || r.Created < flag.Created || !r.Plan().Target.Equal(p.Target) {
			continue
		}
		startedAt = max(startedAt, r.Created, lastActionAt(r, model.RolloutActionRetry))
		if at := lastActionAt(r, model.RolloutActionAbort); r.Phase == model.PhaseAborted && at > abortedAt {
			aborted, abortedAt = r, at
		}
	}
	if startedAt > abortedAt {
		return nil
	}
	return aborted
}

// PausedRollout returns the live rollout of a plan's candidate, on the same default or rule, if an operator has paused it.
func (e *Environment) PausedRollout(p *model.Plan) *model.Rollout {
	for _, r := range e.LiveRollouts() {
		isSameRelease := r.Flag == p.Flag && r.Controls == cmp.Or(p.Controls, model.TargetDefault) && r.Plan().Target.Equal(p.Target)
		if isSameRelease && r.WaitsFor(model.ReasonManual) {
			return r
		}
	}
	return nil
}

// lastActionAt returns the revision of a rollout's last retained event with an action, or 0.
func lastActionAt(r *model.Rollout, action model.RolloutAction) uint64 {
	for _, event := range slices.Backward(r.History()) {
		if event.Action == action {
			return event.Revision
		}
	}
	return 0
}
