package operations_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// No controller runs in these tests, so each action arrives before the hold has been stored.

func TestResume_LiftsAHoldThatIsNotStoredYet(t *testing.T) {
	t.Parallel()
	for kind, plan := range map[string]func(*fixture) string{
		"schedule": func(f *fixture) string {
			return createCheckoutSchedule(f, operations.ScheduleRequest{
				Action: "SET_VALUE", Value: new(evaluator.String("on")), Start: "2100-01-01T00:00:00Z",
			})
		},
		"request": func(f *fixture) string {
			return f.scheduleApproved(1, fsm.PutFlag{Scope: dev, Flag: flagServing(t, "checkout", "on")})
		},
		"rollout": func(f *fixture) string {
			f.apply(canaryStart(t, dev, "checkout"))
			return f.env(dev).LiveRollouts()[0].ID
		},
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.putFlags(dev, flagServing(t, "checkout", "off"))
			id := plan(f)
			f.apply(fsm.SetEnabled{Scope: dev, Key: "checkout"})
			f.apply(fsm.SetEnabled{Scope: dev, Key: "checkout", Enabled: true})
			predicted, err := f.state().AfterHolds(t.Context(), dev)
			require.NoError(t, err)
			env, _ := predicted.Environment(dev.Tenant, dev.Environment)
			require.Len(t, predicted.HeldPlans(env), 1)

			_, err = f.Schedules.Resume(t.Context(), f.request(f.admin), dev, id)
			require.NoError(t, err)
			f.holdPlans()
			require.Empty(t, f.state().HeldPlans(f.env(dev)))
		})
	}
}

// launchFixture is a protected environment in which the flag checkout serves off.
type launchFixture struct {
	*fixture
	lead auth.Caller
}

func newLaunchFixture(t *testing.T) launchFixture {
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "checkout", "off"))
	f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true), RequiredApprovals: new(1)}})
	return launchFixture{f, f.caller("lead", model.RoleApprover)}
}

func (f launchFixture) requestLaunch(options *writeOptions) string {
	return f.mustPut(dev, flagServing(f.t, "checkout", "on"), options).GetChangeId()
}

func (f launchFixture) killAndUnkill() {
	f.apply(fsm.Kill{Scope: dev, Key: "checkout"})
	f.approveAndApply(f.openChangeOf(dev, fsm.Unkill{Scope: dev, Key: "checkout"}))
}

func (f launchFixture) approveAndApply(id string) *hoistv1.Receipt {
	f.moveChange(f.lead, id, fsm.ChangeActionApprove)
	return f.moveChange(f.admin, id, fsm.ChangeActionApply)
}

func (f launchFixture) tryMove(caller auth.Caller, id string, action fsm.ChangeAction, options ...*writeOptions) error {
	_, err := f.Changes.Transition(f.t.Context(), f.request(caller, options...), operations.FindChange,
		fsm.TransitionChange{ID: id, Action: action})
	return err
}

func (f launchFixture) resume(caller auth.Caller, id string, options *writeOptions) (*hoistv1.Receipt, error) {
	response, err := f.Schedules.Resume(f.t.Context(), f.request(caller, options), dev, id)
	return response.GetReceipt(), err
}

func (f launchFixture) isLaunched() bool {
	return f.env(dev).Snapshot().Evaluate("checkout", evaluator.NewContext("ann")).Variant == "on"
}

func TestResume_NeedsARequestInAProtectedEnvironment(t *testing.T) {
	t.Parallel()
	f := newLaunchFixture(t)
	id := f.requestLaunch(startingIn("Launch", 1))
	f.moveChange(f.lead, id, fsm.ChangeActionApprove)
	f.killAndUnkill()

	for name, options := range map[string]*writeOptions{"direct": nil, "emergency": {Comment: "it is over"}} {
		_, err := f.resume(f.admin, id, options)
		require.Equal(t, model.KindProtected, apierror.From(err).Kind, name)
	}
	f.scheduleChangeAt(id, hoursAhead(2))
	require.True(t, f.storedChange(id).IsHeld(), "postponing it has ended the hold")

	resume := f.accepted(f.resume(f.admin, id, &writeOptions{ChangeTitle: "It is over"})).GetChangeId()
	require.True(t, f.storedChange(id).IsHeld())
	f.approveAndApply(resume)
	require.Equal(t, fsm.ChangeScheduled, f.storedChange(id).Status, "it needs no second approval of its own")
}

func TestResume_DoesNotEndTheHoldOfALaterStop(t *testing.T) {
	t.Parallel()
	f := newLaunchFixture(t)
	id := f.requestLaunch(startingIn("Launch", 1))
	f.moveChange(f.lead, id, fsm.ChangeActionApprove)
	f.killAndUnkill()
	resume := f.accepted(f.resume(f.admin, id, &writeOptions{ChangeTitle: "It is over"})).GetChangeId()
	f.moveChange(f.lead, resume, fsm.ChangeActionApprove)

	f.apply(fsm.Kill{Scope: dev, Key: "checkout"})
	require.ErrorContains(t, f.tryMove(f.admin, resume, fsm.ChangeActionApply), "it was held again")
	f.holdPlans()
	require.True(t, f.storedChange(id).IsHeld())
}

