package rollout_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/rolloutrule"
	"github.com/hoistflags/hoist/rollout"
)

// replayRollout re-evaluates a rollout from its records in their wire format.
func replayRollout(t *testing.T, r *model.Rollout, other *model.Plan) []rollout.Replayed {
	t.Helper()
	var events []*model.Event
	var records [][]byte
	for _, e := range r.History() {
		records = append(records, e.Record())
		back, err := model.DecodeEvent(e.Record())
		require.NoError(t, err)
		events = append(events, back)
	}
	require.Equal(t, r.Head(), model.ChainEvents(records))
	return rollout.Replay(r.Plan(), other, events)
}

// Every transition of the controller can be derived from its record, for any provider responses.
func TestReplay_ReproducesEveryTransition(t *testing.T) {
	for name, responses := range map[string][]float64{
		"healthy":      {0},
		"poisoned":     {0.1234567890123},
		"inconclusive": {0.03},
		"no data":      {math.NaN()},
		"half":         {0.01, 0.04, 0.01},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.createFlagServingOff("f")
				queries := 0
				w.setMetricProvider(func(rollout.Query) (rollout.Response, error) {
					queries++
					return rollout.Response{Value: []float64{responses[queries%len(responses)]}}, nil
				})
				id := w.startRollout(strings.ReplaceAll(canaryPlan, "interval: 10s", "interval: 10s\n        guardStable: true"))
				w.advanceTime(70 * time.Second)
				w.setMetricProvider(constantProvider(0))
				w.advanceTime(3 * time.Minute)
				actions := 0
				for _, x := range replayRollout(t, w.rollout(id), nil) {
					require.Empty(t, x.Doubts, "%s", x.Event.Kind)
					if x.Event.Rule != "" {
						actions++
						require.Equal(t, x.Event.Move, x.Again.Move)
					}
				}
				require.Positive(t, actions)
			})
		})
	}
}

func TestReplay_DetectsAlteredRecord(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider(0.4))
		id := w.startRollout(canaryPlan)
		w.advanceTime(2 * time.Minute)
		r := w.rollout(id)
		last := r.History()[len(r.History())-1]
		require.Equal(t, model.EventRolledBack, last.Kind)
		alter := func(change func(e *model.Event)) []rollout.Replayed {
			e, err := model.DecodeEvent(last.Record())
			require.NoError(t, err)
			change(e)
			require.NotEqual(t, r.Head(), model.ChainEvents([][]byte{e.Record()}))
			return rollout.Replay(r.Plan(), nil, []*model.Event{e})
		}
		require.Empty(t, alter(func(*model.Event) {})[0].Doubts)
		require.Contains(t, alter(func(e *model.Event) { e.Evidence[0].Last[0].Value = "[0.001]" })[0].Doubts[0],
			"Successful by its conditions")
		require.Contains(t, alter(func(e *model.Event) { e.Evidence[0].Failed = 0 })[0].Doubts[0], "by its counters")
		require.Contains(t, alter(func(e *model.Event) { e.Move, e.Rule = model.RolloutActionAdvance, rolloutrule.Advance })[0].Doubts[0],
			"would decide rollback by rule D2")
	})
}

// On the same measurements, a stricter plan would have rolled back and a more lenient one would not.
func TestReplay_AlternativePlan(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider(0.015))
		id := w.startRollout(canaryPlan)
		w.advanceTime(4 * time.Minute)
		require.Equal(t, model.PhaseCompleted, w.rollout(id).Phase)
		stricter, err := rollout.ParsePlan([]byte(strings.ReplaceAll(canaryPlan, "> 0.05", "> 0.01")))
		require.NoError(t, err)
		first := ""
		for _, x := range replayRollout(t, w.rollout(id), stricter) {
			if x.Other != nil && x.Other.Move == model.RolloutActionRollback && first == "" {
				first = x.Other.Why
				require.Equal(t, 2, x.Event.Step, "at the first move after the first answer")
			}
		}
		require.Contains(t, first, "metric errors is Failed")
	})
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider(0.08))
		id := w.startRollout(canaryPlan)
		w.advanceTime(time.Minute)
		require.Equal(t, model.PhaseRolledBack, w.rollout(id).Phase)
		laxer, err := rollout.ParsePlan([]byte(strings.ReplaceAll(strings.ReplaceAll(canaryPlan, "> 0.05", "> 0.5"), "<= 0.02", "<= 0.4")))
		require.NoError(t, err)
		all := replayRollout(t, w.rollout(id), laxer)
		require.Empty(t, all[len(all)-1].Other.Move)
		require.Equal(t, rolloutrule.StepPending, all[len(all)-1].Other.Rule)
	})
}
