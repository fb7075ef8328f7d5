package rollout_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

// writeEstablishedFlags creates flags under a default guard of two minutes, and lets them be healthy for longer than the window.
func (w *world) writeEstablishedFlags(keys ...string) {
	w.guardAllWritesWith(windowedGuardPlan())
	w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(model.Duration(120_000))}})
	for _, key := range keys {
		w.advanceTime(2 * time.Second)
		w.createFlagServingOff(key)
	}
	w.advanceTime(100 * time.Second)
}

func TestGuard_RevertsInTwoStages(t *testing.T) {
	lingering, failing := ratioByWindow(map[string]float64{"60s": 0.5}, 0), ratioByWindow(nil, 0.5)
	for name, c := range map[string]struct {
		afterRevert, afterWindow       sourceFunc
		staysAtFirst, stays, isCleared bool
	}{
		"the metric recovers":             {lingering, ratioByWindow(nil, 0), true, true, false},
		"the time since the revert fails": {failing, failing, false, false, true},
		"the whole window keeps failing":  {lingering, lingering, true, false, true},
		"there is no data":                {constantProvider(), constantProvider(), true, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.writeEstablishedFlags("oldest", "older")
				w.createFlagServingOff("newest")
				w.advanceTime(2 * time.Second)
				w.setMetricProvider(failing)
				w.advanceTime(8 * time.Second)
				require.False(t, w.servesFlag("newest"))
				assert.True(t, w.guards()[0].Blamed)
				w.setMetricProvider(c.afterRevert)
				w.electNewLeader()
				w.advanceTime(30 * time.Second) // past the end of the guards
				assert.Equal(t, []bool{c.staysAtFirst, c.staysAtFirst}, []bool{w.servesFlag("oldest"), w.servesFlag("older")})
				w.setMetricProvider(c.afterWindow)
				w.advanceTime(42 * time.Second)
				assert.Equal(t, []bool{c.staysAtFirst, c.stays}, []bool{w.servesFlag("oldest"), w.servesFlag("older")}, "one at a time")
				w.advanceTime(70 * time.Second)
				assert.Equal(t, []bool{c.stays, c.stays}, []bool{w.servesFlag("oldest"), w.servesFlag("older")})
				assert.Equal(t, c.isCleared, len(w.guards()[0].Definitions) == 0, "the first revert did not help")
				for _, g := range w.guards()[1:] {
					assert.Equal(t, c.stays, g.Status == model.GuardPassed, g.Reason)
					assert.Empty(t, g.Definitions, "it is not remembered as having failed")
					assert.Contains(t, g.Concurrent, "flag newest")
					assert.EqualValues(t, 120_000, g.Duration())
				}
			})
		})
	}
}

func TestGuard_RemembersEstablishedWriteOnlyIfNoOtherIsGuarded(t *testing.T) {
	for _, keys := range [][]string{{"newest"}, {"older", "newest"}} {
		withController(t, func(w *world) {
			w.writeEstablishedFlags(keys...)
			w.setMetricProvider(constantProvider(0.5))
			w.advanceTime(8 * time.Second)
			assert.False(t, w.servesFlag("newest"))
			assert.Equal(t, len(keys) == 1, w.guards()[0].Blamed)
		})
	}
}

func TestGuard_ReportsRevertToFailingDefinitionOnce(t *testing.T) {
	for before, wasFailing := range map[float64]bool{0: false, 0.09: true} {
		withSubscriber(t, func(w *world, c *subscriber) {
			w.guardAllWritesWith(windowedGuardPlan())
			w.setMetricProvider(constantProvider(before))
			w.advanceTime(3 * time.Minute)
			w.createFlagServingOff("f")
			w.holdRatio(0.5)
			require.False(t, w.servesFlag("f"))
			assert.Equal(t, wasFailing, c.newestNotification(t, "guard.reverted").FollowUp)
			if wasFailing {
				assert.Contains(t, c.newestNotification(t, "guard.revert-unverified").Summary, "`hoist flag restore f --revision ")
			}
		})
	}
}

func TestGuard_ReportsRelapseAfterHealthyWindow(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.guardAllWritesWith(windowedGuardPlan())
		w.holdRatio(0.09)
		w.setMetricProvider(constantProvider(0))
		w.createFlagServingOff("repair")
		w.advanceTime(30 * time.Second)
		w.setMetricProvider(constantProvider(0.6))
		w.advanceTime(8 * time.Second)
		assert.Contains(t, c.newestNotification(t, "guard.relapsed").Summary, "`hoist flag kill repair -e dev`")
	})
}

