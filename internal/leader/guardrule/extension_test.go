package guardrule

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

func TestEarliestEnd_NeedsUninterruptedWindow(t *testing.T) {
	const minute = 60_000
	for name, c := range map[string]struct {
		duration, until, wantEnd int64 // in minutes
		exposure                 model.GuardExposure
		isUnverified             bool
	}{
		"uninterrupted":            {1, 1, 6, model.GuardExposure{}, false},
		"delivered late":           {1, 6, 8, model.GuardExposure{Missed: 2 * minute}, false},
		"interrupted twice":        {1, 10, 14, model.GuardExposure{Unmasked: 8 * minute, Missed: 2 * minute}, false},
		"interrupted repeatedly":   {1, 18, 18, model.GuardExposure{Unmasked: 16 * minute, Missed: 4 * minute}, true},
		"overridden until the end": {1, 6, 6, model.GuardExposure{Mask: "a schedule", Since: 4 * minute}, true},
		"long, interrupted early":  {7, 7, 10, model.GuardExposure{Unmasked: 4 * minute, Missed: minute}, false},
		"long, interrupted late":   {15, 15, 15, model.GuardExposure{Unmasked: 14 * minute, Missed: minute}, false},
	} {
		g := &model.Guard{
			StartVersion: stateversion.StagedReverts, Exposure: c.exposure,
			Until: c.until * minute, Extension: model.Duration(c.until-c.duration) * minute,
			Metrics: []model.GuardMetric{{Spec: model.Metric{Prometheus: &model.Prometheus{Query: "job:errors:ratio5m"}}}},
		}
		g.Until = earliestEnd(g)
		assert.Equal(t, c.wantEnd*minute, g.Until, name)
		assert.Equal(t, c.isUnverified, doubtInterruptedWrite(g) != "", name)
	}
}

func newGuardOfQuery(query string, duration time.Duration) *model.Guard {
	spec := model.Metric{Name: "errors", FailureCondition: "result[0] > 0.05", Prometheus: &model.Prometheus{Query: query}}
	return &model.Guard{
		StartVersion: stateversion.StagedReverts, Until: duration.Milliseconds(), Metrics: []model.GuardMetric{{Spec: spec}},
	}
}

func TestShortDurationWarning_AdvisesSufficientDuration(t *testing.T) {
	for query, want := range map[string]time.Duration{
		"job:errors:ratio20s": 30 * time.Second, "job:errors:ratio1m": 2 * time.Minute, "avg_over_time(errors[30m:])": 30 * time.Minute,
	} {
		advice := "guard for at least " + model.Duration(want.Milliseconds()).String()
		assert.Contains(t, ShortDurationWarning(newGuardOfQuery(query, 10*time.Second)), advice, query)
		assert.Empty(t, ShortDurationWarning(newGuardOfQuery(query, want)), query)
	}
}

func TestDoubtShortGuard_CountsOnlyServedTime(t *testing.T) {
	for missed, wantFailing := range map[time.Duration][]int{0: nil, 14 * time.Minute: {0}} {
		g := newGuardOfQuery("avg_over_time(errors[30m:])", 30*time.Minute)
		g.Status, g.Exposure.Missed = model.GuardPassed, model.Duration(missed.Milliseconds())
		g.Metrics[0].Before = &model.Measurement{Verdict: model.VerdictSuccessful, Value: "[0.01]"}
		g.Metrics[0].State.Add(model.Measurement{Verdict: model.VerdictSuccessful, Value: "[0.04]"})
		_, failing := doubtShortGuard(g)
		assert.Equal(t, wantFailing, failing, missed)
	}
}
