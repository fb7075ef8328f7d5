package rollout_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/notify"
)

func TestKnownEvent_MatchesOnlyEventTypes(t *testing.T) {
	for pattern, want := range map[string]bool{
		"flag.killed": true, "flag.created": true, "*.frozen": true, "promotion.executed": true, "rollout.*": true,
		"": false, "flag.kill": false, "outbox.*": false, "batch.*": false, "session.*": false,
	} {
		assert.Equal(t, want, notify.KnownEvent(pattern), pattern)
	}
}

func TestNotifier_EventTypesOfWrites(t *testing.T) {
	schedule := func(land bool) func(*world) {
		return func(w *world) {
			w.mustApply(fsm.PutSchedule{
				Scope:    dev,
				Schedule: &model.Schedule{Flag: "f", Action: model.ActionDisable, Start: instantIn(time.Second), Permanent: land},
			})
		}
	}
	for name, c := range map[string]struct {
		subscription string
		write        func(w *world)
		want         []string // the types of the listed changes
	}{
		"a revert of a creation": {"flag.*ed", func(w *world) {
			w.guardAllWritesForOneMinute()
			w.setMetricProvider(constantProvider(0.5))
			w.createFlagServingOff("g")
		}, []string{"flag.created", "flag.deleted"}},
		"a revert of a creation is not a change": {"flag.changed", func(w *world) {
			w.guardAllWritesForOneMinute()
			w.setMetricProvider(constantProvider(0.5))
			w.createFlagServingOff("g")
		}, nil},
		"two commands on one flag": {"flag.*", func(w *world) {
			w.mustApply(fsm.Batch{Scope: dev, Commands: []fsm.Command{
				fsm.Kill{Scope: dev, Key: "f"}, fsm.SetEnabled{Scope: dev, Key: "f"},
			}})
		}, []string{"flag.killed", "flag.disabled"}},
		"a restore of a deleted flag": {"flag.*", func(w *world) {
			record, _ := w.devEnvironment().Flag("f")
			w.mustApply(fsm.DeleteFlag{Scope: dev, Key: "f"})
			w.mustApply(fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "f", Revision: record.Revision})
		}, []string{"flag.deleted", "flag.restored"}},
		"an overtaken raise": {"schedule.skipped", func(w *world) {
			w.mustApply(fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{
				Flag: "f", Action: model.ActionPercentage, Variant: "on", Weight: 25_000,
				Start: model.Instant(time.Now().UnixMilli() + 1000),
			}})
			record, _ := w.devEnvironment().Flag("f")
			w.mustApply(fsm.PutFlag{Scope: dev, Flag: model.WithServe(record.Flag(), model.TargetDefault, evaluator.Serve{Variant: "on"})})
		}, []string{"schedule.skipped"}},
		"a schedule that overrides its flag": {"schedule.moved", schedule(false), []string{"schedule.moved"}},
		"a schedule that edits its flag":     {"schedule.moved", schedule(true), []string{"schedule.moved"}},
	} {
		t.Run(name, func(t *testing.T) {
			withSubscriber(t, func(w *world, s *subscriber) {
				w.createFlagServingOff("f")
				w.advanceTime(2 * time.Second)
				s.subscribeTo(func(e *notify.Event) bool { return model.MatchKey(c.subscription, e.Type) })
				w.whileStopped(func() { c.write(w) })
				w.advanceTime(4 * time.Second)
				var types []string
				for _, n := range s.received[1:] {
					var data notify.ChangeNotification
					require.NoError(t, json.Unmarshal(n.Data, &data))
					for _, change := range data.Changes {
						types = append(types, change.Type)
					}
				}
				assert.ElementsMatch(t, c.want, types)
			})
		})
	}
}

func TestNotifier_KillIsNoChangeEvenIfHistoryIsLost(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		c.subscribeTo(func(e *notify.Event) bool { return e.Type == "flag.changed" })
		var kill fsm.Receipt
		w.whileStopped(func() {
			w.createFlagServingOff("f")
			kill = w.mustApply(fsm.Kill{Scope: dev, Key: "f"})
			for i := range 21 {
				w.mustApply(ownedFlagCommand(t, "f", fmt.Sprint("team", i)))
			}
		})
		w.advanceTime(2 * time.Second)
		require.NotEmpty(t, c.received)
		assert.False(t, slices.ContainsFunc(c.received, func(n fsm.Notification) bool { return n.Revision == kill.Revision }))
	})
}

func TestNotifier_DescribesExperimentAndRequestToShipIt(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.createFlagServingOff("button")
		w.mustApply(fsm.PutMetric{
			Scope:  dev,
			Metric: &model.OutcomeMetric{Key: "sales", Kind: model.OutcomeRate, Event: "sale", Good: model.GoodUp, Window: 60_000},
		})
		w.mustApply(fsm.PutExperiment{Scope: dev, Plan: &model.ExperimentPlan{
			Key:    "x",
			Flag:   "button",
			Metric: "sales",
			Arms:   []model.ExperimentArm{{Variant: "off", Weight: 50_000}, {Variant: "on", Weight: 50_000}},
		}})
		w.advanceTime(2 * time.Second)
		w.mustApply(fsm.TransitionExperiment{Scope: dev, Key: "x", Action: model.ExperimentStart})
		w.advanceTime(2 * time.Second)
		w.mustApply(fsm.TransitionExperiment{Scope: dev, Key: "x", Action: model.ExperimentPause})
		w.mustApply(fsm.OpenChange{Scope: dev, Title: "ship", Commands: []fsm.Command{
			fsm.TransitionExperiment{Scope: dev, Key: "x", Action: model.ExperimentShip, Variant: "on", Reason: "it sells"},
		}})
		w.advanceTime(2 * time.Second)
		w.mustApply(fsm.TransitionChange{Scope: dev, ID: w.devEnvironment().Changes()[0].ID, Action: fsm.ChangeActionCancel})
		w.advanceTime(2 * time.Second)

		for kind, end := range map[string]string{"created": `\.$`, "started": `\.$`, "paused": `: .+\.$`} {
			assert.Regexp(t, "Experiment `x` tests flag `button`"+end, c.newestNotification(t, "experiment."+kind).Summary)
		}
		assert.Contains(t, c.newestNotification(t, "change.opened").Changes[0].Reason, "not safe to ship")
		assert.NotContains(t, c.newestNotification(t, "change.cancelled").Changes[0].Reason, "not safe to ship")
	})
}
