package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestSettingsHash_RejectsOutdatedWrites(t *testing.T) {
	n := newNode(t)
	budget := &model.Budget{Objective: 0.99, Address: "http://prometheus:9090", Bad: "bad[{{window}}]", Total: "all[{{window}}]"}
	writes := []func(expected string) fsm.Command{
		func(expected string) fsm.Command {
			return fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(2)}, IfSettings: expected}
		},
		func(expected string) fsm.Command {
			return fsm.PutBudget{Scope: dev, Budget: budget, IfSettings: expected}
		},
	}
	for _, write := range writes {
		read := n.store.State().SettingsHash(n.devEnv())
		n.putFlags(flagServingOn("flag-"+read[:8], ""))
		require.True(t, n.mustApply(write(read)).Changed, "a flag does not change the hash")
		n.requireRejected(model.KindConflict, write(read))
	}
}

func TestSettingsHash_NeedsStateVersion4(t *testing.T) {
	n := nodeOfVersion(t, 3)
	require.Empty(t, n.store.State().SettingsHash(n.devEnv()))
}
