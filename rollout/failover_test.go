package rollout_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

// The leader fails before and after each of the controller's log entries. The events must stay the same, with each weight set once, each
// measurement counted once, and one rollback.
func TestController_LeaderFailsAroundEveryEntry(t *testing.T) {
	for name, response := range map[string]float64{"healthy": 0, "poisoned": 0.4} {
		t.Run(name, func(t *testing.T) {
			var want []string
			entries := 0
			run := func(killAt int, post bool) {
				withController(t, func(w *world) {
					w.createFlagServingOff("f")
					w.setMetricProvider(constantProvider(response))
					w.failLeaderAtEntry(killAt, post)
					id := w.startRollout(canaryPlan)
					w.advanceTime(5 * time.Minute)
					r := w.rollout(id)
					if want == nil {
						want, entries = eventKinds(r), w.controllerEntries
					}
					at := fmt.Sprintf("killed at %d (after the entry: %v)", killAt, post)
					require.Equal(t, want, eventKinds(r), at)
					seqs := map[uint64]bool{}
					for _, e := range r.History() {
						require.False(t, seqs[e.Seq], at)
						seqs[e.Seq] = true
					}
					m := r.Runs[len(r.Runs)-1].Metrics[0]
					require.LessOrEqual(t, m.Count, 19, "%s: nothing is counted twice", at)
					for i := 1; i < len(m.Last); i++ {
						require.GreaterOrEqual(t, m.Last[i].At-m.Last[i-1].At, (10 * time.Second).Milliseconds(), at)
					}
					requireCompleteSeries(t, r.Series[0].Series, &m, at)
					replayed := fsm.NewStore()
					replayed.Apply(w.log)
					require.Equal(t, w.store.State().FullHash(), replayed.State().FullHash(), at)
				})
			}
			run(0, false)
			for n := 1; n <= entries; n++ {
				run(n, false)
				run(n, true)
			}
			t.Logf("%d entries of the controller, killed before and after each", entries)
		})
	}
}

// requireCompleteSeries checks that the chart of a metric has each of its measurements once, and each failure.
func requireCompleteSeries(t *testing.T, series model.Series, m *model.MetricState, scenario string) {
	t.Helper()
	require.Positive(t, m.Count, scenario)
	require.Len(t, series.Failures.Points, m.Failed, scenario)
	require.Len(t, series.Others.Points, m.Count-m.Failed, scenario)
}

// After an abort, no operation in flight may increase the exposure.
func TestAbort_ExposureNeverRises(t *testing.T) {
	for at := time.Second; at < 190*time.Second; at += 3700 * time.Millisecond {
		withController(t, func(w *world) {
			w.createFlagServingOff("f")
			id := w.startRollout(canaryPlan)
			w.advanceTime(at)
			if !w.rollout(id).Phase.Live() {
				return
			}
			w.transitionRollout(id, model.RolloutActionAbort)
			revision := w.store.State().Index()
			w.advanceTime(10 * time.Minute)
			env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
			require.Empty(t, env.Overrides("f"))
			for _, e := range w.rollout(id).History() {
				require.LessOrEqual(t, e.Revision, revision)
			}
		})
	}
}

// A leader that was suspended during an election cannot apply a transition, because its term has ended.
func TestController_DeposedLeaderIsFenced(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		id := w.startRollout(canaryPlan)
		w.advanceTime(5 * time.Second)
		r := w.rollout(id)
		revision := r.Revision
		command, err := fsm.EncodeCommand(fsm.TransitionRollout{
			Scope: dev, ID: id, Action: model.RolloutActionRollback, Seq: r.Seq + 1, Reason: "old news",
		})
		require.NoError(t, err)
		old := &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, ControllerTerm: 1, ExpectedRevision: &revision, Command: command}
		w.mu.Lock()
		w.electLocked()
		out := w.apply(old)
		w.mu.Unlock()
		var e *model.Error
		require.ErrorAs(t, out.Err, &e)
		require.Equal(t, model.KindFenced, e.Kind)
		w.advanceTime(5 * time.Minute)
		require.Equal(t, model.PhaseCompleted, w.rollout(id).Phase)
	})
}

// A slow provider's responses arrive after the abort and are ignored.
func TestController_DropsMeasurementsOfEndedRun(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(func(rollout.Query) (rollout.Response, error) {
			time.Sleep(10 * time.Second)
			return rollout.Response{Value: []float64{0.9}}, nil
		})
		id := w.startRollout(canaryPlan)
		w.advanceTime(5 * time.Second)
		w.transitionRollout(id, model.RolloutActionAbort)
		w.advanceTime(time.Minute)
		require.Equal(t, model.PhaseAborted, w.rollout(id).Phase)
		require.Zero(t, w.rollout(id).Runs[0].Metrics[0].Count)
	})
}
