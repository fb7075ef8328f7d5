package rollout_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/rollout"
)

// writeTimeout writes the config timeout, and returns its guard after two measurements.
func (w *world) writeTimeout(value, description string, ratioAfter float64) *model.Guard {
	f, err := evaluator.DecodeFlag(
		fmt.Appendf(nil, `{"key":"timeout","kind":"config","type":"string","value":%q,"description":%q}`, value, description))
	require.NoError(w.t, err)
	w.advanceTime(100 * time.Millisecond)
	w.setMetricProvider(constantProvider(ratioAfter))
	w.mustApply(fsm.PutFlag{Scope: dev, Flag: f})
	w.advanceTime(7 * time.Second)
	return w.guards()[0]
}

// holdRatio keeps the metric at a value for long enough to be the baseline, and for running guards to end.
func (w *world) holdRatio(ratio float64) {
	w.setMetricProvider(constantProvider(ratio))
	w.advanceTime(71 * time.Second)
}

// notificationsOf returns the data of the guard notifications of a type that wait for the receiver "unread".
func (w *world) notificationsOf(kind string) (data []string) {
	receiver, _ := w.store.State().Receiver("unread")
	for _, n := range receiver.Waiting() {
		if n.Kind == kind {
			data = append(data, string(n.Data))
		}
	}
	return data
}

func TestGuard_BaselineDoesNotExcuseMarkedDefinition(t *testing.T) {
	withController(t, func(w *world) {
		w.guardAllWritesForOneMinute()
		w.writeTimeout("30s", "", 0)
		w.holdRatio(0)
		first := w.writeTimeout("1ms", "", 0.5)
		require.Equal(t, model.GuardReverted, first.Status)

		again := w.writeTimeout("1ms", "other text", 0.5)
		assert.Equal(t, model.GuardReverted, again.Status)
		warnings, err := w.controller.Sources.ProbeGuard(w.t.Context(), "dev", again)
		require.NoError(t, err)
		require.Len(t, warnings, 1)
		assert.Regexp(t, "has failed guard "+first.ID+".*--guard off", warnings[0])

		assert.Equal(t, model.GuardRunning, w.writeTimeout("20s", "", 0.5).Status, "a repair is excused")
		w.holdRatio(0)
		w.writeTimeout("1ms", "", 0)
		w.holdRatio(0)
		require.Equal(t, model.GuardPassed, w.guards()[0].Status)
		w.writeTimeout("20s", "", 0)
		w.holdRatio(0)
		w.holdRatio(0.5)
		assert.Equal(t, model.GuardRunning, w.writeTimeout("1ms", "", 0.5).Status, "the pass has ended the mark")
	})
}

func TestGuard_BaselineDoesNotExcuseUnkill(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.guardAllWritesForOneMinute()
		w.holdRatio(0.5)
		w.mustApply(fsm.Kill{Scope: dev, Key: "f"})
		w.mustApply(fsm.Unkill{Scope: dev, Key: "f"})
		w.advanceTime(7 * time.Second)
		assert.Equal(t, model.GuardReverted, w.guards()[0].Status)
	})
}

func TestGuard_GapIsNoBaseline(t *testing.T) {
	for gap, want := range map[time.Duration]model.GuardStatus{6 * time.Second: model.GuardRunning, time.Minute: model.GuardReverted} {
		withController(t, func(w *world) {
			w.guardAllWritesForOneMinute()
			w.holdRatio(0.5)
			w.setMetricProvider(constantProvider())
			w.advanceTime(gap)
			g := w.writeTimeout("30s", "", 0.3)
			assert.Equal(t, want, g.Status, "after a gap of %s", gap)
			if want == model.GuardReverted {
				assert.Equal(t, model.GuardRunning, w.writeTimeout("30s", "", 0.3).Status, "a revert without a baseline marks nothing")
			}
		})
	}
}

func TestGuard_AnnouncesExcusedFailures(t *testing.T) {
	for after, worsened := range map[float64]int{0.07: 0, 0.9: 1} {
		withController(t, func(w *world) {
			w.guardAllWritesForOneMinute("webhook:unread")
			w.holdRatio(0)
			w.setMetricProvider(constantProvider(0.06))
			w.advanceTime(11 * time.Second) // the metric counts as rising
			g := w.writeTimeout("1ms", "", after)
			require.Equal(t, model.GuardRunning, g.Status)
			assert.Regexp(t, fmt.Sprint(`errors was already failing .*0\.06.*`, after), sentence.Guard(g))
			w.advanceTime(10 * time.Second)
			require.Len(t, w.notificationsOf("guard.already-failing"), 1)
			assert.Regexp(t, fmt.Sprint(`metric errors .*0\.06.*`, after), w.notificationsOf("guard.already-failing")[0])
			assert.Len(t, w.notificationsOf("guard.worsened"), worsened)

			w.holdRatio(0)
			g = w.guards()[0]
			assert.Equal(t, model.GuardPassed, g.Status)
			assert.Contains(t, g.Reason, "was failing before the write (0.06), and recovered after")
			assert.NotContains(t, sentence.Guard(g), "stayed healthy")
		})
	}
}

