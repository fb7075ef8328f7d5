package operations

import (
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

// This file keeps a start from overriding an operator's abort or pause. For a stop that follows the opening of a change request, the state
// machine reports a conflict.

// startOf returns the start of a rollout that a command contains, and its environment. ok is false if there is none, or if the caller may
// not start it, because the errors about a start reveal the flag.
func startOf(state *fsm.State, caller auth.Caller, cmd fsm.Command) (start fsm.StartRollout, env *fsm.Environment, ok bool) {
	commands := commandsOf(cmd)
	if len(commands) == 0 {
		return start, nil, false
	}
	start, ok = commands[len(commands)-1].(fsm.StartRollout) // a launch comes last
	if !ok || start.Plan == nil {
		return start, nil, false
	}
	env, ok = state.Environment(start.Tenant, start.Environment)
	return start, env, ok && caller.May(auth.Permission{Verb: start.Verb()}, start.Environment) == nil
}

// abortedRolloutOf returns the aborted rollout whose candidate a command would release again, or nil.
func abortedRolloutOf(state *fsm.State, caller auth.Caller, cmd fsm.Command) *model.Rollout {
	start, env, ok := startOf(state, caller, cmd)
	if !ok {
		return nil
	}
	aborted := env.AbortedRollout(start.Plan)
	if aborted == nil || previewRollout(state, env, caller.Actor, cmd, start.Plan) == nil {
		return nil
	}
	return aborted
}

// checkPauseStands rejects a start that supersedes a paused rollout, and would give its candidate to other users or end the pause.
func checkPauseStands(state *fsm.State, caller auth.Caller, cmd fsm.Command) error {
	start, env, ok := startOf(state, caller, cmd)
	if !ok {
		return nil
	}
	paused := env.PausedRollout(start.Plan)
	if paused == nil {
		return nil
	}
	next := previewRollout(state, env, caller.Actor, cmd, start.Plan)
	var effect string
	switch {
	case next == nil:
		return nil
	case next.Weight > max(paused.Weight, paused.InitialWeight()):
		effect = "serve " + next.Weight.String()
	case !next.WaitsFor(model.ReasonManual): // a plan with resalt does not continue the paused rollout
		effect = "end the pause"
	case next.Weight > 0 && !flagrule.SameAttribute(paused.BucketBy(), next.BucketBy()):
		effect = "select other users"
	case slices.ContainsFunc(next.Rings, func(ring string) bool { return !slices.Contains(paused.Rings, ring) }):
		effect = "serve another ring"
	default:
		return nil
	}
	return fsm.TargetOf(start).Annotate(&model.Error{
		Kind: model.KindConflict, Op: start.Verb(), Revision: paused.Revision,
		Detail:  warnings.DescribePause(paused) + ", and this start would " + effect + "; resume the rollout first",
		Command: "hoist rollout resume " + paused.ID, Purpose: "to end the pause",
	})
}
