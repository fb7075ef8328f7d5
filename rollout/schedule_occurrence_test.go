package rollout_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func (w *world) scheduleOverrides() []model.Override {
	env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
	return env.Scheduled()
}

func (w *world) isEnabled(flag string) bool {
	env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
	return env.Snapshot().Evaluate(flag, evaluator.NewContext("u")).Reason != evaluator.ReasonDisabled
}

func instantIn(d time.Duration) string { return model.Instant(time.Now().Add(d).UnixMilli()) }

// Each occurrence runs once, whether the leader fails before or after any log entry.
func TestSchedule_RunsEachOccurrenceOnceAcrossLeaders(t *testing.T) {
	for kill := range 8 {
		for _, after := range []bool{false, true} {
			withController(t, func(w *world) {
				w.createFlagServingOff("a")
				declared, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
				w.mustApply(fsm.PutSchedule{
					Scope: dev, Schedule: &model.Schedule{
						Flag: "a", Action: model.ActionDisable, Start: instantIn(time.Hour), End: instantIn(2 * time.Hour),
					},
				})
				w.mustApply(fsm.PutSchedule{
					Scope: dev, Schedule: &model.Schedule{
						Flag: "a", Action: model.ActionEnable, Cron: "30 * * * *", Zone: "Europe/Berlin", End: instantIn(150 * time.Minute),
					},
				})
				w.failLeaderAtEntry(kill, after)
				w.advanceTime(4 * time.Hour)
				runs := map[string]int{}
				for _, x := range w.scheduleOverrides() {
					require.Equal(t, "ended", x.ScheduleStatus(), x.Schedule.ID)
					for _, run := range x.Progress.Runs {
						require.Zero(t, run.Skipped, run.Why)
						runs[x.Schedule.ID+run.At+run.Why]++
					}
				}
				require.GreaterOrEqual(t, len(runs), 4)
				for at, n := range runs {
					require.Equal(t, 1, n, at)
				}
				now, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
				require.Equal(t, declared.DeclaredHash(), now.DeclaredHash(), "the declared flag is unchanged afterwards")
			})
		}
	}
}

// The schedule runs at minutes 30 and 90, and ends at minute 100. An interruption lasts until after that end.
func TestSchedule_RecurrenceEndsAfterAnyInterruption(t *testing.T) {
	for _, interruption := range []string{"none", "freeze", "pause", "kill"} {
		for _, minutes := range []time.Duration{10, 40, 95} {
			withController(t, func(w *world) {
				w.createFlagServingOff("a")
				w.mustApply(fsm.SetEnabled{Scope: dev, Key: "a"})
				w.mustApply(fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{
					Flag: "a", Action: model.ActionEnable, Cron: "30 * * * *", Zone: "UTC", End: instantIn(100 * time.Minute),
				}})
				w.advanceTime(minutes * time.Minute)
				require.Equal(t, minutes > 30, w.isEnabled("a"))
				id := w.scheduleOverrides()[0].Schedule.ID
				resume := fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: id, Running: true}
				for _, c := range map[string][]fsm.Command{
					"freeze": {fsm.Freeze{Scope: dev, Reason: "incident"}, fsm.Unfreeze{Scope: dev}},
					"pause":  {fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: id}, resume},
					"kill":   {fsm.Kill{Scope: dev, Key: "a"}, fsm.Unkill{Scope: dev, Key: "a"}, resume},
				}[interruption] {
					w.mustApply(c)
					require.False(t, interruption == "kill" && c == fsm.Command(resume) && w.isEnabled("a"), "the resume reopened it")
					w.advanceTime(3 * time.Hour)
				}
				w.advanceTime((101 - minutes) * time.Minute)
				require.False(t, w.isEnabled("a"), "%s at minute %d", interruption, minutes)
				require.Equal(t, "ended", w.scheduleOverrides()[0].ScheduleStatus())
			})
		}
	}
}

// A window, or a repetition with runs at minute 30 of each hour, lasts until minute 100. Its end is changed while it is in effect.
func TestSchedule_NewEndDoesNotInterruptIt(t *testing.T) {
	for _, cron := range []string{"", "30 * * * *"} {
		for _, c := range []struct{ changedAt, end time.Duration }{{40, 50}, {40, 200}, {95, 98}, {95, 200}} {
			withController(t, func(w *world) {
				w.createFlagServingOff("a")
				w.mustApply(fsm.SetEnabled{Scope: dev, Key: "a"})
				s := model.Schedule{Flag: "a", Action: model.ActionEnable, Cron: cron, Start: instantIn(time.Minute)}
				changed := s
				s.End, changed.End = instantIn(100*time.Minute), instantIn(c.end*time.Minute)
				w.mustApply(fsm.PutSchedule{Scope: dev, Schedule: &s})
				w.advanceTime(c.changedAt * time.Minute)
				drop := fsm.DropSchedule{Flag: "a", ID: w.scheduleOverrides()[0].Schedule.ID}
				w.mustApply(fsm.Batch{Scope: dev, Commands: []fsm.Command{drop, fsm.PutSchedule{Schedule: &changed}}})
				for minute := c.changedAt; minute < c.end; minute++ {
					require.True(t, w.isEnabled("a"), "%q at minute %d", cron, minute)
					w.advanceTime(time.Minute)
				}
				w.advanceTime(time.Second)
				require.False(t, w.isEnabled("a"))
			})
		}
	}
}

func TestSchedule_RunsNewestMissedOccurrence(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("a")
		w.mustApply(fsm.PutSchedule{
			Scope: dev, Schedule: &model.Schedule{Flag: "a", Action: model.ActionDisable, Cron: "0 * * * *", Zone: "UTC"},
		})
		w.advanceTime(time.Second)
		w.mu.Lock()
		w.leadsAt = time.Now().Add(5*time.Hour + 10*time.Minute) // there is no leader until then
		w.signalChange()
		w.mu.Unlock()
		w.advanceTime(5 * time.Hour)
		require.True(t, w.isEnabled("a"))
		w.mu.Lock()
		w.signalChange()
		w.mu.Unlock()
		w.advanceTime(11 * time.Minute)
		w.mu.Lock()
		w.signalChange()
		w.mu.Unlock()
		w.advanceTime(time.Minute)
		require.False(t, w.isEnabled("a"))
		runs := w.scheduleOverrides()[0].Progress.Runs
		require.Len(t, runs, 2)
		require.Equal(t, 4, runs[0].Skipped)
		require.Zero(t, runs[1].Skipped)
	})
}

func TestSchedule_EndsIfTimeZoneIsUnknown(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("a")
		w.mustApply(fsm.PutSchedule{
			Scope: dev, Schedule: &model.Schedule{Flag: "a", Action: model.ActionDisable, Cron: "0 * * * *", Zone: "Europe/Unknown"},
		})
		w.advanceTime(3 * time.Hour)
		require.True(t, w.isEnabled("a"))
		runs := w.scheduleOverrides()[0].Progress.Runs
		require.Len(t, runs, 1)
		require.EqualValues(t, 1, runs[0].Skipped)
		require.True(t, w.scheduleOverrides()[0].Done())
	})
}
