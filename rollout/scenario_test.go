package rollout_test

import (
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/rollout"
)

const canaryPlan = `
kind: RolloutPlan
name: p
flag: f
target: {variant: "on"}
steps:
  - setWeight: 10
  - hold: 60s
  - setWeight: 50
  - hold: 60s
  - setWeight: 100
  - hold: 60s
analysis:
  background:
    startingStep: 1
    metrics:
      - name: errors
        interval: 10s
        failureCondition: result[0] > 0.05
        successCondition: result[0] <= 0.02
        inconclusiveLimit: 1
        prometheus: {address: "http://p", query: 'e{c="{{args.cohort}}"}'}
`

// A healthy canary completes without an operator.
func TestController_CompletesHealthyCanary(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		id := w.startRollout(canaryPlan)
		w.advanceTime(4 * time.Minute)
		r := w.rollout(id)
		require.Equal(t, model.PhaseCompleted, r.Phase)
		require.Equal(t, []string{"step", "holding", "step", "holding", "step", "holding", "step", "completed"}, eventKinds(r))
		require.GreaterOrEqual(t, r.EndedAt-r.CreatedAt, (180 * time.Second).Milliseconds(), "no hold is cut short")
		require.Equal(t, model.RunSuccessful, r.Runs[0].Phase)
		require.Equal(t, 1, r.RunCount)
		require.Equal(t, "The last step is done.", sentence.Event(r, &r.History()[len(r.History())-2]))
	})
}

// A failing canary is rolled back automatically within one interval.
func TestController_RollsBackFailingCanary(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(func(q rollout.Query) (rollout.Response, error) {
			require.Equal(t, `e{c="on"}`, q.Text)
			return rollout.Response{Value: []float64{0.4}}, nil
		})
		id := w.startRollout(canaryPlan)
		w.advanceTime(15 * time.Second)
		r := w.rollout(id)
		require.Equal(t, model.PhaseRolledBack, r.Phase)
		require.Contains(t, r.Cause, "errors")
		require.Contains(t, r.Cause, "[0.4]")
		require.Contains(t, r.Cause, "result[0] > 0.05")
		last := r.History()[len(r.History())-1]
		require.Equal(t, rolloutrule.Failure, last.Rule)
		require.Equal(t, "[0.4]", last.Evidence[0].Last[0].Value)
		queries := w.queryCount()
		w.advanceTime(time.Hour)
		require.Equal(t, queries, w.queryCount(), "nothing is measured after the end")
		require.Equal(t, []string{"step", "holding", "rolled_back"}, eventKinds(w.rollout(id)))
	})
}

// A provider's response becomes part of the reason. The rollback must succeed for any content.
func TestController_RollsBackWithAnyProviderText(t *testing.T) {
	for _, message := range []string{"\x1b[31mred", "\u202eright to left", "\x00", "\xff", strings.Repeat("ü", 2000)} {
		withController(t, func(w *world) {
			w.createFlagServingOff("f")
			w.setMetricProvider(func(rollout.Query) (rollout.Response, error) {
				return rollout.Response{Value: []any{0.4, message}}, nil
			})
			id := w.startRollout(canaryPlan)
			w.advanceTime(15 * time.Second)
			require.Equal(t, model.PhaseRolledBack, w.rollout(id).Phase, "%q", message)
		})
	}
}

// Neither condition is true, so an operator must decide.
func TestController_PausesWhenInconclusive(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider(0.03))
		id := w.startRollout(canaryPlan)
		w.advanceTime(30 * time.Second)
		require.Equal(t, model.ReasonInconclusive, w.rollout(id).Reason)
		w.advanceTime(24 * time.Hour)
		require.Equal(t, model.PhasePaused, w.rollout(id).Phase)
		require.Equal(t, model.Percent(10_000), w.rollout(id).Weight)
		w.setMetricProvider(constantProvider(0))
		w.transitionRollout(id, model.RolloutActionResume)
		w.advanceTime(5 * time.Minute)
		require.Equal(t, model.PhaseCompleted, w.rollout(id).Phase)
	})
}

// Missing data pauses the rollout at its weight, and never counts as a success. The rollout resumes when data returns.
func TestController_PausesWithoutDataAndResumes(t *testing.T) {
	for name, nothing := range map[string][]float64{"an empty vector": {}, "NaN": {math.NaN()}} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.createFlagServingOff("f")
				w.setMetricProvider(constantProvider(nothing...))
				id := w.startRollout(canaryPlan)
				w.advanceTime(10 * time.Minute)
				r := w.rollout(id)
				require.Equal(t, model.ReasonNoData, r.Reason)
				require.False(t, r.NeedsHuman())
				require.Equal(t, model.Percent(10_000), r.Weight)
				require.Zero(t, r.Runs[0].Metrics[0].Successful)
				require.Equal(t, []string{"step", "holding", "paused"}, eventKinds(r), "one event, not one per measurement")
				w.setMetricProvider(constantProvider(0))
				w.advanceTime(5 * time.Minute)
				require.Equal(t, model.PhaseCompleted, w.rollout(id).Phase)
			})
		})
	}
}

