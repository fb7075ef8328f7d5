package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

func TestReviewedApply_WaitsForTheHoldsOfAKill(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.mustApply(putFlagCommand(t, flagServingOff("polls")))
	n.mustApply(putFlagCommand(t, flagServingOff("search")))
	ramp := scheduleHalfOffAt10mAllAt20m("polls")
	ramp.Variant, ramp.Base = "on", "off"
	n.mustApply(n.asShown(fsm.PutSchedule{Scope: dev, Schedule: ramp}))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true), RequiredApprovals: new(1)}})
	binding := deployBinding(model.RoleEditor)
	binding.Reviewed = true
	pipeline := n.startWorkloadRun(binding, 1)
	applyFiles := func(commands ...fsm.Command) error {
		return n.apply(n.proposalFrom(pipeline, fsm.Batch{Scope: dev, Files: true, Commands: commands})).Err
	}
	removeRamp := fsm.DropSchedule{Scope: dev, Flag: "polls"}
	launch := putFlagCommand(t, flagServingOn("search", ""))

	n.defersHolds = true
	n.mustApply(fsm.Kill{Scope: dev, Key: "polls"})
	require.ErrorIs(t, applyFiles(removeRamp, launch), verdict.ErrPendingStops)
	n.holdPlans()
	require.ErrorContains(t, applyFiles(removeRamp, launch), "held schedule")
	require.NoError(t, applyFiles(launch))
}
