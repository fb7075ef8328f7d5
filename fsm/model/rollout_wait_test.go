package model_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestWaits_EndIndependently(t *testing.T) {
	assertRollouts(t, newestVersion, twoMeasuredHolds, "advance", []rolloutCase{
		{script: "pause, pause", want: "paused(manual) at step 1, 10%"},
		{script: "pause, pause by ann", want: "paused(manual manual) at step 1, 10%"},
		{script: "pause, pause by ann, resume", want: "holding at step 1, 10%"},
		{script: "pause, +10m, measure S, advance", wantError: "paused(manual), so advance is not possible"},
		{script: "measure N, wait no-data, pause", want: "paused(no-data manual) at step 1, 10%"},
		{script: "measure N, wait no-data, pause, measure S, continue", want: "paused(manual) at step 1, 10%"},
		{script: "measure N, wait no-data, pause, resume", want: "paused(no-data) at step 1, 10%"},
		{script: "measure N, wait no-data, measure S, continue", want: "holding at step 1, 10%"},
		{script: "measure N, wait no-data, wait no-data", wantError: "already paused for that reason"},
		{script: "measure N, wait no-data, +1h, measure N, wait no-data-timeout", want: "paused(no-data-timeout) at step 1, 10%"},
		{script: "wait manual", wantError: "invalid pause reason"},
		{script: "hidden, resume", wantError: "it resumes automatically when users can be served the candidate"},
		{script: "hidden, pause, resume", want: "paused(unseen) at step 1, 10%"},
		{script: "hidden, pause, seen", want: "paused(manual) at step 1, 10%"},
		{script: "hidden, promote", want: "paused(unseen) at step 2, 50%"},
		{script: "hidden, seen", want: "holding at step 1, 10%"},
		{script: "pause, wait failed, abort, retry", want: "progressing at step 0, 10%"},
	})
}

func TestWaits_StopHoldTimerExceptForMissingData(t *testing.T) {
	for script, left := range map[string]int64{
		"+4m":                     6 * minute,
		"+4m, pause, +1h, resume": 6 * minute,
		"+4m, hidden, +1h, seen":  6 * minute,
		"+4m, pause, +1h, hidden, +1h, resume, +1h, seen":                 6 * minute,
		"+4m, measure N, wait no-data, +2m, measure S, continue":          4 * minute,
		"+4m, measure N, wait no-data, +2m, pause, +1h, continue, resume": 4 * minute,
	} {
		d := startRollout(t, twoMeasuredHolds).mustRun("advance, " + script)
		assert.Equal(t, left, d.HoldEnd-d.now, script)
	}
}

func TestWaits_KeepTimerThatFreezeHasStopped(t *testing.T) {
	for _, version := range []int{1, newestVersion} {
		d := startRollout(t, twoHolds).mustRun("advance, +4m")
		d.version, d.frozenSince = version, d.now
		d.mustRun("+1h, pause")
		d.frozenSince = 0
		d.mustRun("+1h, resume")
		assert.Equal(t, int64(6*minute), d.HoldEnd-d.now, "version %d", version)
	}
}

func TestWaits_ReportMostSeriousReason(t *testing.T) {
	for script, c := range map[string]struct {
		want          model.Reason
		needsOperator bool
	}{
		"measure N, wait no-data":         {model.ReasonNoData, false},
		"hidden":                          {model.ReasonUnseen, false},
		"measure N, wait no-data, hidden": {model.ReasonUnseen, false},
		"pause, measure N, wait no-data":  {model.ReasonManual, true},
		"pause, wait failed":              {model.ReasonFailed, true},
		"wait failed, pause":              {model.ReasonFailed, true},
	} {
		d := startRollout(t, twoMeasuredHolds).mustRun("advance, " + script)
		assert.Equal(t, c.want, d.Reason, script)
		assert.Equal(t, c.needsOperator, d.NeedsHuman(), script)
	}
}

func TestWaits_DisabledFlagDoesNotCountTowardsNoDataTimeout(t *testing.T) {
	d := startRollout(t, twoMeasuredHolds).mustRun("advance, measure N, +30m, hidden, +5h, seen, +29m, measure N")
	assert.Equal(t, model.RunRunning, d.LastRun(model.RunBackground).Phase)
	assert.Equal(t, model.RunNoData, d.mustRun("+1m, measure N").LastRun(model.RunBackground).Phase)
}

func TestPauseEvent_NamesAddedReasonOnlyIfAnotherOutranksIt(t *testing.T) {
	d := startRollout(t, twoMeasuredHolds).mustRun("advance, pause")
	assert.Empty(t, d.lastEvent().Added)
	event := d.mustRun("wait no-data").lastEvent()
	assert.Equal(t, []model.Reason{model.ReasonManual, model.ReasonNoData}, []model.Reason{event.Pause, event.Added})
}
