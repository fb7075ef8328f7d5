package rollout_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/notify"
)

func TestGuardrail_NotifiesAndPausesOnce(t *testing.T) {
	for _, pause := range []bool{true, false} {
		t.Run(fmt.Sprint("pause=", pause), func(t *testing.T) {
			withSubscriber(t, func(w *world, c *subscriber) {
				w.createFlagServingOff("button")
				for _, key := range []string{"sales", "errors"} {
					w.mustApply(fsm.PutMetric{
						Scope:  dev,
						Metric: &model.OutcomeMetric{Key: key, Kind: model.OutcomeRate, Event: key, Good: model.GoodUp, Window: 60_000},
					})
				}
				w.mustApply(fsm.PutExperiment{
					Scope: dev, Plan: &model.ExperimentPlan{Key: "x", Flag: "button", Metric: "sales", Guardrails: []string{"errors"},
						PauseOnGuardrail: pause, Arms: []model.ExperimentArm{
							{Variant: "off", Weight: 50_000},
							{Variant: "on", Weight: 50_000},
						}},
				})
				w.mustApply(fsm.TransitionExperiment{Scope: dev, Key: "x", Action: model.ExperimentStart})
				w.advanceTime(2 * time.Second)
				require.Equal(t, []string{"Experiment `x` tests flag `button`."}, c.newestNotification(t, "experiment.started").Notes)
				earlier, _ := c.receivedKindsAndDuplicates()
				record := func(metric string, seq uint64, worse bool) (notifications []string) {
					w.mustApplyAsSystem(fsm.RecordOutcomes{
						Scope: dev, Experiment: "x", Round: 1, Blocks: []model.OutcomeBlock{{Metric: metric, Seq: seq,
							Arms:     []model.OutcomeCount{{Users: 50}, {Users: 50}},
							Verdicts: []model.OutcomeVerdict{{Arm: 1, Worse: worse}}}},
					})
					w.advanceTime(2 * time.Second)
					kinds, _ := c.receivedKindsAndDuplicates()
					notifications, earlier = kinds[len(earlier):], kinds
					return notifications
				}
				require.Empty(t, record("sales", 1, true), "the primary metric is not a guardrail")
				require.Empty(t, record("errors", 1, false))
				require.Equal(t, []string{"experiment.guardrail_failed"}, record("errors", 2, true))
				var storeChanged notify.ChangeNotification
				require.NoError(t, json.Unmarshal(c.received[len(c.received)-1].Data, &storeChanged))
				require.Equal(t, "critical", storeChanged.Severity)
				require.Equal(t, notify.NotifiedChange{
					Type: "experiment.guardrail_failed", Subject: "experiment/x",
					Reason: `guardrail "errors" is significantly worse with "on"`,
				}, storeChanged.Changes[0])
				require.Equal(t, pause, storeChanged.Changes[len(storeChanged.Changes)-1].Type == "experiment.paused", storeChanged.Changes)

				w.electNewLeader()
				require.Empty(t, record("errors", 2, true), "a new leader repeats the block")
				require.Empty(t, record("errors", 3, true))
			})
		})
	}
	require.True(t, notify.KnownEvent("experiment.guardrail_failed"))
}

func TestShipNotifications_NameEveryBlocker(t *testing.T) {
	for _, through := range []string{"a direct write", "a change request"} {
		withSubscriber(t, func(w *world, c *subscriber) {
			w.createFlagServingOff("button")
			keys := []string{"sales", "refunds", "errors", "complaints", "crashes", "timeouts"}
			for _, key := range keys {
				w.mustApply(fsm.PutMetric{
					Scope:  dev,
					Metric: &model.OutcomeMetric{Key: key, Kind: model.OutcomeRate, Event: key, Good: model.GoodUp, Window: 60_000},
				})
			}
			w.mustApply(fsm.PutExperiment{
				Scope: dev, Plan: &model.ExperimentPlan{Key: "x", Flag: "button", Metric: "sales", Guardrails: keys[1:],
					Arms: []model.ExperimentArm{{Variant: "off", Weight: 50_000}, {Variant: "on", Weight: 50_000}}},
			})
			w.mustApply(fsm.TransitionExperiment{Scope: dev, Key: "x", Action: model.ExperimentStart})
			w.mustApplyAsSystem(fsm.RecordOutcomes{
				Scope: dev, Experiment: "x", Round: 1, Blocks: []model.OutcomeBlock{{Metric: "sales", Seq: 1,
					Arms: []model.OutcomeCount{{Users: 500, Events: 50}, {Users: 500, Events: 150}}}},
			})
			w.advanceTime(2 * time.Second)
			ship := fsm.TransitionExperiment{Scope: dev, Key: "x", Action: model.ExperimentShip, Variant: "on", Reason: "it sells"}
			want := `"experiment.shipped","subject":"experiment/x","reason":"it sells; `
			if through == "a direct write" {
				w.mustApply(ship)
			} else {
				w.mustApply(fsm.OpenChange{Scope: dev, Title: "ship", Commands: []fsm.Command{ship}})
				want = `"change.opened","subject":"change/[^"]+","reason":"[^"]*experiment x: on is `
			}
			w.advanceTime(2 * time.Second)
			require.Regexp(t, want+`not safe to ship: guardrail refunds has no result.*guardrail timeouts has no result yet: .* needs 20"`,
				string(c.received[len(c.received)-1].Data))
		})
	}
}
