package rollout_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/direction"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
)

// percentageStep is a planned percentage of flag "f".
type percentageStep struct {
	at      time.Time
	percent int
}

func flagWithPercentage(percent int) *evaluator.Flag {
	weights := []evaluator.Weight{{Variant: "on", Weight: 1000 * percent}, {Variant: "off", Weight: 1000 * (100 - percent)}}
	return &evaluator.Flag{Key: "f", Type: "boolean", Enabled: true, Off: "off",
		Variants: []evaluator.Variant{{Key: "on", Value: new(evaluator.Bool(true))}, {Key: "off", Value: new(evaluator.Bool(false))}},
		Default:  &evaluator.Serve{Split: &evaluator.Split{Salt: "s", Weights: weights}}}
}

// percentagePlans has the ways to plan the steps of a flag that serves a percentage.
var percentagePlans = map[string]func(w *world, from int, steps ...percentageStep){
	"schedules": func(w *world, _ int, steps ...percentageStep) {
		for _, step := range steps {
			w.mustApply(fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "f", Action: model.ActionPercentage, Variant: "on",
				Base: "off", Weight: 1000 * step.percent, Start: model.Instant(step.at.UnixMilli())}})
		}
	},
	"ramp": func(w *world, from int, steps ...percentageStep) {
		ramp := &model.Schedule{Flag: "f", Variant: "on", Base: "off"}
		for _, step := range append([]percentageStep{{w.fullHour(-1), from}}, steps...) {
			ramp.Levels = append(ramp.Levels, model.Level{At: model.Instant(step.at.UnixMilli()), Weight: 1000 * step.percent})
		}
		w.createFlagServingOff("f")
		w.mustApply(fsm.PutSchedule{Scope: dev, Schedule: ramp})
	},
	"requests": func(w *world, from int, steps ...percentageStep) {
		for _, step := range steps {
			shown := direction.Plan{}
			shown.Add(flagWithPercentage(from), flagWithPercentage(step.percent), model.TargetDefault)
			w.mustApply(fsm.OpenChange{Scope: dev, Title: "step", StartAt: step.at.UnixMilli(), Directions: shown.Encode(),
				Commands: []fsm.Command{fsm.PutFlag{Scope: dev, Flag: flagWithPercentage(step.percent)}}})
			from = step.percent
		}
	},
}

// servedPercentage returns the share of users who get flag "f", rounded to a multiple of ten.
func (w *world) servedPercentage() int {
	on := 0
	for i := range 1000 {
		if w.devEnvironment().Snapshot().Evaluate("f", evaluator.NewContext(fmt.Sprint("user-", i))).Variant == "on" {
			on++
		}
	}
	return 10 * int(math.Round(float64(on)/100))
}

func forEachPercentagePlan(t *testing.T, from int, test func(w *world, plan func(...percentageStep))) {
	for name, plan := range percentagePlans {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.advanceTime(w.fullHour(1).Sub(w.Now()))
				w.mustApply(fsm.PutFlag{Scope: dev, Flag: flagWithPercentage(from)})
				test(w, func(steps ...percentageStep) { plan(w, from, steps...) })
			})
		})
	}
}

func TestLateRaises_KeepTheirDistance(t *testing.T) {
	const delay = 4 * time.Hour
	for name, delaySteps := range map[string]func(w *world){
		"unfreeze": func(w *world) {
			w.mustApply(fsm.Freeze{Scope: dev, Reason: "holiday"})
			w.advanceTime(delay)
			w.mustApply(fsm.Unfreeze{Scope: dev})
		},
		"end of a freeze": func(w *world) {
			w.mustApply(fsm.Freeze{Scope: dev, Reason: "holiday", For: model.Duration(delay.Milliseconds())})
			w.advanceTime(delay)
		},
		"outage": func(w *world) { w.whileStopped(func() { w.advanceTime(delay) }) },
	} {
		t.Run(name, func(t *testing.T) {
			forEachPercentagePlan(t, 10, func(w *world, plan func(...percentageStep)) {
				plan(percentageStep{w.fullHour(1), 30}, percentageStep{w.fullHour(3), 60}, percentageStep{w.fullHour(5), 100})
				last := w.fullHour(8)
				delaySteps(w)
				w.advanceTime(time.Minute)

				upcoming := effect.OutlookOf(w.store.State(), w.devEnvironment(), "f", w.Now()).Upcoming
				require.Len(w.t, upcoming, 2)
				require.WithinDuration(w.t, last, upcoming[1].At, time.Minute)
				for _, percent := range []int{30, 30, 60, 60, 100} {
					require.Equal(w.t, percent, w.servedPercentage())
					w.advanceTime(time.Hour)
				}
			})
		})
	}
}

