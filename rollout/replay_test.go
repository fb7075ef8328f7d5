package rollout_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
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
					require.Empty(t, x.Discrepancies, "%s", x.Event.Kind)
					if x.Event.Rule != "" {
						actions++
						require.Equal(t, x.Event.Action, x.Again.Action)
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
		require.Empty(t, alter(func(*model.Event) {})[0].Discrepancies)
		require.Contains(t, alter(func(e *model.Event) { e.Evidence[0].Last[0].Value = "[0.001]" })[0].Discrepancies[0],
			"Successful by its conditions")
		require.Contains(t, alter(func(e *model.Event) { e.Evidence[0].Failed = 0 })[0].Discrepancies[0], "by its counters")
		require.Contains(
			t,
			alter(func(e *model.Event) { e.Action, e.Rule = model.RolloutActionAdvance, rolloutrule.Advance })[0].Discrepancies[0],
			"would decide rollback by rule D2",
		)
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
			if x.Other != nil && x.Other.Action == model.RolloutActionRollback && first == "" {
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
		require.Empty(t, all[len(all)-1].Other.Action)
		require.Equal(t, rolloutrule.StepPending, all[len(all)-1].Other.Rule)
	})
}

func TestReplay_ComparesActionRuleAndPauseReason(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider(0.03))
		id := w.startRollout(canaryPlan)
		w.advanceTime(15 * time.Second)
		r := w.rollout(id)
		require.Equal(t, model.ReasonInconclusive, r.Reason)
		for name, c := range map[string]struct {
			alter func(e *model.Event)
			want  string // empty: no discrepancy
		}{
			"unchanged":      {func(*model.Event) {}, ""},
			"another action": {func(e *model.Event) { e.Action = model.RolloutActionStall }, "but stall by rule D4 was recorded"},
			"another rule":   {func(e *model.Event) { e.Rule = rolloutrule.Failure }, "by rule D2 was recorded"},
			"another reason": {func(e *model.Event) { e.Pause, e.Added = model.ReasonNoData, "" }, "the controller would decide"},
			"no evidence":    {func(e *model.Event) { e.Evidence = nil }, "would decide nothing by rule D7"},
		} {
			e, err := model.DecodeEvent(r.History()[len(r.History())-1].Record())
			require.NoError(t, err)
			c.alter(e)
			doubts := rollout.Replay(r.Plan(), nil, []*model.Event{e})[0].Discrepancies
			require.Equal(t, c.want == "", len(doubts) == 0, "%s: %v", name, doubts)
			assert.Contains(t, strings.Join(doubts, ""), c.want, name)
		}

		for _, x := range replayRollout(t, r, mustParsePlan(t, strings.Replace(canaryPlan, "  - setWeight: 50\n  - hold: 60s\n", "", 1))) {
			assert.Nil(t, x.Other, "a plan with other steps is not comparable")
		}
	})
}

func TestReplay_UsesRecordedErrorBudget(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		id := w.startRollout(planWithoutMetrics)
		w.advanceTime(time.Second)
		w.setMetricProvider(errorRatioProvider(map[string]float64{"1h": 0.02, "5m": 0.02}))
		w.putErrorBudget()
		w.advanceTime(time.Second)
		require.Equal(t, model.PhaseRolledBack, w.rollout(id).Phase)
		all := replayRollout(t, w.rollout(id), nil)
		assert.Empty(t, all[len(all)-1].Discrepancies)
		assert.Equal(t, model.RolloutActionRollback, all[len(all)-1].Again.Action)
	})
}

func TestReplay_NotesMeasurementsThatRecordsLack(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		id := w.startRollout(strings.Replace(canaryPlan, "interval: 10s", "interval: 5s", 1))
		w.advanceTime(125 * time.Second)
		all := replayRollout(t, w.rollout(id), w.rollout(id).Plan())
		assert.Empty(t, all[1].Notes)
		// An event keeps the three newest measurements, and the next one adds three more.
		assert.Regexp(t, `the record contains 3 of the 1\d measurements of metric errors`, strings.Join(all[2].Notes, ""))
		assert.Regexp(t, `the record contains 6 of the 2\d measurements of metric errors`, strings.Join(all[4].Notes, ""))
	})
}

// A record does not hold the end of an imposed wait, so only a plan without such waits shows that a deadline was missed.
func TestReplay_ReportsMissedDeadlineOnlyWithoutImposedWaits(t *testing.T) {
	const query = `failureCondition: "result[0] > 1", prometheus: {address: "http://p", query: "%s"}`
	for metric, missed := range map[string]bool{
		fmt.Sprintf(query, "{{args.cohort}}"):           true,
		fmt.Sprintf(query, "rate({{args.cohort}}[1h])"): false,
		"outcomes: {metric: errors}":                    false,
	} {
		r := rolloutWithMetric(t, metric)
		const at = holdEnd + 700_000
		addVerdicts(r, 0, at-180_000, model.VerdictNoData)
		addVerdicts(r, 0, at, model.VerdictNoData)
		e := &model.Event{
			At: at, From: 1, Attempt: 1, Action: model.RolloutActionHold, Pause: model.ReasonNoData, Rule: rolloutrule.Inconclusive,
			Previous: &model.PreviousState{Phase: r.Phase, Since: r.Since, HoldEnd: r.HoldEnd, Version: fsm.StateVersion},
			Evidence: []model.Evidence{{Run: 1, Kind: model.RunBackground, Of: model.RunRunning, MetricState: r.Runs[0].Metrics[0]}},
		}
		doubts := strings.Join(rollout.Replay(r.Plan(), nil, []*model.Event{e})[0].Discrepancies, "")
		assert.Equal(t, missed, doubts != "", "%s: %s", metric, doubts)
	}
}

func TestReplay_DetectsAnotherActionUnderSameRule(t *testing.T) {
	e := &model.Event{
		At: holdEnd, From: 1, Action: model.RolloutActionComplete, Rule: rolloutrule.Advance,
		Previous: &model.PreviousState{Phase: model.PhaseHolding, HoldEnd: holdEnd},
	}
	doubts := rollout.Replay(mustParsePlan(t, planWithoutMetrics), nil, []*model.Event{e})[0].Discrepancies
	require.Len(t, doubts, 1)
	assert.Contains(t, doubts[0], "would decide advance by rule D11")
}
