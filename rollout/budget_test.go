package rollout_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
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

func TestMeasureBudget_Results(t *testing.T) {
	const period, coverage, day = "[2592000s]", "min_over_time", 86400.0
	down := errors.New("connection refused")
	partial := func(ratio float64) rollout.Response {
		return rollout.Response{Value: ratio, Partial: "a store is down"}
	}
	for name, c := range map[string]struct {
		total            string
		responses        map[string]any // by a part of the query; other ratios are 0, and data covers the period
		tier             model.BurnTier
		long             time.Duration
		numbers, failing string // regular expressions
	}{
		"healthy": {numbers: `^0.0% of the budget of 30 days for 99% spent; burn rates 1h/5m`},
		"fast burn": {
			responses: map[string]any{"[1h]": 0.15, "[5m]": 0.15}, tier: model.BurnPage, long: time.Hour,
		},
		"slow burn": {
			responses: map[string]any{"[1d]": 0.04, "[2h]": 0.04}, tier: model.BurnTicket, long: 24 * time.Hour,
		},
		"a burn that has ended":                  {responses: map[string]any{"[1h]": 0.15}},
		"exhausted":                              {responses: map[string]any{period: 0.02}, tier: model.BurnExhausted, numbers: "spent$"},
		"no requests":                            {responses: map[string]any{period: math.NaN()}, numbers: "^no requests in 30 days$"},
		"the period fails":                       {responses: map[string]any{period: down}, failing: "connection refused"},
		"a long window fails":                    {responses: map[string]any{"[1h]": down}, failing: "connection refused"},
		"a short window fails":                   {responses: map[string]any{"[5m]": down}, failing: "connection refused"},
		"a partial response cannot show health":  {responses: map[string]any{period: partial(0)}, failing: "partial: a store is down"},
		"a partial response can show exhaustion": {responses: map[string]any{period: partial(0.02)}, tier: model.BurnExhausted},
		"the data is younger than the period":    {responses: map[string]any{coverage: 6 * day}, numbers: "counted over about 7 days"},
		"the data is younger than a day":         {responses: map[string]any{coverage: nil}, numbers: "counted over about 1 day:"},
		"the age of the data is unknown": {
			responses: map[string]any{coverage: down}, numbers: `period with data is unknown: connection refused`,
		},
		"a constant total has no age": {total: "100", responses: map[string]any{coverage: down}, numbers: "spent; burn rates"},
	} {
		t.Run(name, func(t *testing.T) {
			source := sourceFunc(func(q rollout.Query) (rollout.Response, error) {
				part, value := "", any(0.0)
				if strings.Contains(q.Text, coverage) {
					part, value = coverage, 29*day
				}
				for text, response := range c.responses {
					if text == part || part == "" && strings.Contains(q.Text, text) {
						value = response
					}
				}
				return cohortSource(value, value)(q)
			})
			burn := rollout.Sources{Prometheus: source}.MeasureBudget(t.Context(), "dev",
				&model.Budget{Objective: 0.99, Address: "http://p", Bad: "e[{{window}}]", Total: cmp.Or(c.total, "t[{{window}}]")})
			assert.Equal(t, []any{c.tier, c.long}, []any{burn.Tier, burn.Long.Of()})
			assert.Regexp(t, c.numbers, burn.Numbers)
			assert.Regexp(t, cmp.Or(c.failing, "^$"), burn.Failing)
		})
	}
}

func TestBudget_MeasuresNewDefinitionAtOnce(t *testing.T) {
	withController(t, func(w *world) {
		w.setMetricProvider(errorRatioProvider(map[string]float64{"2592000s": 0.0005}))
		w.putErrorBudget()
		w.advanceTime(time.Second)
		require.Equal(t, model.BurnNone, w.budgetBurn().Tier)
		w.mustApply(fsm.PutBudget{
			Scope: dev, Budget: &model.Budget{Objective: 0.9999, Address: "http://p", Bad: "e[{{window}}]", Total: "t[{{window}}]"},
		})
		w.advanceTime(time.Second)
		require.Equal(t, model.BurnExhausted, w.budgetBurn().Tier)
	})
}

// countingSource counts the queries that have begun, and responds to none.
type countingSource struct{ begun atomic.Int32 }

func (s *countingSource) Query(ctx context.Context, _ rollout.Query) (rollout.Response, error) {
	s.begun.Add(1)
	<-ctx.Done()
	return rollout.Response{}, ctx.Err()
}

func TestBudget_SlowMeasurementsDoNotOverlap(t *testing.T) {
	withController(t, func(w *world) {
		source := &countingSource{}
		w.whileStopped(func() { w.controller.Sources.Prometheus = source })
		w.mustApply(fsm.PutBudget{Scope: dev, Budget: &model.Budget{
			Objective: 0.999, Interval: 10_000, Address: "http://p", Bad: "e[{{window}}]", Total: "t[{{window}}]",
		}})
		w.advanceTime(25 * time.Second)
		require.EqualValues(t, 1, source.begun.Load())
	})
}

func TestBudget_UnchangedTierWritesNothing(t *testing.T) {
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		w.putErrorBudget()
		w.advanceTime(3 * time.Minute)
		assert.Len(t, proposedCommands[fsm.BudgetMeasured](w), 1)
	})
}
