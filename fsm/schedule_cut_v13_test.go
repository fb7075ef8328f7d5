package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// requireServedAcrossGate runs a story in the state version before a gate and in the gate's version, and checks the final percentages.
func requireServedAcrossGate(t *testing.T, name string, gate, before, after int, story func(*release)) {
	t.Run(name, func(t *testing.T) {
		for version, percent := range map[int]int{gate - 1: before, gate: after} {
			r := newRelease(nodeOfVersion(t, version), 40)
			story(r)
			require.InDelta(t, percent, r.percentServedOn("f"), 4, "state version %d", version)
		}
	})
}

func TestServedCuts_ApplyOnlyFromTheirVersion(t *testing.T) {
	requireServedAcrossGate(t, "a cut above the definition", stateversion.ServedCuts, 60, 40, func(r *release) {
		r.plan("window", 100, 1)()
		cut := r.put(60)
		cut.Cuts = model.TargetDefault
		r.mustApply(cut)
		r.deleteSchedules()
	})
	requireServedAcrossGate(t, "a lower definition", stateversion.ServedCuts, 80, 20, func(r *release) {
		r.plan("schedule", 80, 1)()
		r.mustApply(r.put(20))
	})
	requireServedAcrossGate(t, "a raise", stateversion.ServedCuts, 60, 90, func(r *release) {
		r.plan("schedule", 60, 1)()
		r.mustApply(r.put(90))
	})
}

func TestHeldSchedules_StayHeldOnlyFromTheirVersion(t *testing.T) {
	requireServedAcrossGate(t, "an edit", stateversion.HeldSchedules, 50, 10, func(r *release) {
		putRamp := func(lastLevelMinutes int) fsm.Command {
			return fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "f", Variant: "on", Base: "off", Levels: []model.Level{
				{At: model.Instant(startMillis), Weight: 50_000}, {At: instantAfterMinutes(lastLevelMinutes), Weight: 100_000}}}}
		}
		r.mustApply(devBatch(r.put(0), putRamp(60)))
		cut := r.put(10)
		cut.Cuts = model.TargetDefault
		r.mustApply(cut)
		r.mustApply(putRamp(120))
	})
}

func TestRaisingWindows_AreSkippedOnlyFromTheirVersion(t *testing.T) {
	requireServedAcrossGate(t, "a window", stateversion.RaisingWindows, 60, 90, func(r *release) {
		run := r.plan("window", 60, 60)
		r.edit(90)
		run()
	})
}
