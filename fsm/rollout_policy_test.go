package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// A policy can forbid an increase from 0 to 100 % in one step, by any command.
func TestMaxStep_RejectsLargeRolloutSteps(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	limit := 50_000
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: &limit}})
	for list, field := range map[string]string{
		`[{"setWeight":100},{"hold":"1h"}]`:                                               "/steps/0/setWeight",
		`[{"setWeight":10},{"hold":"1h"},{"setWeight":70},{"hold":"1h"}]`:                 "/steps/2/setWeight",
		`[{"setWeight":10},{"hold":"1h"}]`:                                                "/steps",
		`[{"setWeight":50},{"hold":"1h"},{"setWeight":5},{"setWeight":60},{"hold":"1h"}]`: "/steps/3/setWeight",
	} {
		e := n.requireRejected(model.KindInvalid, fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, list)})
		require.Equal(t, field, e.Problems[0].Field, list)
		require.Equal(t, "policy.max-step", e.Problems[0].Code)
	}
	n.requireRejected(model.KindInvalid, fsm.StartRollout{
		Scope: dev, Plan: decodePlan(t,
			`{"name":"p","flag":"f","target":{"variant":"on"},"strategy":"blueGreen","analysis":"none","blueGreen":{}}`),
	})
	id := n.startRollout(planForFlagF(t, `[{"setWeight":10},{"hold":"1h"},{"setWeight":60},{"hold":"1h"}]`))
	n.requireRejected(model.KindInvalid, fsm.TransitionRollout{
		Scope: dev, ID: id, Action: model.RolloutActionPromoteFull, Reason: "in a hurry",
	})
	n.transitionRollout(id, model.RolloutActionAbort)

	protected := true
	n.mustApply(fsm.SetPolicy{Scope: dev, Reset: true, Policy: model.Policy{Protected: &protected, Rollouts: new(model.RolloutsDirect)}})
	e := n.requireRejected(model.KindProtected, fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, `[{"setWeight":10},{"hold":"1h"}]`)})
	require.Contains(t, e.Detail, "without analysis")
	n.startRollout(planForFWithMetricFromStep(t, 0, `[{"setWeight":10},{"hold":"1h"}]`))
}
