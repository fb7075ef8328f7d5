package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// The transcripts of holds run with the controller, in rollout/hold_test.go.

func addSampleHolds(n *node) {
	n.putFlags(flagServingOff("ramped"))
	levels := []model.Level{{At: model.Instant(n.now - 1), Weight: 50_000}, {At: model.Instant(n.now + 1e9), Weight: 100_000}}
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "ramped", Variant: "on", Base: "off", Levels: levels}})
	n.mustApply(fsm.PutFlag{Scope: dev, Flag: decodeFlag(n.t, flagServingOff("ramped")), Cuts: model.TargetDefault})
	n.defersHolds = true
	n.mustApply(fsm.Kill{Scope: dev, Key: "ramped"})
}

func TestRaiseVersion_HoldsRequestsThatPrecedeAKill(t *testing.T) {
	n := nodeOfVersion(t, stateversion.Holds-1)
	n.putFlags(flagServingOff("f"), flagServingOff("g"))
	earlier := n.openAndApprove(friday, putFlagCommand(t, flagServingOn("f", "")))
	n.mustApply(devBatch(fsm.Kill{Key: "f"}, fsm.Kill{Key: "g"}))
	later := n.openAndApprove(friday, putFlagCommand(t, flagServingOn("g", "")))
	require.Equal(t, fsm.ChangeScheduled, n.changeRequest(dev, earlier).Status)

	n.raiseStateVersion(stateversion.Holds)
	n.holdPlans()
	n.requireStopped(earlier, friday, "flag f was killed")
	require.Equal(t, fsm.ChangeScheduled, n.changeRequest(dev, later).Status)
}

func TestHold_HoldsEveryRaiseOnceTheHistoryIsGone(t *testing.T) {
	n := newNode(t)
	n.mustApply(putPercentageCommand(t, true, 10))
	raise, lowering := n.openAndApprove(friday, putPercentageCommand(t, true, 90)), n.openAndApprove(monday, fsm.SetEnabled{Key: "sale"})
	n.defersHolds = true
	for percent := 11; percent < 60; percent++ {
		n.mustApply(putPercentageCommand(t, true, percent))
	}
	n.holdPlans()
	n.requireStopped(raise, friday, "sale")
	require.Equal(t, fsm.ChangeScheduled, n.changeRequest(dev, lowering).Status)
}

func TestEmergency_CutsUnderASchedule(t *testing.T) {
	for version, isAllowed := range map[int]bool{stateversion.ServedEmergencies - 1: false, fsm.StateVersion: true} {
		n := nodeOfVersion(t, version)
		n.putFlags(flagFWithStaffRule())
		n.createSchedule(model.Schedule{Flag: "f", Action: model.ActionValue, Variant: "on", Start: instantAfterMinutes(10)})
		operator := n.createToken("brk", model.Grant{Kind: model.TokenBreakGlass, Owner: "bea"})
		emergency := func(c fsm.Command) error {
			p := n.proposalFrom(operator, c)
			p.Comment = "errors"
			return n.apply(p).Err
		}
		f := decodeFlag(t, flagFWithStaffRule())
		f.Rules[0].Disabled = true
		require.Equal(t, isAllowed, emergency(fsm.PutFlag{Scope: dev, Flag: f}) == nil, "version %d", version)
		f.Default = &evaluator.Serve{Variant: "on"}
		require.ErrorContains(t, emergency(fsm.PutFlag{Scope: dev, Flag: f}), "can only reduce exposure")
	}
}