func TestController_NoDataTimeoutNeedsOperator(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider())
		id := w.startRollout(canaryPlan)
		w.advanceTime(62 * time.Minute)
		require.Equal(t, model.ReasonNoDataTimeout, w.rollout(id).Reason)
		require.True(t, w.rollout(id).NeedsHuman())
	})
}

// A rollout never advances while its provider is down, and five consecutive errors roll it back.
func TestController_ProviderDownNeverAdvances(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(func(rollout.Query) (rollout.Response, error) {
			return rollout.Response{}, errors.New("connection refused")
		})
		id := w.startRollout(canaryPlan)
		w.advanceTime(35 * time.Second)
		d := rollout.Decide(time.Now(), w.rollout(id), rollout.Gates{})
		require.Equal(t, rollout.ProviderDown, d.Conditions[0].Name)
		w.advanceTime(30 * time.Second)
		r := w.rollout(id)
		require.Equal(t, model.PhaseRolledBack, r.Phase)
		require.Equal(t, model.RunError, r.Runs[0].Phase)
	})
}

// A rollout does not roll back to a stable variant that is also failing.
func TestController_PausesWhenBothCohortsFail(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider(0.9))
		id := w.startRollout(strings.Replace(canaryPlan, "inconclusiveLimit: 1", "guardStable: true", 1))
		w.advanceTime(20 * time.Second)
		require.Equal(t, model.ReasonStableUnhealthy, w.rollout(id).Reason)
		require.Equal(t, model.Percent(10_000), w.rollout(id).Weight)
	})
}

// Each inline analysis is a separate run.
func TestController_InlineAnalysisEndsItsStep(t *testing.T) {
	inline := `{analysis: {metrics: [{name: m, count: 2, interval: 10s, successCondition: 'result > 0', web: {url: "http://w/{{args.cohort}}"}}]}}`
	plan := "name: p\nflag: f\ntarget: {variant: \"on\"}\nsteps: [{setWeight: 10}, " +
		inline + ", {hold: {}}, " + inline + ", " + inline + "]\n"
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(func(rollout.Query) (rollout.Response, error) { return rollout.Response{Value: 1.0}, nil })
		id := w.startRollout(plan)
		w.advanceTime(time.Hour)
		require.Equal(t, model.ReasonHold, w.rollout(id).Reason, "no success ends an indefinite hold")
		require.Equal(t, 1, w.rollout(id).RunCount)
		w.transitionRollout(id, model.RolloutActionPromote)
		w.advanceTime(time.Hour)
		require.Equal(t, model.PhaseCompleted, w.rollout(id).Phase)
		require.Equal(t, 3, w.rollout(id).RunCount)
	})
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(func(rollout.Query) (rollout.Response, error) { return rollout.Response{Value: -1.0}, nil })
		id := w.startRollout(plan)
		w.advanceTime(time.Minute)
		require.Equal(t, model.PhaseRolledBack, w.rollout(id).Phase)
		require.Zero(t, w.rollout(id).Weight)
	})
}

// The deadline counts only the time in which the rollout is due to advance and cannot.
func TestProgressDeadline_CountsOnlyStuckTime(t *testing.T) {
	plan := func(on string) string {
		return strings.Replace(canaryPlan, "interval: 10s", "interval: 10s\n        initialDelay: 5m", 1) +
			"progressDeadline: 5s\nonDeadline: " + on + "\n"
	}
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		id := w.startRollout(canaryPlan + "progressDeadline: 5s\n")
		w.advanceTime(5 * time.Minute)
		require.Equal(t, model.PhaseCompleted, w.rollout(id).Phase)
		require.NotContains(t, eventKinds(w.rollout(id)), "stalled", "holds do not count")
	})
	phaseByAction := map[string]model.Phase{
		"none": model.PhaseHolding, "rollback": model.PhaseRolledBack, "pause": model.PhasePaused,
	}
	for on, want := range phaseByAction {
		withController(t, func(w *world) {
			w.createFlagServingOff("f")
			id := w.startRollout(plan(on))
			w.advanceTime(80 * time.Second)
			require.Equal(t, want, w.rollout(id).Phase, on)
			if on == "none" {
				require.True(t, w.rollout(id).Stalled)
				require.Equal(t, []string{"step", "holding", "stalled"}, eventKinds(w.rollout(id)))
			}
		})
	}
}

