package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// nodeWithLaunchProposedForMonday returns a node, and the ID of ann's pending request that enables the flag sale.
func nodeWithLaunchProposedForMonday(t *testing.T) (*node, string) {
	n := nodeRequiringOneApproval(t)
	n.mustApply(putPercentageCommand(t, false, 100))
	return n, n.openChangeAsUser("ann", dev,
		fsm.OpenChange{Scope: dev, Title: "t", StartAt: monday, Commands: []fsm.Command{fsm.SetEnabled{Key: "sale", Enabled: true}}})
}

func TestStartTime_LastApprovalSchedules(t *testing.T) {
	n, id := nodeWithLaunchProposedForMonday(t)
	n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
	n.requireRejected(model.KindState, changeTransition(dev, id, fsm.ChangeActionApply))
	require.Error(t, n.runDueChange(dev, id).Err)
	require.Equal(t, "off", n.evaluateForUser1("sale").Variant)
	opened, _ := n.changeRequest(dev, id).AsOf(n.changeRequest(dev, id).Created)
	require.Zero(t, opened.NotBefore)
	n.runDueChangeAt(monday, id, fsm.ChangeApplied)
	require.Equal(t, "on", n.evaluateForUser1("sale").Variant)
}

func TestScheduledChange_ApproverCanStopIt(t *testing.T) {
	for action, status := range map[fsm.ChangeAction]fsm.ChangeStatus{
		fsm.ChangeActionReject: fsm.ChangeRejected, fsm.ChangeActionReturn: fsm.ChangeRequested,
	} {
		n, id := nodeWithLaunchProposedForMonday(t)
		n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
		stop := changeTransition(dev, id, action)
		stop.Comment = "not ready"
		n.mustApplyAsUser("cy", stop)
		require.Equal(t, status, n.changeRequest(dev, id).Status)
		require.Zero(t, n.changeRequest(dev, id).NotBefore)
		_, isDue := n.devEnv().NextChange()
		require.False(t, isDue)
		n.now = monday
		require.Error(t, n.runDueChange(dev, id).Err)
		require.Equal(t, "off", n.evaluateForUser1("sale").Variant)

		n = nodeOfVersion(t, 6)
		n.mustApply(putPercentageCommand(t, false, 100))
		stop.ID = n.openChangeAsUser("ann", dev,
			fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{fsm.SetEnabled{Key: "sale", Enabled: true}}})
		n.mustApply(scheduleChangeInMillisCommand(n, dev, stop.ID, monday-n.now))
		n.requireProposalRejected(model.KindState, n.proposalFrom(userActor("cy"), stop))
	}
}

func TestStartTime_PassedTimeDoesNotStart(t *testing.T) {
	n, id := nodeWithLaunchProposedForMonday(t)
	n.now = monday
	n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
	require.Equal(t, fsm.ChangeApproved, n.changeRequest(dev, id).Status)
	require.Empty(t, n.devEnv().ScheduledChanges())
	n.requireRejected(model.KindInvalid,
		fsm.OpenChange{Scope: dev, Title: "t", StartAt: monday, Commands: n.changeRequest(dev, id).Commands()})
	n.mustApply(changeTransition(dev, id, fsm.ChangeActionApply))
}

func TestStartTime_OnlyAnEarlierTimeNeedsApproval(t *testing.T) {
	n, id := nodeWithLaunchProposedForMonday(t)
	approval := changeTransition(dev, id, fsm.ChangeActionApprove)
	approval.Hash = n.changeRequest(dev, id).Hash
	n.mustApplyAsUser("bob", approval)
	for _, at := range []int64{monday + 1000, monday} {
		n.mustApply(scheduleChangeInMillisCommand(n, dev, id, at-n.now))
		require.Equal(t, at, n.changeRequest(dev, id).NotBefore)
	}
	n.mustApplyAsUser("bob", scheduleChangeInMillisCommand(n, dev, id, friday-n.now))
	require.Equal(t, fsm.ChangePending, n.changeRequest(dev, id).Status)
	require.Empty(t, n.devEnv().ScheduledChanges())
	n.requireProposalRejected(model.KindConflict, n.proposalFrom(userActor("cy"), approval))
	n.requireProposalRejected(model.KindSelfApproval, n.proposalFrom(userActor("bob"), changeTransition(dev, id, fsm.ChangeActionApprove)))
	n.mustApplyAsUser("cy", changeTransition(dev, id, fsm.ChangeActionApprove))
	n.runDueChangeAt(friday, id, fsm.ChangeApplied)
}

