package rollout_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// The test runs in virtual time.
func TestSchedule_RunsOnTime(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("a")
		env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
		record, _ := env.Flag("a")
		base := record.Flag().Default.Variant
		other := ""
		for _, v := range record.Flag().Variants {
			if v.Key != base {
				other = v.Key
			}
		}
		in := func(d time.Duration) string { return time.Now().Add(d).UTC().Format(model.InstantLayout) }
		w.mustApply(fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "a", Variant: other, Base: base, Salt: "s",
			Levels: []model.Level{{At: in(time.Hour), Weight: 30_000}, {At: in(2 * time.Hour), Weight: 100_000}}}})
		served := func() string {
			env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
			return env.Snapshot().Evaluate("a", evaluator.NewContext("u")).Variant
		}
		reached := func() int {
			env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
			return env.Overrides("a")[0].Progress.Reached
		}
		w.advanceTime(59 * time.Minute)
		require.Equal(t, 0, reached())
		require.Equal(t, base, served())
		w.advanceTime(2 * time.Minute)
		require.Equal(t, 1, reached())
		w.advanceTime(time.Hour)
		require.Equal(t, 2, reached())
		require.Equal(t, other, served())
		entries := w.controllerEntries
		w.advanceTime(time.Hour)
		require.Equal(t, entries, w.controllerEntries, "nothing is proposed when nothing is due")
	})
}
