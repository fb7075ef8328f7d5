package model_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestRollout_HasNoStepAfterItsEnd(t *testing.T) {
	assert.Nil(t, (&model.Rollout{}).Plan())
	plan := `"earlyPromote":true,` + twoHolds + "," + background(metricJSON("errors", `,"count":1`))
	for _, end := range []string{"abort", "promote-full"} {
		d := startRollout(t, plan).mustRun("advance, measure S, " + end)
		assert.Nil(t, d.Current(), end)
		assert.True(t, d.StepDone(d.now), end)
		assert.False(t, d.CanPromoteEarly(), end)
		assert.Empty(t, model.EvaluateGates(d.Rollout, d.env, nil), end)
	}
}

func TestRollout_ApprovalStepIsDoneWithEnoughApprovals(t *testing.T) {
	d := startRollout(t, `"steps":[{"approval":{"count":2}},{"hold":"1h"}]`).mustRun("pause")
	assert.False(t, d.mustRun("approve by ann").StepDone(d.now))
	assert.True(t, d.mustRun("approve by bob").StepDone(d.now))
}

func TestRollout_PromotesEarlyOnlyDuringRunningTimedHold(t *testing.T) {
	const hold = `{"hold":"1h"}`
	for name, c := range map[string]struct {
		step, script string
		startingStep int
		want         bool
	}{
		"a timed hold":            {hold, "advance, measure S", 0, true},
		"a weight step":           {hold, "measure S", 0, false},
		"a paused hold":           {hold, "advance, measure S, pause", 0, false},
		"a hold without duration": {`{"hold":{}}`, "advance, measure S", 0, false},
		"before the analysis":     {hold, "advance", 2, false},
	} {
		d := startRollout(t, fmt.Sprintf(`"earlyPromote":true,"steps":[{"setWeight":10},%s,{"hold":"1h"}],
			"analysis":{"background":{"startingStep":%d,"metrics":[%s]}}`, c.step, c.startingStep, metricJSON("errors", `,"count":1`)))
		assert.Equal(t, c.want, d.mustRun(c.script).CanPromoteEarly(), name)
	}
}

func TestRollout_LastInlineRunBelongsToCurrentStep(t *testing.T) {
	d := startRollout(t, `"steps":[{"analysis":`+analysisOf(metricJSON("errors", `,"count":1`))+`},{"hold":"1h"}]`)
	assert.Equal(t, model.RunSuccessful, d.mustRun("measure S").LastRun(model.RunInline).Phase)
	assert.Nil(t, d.mustRun("advance").LastRun(model.RunInline))
}

func TestRollout_ReportsErrorsOnlyOfRunsThatHaveNotFailed(t *testing.T) {
	for letters, want := range map[string][]string{"EES": {"errors"}, "EESS": nil, "EEF": nil} {
		assert.Equal(t, want, startRollout(t, twoMeasuredHolds).mustRun("advance, measure "+letters).MetricsWithErrors(), letters)
	}
}

func TestRun_DoesNotWaitForDryRunMetric(t *testing.T) {
	d := startRollout(t, twoHolds+`,"analysis":{"dryRun":["latency"],"background":`+
		analysisOf(metricJSON("errors", `,"count":1`), metricJSON("latency", ""))+`}`)
	run := d.mustRun("measure S").LastRun(model.RunBackground)
	assert.Equal(t, []any{model.RunSuccessful, d.now, model.RunCancelled}, []any{run.Phase, run.Ended, run.Metrics[1].Phase})
}

func TestPromote_OverridesRunWithMostlyErrors(t *testing.T) {
	for version, want := range map[int]model.RunPhase{1: model.RunRunning, newestVersion: model.RunOverridden} {
		d := newRolloutDriver(t, twoMeasuredHolds)
		d.version = version
		d.begin()
		assert.Equal(t, want, d.mustRun("advance, measure EES, wait inconclusive, promote").Runs[0].Phase, "version %d", version)
	}
}

func TestResume_KeepsAnalysisStepWithErrors(t *testing.T) {
	d := startRollout(t, `"steps":[{"analysis":`+analysisOf(metricJSON("errors", `,"count":3`))+`}]`)
	d.mustRun("measure EES, wait deadline, resume")
	require.Len(t, d.Runs, 1)
	assert.Equal(t, model.RunRunning, d.Runs[0].Phase)
}

