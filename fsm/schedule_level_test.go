package fsm_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// nodeWithPausedRamp returns a node whose ramp is paused, and has overdue levels of 50 % and 100 %.
func nodeWithPausedRamp(t *testing.T, version int) *node {
	n := nodeOfVersion(t, version)
	n.putFlags(strings.Replace(flagServingOn("a", ""), `{"variant":"on"}`, `{"variant":"off"}`, 1))
	ramp := scheduleHalfOffAt10mAllAt20m("a")
	ramp.Variant, ramp.Base = "on", "off"
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: ramp})
	n.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: "a"})
	n.now = startMillis + 30*60_000
	return n
}

func TestResume_SkipsNoOverdueRaise(t *testing.T) {
	resume := fsm.SwitchSchedule{Scope: dev, Flag: "a", Running: true}

	n := nodeWithPausedRamp(t, stateversion.SpacedLevels-1)
	require.ErrorContains(t, n.store.State().CheckLevelsKept(resume, n.now), "several levels of this ramp are overdue")
	require.NoError(t, n.store.State().CheckLevelsKept(resume, startMillis+15*60_000))

	n = nodeWithPausedRamp(t, stateversion.SpacedLevels-1)
	n.raiseStateVersion(stateversion.SpacedLevels)
	require.NoError(t, n.store.State().CheckLevelsKept(resume, n.now))
	n.mustApply(resume)
	require.InDelta(t, 500, len(n.usersServedOffOf1000("a")), 60)
}

func TestFreeze_FromBeforeTheUpgradeDelaysEndsUntilItIsRepeated(t *testing.T) {
	n, freeze := nodeOfVersion(t, stateversion.EndsInFreezes-1), fsm.Freeze{Scope: dev, Reason: "holiday"}
	n.putFlags(flagServingOn("a", ""))
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("a")})
	n.mustApply(freeze)
	n.now = startMillis + 30*60_000
	n.raiseStateVersion(stateversion.EndsInFreezes)
	advance := func() error { return n.applyAsSystem(fsm.AdvanceSchedule{Scope: dev, Flag: "a", PassesFreeze: true}) }
	require.ErrorContains(t, advance(), "frozen")
	require.Empty(t, n.usersServedOffOf1000("a"))

	n.mustApply(freeze)
	require.NoError(t, advance())
	require.NotEmpty(t, n.usersServedOffOf1000("a"))
}
