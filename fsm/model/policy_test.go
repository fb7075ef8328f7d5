package model_test

import (
	"reflect"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestPolicy_EveryFieldIsMergedAndInForce(t *testing.T) {
	var full model.Policy
	require.NoError(t, json.Unmarshal([]byte(`{"requiredApprovals": 3, "approvers": ["sre"], "allowFrom": ["qa"], "protected": true,
		"maxStep": 10, "temporaryOwner": true, "rollouts": "approval", "guard": "15m", "guardTemplate": "web",
		"approverScopes": {}, "teamApproval": true, "editorsMayKill": true}`), &full))
	for field, value := range reflect.ValueOf(full).Fields() {
		t.Run(field.Name, func(t *testing.T) {
			require.False(t, value.IsNil(), "add the field to this test's policy, and gate it in SetPolicy.minStateVersion")
			var single model.Policy
			reflect.ValueOf(&single).Elem().FieldByIndex(field.Index).Set(value)
			assert.Equal(t, single, model.Policy{}.With(single), "the field needs a line in With")
			assert.Equal(t, single, single.With(model.Policy{}))
			assert.NotEqual(t, model.Policy{}.InForce("dev", ""), single.InForce("dev", ""), "InForce must copy the field")
		})
	}
}
