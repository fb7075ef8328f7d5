package fsm_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// auditVerbsOf returns the verbs of the audit events that a function causes.
func (n *node) auditVerbsOf(write func()) (verbs []string) {
	seq, _ := n.store.State().AuditHead()
	write()
	for _, event := range n.store.State().Audit(seq, 100) {
		verbs = append(verbs, event.Verb)
	}
	return verbs
}

func TestTransitionRollout_ErrorsNameActionAndRollout(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFlagF(t, stepsWithManualHold))
	e := n.requireRejected(model.KindIllegal, fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionRetry})
	require.Equal(t, []string{"rollout.retry", `rollout "` + id + `" in default/dev`}, []string{e.Op, e.Target})
	e = n.requireRejected(model.KindNotFound, fsm.TransitionRollout{Scope: dev, ID: "unknown", Action: model.RolloutActionAbort})
	require.ErrorContains(t, e, "rollout not found")
}

func TestStartRollout_RunsStepsOfRecentVariantWithoutRollbackWindow(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	for _, variant := range []string{"on", "off", "on"} {
		plan := planForFlagF(t, stepsWithManualHold)
		plan.Target.Variant = variant
		id := n.startRollout(plan)
		require.Equal(t, model.PhaseProgressing, n.rollout(id).Phase)
		n.transitionRollout(id, model.RolloutActionPromoteFull)
	}
}

func TestStartRollout_AuditsApproversOfItsRequest(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	n.protectDevWithTwoLaunchApprovals()
	n.applyViaApprovedRequest(fsm.StartRollout{Plan: planForFWithMetricFromStep(t, 0, stepsWithManualHold)})
	events := n.store.State().Audit(0, 100)
	at := slices.IndexFunc(events, func(e model.Audit) bool { return e.Verb == "rollout.start" })
	require.Equal(t, "bob,cy", events[at].Approvals)
}

func TestRolloutEvent_RecordsBurningBudget(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	budget := n.mustApply(fsm.PutBudget{Scope: dev, Budget: errorBudget()}).Revision
	id := n.startRollout(planForFlagF(t, stepsWithManualHold))
	n.transitionRollout(id, model.RolloutActionPause)
	require.NoError(t, n.reportBurnForBudgetRevision(budget, model.Burn{Tier: model.BurnPage}).Err)
	n.transitionRollout(id, model.RolloutActionAbort)
	events := n.rollout(id).History()
	require.Nil(t, events[1].Previous.Burn)
	require.Equal(t, model.BurnPage, events[2].Previous.Burn.Tier)
}

func TestRolloutNotification_NamesReasonOfWait(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planNotifyingReleasesAndAlerts(t, stepsWithManualHold))
	for _, reason := range []model.Reason{
		model.ReasonInconclusive, model.ReasonStableUnhealthy, model.ReasonNoDataTimeout, model.ReasonFailed,
	} {
		n.holdRollout(id, reason)
	}
	require.Equal(t, []string{"rollout.started", "rollout.inconclusive", "rollout.inconclusive", "rollout.no-data", "rollout.paused"},
		n.queuedKinds("alerts"))
}

func TestRollout_WaitsOnceWhilePreviewHasNoMembers(t *testing.T) {
	for _, version := range []int{5, fsm.StateVersion} {
		n := nodeOfVersion(t, version)
		n.putFlags(flagServingOff("f"))
		staffed, empty := putSegmentCommand(t, `{"key":"staff","include":["user-1"]}`), putSegmentCommand(t, `{"key":"staff"}`)
		n.mustApply(staffed)
		id := n.startRollout(decodePlan(t, `{"name":"blue","flag":"f","target":{"variant":"on"},"analysis":"none","strategy":"blueGreen",
			"blueGreen":{"preview":{"segments":["staff"]},"previewOnAbort":"keep"}}`))
		n.mustApply(empty)
		n.mustApply(putSegmentCommand(t, `{"key":"staff","description":"still empty"}`))
		want := []string{model.EventStep, model.EventPaused}
		if version >= stateversion.StopsByResult { // the candidate has lost its last user, which holds the rollout too
			want = append(want, model.EventPaused)
		}
		require.Equal(t, want, eventKinds(n.rollout(id)), "version %d", version)

		n.mustApply(staffed)
		n.transitionRollout(id, model.RolloutActionAbort)
		n.mustApply(empty)
		require.Equal(t, model.PhaseAborted, n.rollout(id).Phase, "an ended rollout does not wait")
	}
}

func TestStartRollout_OfStableVariantIsNoSuccessWhileAnotherIsRolledOut(t *testing.T) {
	start := func(version int) (n *node, id string, back fsm.StartRollout) {
		n = nodeOfVersion(t, version)
		n.putFlags(flagFWithStaffRule())
		back = fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, stepsWithManualHold)}
		back.Plan.Target.Variant = "off"
		n.startRollout(planForStaffRule(t))
		require.False(t, n.mustApply(back).Changed, "the rollout of a rule does not change the default")
		return n, n.startRollout(planForFlagF(t, stepsWithManualHold)), back
	}
	n, id, back := start(fsm.StateVersion)
	for _, back.Supersede = range []bool{false, true} {
		require.ErrorContains(t, n.requireRejected(model.KindConflict, back), "hoist rollout abort "+id)
	}
	n.transitionRollout(id, model.RolloutActionAbort)
	require.False(t, n.mustApply(back).Changed)
	require.Equal(t, "off", n.evaluateForUser1("f").Variant)

	n, _, back = start(5)
	require.False(t, n.mustApply(back).Changed)
}
