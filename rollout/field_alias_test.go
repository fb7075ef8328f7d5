package rollout_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/rollout"
)

func TestParsePlan_AcceptsFieldAliases(t *testing.T) {
	const plan = "name: p\nflag: f\ntarget: {variant: \"on\"}\nsteps: [{setWeight: 50}, {hold: 10m}]\nanalysis: none\n"
	old, err := rollout.ParsePlan([]byte(plan + "seat: rule:beta\nrollbackWindow: {landings: 3}\n"))
	require.NoError(t, err)
	now, err := rollout.ParsePlan([]byte(plan + "controls: rule:beta\nrollbackWindow: {rollouts: 3}\n"))
	require.NoError(t, err)
	require.Equal(t, old, now)
	require.Equal(t, "rule:beta", now.Controls)

	for document, want := range map[string]string{
		"controls: beta\n":                             `/controls: invalid flag part "beta": expected default or rule:ID`,
		"seat: beta\n":                                 `/controls: invalid flag part "beta": expected default or rule:ID`,
		"rollbackWindow: {rollouts: 0}\n":              "/rollbackWindow/rollouts: from 1 to 100 rollouts",
		"controls: default\nseat: default\n":           "/controls: this field is an alias of seat; specify only one of them",
		"rollbackWindow: {rollouts: 1, landings: 2}\n": "/rollbackWindow/rollouts: this field is an alias of landings; specify only one of them",
		"controls: {rule: beta}\n":                     "/controls: must be a string",
	} {
		_, err := rollout.ParsePlan([]byte(plan + document))
		require.ErrorContains(t, err, want, document)
	}
}