func TestHoldWithoutDuration_PausesInEveryVersion(t *testing.T) {
	for _, version := range []int{1, newestVersion} {
		assertRollouts(t, version, `"steps":[{"setWeight":10},{"hold":{}}]`, "", []rolloutCase{
			{script: "advance", want: "paused(hold) at step 1, 10%"},
		})
	}
}

func TestHoldTimer_FollowsPausesOfVersion1(t *testing.T) {
	for name, c := range map[string]struct {
		before, afterUpgrade string
		holdEnd, clockFrom   int64
	}{
		"a pause stops it":              {"+1m, pause, +2m, resume", "", 12 * minute, 3 * minute},
		"missing data does not":         {"+1m, wait no-data, +2m, continue", "", 10 * minute, 0},
		"a later reason stops it":       {"+1m, wait no-data, +2m, wait inconclusive, +4m, resume", "", 14 * minute, 7 * minute},
		"data returns after an upgrade": {"+1m, wait no-data", "+2m, continue", 10 * minute, 3 * minute},
	} {
		d := newRolloutDriver(t, twoMeasuredHolds)
		d.version = 1
		d.begin()
		d.mustRun("advance, " + c.before).version = newestVersion
		d.mustRun(c.afterUpgrade)
		assert.Equal(t, []int64{c.holdEnd, c.clockFrom}, []int64{d.HoldEnd - start, d.ClockFrom - start}, name)
	}
}

func TestProgressDeadline_RestartsWhenDataReturnsUnlessFrozen(t *testing.T) {
	for frozenSince, want := range map[int64]int64{0: start + 5*minute, start + minute: start} {
		d := startRollout(t, twoMeasuredHolds).mustRun("advance, measure N, wait no-data, +5m")
		d.frozenSince = frozenSince
		assert.Equal(t, want, d.mustRun("measure S, continue").ClockFrom)
	}
}

func TestRollout_WaitsOnlyWhilePaused(t *testing.T) {
	d := startRollout(t, `"steps":[{"hold":{}}]`)
	require.Len(t, d.Waiting(), 1)
	replayed, _ := model.RolloutBefore(d.Plan(), &model.Event{Previous: &model.PreviousState{Phase: model.PhaseProgressing}})
	assert.Empty(t, replayed.Waiting())
}

func TestRolloutAction_DisplaysLandAsComplete(t *testing.T) {
	assert.Equal(t, "complete", model.RolloutActionComplete.Text())
	assert.Equal(t, "abort", model.RolloutActionAbort.Text())
}

func TestPlanTarget_EqualComparesVariantsAndValues(t *testing.T) {
	targets := []string{`{"variant":"old"}`, `{"variant":"new"}`, `{"value":1}`, `{"value":2}`}
	for _, a := range targets {
		for _, b := range targets {
			assert.Equal(t, a == b, decode[model.PlanTarget](t, a).Equal(*decode[model.PlanTarget](t, b)), "%s and %s", a, b)
		}
	}
}

func TestEffective_ServesCandidateValueOnlyForConfigRollout(t *testing.T) {
	config := decode[evaluator.Flag](t, `{"key":"limit","kind":"config","type":"number","value":1}`)
	scheduled := model.Override{Controls: model.TargetDefault, Effect: &model.Effect{Value: new(evaluator.Number(2))}}
	assert.Equal(t, evaluator.Number(2), servedTo(t, config, "ann", scheduled).Value)
	assert.Equal(t, evaluator.KindConfig, model.Effective(config, []model.Override{scheduled}).Kind)

	rollout := model.Override{Controls: model.TargetDefault, Effect: &model.Effect{
		Serve: evaluator.Serve{Variant: model.ConfigCandidate}, Candidate: new(evaluator.Number(3)),
	}}
	assert.Equal(t, evaluator.Number(3), servedTo(t, config, "ann", rollout).Value)
	flag := checkoutFlag(t, "")
	assert.Equal(t, flag.Variants, model.Effective(flag, []model.Override{rollout}).Variants)
}

func TestActionTable_RejectsUnknownAction(t *testing.T) {
	d := startRollout(t, twoHolds)
	for version := 1; version <= newestVersion; version++ {
		table := model.ActionTable{Rollout: d.Rollout, Version: version}
		assert.True(t, table.Allows(model.RolloutActionAbort), "version %d", version)
		assert.False(t, table.Allows("restart"), "version %d", version)
	}
}
