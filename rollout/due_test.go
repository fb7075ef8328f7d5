package rollout_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
	"github.com/hoistflags/hoist/internal/explain/effect"
)

// switchPlans has the ways to enable or disable a flag at a time.
var switchPlans = map[string]func(w *world, key string, enabled bool, at time.Time){
	"request": func(w *world, key string, enabled bool, at time.Time) {
		w.mustApply(fsm.OpenChange{Scope: dev, Title: "switch", StartAt: at.UnixMilli(),
			Commands: []fsm.Command{fsm.SetEnabled{Scope: dev, Key: key, Enabled: enabled}}})
	},
	"schedule": func(w *world, key string, enabled bool, at time.Time) {
		w.mustApply(switchSchedule(key, enabled, model.Schedule{Start: model.Instant(at.UnixMilli())}))
	},
	"permanent schedule": func(w *world, key string, enabled bool, at time.Time) {
		w.mustApply(switchSchedule(key, enabled, model.Schedule{Start: model.Instant(at.UnixMilli()), Permanent: true}))
	},
	"daily schedule": func(w *world, key string, enabled bool, at time.Time) {
		w.mustApply(switchSchedule(key, enabled, model.Schedule{Cron: fmt.Sprintf("%d %d * * *", at.Minute(), at.Hour()), Zone: "UTC"}))
	},
}

func switchSchedule(key string, enabled bool, s model.Schedule) fsm.PutSchedule {
	if s.Flag, s.Action = key, model.ActionDisable; enabled {
		s.Action = model.ActionEnable
	}
	return fsm.PutSchedule{Scope: dev, Schedule: &s}
}

// fullHour returns a full hour in the future.
func (w *world) fullHour(hours int) time.Time {
	return w.Now().UTC().Truncate(time.Hour).Add(time.Duration(hours) * time.Hour)
}

// lastForecast returns what a flag is to serve after the planned changes until a time.
func (w *world) lastForecast(key string, until time.Time) string {
	outlook := effect.OutlookOf(w.store.State(), w.devEnvironment(), key, w.Now())
	for _, u := range outlook.Upcoming {
		if !u.At.IsZero() && !u.At.After(until) {
			outlook.Serves = u.Serves
		}
	}
	return outlook.Serves
}

func TestDueSteps_EndRunsBeforeStartOfTheSameTime(t *testing.T) {
	for start, planStart := range switchPlans {
		for end, planEnd := range switchPlans {
			t.Run(start+" after "+end, func(t *testing.T) {
				withController(t, func(w *world) {
					w.mustApply(putBooleanCommand(t, "f", ""))
					at := w.fullHour(2)
					planStart(w, "f", true, at)
					planEnd(w, "f", false, at)
					w.advanceTime(time.Second)
					forecast := w.lastForecast("f", at)
					w.advanceTime(3 * time.Hour)
					require.True(t, w.isEnabled("f"))
					require.Equal(t, forecast, w.lastForecast("f", at))
				})
			})
		}
	}
}

func TestDueSteps_WindowEndsBeforeRolloutStarts(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider(0.001))
		plan := w.rollout(w.startRollout(canaryPlan)).Plan()
		w.mustApply(fsm.KillRollouts{Scope: dev})
		at := w.fullHour(2)
		w.mustApply(fsm.OpenChange{Scope: dev, Title: "roll out", StartAt: at.UnixMilli(),
			Commands: []fsm.Command{fsm.StartRollout{Scope: dev, Plan: plan}}})
		w.mustApply(fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "f", Action: model.ActionValue, Variant: "off",
			Start: model.Instant(w.fullHour(1).UnixMilli()), End: model.Instant(at.UnixMilli())}})
		w.advanceTime(3 * time.Hour)
		c := w.devEnvironment().Changes()[0]
		require.Equal(t, fsm.ChangeApplied, c.Status, c.Cause)
	})
}

func TestDueSteps_OverdueStepsRunInTheOrderOfTheirTimes(t *testing.T) {
	for first, planFirst := range switchPlans {
		for second, planSecond := range switchPlans {
			t.Run(first+" before "+second, func(t *testing.T) {
				withController(t, func(w *world) {
					w.mustApply(putBooleanCommand(t, "f", ""))
					planSecond(w, "f", false, w.fullHour(3))
					planFirst(w, "f", true, w.fullHour(2))
					w.advanceTime(time.Second)
					w.whileStopped(func() { w.advanceTime(4 * time.Hour) })
					w.advanceTime(time.Second)
					require.False(t, w.isEnabled("f"))
				})
			})
		}
	}
}

