package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

const countedMetricFormat = `{name: m, count: %d, interval: 5s, failureCondition: "result[0] > 0.5", prometheus: {address: "http://p", query: "{{args.cohort}}"}}`

// Promote ends a long hold and a running analysis. A full promote completes an aborted rollout without creating runs that were never due.
func TestPromote_SkipsPlannedSteps(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		step := "analysis: {metrics: [" + fmt.Sprintf(countedMetricFormat, 1000) + "]}"
		id := w.startRollout("name: p\nflag: f\ntarget: {variant: \"on\"}\nsteps: [{setWeight: 10}, {hold: 24h}, {" +
			step + "}, {hold: {}}, {" + step + "}]\n" +
			"analysis: {background: {startingStep: 4, metrics: [" + fmt.Sprintf(countedMetricFormat, 1) + "]}}\n")
		w.advanceTime(time.Second)
		require.Equal(t, 1, w.rollout(id).Step)
		w.transitionRollout(id, model.RolloutActionPromote)
		w.advanceTime(time.Second)
		require.Equal(t, 2, w.rollout(id).Step)
		require.Equal(t, model.RunRunning, w.rollout(id).Runs[0].Phase)
		w.transitionRollout(id, model.RolloutActionPromote)
		w.advanceTime(time.Second)
		r := w.rollout(id)
		require.Equal(t, model.ReasonHold, r.Reason)
		require.Equal(t, model.RunOverridden, r.Runs[0].Phase)
		require.Equal(t, "ann", r.Runs[0].By.ID)
		w.transitionRollout(id, model.RolloutActionAbort)
		require.Equal(t, model.PhaseAborted, w.rollout(id).Phase)
		_, err := w.tryApply(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionPromote})
		require.ErrorContains(t, err, "retry")
		w.transitionRollout(id, model.RolloutActionPromoteFull)
		w.advanceTime(time.Minute)
		r = w.rollout(id)
		require.Equal(t, model.PhaseCompleted, r.Phase)
		require.Equal(t, 1, r.RunCount, "one run ever")
		last := r.History()[len(r.History())-1]
		require.True(t, last.Override)
		audit := w.store.State().Audit(0, 1<<20)
		require.Equal(t, "rollout.promote-full.override", audit[len(audit)-2].Verb, "the row names it; the completion is in the same entry")
	})
}

// The background analysis starts at its step, and continues while the rollout waits for an operator.
func TestBackgroundAnalysis_StartsAtItsStep(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		plan := "name: p\nflag: f\ntarget: {variant: \"on\"}\nsteps: [{setWeight: 10}, {hold: 20s}, {setWeight: 50}, {hold: {}}]\n" +
			`analysis: {background: {startingStep: 3, metrics: [{name: m, interval: 5s, failureCondition: "result[0] > 0.5", prometheus: {address: "http://p", query: "{{args.cohort}}"}}]}}` +
			"\n"
		id := w.startRollout(plan)
		w.advanceTime(19 * time.Second)
		require.Empty(t, w.rollout(id).Runs)
		require.Zero(t, w.queryCount())
		w.advanceTime(30 * time.Second)
		r := w.rollout(id)
		require.Equal(t, model.ReasonHold, r.Reason)
		require.Len(t, r.Runs, 1)
		require.Equal(t, model.RunRunning, r.Runs[0].Phase)
		require.GreaterOrEqual(t, r.Runs[0].Metrics[0].Successful, 5)
		w.advanceTime(time.Hour)
		require.Equal(t, model.ReasonHold, w.rollout(id).Reason, "success never ends an indefinite hold")
		w.transitionRollout(id, model.RolloutActionPromote)
		require.Equal(t, model.PhaseCompleted, w.rollout(id).Phase)
		require.Equal(t, model.RunSuccessful, w.rollout(id).Runs[0].Phase)
	})
	withController(t, func(w *world) { // promoted before the first measurement
		w.createFlagServingOff("f")
		w.setMetricProvider(func(rollout.Query) (rollout.Response, error) { return rollout.Response{}, errors.New("down") })
		id := w.startRollout("name: p\nflag: f\ntarget: {variant: \"on\"}\nsteps: [{setWeight: 10}, {hold: {}}]\n" +
			"analysis: {background: {metrics: [" + fmt.Sprintf(countedMetricFormat, 3) + "]}}\n")
		w.advanceTime(2 * time.Second)
		w.transitionRollout(id, model.RolloutActionPromote)
		require.Equal(t, model.RunCancelled, w.rollout(id).Runs[0].Phase, "nothing unmeasured is called successful")
	})
}