func TestStartTime_EditKeepsOrRemovesIt(t *testing.T) {
	n, id := nodeWithLaunchProposedForMonday(t)
	edit := fsm.EditChange{Scope: dev, ID: id, Commands: []fsm.Command{putPercentageCommand(t, true, 50)}}
	for _, want := range []fsm.ChangeStatus{fsm.ChangeScheduled, fsm.ChangeScheduled, fsm.ChangeApproved} {
		if want == fsm.ChangeApproved {
			edit.StartAt = new(int64(0))
		}
		n.mustApply(edit)
		require.Empty(t, n.devEnv().ScheduledChanges())
		n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
		require.Equal(t, want, n.changeRequest(dev, id).Status)
	}
}

func TestStartTime_OfPromotion(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	open := promotionCommand(dev, staging, fsm.PromotionFull)
	open.StartAt = monday
	id := n.openChangeAsUser("ann", staging, open)
	n.mustApply(changeTransition(staging, id, fsm.ChangeActionValidate))
	n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
	require.Equal(t, monday, n.changeRequest(staging, id).NotBefore)
	n.requireRejected(model.KindState, scheduleChangeInMillisCommand(n, staging, id, 1000))
	n.putFlagsIn(staging, flagServingOff("a"))
	events := n.changeRequest(staging, id).Events
	require.EqualValues(t, "block", events[len(events)-1].Action)
}

func TestStartTime_EditOfScheduledRequestKeepsItsTime(t *testing.T) {
	for _, version := range []int{5, 6} {
		n := nodeAtOldestVersion(t)
		n.raiseStateVersion(version)
		n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
		n.mustApply(putPercentageCommand(t, false, 100))
		id := n.openChangeAsUser("ann", dev, changeRequestCommand(fsm.SetEnabled{Key: "sale", Enabled: true}))
		n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
		n.mustApply(scheduleChangeInMillisCommand(n, dev, id, monday-n.now))
		edit := fsm.EditChange{Scope: dev, ID: id, Commands: []fsm.Command{putPercentageCommand(t, true, 100)}}
		if version == 5 {
			n.requireRejected(model.KindState, edit)
			continue
		}
		n.mustApply(edit)
		require.Empty(t, n.devEnv().ScheduledChanges())
		n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
		n.runDueChangeAt(monday, id, fsm.ChangeApplied)
	}
}

func TestScheduledPromotion_ValidatedAtVersion4BecomesStale(t *testing.T) {
	n := nodeAtOldestVersion(t)
	n.raiseStateVersion(4)
	n.mustApply(putSegmentCommand(t, segmentJSON("s")))
	n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull))
	n.putFlags(flagServingOffToSegments("f", "s"))
	id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionFull))
	n.mustApply(changeTransition(staging, id, fsm.ChangeActionValidate))
	n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
	n.raiseStateVersion(6)
	n.mustApply(scheduleChangeInMillisCommand(n, staging, id, monday-n.now))
	n.mustApply(fsm.EditMembers{Scope: staging, Key: "s", Add: []string{"x"}})
	promotion := n.changeRequest(staging, id)
	require.Contains(t, promotion.ActionNames(), "cancel")
	require.True(t, n.store.State().Stale(n.envAt(staging), promotion))
}

func TestStartTime_CanBeMovedWhileApprovalsAreMissing(t *testing.T) {
	n, id := nodeWithLaunchProposedForMonday(t)
	n.mustApply(scheduleChangeInMillisCommand(n, dev, id, monday+1000-n.now))
	change := n.changeRequest(dev, id)
	require.Equal(t, fsm.ChangePending, change.Status)
	require.Equal(t, monday+1000, change.StartAt)
}

