package rollout_test

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/rolloutrule"
	"github.com/hoistflags/hoist/rollout"
)

// errorRatioProvider returns a provider that responds to each window's query with that window's error ratio.
func errorRatioProvider(of map[string]float64) func(rollout.Query) (rollout.Response, error) {
	return func(q rollout.Query) (rollout.Response, error) {
		for window, ratio := range of {
			if strings.Contains(q.Text, "["+window+"]") {
				return rollout.Response{Value: []float64{ratio}}, nil
			}
		}
		return rollout.Response{Value: []float64{0}}, nil
	}
}

func (w *world) budgetBurn() model.Burn {
	env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
	_, burn, _ := env.Budget()
	return burn
}

const planWithoutMetrics = "name: p\nflag: f\ntarget: {variant: \"on\"}\nsteps: [{setWeight: 10}, {hold: 30s}, {setWeight: 100}, {hold: 10h}]\nanalysis: none\n"

func (w *world) putErrorBudget() {
	w.mustApply(fsm.PutBudget{
		Scope: dev, Budget: &model.Budget{Objective: 0.999, Address: "http://p", Bad: "e[{{window}}]", Total: "t[{{window}}]"},
	})
}

// The leader freezes the environment when the budget is exhausted, and unfreezes it when the budget recovers.
func TestBudget_FreezesWhenExhausted(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.putErrorBudget()
		w.advanceTime(10 * time.Second)
		require.Equal(t, model.BurnNone, w.budgetBurn().Tier)
		require.Contains(t, w.budgetBurn().Numbers, "0.0% of the budget of 30 days")
		w.setMetricProvider(errorRatioProvider(map[string]float64{"2592000s": 0.00102}))
		w.advanceTime(time.Minute)
		require.NotNil(t, devFreeze(w))
		require.Contains(t, devFreeze(w).Reason, "102.0% of the budget of 30 days for 99.9% spent")
		plan, err := rollout.ParsePlan([]byte(planWithoutMetrics))
		require.NoError(t, err)
		_, err = w.tryApply(fsm.StartRollout{Scope: dev, Plan: plan})
		require.ErrorContains(t, err, "error budget is spent")

		w.setMetricProvider(func(rollout.Query) (rollout.Response, error) {
			return rollout.Response{}, errors.New("connection refused")
		})
		entries := w.logLength()
		w.advanceTime(10 * time.Minute)
		require.NotNil(t, devFreeze(w), "without data nothing changes")
		require.Contains(t, w.budgetBurn().Failing, "connection refused")
		require.LessOrEqual(t, w.logLength(), entries+1, "a failure is said once")

		w.setMetricProvider(errorRatioProvider(nil))
		w.advanceTime(time.Minute)
		require.Nil(t, devFreeze(w))
		require.Empty(t, w.budgetBurn().Failing)
	})
}

func (w *world) logLength() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.log)
}

func devFreeze(w *world) *model.Frozen {
	env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
	return env.Frozen()
}

// A fast burn prevents rollouts from advancing, but their holds keep running.
func TestBudget_FastBurnBlocksRolloutWithHealthyMetrics(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.putErrorBudget()
		w.advanceTime(50 * time.Second)
		id := w.startRollout(strings.ReplaceAll(canaryPlan, "http://p", "http://q")) // the rollout's own metric is healthy
		w.advanceTime(5 * time.Second)
		burning := errorRatioProvider(map[string]float64{"1h": 0.02, "5m": 0.02})
		w.setMetricProvider(burning)
		w.advanceTime(3 * time.Minute)
		r := w.rollout(id)
		require.Equal(t, 1, r.Step, "it did not advance")
		require.Equal(t, model.PhaseHolding, r.Phase)
		require.Equal(t, model.BurnPage, w.budgetBurn().Tier)
		d := rollout.Decide(time.Now(), r, rollout.Gates{Burn: w.budgetBurn()})
		require.Equal(t, rolloutrule.Blocked, d.Rule)
		require.Equal(t, rollout.BudgetBurning, d.Conditions[0].Name)
		w.setMetricProvider(errorRatioProvider(nil))
		w.advanceTime(2 * time.Minute)
		require.Greater(t, w.rollout(id).Step, 1, "the hold was served meanwhile")
	})
}

// The progress deadline does not run while a budget burns, so it must not determine the wake time.
func TestDecide_WakesForMeasurementsDuringBurn(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		id := w.startRollout("name: p\nflag: f\ntarget: {variant: \"on\"}\nsteps: [{setWeight: 10}, {analysis: {metrics: [" +
			fmt.Sprintf(countedMetricFormat, 1000) + "]}}]\n")
		w.advanceTime(7 * time.Second)
		r := w.rollout(id)
		for name, burn := range map[string]model.Burn{"none": {}, "fast": {Tier: model.BurnPage}} {
			d := rollout.Decide(time.Now(), r, rollout.Gates{Burn: burn})
			require.Equal(t, rolloutrule.StepPending, d.Rule, name)
			require.WithinDuration(t, time.Now(), d.Wake, 5*time.Second, name)
		}
	})
}

// A burn that begins after a weight increase is attributed to a rollout that has no metrics.
func TestBudget_FastBurnRollsBackRolloutWithoutMetrics(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.putErrorBudget()
		id := w.startRollout(planWithoutMetrics)
		w.advanceTime(5 * time.Second)
		w.setMetricProvider(errorRatioProvider(map[string]float64{"6h": 0.007, "30m": 0.007}))
		w.advanceTime(time.Minute)
		require.Equal(t, model.PhaseRolledBack, w.rollout(id).Phase)
		require.Contains(t, w.rollout(id).Cause, "error budget is burning since the last raise")
	})
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		id := w.startRollout(planWithoutMetrics)
		w.advanceTime(7 * time.Hour) // the last weight increase is older than the window
		w.putErrorBudget()
		w.setMetricProvider(errorRatioProvider(map[string]float64{"6h": 0.007, "30m": 0.007}))
		w.advanceTime(time.Minute)
		require.Equal(t, model.PhaseHolding, w.rollout(id).Phase)
	})
}

func TestBudget_NotSpentWithoutRequests(t *testing.T) {
	withController(t, func(w *world) {
		w.setMetricProvider(constantProvider(math.NaN()))
		w.putErrorBudget()
		w.advanceTime(2 * time.Minute)
		require.Equal(t, model.BurnNone, w.budgetBurn().Tier)
		require.Equal(t, "no requests in 30 days", w.budgetBurn().Numbers)
		require.Nil(t, devFreeze(w))
	})
}

// Lost data or a renamed metric is no evidence that the budget has recovered.
func TestBudget_MissingSeriesKeepsFreeze(t *testing.T) {
	withController(t, func(w *world) {
		w.setMetricProvider(constantProvider(0.5))
		w.putErrorBudget()
		w.advanceTime(2 * time.Minute)
		require.NotNil(t, devFreeze(w))
		w.setMetricProvider(constantProvider())
		w.advanceTime(2 * time.Minute)
		require.NotNil(t, devFreeze(w))
		require.Contains(t, w.budgetBurn().Failing, "the total query finds no series in 30 days")
		w.setMetricProvider(constantProvider(math.NaN()))
		w.advanceTime(2 * time.Minute)
		require.Nil(t, devFreeze(w), "nothing was asked for, so nothing failed")
	})
}
