package operations_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
)

func autoApplied(title string) *writeOptions {
	return &writeOptions{ChangeTitle: title, AutoApply: true}
}

func TestAutoApply_AppliesOnceWithTheLastApproval(t *testing.T) {
	t.Parallel()
	f := newLaunchFixture(t)
	id := f.requestLaunch(autoApplied("Launch"))
	require.False(t, f.isLaunched())

	first := f.moveChange(f.lead, id, fsm.ChangeActionApprove, &writeOptions{RequestId: "approval"})
	require.True(t, f.isLaunched())
	retry := f.moveChange(f.lead, id, fsm.ChangeActionApprove, &writeOptions{RequestId: "approval"})
	require.Equal(t, f.storedChange(id).Executed, first.GetRevision())
	require.Equal(t, first.GetRevision(), retry.GetRevision())
}

func TestAutoApply_IsAStopLikeAnyOtherWrite(t *testing.T) {
	t.Parallel()
	f := newLaunchFixture(t)
	launch := f.requestLaunch(startingIn("Launch", 1))
	f.moveChange(f.lead, launch, fsm.ChangeActionApprove)

	f.moveChange(f.lead, f.mustSetEnabled(dev, "checkout", false, autoApplied("Disable")).GetChangeId(), fsm.ChangeActionApprove)
	f.holdPlans()
	require.True(t, f.storedChange(launch).IsHeld())
}

func TestAutoApply_LeavesARequestOpenThatCannotBeApplied(t *testing.T) {
	t.Parallel()
	f := newLaunchFixture(t)
	id := f.requestLaunch(autoApplied("Launch"))
	f.approveAndApply(f.openChangeOf(dev, fsm.DeleteFlag{Scope: dev, Key: "checkout"}))

	err := f.tryMove(f.lead, id, fsm.ChangeActionApprove)
	require.Equal(t, model.KindConflict, apierror.From(err).Kind)
	require.ErrorContains(t, err, "your approval is recorded")
	require.Equal(t, fsm.ChangeApproved, f.storedChange(id).Status)
}

func TestAutoApply_OnlyReducesDuringAFreeze(t *testing.T) {
	t.Parallel()
	f := newLaunchFixture(t)
	f.apply(fsm.Freeze{Scope: dev, Reason: "holidays"})
	launch := f.requestLaunch(autoApplied("Launch"))

	err := f.tryMove(f.lead, launch, fsm.ChangeActionApprove)
	require.Equal(t, "hoist change apply "+launch, apierror.From(err).Command)
	require.False(t, f.isLaunched())
	f.moveChange(f.admin, launch, fsm.ChangeActionApply)
	require.True(t, f.isLaunched())

	f.moveChange(f.lead, f.mustSetEnabled(dev, "checkout", false, autoApplied("Disable")).GetChangeId(), fsm.ChangeActionApprove)
	require.False(t, f.isLaunched())
}

func TestAutoApply_DoesNotNeedTheLastApproversScope(t *testing.T) {
	t.Parallel()
	f := newLaunchFixture(t)
	f.apply(fsm.OpenChange{Scope: dev, Title: "Launch", AutoApply: true, Commands: []fsm.Command{
		fsm.PutFlag{Scope: dev, Flag: flagServing(t, "checkout", "on")}, fsm.PutFlag{Scope: dev, Flag: flagServing(t, "search", "on")},
	}})
	id, search := f.env(dev).OpenChanges()[0].ID, f.caller("search", model.RoleApprover, "key:search")

	f.moveChange(search, id, fsm.ChangeActionApprove)
	require.Error(t, f.tryMove(search, id, fsm.ChangeActionApply), "no approval covers checkout")
	f.moveChange(f.caller("shop", model.RoleApprover, "key:checkout"), id, fsm.ChangeActionApprove)
	require.True(t, f.isLaunched())
}
