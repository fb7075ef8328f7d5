package operations_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

func TestStatus_BeginsWithUnrecordedMeasurements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := newGuardedFixture(t)
		f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff))
		rolloutID := startRolloutFromPlan(f, f.admin, editedCheckoutPlan(`"none"`, `{"background":{"metrics":[{"name":"errors",
			"scope":"global","interval":"10s","failureCondition":"result > 0.05","web":{"url":"http://m.example","jsonPath":"$.rate"}}]}}`))
		guardID := f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite()).GetGuardId()
		statuses := func() (*hoistv1.Rollout, *hoistv1.Guard) {
			r, err := f.Rollouts.Get(dev, rolloutID)
			require.NoError(t, err)
			g, err := operations.FindGuard(f.state(), f.admin, guardID)
			require.NoError(t, err)
			return r, g
		}
		requireCurrent := func() {
			t.Helper()
			r, g := statuses()
			require.Nil(t, r.GetUnrecordedSince())
			require.Nil(t, g.GetUnrecordedSince())
			require.NotContains(t, r.GetSummary()+g.GetSummary(), "recorded")
		}
		measure := func() {
			stored, _ := f.env(dev).Rollout(rolloutID)
			healthy := func(id string, run int) []fsm.RolloutMeasured {
				success := model.Measurement{Verdict: model.VerdictSuccessful, Value: "0"}
				return []fsm.RolloutMeasured{{Scope: dev, ID: id, Metrics: []model.MetricMeasured{{Run: run, Measurement: success}}}}
			}
			encoded, err := fsm.EncodeCommand(fsm.Measured{Rollouts: healthy(rolloutID, stored.Runs[0].ID), Guards: healthy(guardID, 0)})
			require.NoError(t, err)
			_, err = f.node.Propose(t.Context(),
				&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem, ID: "test"}, ControllerTerm: 1, Command: encoded})
			require.NoError(t, err)
		}

		measure()
		measured := time.Now()
		time.Sleep(20 * time.Second)
		requireCurrent()

		time.Sleep(20 * time.Second)
		r, g := statuses()
		require.True(t, measured.Equal(r.GetUnrecordedSince().AsTime()))
		require.True(t, measured.Equal(g.GetUnrecordedSince().AsTime()))
		require.Regexp(t, "^Measurements have not been recorded for 40 s", r.GetSummary())
		require.Regexp(t, "^Measurements have not been recorded for 40 s", g.GetSummary())

		measure()
		requireCurrent()

		f.apply(fsm.TransitionRollout{Scope: dev, ID: rolloutID, Action: model.RolloutActionAbort})
		f.apply(fsm.EndGuard{Scope: dev, ID: guardID, Cancel: true})
		time.Sleep(time.Hour)
		requireCurrent()
	})
}

func TestRolloutStatus_ExpectsFirstMeasurementUnlessCandidateIsHidden(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff))
		id, started := startRolloutFromPlan(f, f.admin, measuredCheckoutPlan), time.Now()
		unrecordedSince := func() *timestamppb.Timestamp {
			time.Sleep(time.Minute)
			r, err := f.Rollouts.Get(dev, id)
			require.NoError(t, err)
			return r.GetUnrecordedSince()
		}
		require.Equal(t, started.UTC(), unrecordedSince().AsTime())

		hidden := checkoutFlagWith(t, checkoutServingOff)
		hidden.Rules = []evaluator.Rule{{ID: "all", Then: evaluator.Serve{Variant: "off"}}}
		f.putFlags(dev, hidden)
		require.True(t, f.env(dev).LiveRollouts()[0].WaitsFor(model.ReasonUnseen))
		require.Nil(t, unrecordedSince())
	})
}
