package server

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEventBudget_FollowsSustainedUseOnly(t *testing.T) {
	const held = 300
	var other, stale, state int64
	b := &eventBudget{limit: 1000, stateNeeds: func() int64 { return state }, liveHeap: func(exact bool) int64 {
		if exact {
			stale = 0
		}
		return held + other + stale
	}}
	afterAMinute := func() (budget int64) {
		for range b.recent {
			budget = b.bytes(held)
		}
		return budget
	}
	require.EqualValues(t, 400, b.bytes(held))
	other = 600
	require.EqualValues(t, 400, b.bytes(held), "a large request")
	require.EqualValues(t, 200, afterAMinute(), "a large state")
	other = 900
	require.EqualValues(t, 50, afterAMinute())
	other, stale = 100, 600
	require.EqualValues(t, 400, afterAMinute(), "garbage of an ended experiment")
	state = 700
	require.EqualValues(t, 300, b.bytes(held), "what a restore of the state leaves")
	require.Zero(t, (&eventBudget{}).bytes(held), "no limit")
}