func TestLateRaise_DelaysNoReductionAndSkipsTheRaisesBeforeIt(t *testing.T) {
	forEachPercentagePlan(t, 10, func(w *world, plan func(...percentageStep)) {
		plan(percentageStep{w.fullHour(1), 30}, percentageStep{w.fullHour(3), 60}, percentageStep{w.fullHour(5), 0})
		w.whileStopped(func() { w.advanceTime(4 * time.Hour) })
		w.advanceTime(time.Minute)
		for _, percent := range []int{30, 0, 0, 0, 0} {
			require.Equal(w.t, percent, w.servedPercentage())
			w.advanceTime(time.Hour)
		}
	})
}

func TestLateRaise_DelaysNoRaiseThatIsPlannedAfterIt(t *testing.T) {
	for _, name := range []string{"schedules", "requests"} {
		withController(t, func(w *world) {
			w.mustApply(fsm.PutFlag{Scope: dev, Flag: flagWithPercentage(10)})
			percentagePlans[name](w, 10, percentageStep{w.fullHour(1), 30})
			w.whileStopped(func() { w.advanceTime(4 * time.Hour) })
			w.advanceTime(time.Minute)
			percentagePlans[name](w, 30, percentageStep{w.fullHour(1), 60})
			w.advanceTime(time.Hour)
			require.Equal(t, 60, w.servedPercentage(), name)
		})
	}
}

func TestFreeze_DelaysRaisesButNoReductions(t *testing.T) {
	forEachPercentagePlan(t, 50, func(w *world, plan func(...percentageStep)) {
		plan(percentageStep{w.fullHour(1), 30}, percentageStep{w.fullHour(2), 80}, percentageStep{w.fullHour(3), 10})
		w.mustApply(fsm.Freeze{Scope: dev, Reason: "holiday"})
		w.advanceTime(time.Minute)
		for _, percent := range []int{50, 30, 30, 10} {
			require.Equal(w.t, percent, w.servedPercentage())
			w.advanceTime(time.Hour)
		}
		w.mustApply(fsm.Unfreeze{Scope: dev})
		w.advanceTime(time.Hour)
		require.Equal(w.t, 10, w.servedPercentage(), "the raise does not run after the reduction")
	})
}

func TestFreeze_DelaysEndsOnlyAfterARestore(t *testing.T) {
	const key = "u" // the user of isEnabled
	until := func(w *world) string { return w.fullHour(3).Format(time.RFC3339) }
	ends := map[string]func(w *world){
		"window": func(w *world) {
			w.mustApply(putBooleanCommand(t, "f", ""))
			w.mustApply(
				switchSchedule("f", true, model.Schedule{Start: instantIn(time.Minute), End: model.Instant(w.fullHour(3).UnixMilli())}),
			)
		},
		"recurring schedule with an end": func(w *world) {
			w.mustApply(putBooleanCommand(t, "f", ""))
			w.mustApply(
				switchSchedule("f", true, model.Schedule{Cron: "*/30 * * * *", Zone: "UTC", End: model.Instant(w.fullHour(3).UnixMilli())}),
			)
		},
		"key of a segment": func(w *world) {
			w.mustApply(fsm.PutSegment{Scope: dev,
				Segment: &evaluator.Segment{Key: "trials", Include: []string{key}, Until: map[string]string{key: until(w)}}})
			f := flagWithPercentage(0)
			f.Rules = []evaluator.Rule{{ID: "trials", Then: evaluator.Serve{Variant: "on"},
				If: []evaluator.Clause{{Operator: evaluator.OpSegment, Values: []evaluator.Value{evaluator.String("trials")}}}}}
			w.mustApply(fsm.PutFlag{Scope: dev, Flag: f})
		},
	}
	for name, plan := range switchPlans {
		ends["disable by "+name] = func(w *world) {
			w.mustApply(putBooleanCommand(t, "f", `,"enabled":true`))
			plan(w, "f", false, w.fullHour(3))
		}
	}
	for name, plan := range ends {
		for _, isRestore := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", restore ", isRestore), func(t *testing.T) {
				withController(t, func(w *world) {
					isServed := func() bool {
						return w.devEnvironment().Snapshot().Evaluate("f", evaluator.NewContext(key)).Variant == "on"
					}
					plan(w)
					w.advanceTime(time.Hour)
					require.True(t, isServed())
					w.mustApply(fsm.Freeze{Scope: dev, Reason: "holiday", DelaysEnds: isRestore})
					forecast := w.lastForecast("f", w.fullHour(3))
					w.advanceTime(3 * time.Hour)
					require.Equal(t, isRestore, isServed())
					require.Equal(t, forecast, w.lastForecast("f", w.Now()))
				})
			})
		}
	}
}
