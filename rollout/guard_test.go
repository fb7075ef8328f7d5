package rollout_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

func guardPlan(notify ...string) *model.Plan {
	metric := model.Metric{Name: "errors", Scope: model.ScopeGlobal, Interval: 5000, FailureCondition: "result[0] > 0.05",
		Prometheus: &model.Prometheus{Address: "http://p", Query: "errors{env='{{args.environment}}',job='{{args.job}}'}"}}
	return &model.Plan{Steps: []model.Step{{SetWeight: new(model.All)}, {Hold: &model.Hold{For: 60_000}}}, Notify: notify,
		Analysis: model.Analysis{Args: map[string]string{"job": "shop"}, Background: &model.Background{Metrics: []model.Metric{metric}}}}
}

// guardAllWritesForOneMinute makes every later write in dev guarded for a minute.
func (w *world) guardAllWritesForOneMinute(notify ...string) {
	w.mustApply(fsm.PutTemplate{Scope: dev, Template: &model.PlanTemplate{Key: "standard", Default: true, Plan: guardPlan(notify...)}})
	w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(model.Duration(60_000))}})
}

// guards returns the guards of dev, newest first.
func (w *world) guards() []*model.Guard {
	env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
	return env.Guards()
}

// The worst case is a sample that fails just after a query, while other guards delay the commits of measurements.
func TestGuard_RevertsWithinIntervalPlusOneSecond(t *testing.T) {
	for offset := time.Duration(0); offset < 5*time.Second; offset += 370 * time.Millisecond {
		withController(t, func(w *world) {
			w.providerDelay = 400 * time.Millisecond
			w.guardAllWritesForOneMinute()
			for i := range 4 {
				w.createFlagServingOff(fmt.Sprint("f", i))
				w.advanceTime(300 * time.Millisecond)
			}
			w.advanceTime(20*time.Second + offset)
			w.setMetricProvider(constantProvider(0.5))
			w.advanceTime(5*time.Second + 100*time.Millisecond)
			for _, g := range w.guards() {
				require.Equal(t, model.GuardReverted, g.Status, "guard %s, offset %s", g.ID, offset)
			}
		})
	}
}

func TestGuard_RevertsOnceWhereverLeaderFails(t *testing.T) {
	for entry := 1; entry <= 4; entry++ {
		for _, committed := range []bool{false, true} {
			withController(t, func(w *world) {
				w.guardAllWritesForOneMinute()
				w.failLeaderAtEntry(entry, committed)
				w.createFlagServingOff("f")
				w.advanceTime(7 * time.Second)
				w.setMetricProvider(constantProvider(0.5))
				w.advanceTime(2 * time.Minute)
				var verbs []string
				for _, row := range w.store.State().Audit(2, 100) {
					verbs = append(verbs, row.Verb+" "+row.Target)
				}
				guard := "guard/" + w.guards()[0].ID
				require.Equal(t, []string{"flag.put flag/f", "guard.start " + guard, "guard.revert " + guard, "guard.revert flag/f"}, verbs,
					"entry %d", entry)
				term, _ := w.Leading()
				require.EqualValues(t, 2, term, "the leader failed")
			})
		}
	}
}

func TestGuard_EndsOnTimeAndNotifiesOnce(t *testing.T) {
	for want, provider := range map[string]func(rollout.Query) (rollout.Response, error){
		"guard.passed":   constantProvider(0),
		"guard.no-data":  constantProvider(),
		"guard.reverted": constantProvider(0.5),
	} {
		withSubscriber(t, func(w *world, c *subscriber) {
			c.subscribeTo(func(e *rollout.Event) bool { return model.MatchKey("guard.*", e.Type) })
			for _, notify := range [][]string{nil, {"webhook:news"}} { // the template may name a receiver that also subscribes
				w.setMetricProvider(constantProvider(0))
				w.guardAllWritesForOneMinute(notify...)
				w.advanceTime(6 * time.Second)
				w.setMetricProvider(provider)
				w.createFlagServingOff(fmt.Sprint("f", len(notify)))
				w.advanceTime(time.Minute + 100*time.Millisecond)
				g := w.guards()[0]
				require.NotEqual(t, model.GuardRunning, g.Status)
				require.Equal(t, "errors{env='dev',job='shop'}", g.Metrics[0].State.Query)
				w.advanceTime(5 * time.Second)
			}
			kinds, _ := c.receivedKindsAndDuplicates()
			require.Equal(t, []string{"guard.started", want, "guard.started", want}, kinds)
			w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(model.Duration(0))}})
			w.advanceTime(time.Second)
			queries := w.queryCount()
			w.advanceTime(time.Hour)
			require.Equal(t, queries, w.queryCount(), "an ended guard is not measured")
		})
	}
}

func TestProbeGuard_ReportsUnhealthyMetrics(t *testing.T) {
	withController(t, func(w *world) {
		g, problems := model.NewGuard("standard", guardPlan(), 60_000, 0)
		require.Empty(t, problems)
		probe := func() string {
			warnings, err := w.controller.Sources.ProbeGuard(w.t.Context(), "dev", g)
			return fmt.Sprint(warnings, err)
		}
		assert.Equal(t, "[] <nil>", probe())
		w.setMetricProvider(constantProvider())
		assert.Contains(t, probe(), `[metric errors of template "standard" has no data`)
		w.setMetricProvider(constantProvider(0.5))
		assert.Contains(t, probe(), "already fails with [0.5]")
		w.setMetricProvider(func(rollout.Query) (rollout.Response, error) {
			return rollout.Response{}, errors.New("connection refused")
		})
		assert.Contains(t, probe(), "cannot be measured: connection refused")
		began := time.Now()
		w.providerDelay = time.Hour
		assert.Contains(t, probe(), "cannot be measured")
		assert.Equal(t, 5*time.Second, time.Since(began))
	})
}