func TestGuard_RecheckBeginsWhenRevertIsDelivered(t *testing.T) {
	withController(t, func(w *world) {
		clients := &slowClients{world: w}
		w.whileStopped(func() { w.controller.Clients = clients })
		clients.applied.Store(1 << 40)
		w.writeEstablishedFlags("older", "newest")
		clients.applied.Store(w.store.State().Index())
		w.setMetricProvider(constantProvider(0.5))
		w.advanceTime(40 * time.Second)
		clients.applied.Store(1 << 40)
		w.holdRatio(0)
		assert.Equal(t, []bool{true, false}, []bool{w.servesFlag("older"), w.servesFlag("newest")})
	})
}

func TestGuard_RevertsAtOnceIfFirstStageCannot(t *testing.T) {
	withController(t, func(w *world) {
		w.writeEstablishedFlags("older")
		w.mustApply(putBooleanCommand(t, "newest", `,"enabled":true,"rules":[{"id":"all","then":{"variant":"on"}}]`))
		w.mustApply(fsm.Kill{Scope: dev, Key: "newest"}) // a revert deletes no killed flag
		w.setMetricProvider(constantProvider(0.5))
		w.advanceTime(8 * time.Second)
		require.Equal(t, model.GuardConflict, w.guards()[0].Status)
		assert.False(t, w.servesFlag("older"))
		assert.False(t, w.guards()[1].Blamed)
	})
}

func TestGuard_KeepsRepairWhoseWindowHasNotClearedYet(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.guardAllWritesWith(windowedGuardPlan())
		w.holdRatio(0.09)
		w.holdRatio(0.09)
		w.setMetricProvider(ratioByWindow(map[string]float64{"60s": 0.09}, 0))
		w.createFlagServingOff("repair")
		w.advanceTime(30 * time.Second)
		w.setMetricProvider(constantProvider(0.6))
		w.advanceTime(8 * time.Second)
		assert.Contains(t, c.newestNotification(t, "guard.failed").Summary, "`hoist flag kill repair -e dev`")
		w.advanceTime(time.Minute)
		assert.True(t, w.servesFlag("repair"))
		assert.False(t, c.newestNotification(t, "guard.failed").FollowUp)
		assert.True(t, c.newestNotification(t, "guard.inconclusive").FollowUp)
	})
}

func TestGuard_ShortGuardUsesDataThatExists(t *testing.T) {
	for name, c := range map[string]struct {
		condition     string
		before, whole float64
		recent        []float64
		want          model.GuardStatus
	}{
		"a failure without recent data": {"result[0] > 0.05", 0, 0.5, nil, model.GuardReverted},
		"a success without recent data": {"result[0] > 0.05", 0, 0, nil, model.GuardPassed},
		"a diluted error ratio":         {"result[0] > 0.05", 0, 0.03, []float64{0.09}, model.GuardReverted},
		"a diluted success ratio":       {"result[0] < 0.95", 1, 0.97, []float64{0.91}, model.GuardReverted},
		"a steady count":                {"result[0] < 500", 900, 900, []float64{290}, model.GuardPassed},
		"a count that has collapsed":    {"result[0] < 500", 900, 610, []float64{10}, model.GuardReverted},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				plan := windowedGuardPlan()
				plan.Analysis.Background.Metrics[0].FailureCondition = c.condition
				w.guardAllWritesWith(plan)
				w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(model.Duration(20_000))}})
				w.holdRatio(c.before)
				w.setMetricProvider(func(q rollout.Query) (rollout.Response, error) {
					if q.Text == "rate(errors[60s])" {
						return rollout.Response{Value: []float64{c.whole}}, nil
					}
					return rollout.Response{Value: c.recent}, nil
				})
				w.createFlagServingOff("f")
				w.advanceTime(25 * time.Second)
				assert.Equal(t, c.want, w.guards()[0].Status, w.guards()[0].Reason)
			})
		})
	}
}

// The errors of the first write reach the metric only after the second one.
func TestGuard_QuickRepairWaitsForItsOwnData(t *testing.T) {
	for ratio, want := range map[float64]model.GuardStatus{0: model.GuardRunning, 0.5: model.GuardReverted} {
		withController(t, func(w *world) {
			w.guardAllWritesWith(windowedGuardPlan())
			w.mustApply(fsm.EndGuard{Scope: dev, ID: w.writeTimeout("1ms", "", 0).ID, Cancel: true})
			w.writeTimeout("30s", "", 0)
			w.setMetricProvider(ratioByWindow(map[string]float64{"60s": 0.5}, math.NaN()))
			w.advanceTime(20 * time.Second)
			require.Equal(t, model.GuardRunning, w.guards()[0].Status)
			w.setMetricProvider(ratioByWindow(map[string]float64{"60s": 0.5}, ratio))
			w.advanceTime(6 * time.Second)
			assert.Equal(t, want, w.guards()[0].Status)
		})
	}
}
