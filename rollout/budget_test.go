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

// ratios returns a provider that responds to each window's query with that window's error ratio.
func ratios(of map[string]float64) func(rollout.Query) (rollout.Response, error) {
	return func(q rollout.Query) (rollout.Response, error) {
		for window, ratio := range of {
			if strings.Contains(q.Text, "["+window+"]") {
				return rollout.Response{Value: []float64{ratio}}, nil
			}
		}
		return rollout.Response{Value: []float64{0}}, nil
	}
}

func (w *world) burn() model.Burn {
	env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
	_, burn, _ := env.Budget()
	return burn
}

const unwatched = "name: p\nflag: f\ntarget: {variant: \"on\"}\nsteps: [{setWeight: 10}, {hold: 30s}, {setWeight: 100}, {hold: 10h}]\nanalysis: none\n"

func (w *world) budget() {
	w.do(fsm.PutBudget{Scope: dev, Budget: &model.Budget{Objective: 0.999, Address: "http://p", Bad: "e[{{window}}]", Total: "t[{{window}}]"}})
}

// The leader freezes the environment when the budget is exhausted, and unfreezes it when the budget recovers.
func TestBudget_FreezesWhenExhausted(t *testing.T) {
	within(t, func(w *world) {
		w.flag("f")
		w.budget()
		w.after(10 * time.Second)
		require.Equal(t, model.BurnNone, w.burn().Tier)
		require.Contains(t, w.burn().Numbers, "0.0% of the budget of 30 days")
		w.provide(ratios(map[string]float64{"2592000s": 0.00102}))
		w.after(time.Minute)
		require.NotNil(t, frozenDev(w))
		require.Contains(t, frozenDev(w).Reason, "102.0% of the budget of 30 days for 99.9% spent")
		plan, err := rollout.ParsePlan([]byte(unwatched))
		require.NoError(t, err)
		_, err = w.try(fsm.StartRollout{Scope: dev, Plan: plan})
		require.ErrorContains(t, err, "error budget is spent")

		w.provide(func(rollout.Query) (rollout.Response, error) {
			return rollout.Response{}, errors.New("connection refused")
		})
		entries := w.entries()
		w.after(10 * time.Minute)
		require.NotNil(t, frozenDev(w), "without data nothing changes")
		require.Contains(t, w.burn().Failing, "connection refused")
		require.LessOrEqual(t, w.entries(), entries+1, "a failure is said once")

		w.provide(ratios(nil))
		w.after(time.Minute)
		require.Nil(t, frozenDev(w))
		require.Empty(t, w.burn().Failing)
	})
}

func (w *world) entries() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.log)
}

func frozenDev(w *world) *model.Frozen {
	env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
	return env.Frozen()
}

// A fast burn prevents rollouts from advancing, but their holds keep running.
func TestBudget_FastBurnBlocksRolloutWithHealthyMetrics(t *testing.T) {
	within(t, func(w *world) {
		w.flag("f")
		w.budget()
		w.after(50 * time.Second)
		id := w.start(strings.ReplaceAll(canary, "http://p", "http://q")) // the rollout's own metric is healthy
		w.after(5 * time.Second)
		burning := ratios(map[string]float64{"1h": 0.02, "5m": 0.02})
		w.provide(burning)
		w.after(3 * time.Minute)
		r := w.get(id)
		require.Equal(t, 1, r.Step, "it did not advance")
		require.Equal(t, model.PhaseHolding, r.Phase)
		require.Equal(t, model.BurnPage, w.burn().Tier)
		d := rollout.Decide(time.Now(), r, rollout.Gates{Burn: w.burn()})
		require.Equal(t, rolloutrule.Blocked, d.Rule)
		require.Equal(t, rollout.BudgetBurning, d.Conditions[0].Name)
		w.provide(ratios(nil))
		w.after(2 * time.Minute)
		require.Greater(t, w.get(id).Step, 1, "the hold was served meanwhile")
	})
}

// The progress deadline does not run while a budget burns, so it must not determine the wake time.
func TestDecide_WakesForMeasurementsDuringBurn(t *testing.T) {
	within(t, func(w *world) {
		w.flag("f")
		id := w.start("name: p\nflag: f\ntarget: {variant: \"on\"}\nsteps: [{setWeight: 10}, {analysis: {metrics: [" + fmt.Sprintf(once, 1000) + "]}}]\n")
		w.after(7 * time.Second)
		r := w.get(id)
		for name, burn := range map[string]model.Burn{"none": {}, "fast": {Tier: model.BurnPage}} {
			d := rollout.Decide(time.Now(), r, rollout.Gates{Burn: burn})
			require.Equal(t, rolloutrule.StepPending, d.Rule, name)
			require.WithinDuration(t, time.Now(), d.Wake, 5*time.Second, name)
		}
	})
}

// A burn that begins after a weight increase is attributed to a rollout that has no metrics.
func TestBudget_FastBurnRollsBackRolloutWithoutMetrics(t *testing.T) {
	within(t, func(w *world) {
		w.flag("f")
		w.budget()
		id := w.start(unwatched)
		w.after(5 * time.Second)
		w.provide(ratios(map[string]float64{"6h": 0.007, "30m": 0.007}))
		w.after(time.Minute)
		require.Equal(t, model.PhaseRolledBack, w.get(id).Phase)
		require.Contains(t, w.get(id).Cause, "error budget is burning since the last raise")
	})
	within(t, func(w *world) {
		w.flag("f")
		id := w.start(unwatched)
		w.after(7 * time.Hour) // the last weight increase is older than the window
		w.budget()
		w.provide(ratios(map[string]float64{"6h": 0.007, "30m": 0.007}))
		w.after(time.Minute)
		require.Equal(t, model.PhaseHolding, w.get(id).Phase)
	})
}

func TestBudget_NotSpentWithoutRequests(t *testing.T) {
	within(t, func(w *world) {
		w.provide(values(math.NaN()))
		w.budget()
		w.after(2 * time.Minute)
		require.Equal(t, model.BurnNone, w.burn().Tier)
		require.Equal(t, "no requests in 30 days", w.burn().Numbers)
		require.Nil(t, frozenDev(w))
	})
}

// Lost data or a renamed metric is no evidence that the budget has recovered.
func TestBudget_MissingSeriesKeepsFreeze(t *testing.T) {
	within(t, func(w *world) {
		w.provide(values(0.5))
		w.budget()
		w.after(2 * time.Minute)
		require.NotNil(t, frozenDev(w))
		w.provide(values())
		w.after(2 * time.Minute)
		require.NotNil(t, frozenDev(w))
		require.Contains(t, w.burn().Failing, "the total query finds no series in 30 days")
		w.provide(values(math.NaN()))
		w.after(2 * time.Minute)
		require.Nil(t, frozenDev(w), "nothing was asked for, so nothing failed")
	})
}
