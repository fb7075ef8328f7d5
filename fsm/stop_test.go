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
	n.putFlags(flagServingOff("launched"))
	launch := n.openAndApprove(n.now+1e9, putFlagCommand(n.t, flagServingOn("launched", "")))
	kill := n.mustApply(fsm.Kill{Scope: dev, Key: "launched"})
	n.mustApply(fsm.ResumeChange{Scope: dev, ID: launch, Stop: kill.Revision})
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

func TestRaiseVersion_KeepsTheHoldOfAnApprovedRequest(t *testing.T) {
	n := nodeOfVersion(t, stateversion.LastingHolds-1)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
	n.putFlags(flagServingOff("f"))
	launch := putFlagCommand(t, flagServingOn("f", ""))
	before, after, unapproved := n.openAndApprove(monday, launch), n.openAndApprove(friday, launch), n.openEdit(0, launch)
	n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
	n.mustApply(fsm.Unkill{Scope: dev, Key: "f"})
	require.False(t, n.changeRequest(dev, unapproved).IsHeld())
	n.mustApplyAsUser("bob", changeTransition(dev, before, fsm.ChangeActionApprove))
	require.Equal(t, fsm.ChangeScheduled, n.changeRequest(dev, before).Status)

	n.raiseStateVersion(stateversion.LastingHolds)
	n.mustApplyAsUser("bob", changeTransition(dev, after, fsm.ChangeActionApprove))
	require.Equal(t, fsm.ChangeApproved, n.changeRequest(dev, after).Status)
	n.resumeChange(after)
	n.runDueChangeAt(friday, after, fsm.ChangeApplied)
}

func TestPlannedUnkill_IsRenewedByAKillSinceVersion14(t *testing.T) {
	for version, isRenewed := range map[int]bool{stateversion.PlannedEnds - 1: false, stateversion.PlannedEnds: true} {
		n := nodeOfVersion(t, version)
		n.putFlags(flagServingOn("f", ""))
		start, end := n.openEdit(friday, fsm.Kill{Key: "f"}), n.openEdit(monday, fsm.Unkill{Key: "f"})
		n.runDueChangeAt(friday, start, fsm.ChangeApplied)
		require.Equal(t, !isRenewed, n.changeRequest(dev, end).IsHeld())
		require.Equal(t, isRenewed, n.mustApply(fsm.Kill{Scope: dev, Key: "f", Reason: "errors"}).Changed)
		require.True(t, n.changeRequest(dev, end).IsHeld())
	}
}

func TestResumeChange_AcceptsRequestsThatResumeEachOther(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	launch := putFlagCommand(t, flagServingOn("f", ""))
	open := fsm.OpenChange{Scope: dev, Title: "t", Direct: true, StartAt: friday, Commands: []fsm.Command{launch}}
	id := n.openChangeAsUser("ann", dev, open)
	n.mustApply(fsm.EditChange{Scope: dev, ID: id, Commands: []fsm.Command{launch, fsm.ResumeChange{ID: id}}})
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true), TeamApproval: new(true)}})
	n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
	n.requireRejected(model.KindProtected, fsm.ResumeChange{Scope: dev, ID: id, Stop: n.store.State().Index()})
	n.openEdit(0, fsm.ResumeChange{ID: id, Stop: n.store.State().Index()})
}

func TestHoldPlans_RemindsOfAResumedRequestUntilVersion14(t *testing.T) {
	for version, want := range map[int]fsm.ChangeAction{stateversion.NotReadyPlans - 1: "remind", stateversion.NotReadyPlans: "resume"} {
		n := nodeOfVersion(t, version)
		n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
		n.putFlags(flagServingOff("f"))
		launch := putFlagCommand(t, flagServingOn("f", ""))
		id := n.openAndApprove(friday, launch)
		kill := n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
		if version < stateversion.LastingHolds {
			n.mustApply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionComment, Comment: "over", Resumes: true})
		} else {
			n.mustApply(fsm.EditChange{Scope: dev, ID: id, Commands: []fsm.Command{launch, fsm.SetEnabled{Key: "f", Enabled: true}}})
			n.mustApply(fsm.ResumeChange{Scope: dev, ID: id, Stop: kill.Revision})
		}
		n.now = friday
		require.NoError(t, n.apply(n.proposalFrom(model.Actor{Kind: model.ActorSystem}, n.store.State().EvaluateStops(n.devEnv()))).Err)
		events := n.changeRequest(dev, id).Events
		require.Equal(t, want, events[len(events)-1].Action)
	}
}

func TestStop_IsJudgedByItsResultSinceVersion15(t *testing.T) {
	for version, isByResult := range map[int]bool{stateversion.StopsByResult - 1: false, stateversion.StopsByResult: true} {
		n := nodeOfVersion(t, version)
		n.mustApply(putSegmentCommand(t, `{"key":"pilot","include":["user-1"]}`))
		piloted := decodeFlag(t, flagServingOffToSegments("piloted", "pilot"))
		piloted.Rules[0].Then.Variant, piloted.Default.Variant = "on", "off"
		n.mustApply(fsm.PutFlag{Scope: dev, Flag: piloted})
		launch := n.openEdit(friday, putFlagCommand(t, flagServingOn("piloted", "")))
		n.mustApply(fsm.EditMembers{Scope: dev, Key: "pilot", Remove: []string{"user-1"}})
		require.Equal(t, isByResult, n.changeRequest(dev, launch).IsHeld(), "version %d", version)

		n.mustApply(putPercentageCommand(t, true, 10))
		n.mustApply(putPercentageCommand(t, false, 10))
		enable := n.openEdit(monday, fsm.SetEnabled{Key: "sale", Enabled: true})
		n.mustApply(putPercentageCommand(t, false, 90))
		require.Equal(t, isByResult, n.changeRequest(dev, enable).IsHeld(), "version %d", version)
	}
}