func TestGuard_RevertsWriteThatDoublesSteadyFailure(t *testing.T) {
	for after, want := range map[float64]model.GuardStatus{0.11: model.GuardInconclusive, 0.12: model.GuardReverted} {
		withController(t, func(w *world) {
			w.guardAllWritesForOneMinute("webhook:unread")
			w.writeTimeout("30s", "", 0)
			w.holdRatio(0)
			w.holdRatio(0.06)
			w.writeTimeout("1ms", "", after)
			w.advanceTime(time.Minute)
			g := w.guards()[0]
			assert.Equal(t, want, g.Status, g.Reason)
			assert.Equal(t, want != model.GuardReverted, g.FailingAndLive())
			assert.Equal(t, g.FailingAndLive(), len(w.notificationsOf("guard.failed")) == 1, "only a write that stays is critical")
			assert.Empty(t, w.notificationsOf("guard.worsened"))
		})
	}
}

func TestGuard_ScheduledRequestHasBaseline(t *testing.T) {
	withController(t, func(w *world) {
		w.mustApply(fsm.PutTemplate{Scope: dev, Template: &model.PlanTemplate{Key: "standard", Default: true, Plan: guardPlan()}})
		_, err := w.tryApplyGuarded(fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{ownedFlagCommand(t, "f", "team")}},
			&model.GuardOptions{For: 60_000})
		require.NoError(t, err)
		env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
		w.mustApply(fsm.TransitionChange{
			Scope: dev, ID: env.Changes()[0].ID, Action: fsm.ChangeActionSchedule, At: time.Now().Add(10 * time.Minute).UnixMilli(),
		})
		w.setMetricProvider(constantProvider(0.5))
		w.advanceTime(6 * time.Minute)
		require.Zero(t, w.queryCount())
		w.advanceTime(4*time.Minute + 20*time.Second)
		require.Equal(t, model.GuardRunning, w.guards()[0].Status, "the write has time to improve the metric")
		w.holdRatio(0)
		assert.Equal(t, model.GuardPassed, w.guards()[0].Status)
	})
}

func TestGuard_DoesNotPassUnderLateKill(t *testing.T) {
	withController(t, func(w *world) {
		w.guardAllWritesForOneMinute()
		w.createFlagServingOff("f")
		w.advanceTime(50 * time.Second)
		w.mustApply(fsm.Kill{Scope: dev, Key: "f"})
		w.advanceTime(time.Minute)
		assert.Equal(t, model.GuardInconclusive, w.guards()[0].Status)
		assert.Contains(t, w.guards()[0].Reason, "flag f was killed")
	})
}

func TestGuard_DoesNotPassFlappingMetric(t *testing.T) {
	withController(t, func(w *world) {
		w.guardAllWritesForOneMinute()
		w.holdRatio(0.06)
		w.writeTimeout("1ms", "", 0.06)
		w.advanceTime(50 * time.Second)
		w.holdRatio(0)
		assert.Equal(t, model.GuardInconclusive, w.guards()[0].Status)
	})
}

func TestGuard_DoesNotRememberWriteJustAfterMitigation(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("unrelated")
		w.guardAllWritesForOneMinute()
		plan := guardPlan()
		plan.Analysis.Background.Metrics[0].Prometheus.Query = "rate(errors[1m])"
		w.mustApply(fsm.PutTemplate{Scope: dev, Template: &model.PlanTemplate{Key: "standard", Default: true, Plan: plan}})
		w.writeTimeout("30s", "", 0)
		w.holdRatio(0)
		w.holdRatio(0.4)
		w.mustApply(fsm.Kill{Scope: dev, Key: "unrelated"})

		for attempt := range 2 { // the second follows the revert of the first
			w.writeTimeout("20s", "", 0.2)
			for w.guards()[0].Status == model.GuardRunning {
				w.advanceTime(time.Second)
			}
			require.Equal(t, model.GuardReverted, w.guards()[0].Status, "a mitigation may have ended the failure before attempt %d",
				attempt)
			assert.Contains(t, w.guards()[0].Reason, "if it has continued, repeat the write")
		}

		w.holdRatio(0.4)
		w.writeTimeout("20s", "", 0.2)
		w.advanceTime(time.Minute)
		assert.Equal(t, model.GuardInconclusive, w.guards()[0].Status, "the partial repair stays")
	})
}

func TestGuard_NamesFailedQueriesWhenItPasses(t *testing.T) {
	withController(t, func(w *world) {
		w.guardAllWritesForOneMinute("webhook:unread")
		w.holdRatio(0)
		w.writeTimeout("1ms", "", 0)
		w.setMetricProvider(func(rollout.Query) (rollout.Response, error) { return rollout.Response{}, errors.New("bad query") })
		w.advanceTime(12 * time.Second)
		w.holdRatio(0)
		g := w.guards()[0]
		require.Equal(t, model.GuardPassed, g.Status)
		for _, text := range []string{g.Reason, sentence.Guard(g)} {
			assert.Regexp(t, `but \d+ of \d+ queries of errors failed`, text)
			assert.NotContains(t, text, "stayed healthy")
		}
	})
}