// The plan serves a ring of users, runs an analysis of three measurements, and then serves all users.
func TestRing_IsMeasuredThenCompletes(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		segment, err := evaluator.DecodeSegment(
			[]byte(`{"key":"testers","rules":[{"if":[{"attribute":"agent","operator":"in","values":["tester"]}]}]}`))
		require.NoError(t, err)
		w.mustApply(fsm.PutSegment{Scope: dev, Segment: segment})
		id := w.startRollout("name: p\nflag: f\ntarget: {variant: \"on\"}\nstrategy: rings\nrings: [{name: inner, segments: [testers]}]\n" +
			"steps: [{setRing: inner}, {analysis: {metrics: [" + fmt.Sprintf(countedMetricFormat, 3) + "]}}]\n")
		share := func(agent string) (on int) {
			live, _ := w.store.Live(dev.Tenant, dev.Environment)
			for i := range 1000 {
				if live.Snapshot().Evaluate("f", &evaluator.Context{TargetingKey: fmt.Sprint("u", i),
					Attributes: []evaluator.Attribute{{Name: "agent", Value: evaluator.String(agent)}}}).Variant == "on" {
					on++
				}
			}
			return on
		}
		w.advanceTime(time.Second)
		require.Equal(t, 1000, share("tester"))
		require.Zero(t, share("browser"))
		w.advanceTime(time.Minute)
		r := w.rollout(id)
		require.Equal(t, model.PhaseCompleted, r.Phase)
		require.Equal(t, 3, r.Runs[0].Metrics[0].Count)
		require.Equal(t, 1000, share("browser"))
	})
}

// Each provider fault counts as an error or as no data, as documented, and never advances the rollout.
func TestController_ProviderFaultsNeverAdvance(t *testing.T) {
	response := func(v any) func(rollout.Query) (rollout.Response, error) {
		return func(rollout.Query) (rollout.Response, error) { return rollout.Response{Value: v}, nil }
	}
	fault := func(text string) func(rollout.Query) (rollout.Response, error) {
		return func(rollout.Query) (rollout.Response, error) { return rollout.Response{}, errors.New(text) }
	}
	for name, c := range map[string]struct {
		response func(rollout.Query) (rollout.Response, error)
		delay    time.Duration
		phase    model.Phase
		reason   model.Reason
	}{
		"down":                      {fault("connection refused"), 0, model.PhaseRolledBack, ""},
		"500s":                      {fault("it answers 500"), 0, model.PhaseRolledBack, ""},
		"a redirect":                {fault("it redirects"), 0, model.PhaseRolledBack, ""},
		"garbage":                   {fault("the answer is no JSON"), 0, model.PhaseRolledBack, ""},
		"a value of another kind":   {response(map[string]any{"a": 1.0}), 0, model.PhaseRolledBack, ""},
		"slower than its timeout":   {constantProvider(0), 40 * time.Second, model.PhaseRolledBack, ""},
		"NaN":                       {constantProvider(math.NaN()), 0, model.PhasePaused, model.ReasonNoData},
		"an empty vector":           {response([]float64{}), 0, model.PhasePaused, model.ReasonNoData},
		"nothing":                   {response(nil), 0, model.PhasePaused, model.ReasonNoData},
		"slow, but within the time": {constantProvider(0), 10 * time.Second, model.PhaseCompleted, ""},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.createFlagServingOff("f")
				w.mu.Lock()
				w.provider, w.providerDelay = c.response, c.delay
				w.mu.Unlock()
				id := w.startRollout(canaryPlan)
				w.advanceTime(6 * time.Minute)
				r := w.rollout(id)
				require.Equal(t, c.phase, r.Phase, "%+v", r.Runs[0].Metrics[0].Newest())
				require.Equal(t, c.reason, r.Reason)
				if c.phase == model.PhaseCompleted {
					return
				}
				for _, e := range r.History() {
					require.LessOrEqual(t, e.Weight, model.Percent(10_000), "it never advances")
				}
			})
		})
	}
}

func (w *world) simulateProviderDelay(ctx context.Context) error {
	w.mu.Lock()
	delay := w.providerDelay
	w.mu.Unlock()
	if delay == 0 {
		return nil
	}
	select {
	case <-time.After(delay):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
