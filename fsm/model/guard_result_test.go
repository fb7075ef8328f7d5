package model_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

// guardWithTwoMetrics returns a guard of four minutes with the metrics errors and latency. fields changes latency.
func guardWithTwoMetrics(t *testing.T, fields string) *model.Guard {
	t.Helper()
	plan := planWith(t, background(metricJSON("errors", ""), metricJSON("latency", fields)))
	g, problems := model.NewGuard("default", plan, 4*minute, start)
	require.Empty(t, problems)
	g.StartVersion = newestVersion
	return g
}

func guardMeasurement(index int, verdict model.Verdict) []model.MetricMeasured {
	return []model.MetricMeasured{{Index: index, Measurement: model.Measurement{Verdict: verdict, Value: "2"}}}
}

func TestGuardMeasured_IgnoresUnknownMetricsAndEndedGuards(t *testing.T) {
	g := newGuard(t, "")
	for index, accepted := range map[int]bool{-1: false, 0: true, 1: false} {
		assert.Equal(t, accepted, g.Measured(guardMeasurement(index, model.VerdictFailed), start) != nil, "metric %d", index)
	}
	assert.Nil(t, g.Cancelled("by an editor").Measured(guardMeasurement(0, model.VerdictFailed), start))
}

func TestGuardMeasured_AllowsFiveSecondsOfDelay(t *testing.T) {
	for delay, unobserved := range map[int64]model.Duration{0: 0, 5 * second: 0, 5*second + 1: 5*second + 1} {
		g := measureGuard(newGuard(t, ""), "S").Measured(guardMeasurement(0, model.VerdictSuccessful), start+minute+delay)
		assert.Equal(t, unobserved, g.Metrics[0].Unobserved, "%d ms late", delay)
	}
}

func TestGuardConcluded_ExplainsResult(t *testing.T) {
	for name, c := range map[string]struct {
		limits, measured string
		change           func(*model.GuardMetric)
		want             string
	}{
		"healthy":           {measured: "SSSSS", want: "all metrics stayed healthy for 4m"},
		"tolerated failure": {limits: `,"failureLimit":1`, measured: "SFSSS", want: "failed 1 of 5 measurements, within its failureLimit"},
		"failure condition": {measured: "F", want: "it measured 2 against failureCondition result > 1"},
		"success condition": {
			change:   func(m *model.GuardMetric) { m.Spec.FailureCondition, m.Spec.SuccessCondition = "", "result < 1" },
			measured: "F", want: "it measured 2 against successCondition result < 1",
		},
		"no condition": {
			change:   func(m *model.GuardMetric) { m.Spec.FailureCondition = "" },
			measured: "F", want: "metric errors failed: 2",
		},
		"recovery": {
			change: func(m *model.GuardMetric) {
				m.FailingBefore, m.Before = true, &model.Measurement{Verdict: model.VerdictFailed, Value: "3"}
			},
			measured: "FSSSS", want: "metric errors was failing before the write (3), and recovered after 3m",
		},
		"failing before, without a stored baseline": {
			change:   func(m *model.GuardMetric) { m.FailingBefore = true },
			measured: "FFFFF", want: "was already failing before the write and has not recovered",
		},
	} {
		g := newGuard(t, c.limits)
		if c.change != nil {
			c.change(&g.Metrics[0])
		}
		assert.Contains(t, measureGuard(g, c.measured).Concluded().Reason, c.want, name)
	}
}

func TestGuardConcluded_IgnoresFailuresOfDryRun(t *testing.T) {
	g := guardWithTwoMetrics(t, `,"failureLimit":-1`).Measured(guardMeasurement(1, model.VerdictFailed), start)
	g = measureGuard(g, "SSSSS").Concluded()
	assert.Equal(t, model.GuardPassed, g.Status)
	assert.Contains(t, g.Reason, "all metrics stayed healthy")
}

func TestGuard_CancelsUnfinishedMetrics(t *testing.T) {
	failed := measureGuard(guardWithTwoMetrics(t, ""), "F")
	for _, g := range []*model.Guard{failed.Concluded(), failed.Cancelled("by an editor")} {
		assert.Equal(t, model.RunFailed, g.Metrics[0].State.Phase, g.Status)
		assert.Equal(t, model.RunCancelled, g.Metrics[1].State.Phase, g.Status)
	}
}

func TestGuardConcluded_KeepsReasonOfStateVersion5(t *testing.T) {
	g := newGuard(t, `,"failureLimit":1`)
	g.StartVersion = 5
	assert.Equal(t, "all metrics stayed healthy for 4m0s", measureGuard(g, "SFSSS").Concluded().Reason)
}
