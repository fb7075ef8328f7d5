package model_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

func TestRollout_KeepsNewestReferenceForOneAttempt(t *testing.T) {
	d := startRollout(t, `"steps": [{"setWeight": 10}, {"hold": "1m"}], "analysis": {"background": {"metrics": [
		{"name": "errors", "interval": "10s", "failureCondition": "result > stable", "web": {"url": "http://metrics"}}]}}`)
	measure := func(reference string, version int) string {
		x := model.MetricMeasured{Run: 1, Measurement: model.Measurement{Verdict: model.VerdictSuccessful}, Reference: reference}
		d.Rollout, _ = d.Measured([]model.MetricMeasured{x}, d.now, version)
		return d.Reference("errors")
	}
	require.Empty(t, measure("first", stateversion.StagedReverts))
	require.Equal(t, "first", measure("first", stateversion.StableReferences))
	earlier := d.Rollout
	require.Equal(t, "second", measure("second", stateversion.StableReferences))
	require.Equal(t, "second", measure("", stateversion.StableReferences))
	require.Equal(t, "first", earlier.Reference("errors"))
	require.Empty(t, d.Reference("latency"))
	require.Empty(t, d.mustRun("abort").mustRun("retry").Reference("errors"))
}
