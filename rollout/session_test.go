package rollout_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

// hangingSource never responds to a query that contains "hangs", not even after its timeout. Other queries go to the world's provider.
type hangingSource struct {
	*world
	hanging atomic.Int32
	release chan struct{}
}

func (s *hangingSource) Query(ctx context.Context, q rollout.Query) (rollout.Response, error) {
	if !strings.Contains(q.Text, "hangs") {
		return s.world.Query(ctx, q)
	}
	s.hanging.Add(1)
	<-s.release
	return rollout.Response{}, context.Canceled
}

// useHangingSource installs a hangingSource. The caller must close its channel release before the test ends.
func (w *world) useHangingSource() *hangingSource {
	source := &hangingSource{world: w, release: make(chan struct{})}
	w.whileStopped(func() { w.controller.Sources.Prometheus = source })
	return source
}

func prometheusMetric(name, fields string) string {
	return fmt.Sprintf(
		`{name: %s, %s, failureCondition: "result[0] > 0.05", prometheus: {address: "http://p", query: "%[1]s{{args.cohort}}"}}`,
		name, fields)
}

func TestController_HangingDryRunDelaysNeitherOtherMetricsNorHold(t *testing.T) {
	withController(t, func(w *world) {
		source := w.useHangingSource()
		defer close(source.release)
		w.createFlagServingOff("f")
		id := w.startRollout(planHeaderForFlagF + "steps: [{setWeight: 10}, {hold: 1m}, {setWeight: 50}, {hold: 1h}]\n" +
			"analysis: {dryRun: [hangs], background: {metrics: [" + prometheusMetric("hangs", "interval: 5s") + ", " +
			prometheusMetric("once", "count: 1") + ", " + prometheusMetric("periodic", "interval: 25s") + "]}}")
		w.advanceTime(59 * time.Second)
		assert.EqualValues(t, 1, source.hanging.Load())
		assert.Equal(t, 1+3, w.queryCount(), "the single measurement, and three periodic ones")
		w.advanceTime(2 * time.Second)
		assert.EqualValues(t, 50_000, w.rollout(id).Weight)
	})
}

func TestController_KeepsFailureFromBeforeRaise(t *testing.T) {
	withController(t, func(w *world) {
		w.whileStopped(func() { w.providerDelay = 5 * time.Second })
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider(0.5))
		id := w.startRollout(canaryPlan)
		w.advanceTime(2 * time.Second)
		w.transitionRollout(id, model.RolloutActionPromote)
		w.advanceTime(4 * time.Second)
		assert.Equal(t, model.PhaseRolledBack, w.rollout(id).Phase)
	})
}

func TestController_CommitsMeasurementsOncePerSecondInEntriesThatFit(t *testing.T) {
	var metrics []string
	for i := range 8 {
		metrics = append(metrics, prometheusMetric(fmt.Sprint("m", i), "interval: 1m, guardStable: true"))
	}
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		response := rollout.Response{Value: []float64{0}, Raw: make([]byte, 8<<10)}
		w.setMetricProvider(cohortSource(response, response))
		var id string
		for i := range 5 {
			w.createFlagServingOff(fmt.Sprint("f", i))
			id = w.startRollout(fmt.Sprintf("{name: p, flag: f%d, target: {variant: \"on\"}, steps: [{setWeight: 10}, {hold: 1h}], "+
				"analysis: {background: {metrics: [%s]}}}", i, strings.Join(metrics, ", ")))
			w.advanceTime(100 * time.Millisecond)
		}
		assert.Zero(t, w.rollout(id).Runs[0].Metrics[7].Count)
		w.advanceTime(time.Second)
		assert.Equal(t, 1, w.rollout(id).Runs[0].Metrics[7].Count)
		w.requireEntriesFit()
	})
}

func TestController_OtherWritesDoNotHastenRetryOfTransition(t *testing.T) {
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		w.createFlagServingOff("f")
		w.failProposals(isCommand[fsm.TransitionRollout], &model.Error{Kind: model.KindOverloaded})
		w.startRollout(planWithoutMetrics)
		for range 5 {
			w.advanceTime(25 * time.Millisecond)
			w.wakeController()
		}
		assert.Len(t, proposedCommands[fsm.TransitionRollout](w), 1)
	})
}

func TestController_EndsFreezeWithOneProposal(t *testing.T) {
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		w.mustApply(fsm.Freeze{Scope: dev, Reason: "release", For: 10_000})
		w.advanceTime(9 * time.Second)
		assert.Empty(t, proposedCommands[fsm.Unfreeze](w))
		w.advanceTime(2 * time.Second)
		assert.Len(t, proposedCommands[fsm.Unfreeze](w), 1)
		assert.Nil(t, devFreeze(w.world))
	})
}
