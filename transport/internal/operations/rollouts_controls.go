package operations

import (
	"fmt"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/transport/auth"
)

// checkControlsIsClear rejects a rollout that would control the default only because its plan names nothing, although a rule has the flag's
// percentage. It accepts every other command, and a start that fails for another reason.
func checkControlsIsClear(state *fsm.State, caller auth.Caller, cmd fsm.Command) error {
	start, env, ok := startOf(state, caller, cmd)
	if !ok || start.Plan.Controls != "" {
		return nil
	}
	record, exists := env.Flag(start.Plan.Flag)
	if !exists {
		return nil
	}
	for _, rule := range record.Flag().WithoutDisabledRules().Rules {
		weight := model.Percent(flagrule.WeightsOf(rule.Then)[start.Plan.Target.Variant])
		raise := "use --controls " + model.TargetRule + rule.ID
		if weight == model.All {
			weight, raise = model.Percent(evaluator.SelectedFraction(rule.If)), "edit the share in its condition"
		}
		if weight == 0 || weight == model.All {
			continue
		}
		if r := previewRollout(state, env, caller.Actor, cmd, start.Plan); r == nil || r.InitialWeight() > 0 {
			return nil // the default has a percentage too, which the rollout continues
		}
		return FieldProblem("/controls", "rollout.controls", fmt.Sprintf(
			"flag %s has its %s in rule %s; to raise that, %s; to release %s to the users who match no rule, use --controls default; "+
				"a plan file has the field controls", record.Key, weight, rule.ID, raise, start.Plan.Target.Variant))
	}
	return nil
}
