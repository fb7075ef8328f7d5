package effect

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

// newNodeWithHeldRaise returns a node whose request raises f from 25 % to 50 % in March, and is held by a stop.
func newNodeWithHeldRaise(t *testing.T, stop fsm.Command) (*node, *fsm.Change) {
	n := newNode(t)
	n.mustApply(putBooleanCommand("f", enabledWithSplit(25)))
	id := n.mustScheduleRequest(march, putBooleanCommand("f", enabledWithSplit(50)))
	n.mustApply(stop)
	n.holdPlans()
	request, _ := n.devEnv().Change(id)
	require.True(t, request.IsHeld())
	return n, request
}

func TestDescribe_OverdueStepReplacesThePresent(t *testing.T) {
	n, request := newNodeWithHeldRaise(t, fsm.Kill{Scope: dev, Key: "f"})
	n.now = march.Add(time.Hour)
	n.mustApply(fsm.Batch{Scope: dev, Commands: []fsm.Command{
		fsm.ResumeChange{Scope: dev, ID: request.ID, Stop: request.Hold.Stop, RunsIfOverdue: true}, fsm.Unkill{Scope: dev, Key: "f"}}})
	e := Describe(n.store.State(), n.devEnv().EffectAt(n.store.State().Index()), Options{Now: n.now})
	require.Equal(t, "At once, because it is overdue: 50 % of all users get `on` (before: 0 %).", e.Summary)
}

func TestDescribe_HeldRequestNeedsItsResume(t *testing.T) {
	n, request := newNodeWithHeldRaise(t, fsm.Kill{Scope: dev, Key: "f"})
	describe := func() string {
		after, err := n.store.State().AfterChange(n.devEnv(), request.ID)
		require.NoError(t, err)
		return Describe(n.store.State(), fsm.EffectBetween(n.devEnv(), after), Options{Now: today, Request: request}).Summary
	}
	const raise = "50 % of all users get `on` (before: 25 %)."
	require.Equal(t, "From 1 March, 05:00 UTC, if the kill has ended and the request is resumed: "+raise, describe())
	n.mustApply(fsm.Unkill{Scope: dev, Key: "f"})
	require.Equal(t, "From 1 March, 05:00 UTC, if the request is resumed: "+raise, describe())
}
