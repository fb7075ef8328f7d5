package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

func TestSchedule_PermanentRunIsSkippedIfPolicyRejectsIt(t *testing.T) {
	for name, c := range map[string]struct {
		maxStep, skipped int
		why              string
		percent          float64
	}{
		"step within the limit": {50_000, 0, "written into the declaration", 50},
		"step above the limit":  {49_999, 1, "the policy of dev", 0},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.putFlags(flagServingOff("a"))
			id := n.createSchedule(model.Schedule{
				Flag: "a", Action: model.ActionPercentage, Variant: "on", Base: "off", Weight: 50_000,
				Start: instantAfterMinutes(10), Permanent: true,
			})
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: &c.maxStep}})
			declared := n.devEnv().DeclaredHash()
			n.advanceScheduleAtMinute(10, "a", id)

			runs := n.scheduleOverride(id).Progress.Runs
			require.Len(t, runs, 1)
			require.Equal(t, c.skipped, runs[0].Skipped)
			require.Contains(t, runs[0].Why, c.why)
			require.Equal(t, c.skipped == 1, declared == n.devEnv().DeclaredHash())
			require.InDelta(t, c.percent, n.percentServedOn("a"), 3)
			_, due := n.devEnv().NextSchedule()
			require.False(t, due, "the run is not repeated")
			requireSameStateAfterReload(t, n)
		})
	}
}

func TestSchedule_PermanentRunBlocksLaterRequestUnlessItReducesExposure(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	n.putFlags(flagServingOn("a", ""))
	n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionValue, Variant: "off", Start: instantAfterMinutes(10), Permanent: true})
	edit := n.openAndApprove(0, editDescriptionCommand(t, "a", "1"))
	require.Contains(t, n.requireRejected(model.KindConflict, scheduleChangeInMillisCommand(n, dev, edit, 3_600_000)).Detail,
		"the permanent schedule")
	reduction := n.openAndApprove(0, fsm.Kill{Key: "a"}, fsm.SetEnabled{Key: "a"})
	n.mustApply(scheduleChangeInMillisCommand(n, dev, reduction, 3_600_000))
}

func TestSchedule_PermanentRunIsSkippedUnderSuspendedScheduleFromFile(t *testing.T) {
	suspended := func(version int) (n *node, id string) {
		n = nodeOfVersion(t, version)
		n.putFlags(flagServingOff("a"))
		n.mustApply(launchCommand(1))
		n.mustApply(fsm.KillRollouts{Scope: dev})
		run := model.Schedule{Flag: "a", Action: model.ActionValue, Variant: "on", Start: instantAfterMinutes(10), Permanent: true}
		return n, n.createSchedule(run)
	}
	n, id := suspended(stateversion.SuspendedSchedules)
	n.advanceScheduleAtMinute(10, "a", id)
	require.Equal(t, 1, n.scheduleOverride(id).Progress.Runs[0].Skipped)
	require.Equal(t, "off", n.variantOfA())

	n, id = suspended(stateversion.SuspendedSchedules - 1)
	n.now = startMillis + 10*60_000
	require.Error(t, n.applyAsSystem(fsm.AdvanceSchedule{Scope: dev, Flag: "a", ID: id}), "older logs replay with the run rejected")
}
