package rollout_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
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

// scheduleDisablingOfF schedules the flag f to be disabled in a second.
func (w *world) scheduleDisablingOfF() {
	w.mustApply(
		fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "f", Action: model.ActionDisable, Start: instantIn(time.Second)}})
}

// scheduleNewestChange schedules the newest change request or promotion to be applied in a second, and returns its ID.
func (w *world) scheduleNewestChange() string {
	id := w.devEnvironment().Changes()[0].ID
	w.mustApply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionSchedule, At: w.Now().Add(time.Second).UnixMilli()})
	return id
}

func TestSchedule_RetryDependsOnRejection(t *testing.T) {
	for kind, c := range map[model.Kind]struct {
		level   string // of the log line; empty if there is none
		backOff bool
	}{
		model.KindNotFound: {},
		model.KindFrozen:   {},
		model.KindNoQuorum: {level: "WARN"},
		model.KindInvalid:  {level: "ERROR", backOff: true},
		model.KindDenied:   {level: "ERROR", backOff: true},
		model.KindInternal: {level: "ERROR", backOff: true},
	} {
		t.Run(string(kind), func(t *testing.T) {
			withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
				w.createFlagServingOff("f")
				w.failProposals(isCommand[fsm.AdvanceSchedule], &model.Error{Kind: kind})
				w.scheduleDisablingOfF()
				w.advanceTime(2 * time.Second)
				w.wakeController()
				w.advanceTime(time.Second)
				assert.Equal(t, c.backOff, len(w.requestIDs(isCommand[fsm.AdvanceSchedule])) == 1)
				if c.level == "" {
					assert.Empty(t, w.logText())
				} else {
					assert.Regexp(t, "level="+c.level+" .*schedule.* flag=f", w.logText())
				}

				w.failProposals(isCommand[fsm.AdvanceSchedule], nil)
				w.advanceTime(time.Minute)
				assert.False(t, w.isEnabled("f"))
				ids := w.requestIDs(isCommand[fsm.AdvanceSchedule])
				assert.Regexp(t, "^schedule/", ids[0], "a new leader derives the same ID")
				assert.NotContains(t, ids[1:], ids[0], "that ID would return the stored rejection")
				assert.NotContains(t, ids, "")
			})
		})
	}
}

// unchangedLog accepts the transitions of schedules without an effect, as the log does if a concurrent write has made them obsolete.
type unchangedLog struct {
	*world
	attempts atomic.Int32
}

func (l *unchangedLog) Propose(context.Context, *fsm.Proposal) (fsm.Receipt, error) {
	l.attempts.Add(1)
	return fsm.Receipt{}, nil
}

func TestSchedule_RetriesTransitionWithoutEffectSilently(t *testing.T) {
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		cluster := &unchangedLog{world: w.world}
		w.whileStopped(func() { w.controller.Cluster = cluster })
		w.createFlagServingOff("f")
		w.scheduleDisablingOfF()
		w.advanceTime(1900 * time.Millisecond)
		assert.EqualValues(t, 5, cluster.attempts.Load())
		assert.Empty(t, w.logText())
	})
}