// A freeze stops the rollout and extends its hold by the duration of the freeze.
func TestController_FreezeExtendsHold(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		id := w.startRollout(canaryPlan)
		w.advanceTime(30 * time.Second)
		end := w.rollout(id).HoldEnd
		w.mustApply(fsm.Freeze{Scope: dev, Reason: "incident", For: model.Duration((7 * time.Minute).Milliseconds())})
		w.advanceTime(6 * time.Minute)
		require.Equal(t, model.Percent(10_000), w.rollout(id).Weight)
		require.Equal(t, rolloutrule.Blocked, rollout.Decide(time.Now(), w.rollout(id), rollout.Gates{Frozen: activeFreeze(w)}).Rule)
		w.advanceTime(61 * time.Second)
		require.Nil(t, activeFreeze(w), "the rollout ended without another write")
		require.Equal(t, end+(7*time.Minute).Milliseconds(), w.rollout(id).HoldEnd)
		w.advanceTime(5 * time.Minute)
		require.Equal(t, model.PhaseCompleted, w.rollout(id).Phase)
	})
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		id := w.startRollout(canaryPlan)
		w.advanceTime(30 * time.Second)
		w.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
		w.setMetricProvider(constantProvider(0.9))
		w.advanceTime(30 * time.Second)
		require.Equal(t, model.PhaseRolledBack, w.rollout(id).Phase, "a rollback goes through")
	})
}

func activeFreeze(w *world) *model.Frozen {
	env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
	return env.Frozen()
}

// The test covers the stages before and after a blue-green switch.
func TestController_BlueGreenGates(t *testing.T) {
	plan := `
name: p
flag: f
target: {variant: "on"}
strategy: blueGreen
blueGreen:
  preAnalysis: {metrics: [{name: pre, successCondition: 'result > 0', web: {url: "http://pre/{{args.cohort}}"}}]}
  autoPromote: 10m
  postAnalysis: {metrics: [{name: post, successCondition: 'result > 0', web: {url: "http://post/{{args.cohort}}"}}]}
  wayBack: 30m
`
	bad := func(host string) func(rollout.Query) (rollout.Response, error) {
		return func(q rollout.Query) (rollout.Response, error) {
			if strings.Contains(q.Address, host) {
				return rollout.Response{Value: -1.0}, nil
			}
			return rollout.Response{Value: 1.0}, nil
		}
	}
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(bad("//pre"))
		id := w.startRollout(plan)
		w.advanceTime(time.Minute)
		require.Equal(t, model.PhaseRolledBack, w.rollout(id).Phase)
		require.Equal(t, 1, w.rollout(id).RunCount)
		w.setMetricProvider(bad("//post"))
		w.transitionRollout(id, model.RolloutActionRetry)
		w.advanceTime(5 * time.Minute)
		require.Zero(t, w.rollout(id).Weight, "the clock of autoPromote began with the success of the analysis")
		w.advanceTime(5*time.Minute + 30*time.Second)
		require.Equal(t, model.PhaseRolledBack, w.rollout(id).Phase)
		w.setMetricProvider(bad("nobody"))
		w.transitionRollout(id, model.RolloutActionRetry)
		w.advanceTime(15 * time.Minute)
		require.Equal(t, model.All, w.rollout(id).Weight)
		require.Equal(t, model.PhaseHolding, w.rollout(id).Phase, "until wayBack an abort is the instant way back")
		w.advanceTime(30 * time.Minute)
		require.Equal(t, model.PhaseCompleted, w.rollout(id).Phase)
	})
}

// onFailure: pause keeps the weight and waits for an operator. Resuming restarts the measurements.
func TestController_PausesOnFailureIfConfigured(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider(0.9))
		id := w.startRollout(canaryPlan + "onFailure: pause\n")
		w.advanceTime(20 * time.Second)
		require.Equal(t, model.ReasonFailed, w.rollout(id).Reason)
		require.Equal(t, model.Percent(10_000), w.rollout(id).Weight)
		w.advanceTime(time.Hour)
		require.Equal(t, []string{"step", "holding", "paused"}, eventKinds(w.rollout(id)))
		w.setMetricProvider(constantProvider(0))
		w.transitionRollout(id, model.RolloutActionResume)
		w.advanceTime(5 * time.Minute)
		require.Equal(t, model.PhaseCompleted, w.rollout(id).Phase)
	})
}
