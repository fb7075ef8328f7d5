package model_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

func (d *rolloutDriver) override() model.Override {
	return model.Override{Owner: d.Owner(), Controls: d.Controls, Effect: d.Effect(nil)}
}

func TestRolloutEffect_RaiseKeepsEarlierUsers(t *testing.T) {
	d := startRollout(t, twoHolds)
	first := d.Effect(nil)
	before, after := usersOfNew(t, first), usersOfNew(t, d.mustRun("advance, promote").Effect(first))
	assert.InDelta(t, sampleSize/10, len(before), sampleError)
	assert.InDelta(t, sampleSize/2, len(after), sampleError)
	assert.Subset(t, after, before)
}

func TestRolloutEffect_RetryKeepsUsersUnlessResalted(t *testing.T) {
	for plan, same := range map[string]bool{twoHolds: true, twoHolds + `,"resalt":true`: false} {
		d := startRollout(t, plan)
		before := usersOfNew(t, d.Effect(nil))
		assert.Equal(t, same, assert.ObjectsAreEqual(before, usersOfNew(t, d.mustRun("abort, retry").Effect(nil))), plan)
	}
}

func TestRolloutEffect_ServesRingsRegardlessOfWeight(t *testing.T) {
	d := startRollout(t, `"strategy":"rings","rings":[{"name":"internal","segments":["staff"]}],
		"steps":[{"setRing":"internal"},{"hold":"1m"}]`)
	assert.Equal(t, "new", servedTo(t, checkoutFlag(t, ""), "staff-1", d.override()).Variant)
	assert.Empty(t, usersOfNew(t, d.Effect(d.Effect(nil))))
}

func TestBlueGreen_SwitchesAllUsersAtOnce(t *testing.T) {
	analysis := `{"metrics":[` + metricJSON("errors", `,"count":1`) + `]}`
	stages := `"strategy":"blueGreen","blueGreen":{"preview":{"segments":["staff"]},"preAnalysis":` + analysis +
		`,"autoPromote":"10m","postAnalysis":` + analysis + `,"wayBack":"30m"`
	const toSwitch = "advance, +1h, measure S, advance, +10m, advance"
	for _, c := range []struct{ settings, script, wantStaff, wantOthers string }{
		{"", "", "new", "old"},
		{"", toSwitch, "new", "new"},
		{"", toSwitch + ", abort", "old", "old"},
		{`,"previewOnAbort":"keep"`, toSwitch + ", abort", "new", "old"},
		{`,"previewOnAbort":"keep"`, "abort, dismiss", "old", "old"},
		{`,"previewOnAbort":"keep"`, "supersede", "old", "old"},
	} {
		d := startRollout(t, stages+c.settings+"}").mustRun(c.script)
		require.Empty(t, d.Plan().Check())
		assert.Equal(t, c.wantStaff, servedTo(t, checkoutFlag(t, ""), "staff-1", d.override()).Variant, c)
		assert.Equal(t, c.wantOthers, servedTo(t, checkoutFlag(t, ""), "user-1", d.override()).Variant, c)
	}
	assertRollouts(t, newestVersion, stages+"}", toSwitch+", advance, +20m, measure S, advance", []rolloutCase{
		{script: "+9m59s, land", wantError: "the step is not done"}, // wayBack counts from the switch
		{script: "+10m, land", want: "completed at step 6, 100%"},
	})
	assertRollouts(t, newestVersion, `"strategy":"blueGreen","blueGreen":{}`, "", []rolloutCase{
		{script: "+1000h", want: "paused(approval) at step 0, 0%"},
		{script: "promote", want: "progressing at step 1, 100%"},
	})
}

func TestConfigRollout_ReachesCallersWithoutKeyLast(t *testing.T) {
	config := decode[evaluator.Flag](t, `{"key":"checkout","kind":"config","type":"string","value":"30s"}`)
	d := newRolloutDriver(t,
		`"target":{"variant":"","value":"60s"},"steps":[{"setWeight":99.999},{"hold":"1m"},{"setWeight":100},{"hold":"1m"}]`)
	d.Stable = model.ConfigStable
	d.begin()
	served := func(key string) []string {
		result := servedTo(t, config, key, d.override())
		return []string{result.Variant, result.Value.AsString()}
	}
	assert.Equal(t, []string{"candidate", "60s"}, served("user-1"))
	assert.Equal(t, []string{"stable", "30s"}, served(""))
	d.mustRun("advance, promote")
	assert.Equal(t, []string{"candidate", "60s"}, served(""))

	assert.False(t, d.Plan().Target.ServedBy(config, d.Controls))
	assert.True(t, d.Plan().Target.ServedBy(d.Completed(config), d.Controls))
	assert.Equal(t, "60s", servedTo(t, d.Completed(config), "").Value.AsString())
}

