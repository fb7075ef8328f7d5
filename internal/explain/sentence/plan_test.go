package sentence

import (
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestSteps_NamesTheWeightsThatAreServed(t *testing.T) {
	plan := &model.Plan{Target: model.PlanTarget{Variant: "on"}}
	require.NoError(t, json.Unmarshal([]byte(`[{"approval":{}},{"setWeight":5},{"hold":"1m"},{"setWeight":10},{"hold":"2m"},
		{"setWeight":50},{"hold":{}}]`), &plan.Steps))
	r := model.NewRollout(plan, model.TargetDefault, "off")
	require.Equal(t, "0 % until approved, 5 % for 1 min, 10 % for 2 min, 50 % until promoted", Steps(r))
	r.Split = &evaluator.Split{Weights: []evaluator.Weight{{Variant: "on", Weight: 20_000}}}
	require.Equal(t, "20 % for 3 min and until approved, 50 % until promoted, keeping the users of the current 20 %", Steps(r))
}
