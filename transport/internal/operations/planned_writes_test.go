package operations_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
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
			predicted, err := f.state().AfterHolds(dev)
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

func TestApprove_IsRejectedForAHoldThatIsNotStoredYet(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "checkout", "off"))
	f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
	id := f.mustPut(dev, flagServing(t, "checkout", "on"), startingIn("Launch", 1)).GetChangeId()
	lead, second := f.caller("lead", model.RoleApprover), f.caller("second", model.RoleApprover)
	f.moveChange(lead, id, fsm.ChangeActionApprove)
	f.apply(fsm.Kill{Scope: dev, Key: "checkout"})

	_, err := f.Changes.Transition(t.Context(), f.request(second), operations.FindChange,
		fsm.TransitionChange{ID: id, Action: fsm.ChangeActionApprove})
	require.ErrorContains(t, err, "it is held")

	_, err = f.Schedules.Resume(t.Context(), f.request(f.admin), dev, id)
	require.NoError(t, err)
	f.holdPlans()
	f.moveChange(second, id, fsm.ChangeActionApprove)
	require.Equal(t, fsm.ChangeScheduled, f.storedChange(id).Status)
}