func TestRollout_ServesContextsWithoutKeyAtFullWeight(t *testing.T) {
	for version, getsCandidate := range map[int]bool{0: false, stateversion.FullWeight: true} {
		d := newRolloutDriver(t, `"steps":[{"setWeight":99.999},{"hold":"1m"},{"setWeight":100},{"hold":"1m"}]`)
		d.StartVersion = version
		d.begin()
		assert.Equal(t, d.Stable, servedTo(t, checkoutFlag(t, ""), "", d.override()).Variant)
		d.mustRun("advance, promote")
		assert.Equal(t, getsCandidate, servedTo(t, checkoutFlag(t, ""), "", d.override()).Variant == d.Candidate)
	}
}

func TestRollout_IsUnreachableWithoutPossibleUsers(t *testing.T) {
	for change, unreachable := range map[string]bool{
		``:                false,
		`"enabled":false`: true,
		`"rules":[{"id":"all","then":{"variant":"old"}}]`:                                                    true,
		`"rules":[{"id":"staff","if":[{"operator":"segment","values":["staff"]}],"then":{"variant":"old"}}]`: false,
	} {
		d := startRollout(t, twoHolds)
		snapshot := snapshotOf(t, model.Effective(checkoutFlag(t, change), []model.Override{d.override()}))
		assert.Equal(t, unreachable, d.UnreachableReason(snapshot, newestVersion) != "", change)
		assert.Empty(t, d.mustRun("abort").UnreachableReason(snapshot, newestVersion), "it has no audience")
	}
}

func TestRolloutLabel_NamesAttemptAndWeight(t *testing.T) {
	assert.Equal(t, "rollout/release-42", startRollout(t, twoHolds).Label())
	for _, c := range []struct {
		version      int
		script, want string
	}{
		{newestVersion, "advance", "experiment/rollout/release-42/1/1"},
		{newestVersion, "advance, promote", "experiment/rollout/release-42/1/2"},
		{newestVersion, "advance, promote, abort, retry", "experiment/rollout/release-42/2/1"},
		{5, "advance, promote, abort, retry", "experiment/rollout/release-42"},
	} {
		d := newRolloutDriver(t, twoHolds)
		d.StartVersion = c.version
		d.Compares([]model.OutcomeMetric{{Key: "errors"}})
		d.begin()
		label := servedTo(t, checkoutFlag(t, ""), "user-1", d.mustRun(c.script).override()).Label
		assert.Equal(t, c.want, label, c.script)
		assert.Equal(t, "experiment/rollout/release-42", model.BaseLabel(label))
	}
}

func TestRolloutEffect_StartsFromPreviousRanges(t *testing.T) {
	d := startRollout(t, twoHolds)
	weights := []evaluator.Weight{{Variant: "old", Weight: 90_000}, {Variant: "new", Weight: 10_000}}
	ranges := evaluator.Reallocate(nil, weights)
	for _, previous := range [][]evaluator.Range{ranges, evaluator.Reallocate(nil, []evaluator.Weight{weights[1], weights[0]})} {
		old := &model.Effect{Serve: evaluator.Serve{Split: &evaluator.Split{Ranges: previous}}}
		assert.ElementsMatch(t, previous, d.Effect(old).Serve.Split.Ranges, "the weight is the same, so no user changes")
	}

	first := d.Effect(nil)
	assert.Equal(t, first, d.Effect(&model.Effect{Serve: evaluator.Serve{Variant: "old"}}), "a single variant has no ranges")
	d.Weight = 0
	empty := d.Effect(nil)
	d.Weight = 10_000
	assert.Equal(t, first, d.Effect(empty), "the first raise is like a raise from 0 %")
}
