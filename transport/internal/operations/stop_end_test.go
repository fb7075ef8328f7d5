package operations_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

func (f *fixture) unkillAndResume(options *writeOptions) (*hoistv1.Receipt, error) {
	response, err := f.Items.Unkill(f.t.Context(), f.request(f.admin, options).WithResume(true), dev, operations.Selection{Key: "checkout"})
	return response.GetReceipt(), err
}

func TestResume_ShowsAndRunsAnOverdueLaunch(t *testing.T) {
	t.Parallel()
	const title = "It is over"
	for name, propose := range map[string]func(f launchFixture, launch string) *hoistv1.Receipt{
		"with the unkill": func(f launchFixture, _ string) *hoistv1.Receipt {
			return f.accepted(f.unkillAndResume(&writeOptions{ChangeTitle: title}))
		},
		"after the unkill": func(f launchFixture, launch string) *hoistv1.Receipt {
			f.approveAndApply(f.openChangeOf(dev, fsm.Unkill{Scope: dev, Key: "checkout"}))
			return f.accepted(f.resume(f.admin, launch, &writeOptions{ChangeTitle: title}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newLaunchFixture(t)
				launch := f.requestLaunch(&writeOptions{ChangeTitle: "Launch", StartAt: dateIn(1)})
				f.moveChange(f.lead, launch, fsm.ChangeActionApprove)
				f.apply(fsm.Kill{Scope: dev, Key: "checkout"})
				f.holdPlans()
				time.Sleep(2 * time.Hour)

				proposed := propose(f, launch)
				requireLines(t, 0, proposed.GetWarnings(), "stays held")
				id := proposed.GetChangeId()
				effect, _ := f.Changes.Review(t.Context(), f.viewChange(id, nil))
				require.Regexp(t, "(?i)everyone gets `on`", effect.GetSummary())
				require.False(t, f.willServeOn(dev, "checkout", "ann", 1))

				f.approveAndApply(id)
				require.Equal(t, fsm.ChangeScheduled, f.storedChange(launch).Status)
				f.applyAsController(fsm.TransitionChange{Scope: dev, ID: launch, Action: fsm.ChangeActionDue})
				require.True(t, f.isLaunched())
			})
		})
	}
}

func TestUnkillResume_KeepsTheDistanceOfOverdueSteps(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.putFlags(dev, flagServing(t, "checkout", "off"))
		for hours, percentage := range []float64{1, 100} {
			createCheckoutSchedule(
				f,
				operations.ScheduleRequest{Action: "SET_PERCENTAGE", Percentage: &percentage, Start: dateIn(2*hours + 1)},
			)
		}
		f.apply(fsm.Kill{Scope: dev, Key: "checkout"})
		f.holdPlans()
		time.Sleep(4 * time.Hour)

		f.accepted(f.unkillAndResume(nil))
		require.False(t, f.willServeOn(dev, "checkout", "ann", 1))
		require.True(t, f.willServeOn(dev, "checkout", "ann", 3))
	})
}

func TestKeepPlans_CannotBeChosenAfterTheApproval(t *testing.T) {
	t.Parallel()
	f := newLaunchFixture(t)
	id := f.requestLaunch(&writeOptions{ChangeTitle: "Launch"})
	f.moveChange(f.lead, id, fsm.ChangeActionApprove)
	require.ErrorContains(t, f.tryMove(f.admin, id, fsm.ChangeActionApply, &writeOptions{KeepPlans: new(true)}), "approvers must see")
}

func TestUnkillResume_LeavesAnOverdueLaunchWithoutValidApprovalsOpen(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newLaunchFixture(t)
		launch, leaver := f.requestLaunch(&writeOptions{ChangeTitle: "Launch", StartAt: dateIn(1)}), f.caller("leaver", model.RoleApprover)
		f.moveChange(leaver, launch, fsm.ChangeActionApprove)
		f.apply(fsm.Kill{Scope: dev, Key: "checkout"})
		f.holdPlans()
		f.apply(fsm.RevokeToken{Tenant: dev.Tenant, ID: leaver.Actor.Token})
		time.Sleep(2 * time.Hour)

		f.approveAndApply(f.accepted(f.unkillAndResume(&writeOptions{ChangeTitle: "It is over"})).GetChangeId())
		require.Equal(t, fsm.ChangeApproved, f.storedChange(launch).Status)
		f.approveAndApply(launch)
		require.True(t, f.isLaunched())
	})
}