func TestResume_NeedsTheScopeOfTheRequest(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "checkout", "off"))
	id := f.scheduleApproved(1, fsm.PutFlag{Scope: dev, Flag: flagServing(t, "checkout", "on")})
	f.apply(fsm.Kill{Scope: dev, Key: "checkout"})

	_, err := f.Schedules.Resume(t.Context(), f.request(f.caller("search", model.RoleEditor, "key:search")), dev, id)
	require.Equal(t, model.KindDenied, apierror.From(err).Kind)
	_, err = f.Schedules.Resume(t.Context(), f.request(f.caller("shop", model.RoleEditor, "key:checkout")), dev, id)
	require.NoError(t, err)
}

func TestHold_KeepsARequestThatAwaitsApproval(t *testing.T) {
	t.Parallel()
	f := newLaunchFixture(t)
	id := f.requestLaunch(&writeOptions{ChangeTitle: "Launch", AutoApply: true})
	f.killAndUnkill()

	require.ErrorContains(t, f.tryMove(f.lead, id, fsm.ChangeActionApprove), "your approval is recorded")
	require.Contains(t, apierror.From(f.tryMove(f.admin, id, fsm.ChangeActionApply)).Command, "hoist flag schedule resume "+id)
	require.False(t, f.isLaunched())

	resumed := f.approveAndApply(f.accepted(f.resume(f.admin, id, &writeOptions{ChangeTitle: "It is over"})).GetChangeId())
	require.Contains(t, strings.Join(resumed.GetWarnings(), "\n"), "hoist change apply "+id)
	f.moveChange(f.admin, id, fsm.ChangeActionApply)
	require.True(t, f.isLaunched())
}

func TestHold_PassesToTheRequestThatSupersedesIt(t *testing.T) {
	t.Parallel()
	f := newLaunchFixture(t)
	propose := func(flag *evaluator.Flag) *hoistv1.Receipt {
		response, err := f.Manifests.Apply(t.Context(), f.request(f.admin, &writeOptions{ChangeTitle: "Flags"}),
			&hoistv1.ApplyRequest{Manifest: manifestOfFlags(flag), KnowsConflicts: true, OverwriteDrift: true})
		require.NoError(t, err)
		return response.GetReceipt()
	}
	launch := flagServing(t, "checkout", "on")
	propose(launch)
	f.killAndUnkill()

	launch.Description = "An unrelated commit"
	second := propose(launch)
	require.Contains(t, strings.Join(second.GetWarnings(), "\n"), "hoist flag schedule resume "+second.GetChangeId())
	f.moveChange(f.lead, second.GetChangeId(), fsm.ChangeActionApprove)
	require.ErrorContains(t, f.tryMove(f.admin, second.GetChangeId(), fsm.ChangeActionApply), "it is held")
	require.False(t, f.isLaunched())

	f.approveAndApply(f.accepted(f.resume(f.admin, second.GetChangeId(), &writeOptions{ChangeTitle: "It is over"})).GetChangeId())
	f.moveChange(f.admin, second.GetChangeId(), fsm.ChangeActionApply)
	require.True(t, f.isLaunched())

	launch.Enabled = false // the first request is still open and held
	f.approveAndApply(propose(launch).GetChangeId())
	require.False(t, f.isLaunched())
}

func TestHold_IsListedForTheFlagsThatDependOnItsItems(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("pilot", "ann")})
	f.putFlags(dev, flagForSegment(t, "receipts", "pilot"))
	id := f.scheduleApproved(1, fsm.EditMembers{Scope: dev, Key: "pilot", Add: []string{"bob"}})
	require.Empty(t, operations.ListPlannedWrites(f.state(), f.env(dev), "receipts", ""))

	f.apply(fsm.Kill{Scope: dev, Key: "receipts"})
	f.holdPlans()
	held := operations.ListPlannedWrites(f.state(), f.env(dev), "receipts", "held")
	require.Len(t, held, 1)
	require.Equal(t, id, held[0].GetId())
}

func TestPlannedKill_IsNotPostponedPastItsUnkill(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "checkout", "on"))
	f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true), RequiredApprovals: new(1)}})
	selection := operations.Selection{Key: "checkout"}
	kill, err := f.Items.Kill(t.Context(), f.request(f.admin, startingIn("", 1)), dev, selection, "maintenance")
	require.NoError(t, err)
	unkill, err := f.Items.Unkill(t.Context(), f.request(f.admin, startingIn("End", 3)), dev, selection)
	require.NoError(t, err)
	f.moveChange(f.caller("lead", model.RoleApprover), unkill.GetReceipt().GetChangeId(), fsm.ChangeActionApprove)
	postpone := func(hours int) error {
		_, err := f.Changes.Transition(t.Context(), f.request(f.admin), operations.FindChange,
			fsm.TransitionChange{ID: kill.GetReceipt().GetChangeId(), Action: fsm.ChangeActionSchedule, At: hoursAhead(hours).UnixMilli()})
		return err
	}
	require.ErrorContains(t, postpone(4), "postpone or cancel that request first")
	require.NoError(t, postpone(2))
}
