package model_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestRollout_SurvivesEncoding(t *testing.T) {
	d := startRollout(t, twoMeasuredHolds).mustRun("advance, measure SE, pause")
	plan, state, events := d.Encode()
	decoded, err := model.DecodeRollout(plan, state, events, d.HeadDigest())
	require.NoError(t, err)
	assert.Equal(t, d.Rollout, decoded)

	damaged := []byte(`{"unknown":1}`)
	for _, parts := range [][3][]byte{{damaged, state, events}, {plan, damaged, events}, {plan, state, damaged}} {
		_, err := model.DecodeRollout(parts[0], parts[1], parts[2], d.HeadDigest())
		assert.Error(t, err)
	}
}

func TestRolloutHistory_KeepsLast200EventsOfHashChain(t *testing.T) {
	d := startRollout(t, twoHolds)
	records := [][]byte{d.lastEvent().Record()}
	for range 100 {
		records = append(records, d.mustRun("pause").lastEvent().Record(), d.mustRun("resume").lastEvent().Record())
	}
	require.Len(t, d.History(), 200)
	oldest, err := model.DecodeEvent(records[1])
	require.NoError(t, err)
	assert.Equal(t, d.History()[0], *oldest)
	assert.Equal(t, d.Head(), model.ChainEvents(records))
	assert.NotEqual(t, d.Head(), model.ChainEvents(records[1:]))
}

func TestRolloutBefore_JudgesMeasurementsByAnotherPlan(t *testing.T) {
	d := startRollout(t, twoMeasuredHolds).mustRun("advance, measure SF, rollback")
	_, ok := model.RolloutBefore(d.Plan(), &d.History()[0])
	assert.False(t, ok, "nothing precedes the start")

	for metrics, want := range map[string]model.RunPhase{
		background(metricJSON("errors", "")):                                             model.RunFailed,
		background(metricJSON("latency", ""), metricJSON("errors", `,"failureLimit":1`)): model.RunRunning,
	} {
		before, ok := model.RolloutBefore(planWith(t, twoHolds+","+metrics), new(d.lastEvent()))
		require.True(t, ok)
		before.RecomputePhases(d.now)
		assert.Equal(t, []any{model.PhaseHolding, 1, want}, []any{before.Phase, before.Step, before.LastRun(model.RunBackground).Phase})
	}
	before, _ := model.RolloutBefore(planWith(t, twoHolds), new(d.lastEvent()))
	assert.Empty(t, before.Runs, "the other plan lacks the metric")
}

func TestEvent_HoldsWaitsOnlyIfDecisionDependsOnThem(t *testing.T) {
	assert.Zero(t, startRollout(t, twoHolds).mustRun("advance, pause by ann, resume").lastEvent().Previous.Version)

	was := startRollout(t, twoHolds).mustRun("advance, pause by ann, pause by bob, resume").lastEvent().Previous
	assert.Equal(t, newestVersion, was.Version)
	assert.Len(t, was.Waits, 2)
}

func TestRolloutBefore_RestoresAnalysisStep(t *testing.T) {
	d := startRollout(t, `"steps":[{"analysis":`+analysisOf(metricJSON("errors", `,"count":2`))+`}]`).mustRun("measure F, rollback")
	before, _ := model.RolloutBefore(d.Plan(), new(d.lastEvent()))
	require.Len(t, before.Runs, 1)
	assert.Equal(t, model.RunFailed, before.LastRun(model.RunInline).Phase)

	before, _ = model.RolloutBefore(planWith(t, twoHolds), new(d.lastEvent()))
	assert.Empty(t, before.Runs, "the step of the other plan has no analysis")
}

func TestRecomputePhases_KeepsCancelledAndOverriddenRuns(t *testing.T) {
	for action, want := range map[string]model.RunPhase{"abort": model.RunCancelled, "promote-full": model.RunOverridden} {
		d := startRollout(t, twoMeasuredHolds).mustRun("advance, measure S, " + action)
		d.RecomputePhases(d.now)
		assert.Equal(t, want, d.Runs[0].Phase)
	}
}

func TestRolloutRecords_RejectUnknownFields(t *testing.T) {
	_, err := model.DecodeEvent([]byte(`{"unknown":1}`))
	assert.ErrorContains(t, err, "decode rollout event")
	_, err = model.DecodeRolloutRecord([]byte(`{"unknown":1}`))
	assert.ErrorContains(t, err, "decode rollout log entry")
}

func TestRolloutBefore_HasNoStepBeyondShorterPlan(t *testing.T) {
	d := startRollout(t, twoHolds).mustRun("advance, abort")
	before, _ := model.RolloutBefore(planWith(t, `"steps":[{"hold":"1h"}]`), new(d.lastEvent()))
	assert.Nil(t, before.Current())
}

func TestRolloutBefore_GroupsMetricsOfOneRun(t *testing.T) {
	d := startRollout(t, twoHolds+","+background(metricJSON("errors", ""), metricJSON("latency", ""))).mustRun("advance, measure S")
	d.measure(1, "F")
	before, _ := model.RolloutBefore(d.Plan(), new(d.mustRun("rollback").lastEvent()))
	require.Len(t, before.Runs, 1)
	require.Len(t, before.Runs[0].Metrics, 2)
	assert.Equal(t, []int{0, 1}, []int{before.Runs[0].Metrics[0].Index, before.Runs[0].Metrics[1].Index})
}
