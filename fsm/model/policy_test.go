package model_test

import (
	"reflect"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestPolicy_EveryFieldIsMergedGatedAndInForce(t *testing.T) {
	var full model.Policy
	require.NoError(t, json.Unmarshal([]byte(`{"requiredApprovals": 3, "approvers": ["sre"], "allowFrom": ["qa"], "protected": true,
		"maxStep": 10, "temporaryOwner": true, "rollouts": "approval", "guard": "15m", "guardTemplate": "web",
		"approverScopes": {}, "teamApproval": true, "editorsMayKill": true}`), &full))
	baseFields := map[string]bool{"RequiredApprovals": true, "Approvers": true, "AllowFrom": true, "Protected": true, "MaxStep": true,
		"TemporaryOwner": true}
	for field, value := range reflect.ValueOf(full).Fields() {
		t.Run(field.Name, func(t *testing.T) {
			require.False(t, value.IsNil(), "add the field to this test's policy")
			var single model.Policy
			reflect.ValueOf(&single).Elem().FieldByIndex(field.Index).Set(value)
			assert.Equal(t, single, model.Policy{}.With(single), "the field needs a row in policyFields")
			assert.Equal(t, single, single.With(model.Policy{}))
			assert.Equal(t, baseFields[field.Name], single.MinStateVersion() == 1, "a new field needs a state version gate")
			assert.NotEqual(t, model.Policy{}.InForce("dev", ""), single.InForce("dev", ""), "InForce must copy the field")
		})
	}
}
