package rollout_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

const ruleServingOn = `,"enabled":true,"rules":[{"id":"all","then":{"variant":"on"}}]`

// failAfterUnguardedEdit creates a flag without a guard, changes it after a gap with a guard of one minute, and lets the metric fail.
func (w *world) failAfterUnguardedEdit(query string, gap time.Duration) {
	w.createFlagServingOff("f")
	plan := guardPlan("webhook:unread")
	plan.Analysis.Background.Metrics[0].Prometheus.Query = query
	w.guardAllWritesWith(plan)
	w.advanceTime(gap)
	w.mustApply(putBooleanCommand(w.t, "f", ruleServingOn))
	w.setMetricProvider(constantProvider(0.5))
	w.advanceTime(7 * time.Second)
}

func TestGuard_PostponesRevertOfPossibleRepair(t *testing.T) {
	for name, c := range map[string]struct {
		then   func(*world)
		within time.Duration
		want   model.GuardStatus
	}{
		"the metric keeps failing": {func(*world) {}, 6 * time.Minute, model.GuardReverted},
		"the data stops":           {func(w *world) { w.setMetricProvider(constantProvider()) }, 6 * time.Minute, model.GuardReverted},
		"a recovery":               {func(w *world) { w.setMetricProvider(constantProvider(0)) }, 6 * time.Minute, model.GuardPassed},
		"a recovery after the planned end": {func(w *world) {
			w.advanceTime(5 * time.Minute)
			w.setMetricProvider(constantProvider(0))
		}, time.Minute, model.GuardPassed},
		"a relapse": {func(w *world) {
			w.setMetricProvider(constantProvider(0))
			w.advanceTime(20 * time.Second)
			w.setMetricProvider(constantProvider(0.5))
		}, 6 * time.Minute, model.GuardInconclusive},
		"a recovery under a kill": {func(w *world) {
			w.mustApply(fsm.Kill{Scope: dev, Key: "f"})
			w.setMetricProvider(constantProvider(0))
		}, time.Minute, model.GuardInconclusive},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.failAfterUnguardedEdit("job:errors:ratio", 14*time.Second)
				alarms := w.notificationsOf("guard.failed")
				require.Len(t, alarms, 1)
				assert.Contains(t, alarms[0], `"needsHuman":true`)
				w.electNewLeader()
				c.then(w)
				w.advanceTime(c.within)
				assert.Equal(t, c.want, w.guards()[0].Status, w.guards()[0].Reason)
				assert.EqualValues(t, 60_000, w.guards()[0].Duration())
			})
		})
	}
}

func TestGuard_RevertsOwnFailureWithoutAlarm(t *testing.T) {
	for query, gap := range map[string]time.Duration{"job:errors:ratio": 2 * time.Minute, `errors{instance="a:80"}`: 14 * time.Second} {
		t.Run(query, func(t *testing.T) {
			withController(t, func(w *world) {
				w.failAfterUnguardedEdit(query, gap)
				assert.Equal(t, model.GuardReverted, w.guards()[0].Status)
				assert.Empty(t, w.notificationsOf("guard.failed"))
			})
		})
	}
}

func TestGuard_RemembersWriteWithdrawnDuringPostponement(t *testing.T) {
	for _, action := range []string{"kill", "restore"} {
		t.Run(action, func(t *testing.T) {
			withController(t, func(w *world) {
				w.failAfterUnguardedEdit("job:errors:ratio", 14*time.Second)
				w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(model.Duration(0))}})
				if action == "kill" {
					w.mustApply(fsm.Kill{Scope: dev, Key: "f"})
				} else {
					w.createFlagServingOff("f")
				}
				w.advanceTime(2 * time.Second)
				require.NotEqual(t, model.GuardRunning, w.guards()[0].Status)
				assert.Contains(t, w.guards()[0].Definitions, "flag/f")
				if action == "kill" {
					w.mustApply(fsm.Unkill{Scope: dev, Key: "f"})
					w.advanceTime(7 * time.Second)
					assert.Equal(t, model.GuardReverted, w.guards()[0].Status, "the unkill is guarded")
				}
			})
		})
	}
}

func TestGuard_SuspectsNoEditThatAnotherGuardFoundHealthy(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		plan := guardPlan()
		plan.Analysis.Background.Metrics[0].Prometheus.Query = "job:errors:ratio"
		w.guardAllWritesWith(plan)
		w.advanceTime(2 * time.Minute)
		w.mustApply(putBooleanCommand(t, "f", ruleServingOn))
		w.setMetricProvider(constantProvider(0.04))
		w.advanceTime(14 * time.Second)
		w.mustApply(putBooleanCommand(t, "f", ruleServingOn+`,"description":"again"`))
		w.setMetricProvider(constantProvider(0.07))
		w.advanceTime(7 * time.Second)
		require.Len(t, w.guards(), 2)
		assert.Empty(t, w.guards()[0].Metrics[0].EarlierEdit)
	})
}

// Short windows hold too few errors for the query, which then returns 0 although the incident continues.
func TestGuard_MinimumOfErrorsEndsNoIncident(t *testing.T) {
	steady := func(ratio float64) sourceFunc {
		return func(q rollout.Query) (rollout.Response, error) {
			var seconds int
			_, err := fmt.Sscanf(q.Text, "(errors[%ds]", &seconds)
			switch {
			case seconds < 10:
				return rollout.Response{Value: []float64{}}, err
			case seconds < 40:
				return rollout.Response{Value: []float64{0}}, err
			}
			return rollout.Response{Value: []float64{ratio}}, err
		}
	}
	for after, stays := range map[float64]bool{0.08: true, 0.21: true, 0.6: false} {
		t.Run(fmt.Sprint(after), func(t *testing.T) {
			withController(t, func(w *world) {
				plan := guardPlan()
				plan.Analysis.Background.Metrics[0].Prometheus.Query = "(errors[600s] >= 5 or vector(0)) / requests"
				w.guardAllWritesWith(plan)
				w.setMetricProvider(steady(0.21))
				w.advanceTime(2 * time.Minute)
				w.createFlagServingOff("f")
				w.setMetricProvider(steady(after))
				w.advanceTime(2 * time.Minute)
				assert.Equal(t, stays, w.servesFlag("f"), w.guards()[0].Reason)
				assert.Equal(t, stays, w.guards()[0].FailingAndLive())
				assert.False(t, w.guards()[0].Relapsed)
			})
		})
	}
}