func TestDueSteps_RecurringScheduleHasTheTimeOfItsLatestMissedRun(t *testing.T) {
	withController(t, func(w *world) {
		w.mustApply(putBooleanCommand(t, "f", ""))
		switchPlans["daily schedule"](w, "f", true, w.fullHour(2))
		switchPlans["daily schedule"](w, "f", false, w.fullHour(10))
		w.advanceTime(time.Second)
		w.whileStopped(func() { w.advanceTime(27 * time.Hour) })
		w.advanceTime(time.Second)
		require.True(t, w.isEnabled("f"))
	})
}

func TestDueSteps_BacklogDoesNotDelayOtherEnvironments(t *testing.T) {
	const perPass = 64
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		w.whileStopped(func() {
			plan := func(scope model.Scope, key string) {
				put, schedule := putBooleanCommand(t, key, ""), switchSchedule(key, true, model.Schedule{Start: instantIn(time.Second)})
				put.Scope, schedule.Scope = scope, scope
				w.mustApply(put)
				w.mustApply(schedule)
			}
			for i := range perPass + 1 {
				plan(dev, fmt.Sprint("f", i))
			}
			plan(w.createQAEnvironment(), "other")
			w.advanceTime(time.Minute)
		})
		w.advanceTime(time.Second)
		steps := proposedCommands[fsm.AdvanceSchedule](w)
		require.Len(t, steps, perPass+2)
		require.Equal(t, "other", steps[perPass].Flag)
	})
}

func TestDueSteps_RejectedStepHoldsLaterRequestOfItsFlags(t *testing.T) {
	for name, c := range map[string]struct {
		rejected string // the flag of the schedule
		enables  bool
		isHeld   bool
	}{
		"the same flag":       {"f", true, true},
		"a prerequisite":      {"base", true, true},
		"an unrelated flag":   {"other", true, false},
		"a disable overtakes": {"f", false, false},
	} {
		t.Run(name, func(t *testing.T) {
			withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
				w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
				w.createFlagServingOff("base")
				w.createFlagServingOff("other")
				fields := fmt.Sprintf(`,"enabled":%t,"prerequisites":[{"flag":"base","variants":["off"]}]`, !c.enables)
				w.mustApply(putBooleanCommand(t, "f", fields))
				w.mustApply(switchSchedule(c.rejected, true, model.Schedule{Start: instantIn(500 * time.Millisecond)}))
				w.mustApply(fsm.OpenChange{Scope: dev, Title: "switch",
					Commands: []fsm.Command{fsm.SetEnabled{Scope: dev, Key: "f", Enabled: c.enables}}})
				w.approveAsBob(w.onlyChange().ID)
				w.scheduleNewestChange()
				w.failProposals(isCommand[fsm.AdvanceSchedule], &model.Error{Kind: model.KindNoQuorum})
				w.advanceTime(2 * time.Second)
				require.Equal(t, c.isHeld, w.onlyChange().Status == fsm.ChangeScheduled, w.onlyChange().Status)

				w.failProposals(isCommand[fsm.AdvanceSchedule], nil)
				w.advanceTime(time.Second)
				require.Equal(t, fsm.ChangeApplied, w.onlyChange().Status)
			})
		})
	}
}

// deposedLeader rejects the proposals of the first term. After the first of them, leading reports its role.
type deposedLeader struct {
	*world
	leading  func(w *world) (term uint64, ok bool)
	rejected atomic.Int32
}

func (l *deposedLeader) Leading() (uint64, bool) {
	if l.rejected.Load() == 0 {
		return l.world.Leading()
	}
	return l.leading(l.world)
}

func (l *deposedLeader) Propose(_ context.Context, p *fsm.Proposal) (fsm.Receipt, error) {
	if p.ControllerTerm == 1 {
		l.rejected.Add(1)
	}
	return fsm.Receipt{}, &model.Error{Kind: model.KindNoQuorum}
}

func TestDueSteps_RejectionEndsPassOfFormerLeader(t *testing.T) {
	for name, c := range map[string]struct {
		leading func(w *world) (uint64, bool)
		want    int32
	}{
		"it still leads":      {func(*world) (uint64, bool) { return 1, true }, 2},
		"it no longer leads":  {func(*world) (uint64, bool) { return 1, false }, 1},
		"it leads a new term": {func(*world) (uint64, bool) { return 2, true }, 1},
		"it shuts down":       {func(w *world) (uint64, bool) { w.cancel(); return 1, true }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				cluster := &deposedLeader{world: w, leading: c.leading}
				w.whileStopped(func() {
					for _, key := range []string{"f", "g"} {
						w.mustApply(putBooleanCommand(t, key, ""))
						switchPlans["schedule"](w, key, true, w.Now().Add(time.Second))
					}
					w.advanceTime(time.Minute)
					w.controller.Cluster = cluster
				})
				require.Equal(t, c.want, cluster.rejected.Load())
			})
		})
	}
}

