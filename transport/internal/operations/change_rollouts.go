package operations

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func startsRollout(c fsm.Command) bool {
	_, starts := c.(fsm.StartRollout)
	return starts
}

// skippedRollouts returns the indexes of the commands that start a rollout whose flag serves the target already, once the other commands
// have run. Such a start is a no-op.
func skippedRollouts(state *fsm.State, env *fsm.Environment, actor model.Actor, commands []fsm.Command) (indexes []int, err error) {
	others := slices.DeleteFunc(slices.Clone(commands), startsRollout)
	if len(others) > 0 && len(others) < len(commands) {
		if env, err = state.AfterCommands(env, actor, others); err != nil {
			return nil, err
		}
	}
	for i, c := range commands {
		if start, ok := c.(fsm.StartRollout); ok && start.Plan != nil {
			p := start.Plan
			if record, ok := env.Flag(p.Flag); ok && p.Target.ServedBy(record.Flag(), cmp.Or(p.Controls, model.TargetDefault)) {
				indexes = append(indexes, i)
			}
		}
	}
	return indexes, nil
}

// checkRolloutsStart rejects a change request whose other writes leave one of its rollouts nothing to roll out. Applying it would skip
// the rollout and serve the new variant to all users at once, although the approver reviewed steps and metrics.
func checkRolloutsStart(state *fsm.State, env *fsm.Environment, actor model.Actor, commands []fsm.Command) error {
	skipped, err := skippedRollouts(state, env, actor, commands)
	if len(skipped) == 0 || len(commands) == 1 {
		return err
	}
	return &model.Error{
		Kind: model.KindInvalid,
		Detail: fmt.Sprintf("this change request rolls out %s, but it would serve the rollout's target "+
			"at once and skip the steps; keep what the flag serves now, or cancel the request",
			commands[skipped[0]].(fsm.StartRollout).Plan.Flag),
	}
}