func TestUnkillResume_SurvivesTheReminderOfItsSchedule(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.putFlags(dev, flagServing(t, "checkout", "off"))
		createCheckoutSchedule(f, operations.ScheduleRequest{Action: "SET_PERCENTAGE", Percentage: new(100.0), Start: dateIn(1)})
		f.apply(fsm.Kill{Scope: dev, Key: "checkout"})
		f.holdPlans()
		proposed := f.accepted(f.unkillAndResume(&writeOptions{ChangeTitle: "It is over"}))
		require.NotContains(t, strings.Join(proposed.GetWarnings(), "\n"), "stays held")
		time.Sleep(2 * time.Hour)
		require.True(t, f.applyAsSystem(fsm.HoldPlans{Scope: dev}).Changed)

		f.moveChange(f.admin, proposed.GetChangeId(), fsm.ChangeActionApply)
		require.True(t, f.willServeOn(dev, "checkout", "ann", 1))
	})
}

// A dry run of a request makes more than a hundred allocations.
func TestUnkillResume_DoesNotTryUnrelatedRequests(t *testing.T) {
	const requests = 50
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "checkout", "off"))
	f.scheduleApproved(1, fsm.PutFlag{Scope: dev, Flag: flagServing(t, "checkout", "on")})
	killAndResume := func() {
		f.apply(fsm.Kill{Scope: dev, Key: "checkout"})
		f.holdPlans()
		requireLines(t, 1, f.accepted(f.unkillAndResume(nil)).GetWarnings(), "this resumes")
	}
	alone := testing.AllocsPerRun(3, killAndResume)
	for i := range requests {
		key := fmt.Sprint("flag-", i)
		f.putFlags(dev, booleanFlag(t, key))
		f.scheduleRequest(2, fsm.PutFlag{Scope: dev, Flag: flagServing(t, key, "off")})
	}
	perRequest := (testing.AllocsPerRun(3, killAndResume) - alone) / requests
	require.Less(t, perRequest, 40.0)
}

func TestResume_NamesTheRequestThatItBlocks(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "checkout", "off"))
	f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("beta", "user-1")})
	launch := f.scheduleApproved(1, fsm.PutFlag{Scope: dev, Flag: flagForSegment(t, "checkout", "beta")})
	f.apply(fsm.Kill{Scope: dev, Key: "checkout"})
	f.holdPlans()
	f.apply(fsm.Unkill{Scope: dev, Key: "checkout"})
	removal := f.scheduleRequest(2, fsm.DeleteSegment{Scope: dev, Key: "beta"})

	response, err := f.Schedules.Resume(t.Context(), f.request(f.admin), dev, launch)
	require.NoError(t, err)
	require.Regexp(t, removal+".* will fail at its scheduled time", strings.Join(response.GetReceipt().GetWarnings(), "\n"))
}

func TestUnkillResume_NamesWhatTheKillHasEnded(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putButtonExperiment(dev)
	f.apply(fsm.TransitionExperiment{Scope: dev, Key: "button", Action: model.ExperimentStart})
	f.putFlags(dev, flagServing(t, "checkout", "off"))
	f.apply(canaryStart(t, dev, "checkout"))
	both := operations.Selection{Keys: []string{"button", "checkout"}}

	killed, err := f.Items.Kill(t.Context(), f.request(f.admin), dev, both, "errors")
	require.NoError(t, err)
	requireLines(t, 1, killed.GetReceipt().GetWarnings(), "experiment button of flag button is paused")
	unkilled, err := f.Items.Unkill(t.Context(), f.request(f.admin).WithResume(true), dev, both)
	require.NoError(t, err)
	requireLines(t, 1, unkilled.GetReceipt().GetWarnings(), "hoist experiment resume button")
	requireLines(t, 1, unkilled.GetReceipt().GetWarnings(), "hoist rollout retry")
}