// The full disk rejects the start of f, which then stays disabled, and that of the unrelated flag h, which starts late.
func TestFullDisk_EndOvertakesRejectedStartWhichDoesNotUndoIt(t *testing.T) {
	for start, planStart := range switchPlans {
		for end, planEnd := range switchPlans {
			t.Run(end+" overtakes "+start, func(t *testing.T) {
				withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
					w.mustApply(putBooleanCommand(t, "f", `,"enabled":true`))
					w.mustApply(putBooleanCommand(t, "h", ""))
					at := w.fullHour(2)
					planStart(w.world, "h", true, at)
					planStart(w.world, "f", true, at)
					planEnd(w.world, "f", false, at.Add(time.Minute))
					w.advanceTime(at.Sub(w.Now()) - time.Second)
					w.rejectBelow(priority.Urgent)
					w.advanceTime(62 * time.Second)
					require.False(t, w.isEnabled("f"))
					require.False(t, w.isEnabled("h"))

					w.rejectBelow(priority.Ordinary)
					w.advanceTime(time.Minute)
					require.False(t, w.isEnabled("f"))
					require.True(t, w.isEnabled("h"))
					require.Empty(t, w.devEnvironment().ScheduledChanges())
					w.advanceTime(at.Add(24*time.Hour + time.Second).Sub(w.Now()))
					require.Equal(t, start == "daily schedule", w.isEnabled("f"), "only the overtaken run is skipped")
				})
			})
		}
	}
}

func TestFullDisk_WindowEndsBehindRejectedStart(t *testing.T) {
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		w.mustApply(putBooleanCommand(t, "f", ""))
		w.mustApply(putBooleanCommand(t, "h", ""))
		w.mustApply(switchSchedule("f", true, model.Schedule{Start: instantIn(time.Second), End: instantIn(time.Minute)}))
		switchPlans["schedule"](w.world, "h", true, w.Now().Add(30*time.Second))
		w.advanceTime(10 * time.Second)
		require.True(t, w.isEnabled("f"))
		w.rejectBelow(priority.Urgent)
		w.advanceTime(time.Minute)
		require.False(t, w.isEnabled("f"))
	})
}

func TestFullDisk_RequestThatLowersAPercentageOvertakesRejectedRaise(t *testing.T) {
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		serving := func(percent int) []fsm.Command {
			put := putBooleanCommand(t, "f", `,"enabled":true`)
			put.Flag.Default = &evaluator.Serve{Split: &evaluator.Split{Missing: "off", Weights: []evaluator.Weight{
				{Variant: "on", Weight: percent * 1000}, {Variant: "off", Weight: (100 - percent) * 1000},
			}}}
			return []fsm.Command{put}
		}
		w.mustApply(serving(50)[0])
		w.mustApply(fsm.OpenChange{Scope: dev, Title: "raise", StartAt: w.Now().Add(time.Second).UnixMilli(), Commands: serving(100)})
		w.mustApply(fsm.OpenChange{Scope: dev, Title: "lower", StartAt: w.Now().Add(time.Minute).UnixMilli(), Commands: serving(0)})
		for _, lowest := range []priority.Level{priority.Urgent, priority.Ordinary} {
			w.rejectBelow(lowest)
			w.advanceTime(61 * time.Second)
			require.Equal(t, "Everyone gets `off`.", w.lastForecast("f", w.Now()))
		}
	})
}

func TestController_RemovesKeyOnceAtItsEndDate(t *testing.T) {
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		until := map[string]string{"acme": instantIn(time.Second), "globex": instantIn(3 * time.Second)}
		w.mustApply(
			fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "trials", Include: []string{"acme", "globex"}, Until: until}})
		expiriesAfter := func(d time.Duration) int {
			w.advanceTime(d)
			return len(proposedCommands[fsm.ExpireKeys](w))
		}
		require.Equal(t, 0, expiriesAfter(900*time.Millisecond))
		require.Equal(t, 1, expiriesAfter(200*time.Millisecond))
		w.mustApply(fsm.Freeze{Scope: dev, Reason: "restore", DelaysEnds: true})
		require.Equal(t, 1, expiriesAfter(5*time.Second))
		w.mustApply(fsm.Unfreeze{Scope: dev})
		require.Equal(t, 2, expiriesAfter(time.Second))
		require.Equal(t, 2, expiriesAfter(time.Minute))
	})
}
