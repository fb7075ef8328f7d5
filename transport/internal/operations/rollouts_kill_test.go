package operations_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

func TestKillAll_NamesScheduledRequestsThatMayRelease(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, checkoutFlagWith(t, checkoutDisabled), booleanFlag(t, "search"))
	f.scheduleChangeAt(f.openChangeOf(dev, fsm.SetEnabled{Scope: dev, Key: "search"}), hoursAhead(1))
	warnings := func() []string {
		out, err := f.Rollouts.KillAll(t.Context(), f.request(f.admin), &hoistv1.KillRolloutsRequest{Environment: "dev"})
		require.NoError(t, err)
		return out.GetReceipt().GetWarnings()
	}
	require.Empty(t, warnings(), "a disable releases nothing")

	f.scheduleChangeAt(f.openChangeOf(dev, fsm.SetEnabled{Scope: dev, Key: "checkout", Enabled: true}), hoursAhead(1))
	require.Len(t, warnings(), 1)
	require.Regexp(t, `^scheduled: change request "setup" is still applied at .*: hoist env freeze`, warnings()[0])

	f.apply(fsm.Freeze{Scope: dev, Reason: "incident"})
	require.Empty(t, warnings())
}

func TestKillAll_NamesExperimentAndPromotionThatContinue(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "holdout"))
	f.apply(salesMetricCommand())
	f.apply(fsm.PutExperiment{Scope: dev, Plan: salesExperimentPlan("holdout")})
	f.apply(fsm.TransitionExperiment{Scope: dev, Key: "holdout", Action: model.ExperimentStart})
	f.putFlags(staging, booleanFlag(t, "holdout"), booleanFlag(t, "pay"))
	f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{"staging"}}})
	id := f.promoteAll(staging, dev)
	f.scheduleChangeAt(id, hoursAhead(1))

	out, err := f.Rollouts.KillAll(t.Context(), f.request(f.admin), &hoistv1.KillRolloutsRequest{Environment: "dev"})
	require.NoError(t, err)
	requireWarning(t, "experiment holdout keeps running, because a pause would serve holdout to more users; "+
		"to pause it: hoist experiment pause holdout", out.GetReceipt(), problem.KeptOff)
	requireWarning(t, "promotion "+id+" is still applied at "+hoursAhead(1).Format(time.RFC3339)+
		"; to keep it from running: hoist env freeze --reason incident", out.GetReceipt(), problem.Scheduled)
}

func TestKillAll_ListsOnlySchedulesThatItStops(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff), flagServing(t, "search", "off"))
	fromFiles := checkoutFileSchedule("")
	f.apply(fsm.PutSchedule{Scope: dev, Schedule: fromFiles})
	id := createCheckoutSchedule(f, operations.ScheduleRequest{Flag: "search", Action: "SET_VALUE", Value: new(evaluator.String("on")),
		Start: hoursAhead(1).Format(time.RFC3339)})
	killAll := func() *hoistv1.KillRolloutsResponse {
		out, err := f.Rollouts.KillAll(t.Context(), f.request(f.admin), &hoistv1.KillRolloutsRequest{Environment: "dev"})
		require.NoError(t, err)
		return out
	}
	first, second := killAll(), killAll()
	require.ElementsMatch(t, []string{fromFiles.PublicID(), id},
		slices.Concat(first.GetSuspendedSchedules(), first.GetPausedSchedules()))
	require.Empty(t, second.GetSuspendedSchedules())
	require.Empty(t, second.GetPausedSchedules())
}
