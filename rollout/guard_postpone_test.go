package rollout_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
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
		"a recovery":               {func(w *world) { w.setMetricProvider(constantProvider(0)) }, time.Minute, model.GuardPassed},
		"a recovery after the planned end": {func(w *world) {
			w.advanceTime(5 * time.Minute)
			w.setMetricProvider(constantProvider(0))
		}, 20 * time.Second, model.GuardPassed},
		"a relapse": {func(w *world) {
			w.setMetricProvider(constantProvider(0))
			w.advanceTime(20 * time.Second)
			w.setMetricProvider(constantProvider(0.5))
		}, time.Minute, model.GuardInconclusive},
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
