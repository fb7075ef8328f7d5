package rollout_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
	"github.com/hoistflags/hoist/rollout"
)

var earlyPromotePlan = strings.ReplaceAll(canaryPlan, "interval: 10s", "interval: 10s\n        consecutiveSuccessLimit: 3") +
	"\nearlyPromote: true\n"

// Complete evidence ends a hold early. Each weight needs its own evidence.
func TestEarlyAdvance_CompleteEvidenceShortensHold(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		begin := time.Now()
		id := w.startRollout(earlyPromotePlan)
		w.advanceTime(5 * time.Minute)
		r := w.rollout(id)
		require.Equal(t, model.PhaseCompleted, r.Phase)
		require.Equal(t, []string{"step", "holding", "step", "holding", "step", "holding", "step", "completed"}, eventKinds(r))
		require.Less(t, time.UnixMilli(r.EndedAt).Sub(begin), 70*time.Second, "three answers at each of three weights, not three minutes")
		require.Equal(t, 3, r.RunCount, "one run for each weight")
		for _, e := range r.History() {
			if e.Kind == "step" && e.From == 1 {
				require.Equal(t, rolloutrule.EarlyAdvance, e.Rule)
				require.Contains(t, e.Why, "skipped")
			}
		}
		for _, x := range replayRollout(t, r, nil) {
			require.Empty(t, x.Discrepancies)
		}
	})
}

// Without enough successes since the weight increase, the hold runs in full, and a failed measurement still causes a rollback.
func TestEarlyAdvance_IncompleteEvidenceKeepsHold(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		queries := 0
		w.setMetricProvider(func(rollout.Query) (rollout.Response, error) { // never three successes in a row
			queries++
			return rollout.Response{Value: []float64{[]float64{0, 0, 0.03}[queries%3]}}, nil
		})
		id := w.startRollout(strings.ReplaceAll(earlyPromotePlan, "inconclusiveLimit: 1", "inconclusiveLimit: -1"))
		w.advanceTime(55 * time.Second)
		require.Equal(t, 1, w.rollout(id).Step)
		w.advanceTime(10 * time.Second)
		require.Equal(t, 3, w.rollout(id).Step)
		for _, e := range w.rollout(id).History() {
			require.NotEqual(t, rolloutrule.EarlyAdvance, e.Rule)
		}
	})
}