func TestStartTime_ScheduledKillCanBeEdited(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	id := n.openAndApprove(monday, fsm.Kill{Key: "a"})
	n.mustApply(fsm.EditChange{Scope: dev, ID: id, Commands: []fsm.Command{fsm.Kill{Key: "b"}}})
	n.runDueChangeAt(monday, id, fsm.ChangeApplied)
	require.Equal(t, []string{"on", "off"}, []string{n.evaluateForUser1("a").Variant, n.evaluateForUser1("b").Variant})
}

func TestScheduleChange_EarlierStartCountsTowardsTheLimitOfEditors(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	n.putFlags(flagServingOn("a", ""))
	id := n.openAndApprove(monday, fsm.SetEnabled{Key: "a"})
	startEarlier := func(minutes int64) error {
		c := changeTransition(dev, id, fsm.ChangeActionSchedule)
		c.At = monday - minutes*60_000
		return n.apply(n.proposalFrom(userActor(fmt.Sprint("editor", minutes)), c)).Err
	}
	for i := range int64(100) {
		require.NoError(t, startEarlier(i+1))
	}
	require.ErrorContains(t, startEarlier(101), "already has 100 editors")
	require.Equal(t, monday-100*60_000, n.changeRequest(dev, id).StartAt)
}

func TestAutoApply_LastApprovalMakesTheRequestDueInVersion13(t *testing.T) {
	n := nodeOfVersion(t, stateversion.ImmediateApply-1)
	n.protectDevWithTwoLaunchApprovals()
	commands := []fsm.Command{putFlagCommand(t, flagServingOn("new", ""))}
	id := n.openChangeAsUser("ann", dev, fsm.OpenChange{Scope: dev, Title: "t", AutoApply: true, Commands: commands})
	approve := func() {
		n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
		require.Equal(t, fsm.ChangePending, n.changeRequest(dev, id).Status)
		n.mustApplyAsUser("cy", changeTransition(dev, id, fsm.ChangeActionApprove))
		require.Equal(t, n.now, n.changeRequest(dev, id).NotBefore)
	}
	approve()

	n.mustApply(fsm.EditChange{Scope: dev, ID: id, Commands: []fsm.Command{putFlagCommand(t, flagServingOff("new"))}})
	require.Zero(t, n.changeRequest(dev, id).StartTime())
	require.Error(t, n.runDueChange(dev, id).Err, "the edit needs its own approvals")
	approve()
	require.NoError(t, n.runDueChange(dev, id).Err)
	require.Equal(t, fsm.ChangeApplied, n.changeRequest(dev, id).Status)

	unmarked := n.openApprovedRequest(putFlagCommand(t, flagServingOn("other", "")))
	require.Equal(t, fsm.ChangeApproved, n.changeRequest(dev, unmarked).Status)
}

func TestAutoApply_ExcludesAStartTime(t *testing.T) {
	n := newNode(t)
	n.protectDevWithTwoLaunchApprovals()
	later := n.now + 60_000
	open := fsm.OpenChange{Scope: dev, Title: "t", AutoApply: true, Commands: []fsm.Command{putFlagCommand(t, flagServingOn("new", ""))}}
	id := n.openChangeAsUser("ann", dev, open)
	n.mustApply(fsm.EditChange{Scope: dev, ID: id, StartAt: &later, Commands: open.Commands})
	require.False(t, n.changeRequest(dev, id).AutoApply)
	n.requireRejected(model.KindInvalid, fsm.EditChange{Scope: dev, ID: id, AutoApply: true, Commands: open.Commands})
	open.StartAt = later
	n.requireRejected(model.KindInvalid, open)
}

func TestAutoApply_StartTimePostponesARequestThatIsDue(t *testing.T) {
	n := nodeOfVersion(t, stateversion.ImmediateApply-1)
	commands := []fsm.Command{putFlagCommand(t, flagServingOn("new", ""))}
	id := n.openChangeAsUser("ann", dev, fsm.OpenChange{Scope: dev, Title: "t", AutoApply: true, Commands: commands})
	require.Equal(t, n.now, n.changeRequest(dev, id).NotBefore, "it needs no approval")
	later := n.now + 60_000
	n.mustApply(fsm.EditChange{Scope: dev, ID: id, StartAt: &later, Commands: commands})
	require.Equal(t, later, n.changeRequest(dev, id).NotBefore)
}
