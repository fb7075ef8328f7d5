package rollout_test

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/notify"
	"github.com/hoistflags/hoist/rollout"
)

type notificationData struct {
	FollowUp bool
	notify.ChangeNotification
	URL   string
	Rows  []effect.Row
	Notes []string
}

// newestNotification returns the data of the last notification of a kind.
func (s *subscriber) newestNotification(t *testing.T, kind string) (data notificationData) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := len(s.received) - 1; i >= 0; i-- {
		if s.received[i].Kind == kind {
			require.NoError(t, json.Unmarshal(s.received[i].Data, &data))
			return data
		}
	}
	require.FailNow(t, "no notification of kind "+kind)
	return data
}

func TestNotifier_DescribesAndLinksRollouts(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.whileStopped(func() { w.controller.PublicURL = "https://example.com/flags" })
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider(0.01))
		id := w.startRollout(canaryPlan)
		w.advanceTime(2 * time.Second)
		require.Regexp(t, `^Next: \d+ % after a wait of \d+ \w+, `, sentence.Rollout(w.rollout(id), sentence.Hindrances{}))
		require.Regexp(t, `^Next: \d+ %, after the freeze\.$`, sentence.Rollout(w.rollout(id), sentence.Hindrances{Frozen: true}))
		w.mustApply(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionPause, Reason: "lunch"})
		w.advanceTime(2 * time.Second)
		require.Contains(t, c.newestNotification(t, "rollout.paused").Summary, " paused the rollout: “lunch”")
		w.transitionRollout(id, model.RolloutActionResume)
		w.setMetricProvider(constantProvider(0.4))
		w.advanceTime(time.Minute)

		require.Contains(t, c.newestNotification(t, "rollout.started").Summary, " started the rollout at ")
		got := c.newestNotification(t, "rollout.rolled_back")
		require.Regexp(t,
			`^Rolled back automatically\. errors was 0\.4, above its limit of 0\.05\. It stopped at \d+ %, and no longer serves “on”\.$`,
			got.Summary)
		require.Equal(t, "errors was 0.4, above its limit of 0.05.", sentence.Rollout(w.rollout(id), sentence.Hindrances{}))
		require.Equal(t, "https://example.com/flags/ui/?env=dev&rollout="+id+"&tenant="+dev.Tenant, got.URL)
	})
}

func TestNotifier_DescribesGuards(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.setMetricProvider(constantProvider(0.01))
		w.guardAllWritesForOneMinute()
		w.advanceTime(6 * time.Second) // for a baseline
		w.createFlagServingOff("f")
		w.advanceTime(10 * time.Second)
		w.setMetricProvider(constantProvider(0.5))
		w.advanceTime(10 * time.Second)
		require.Equal(t, "The change is reverted if a metric fails within 1 min of the write.",
			c.newestNotification(t, "guard.started").Summary)
		got := c.newestNotification(t, "guard.reverted")
		require.Regexp(t, "^A metric failed, so the change was reverted. errors was 0.5, above its limit of 0.05. "+
			"Everyone gets the caller's default. Next, .*revert the commit", got.Summary)
		require.Empty(t, got.URL)
	})
}

func TestNotifier_NamesCommandThatResolvesGuard(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.setMetricProvider(constantProvider())
		w.guardAllWritesForOneMinute()
		w.createFlagServingOff("f")
		w.advanceTime(65 * time.Second)
		assert.Contains(t, c.newestNotification(t, "guard.no-data").Summary,
			" Next, to measure the write again: `hoist guard measure "+w.guards()[0].ID+" --wait`")
	})
}

func TestNotifier_DescribesFailureOfEndedGuardByItsResult(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.guardAllWritesForOneMinute()
		w.holdRatio(0.5)
		w.writeTimeout("1ms", "", 0.5)
		w.advanceTime(time.Minute)
		require.True(t, w.guards()[0].FailingAndLive())
		assert.Contains(t, c.newestNotification(t, "guard.failed").Summary, sentence.Guard(w.guards()[0]))
	})
}

// The receiver is down until the guard has ended, so each summary is written after later events.
func TestNotifier_DescribesGuardAsOfEachEvent(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.guardAllWritesForOneMinute()
		w.advanceTime(7 * time.Second) // after a healthy sample, the metric counts as rising
		w.setMetricProvider(constantProvider(0.06))
		w.advanceTime(7 * time.Second)
		c.respondWith(refuseConnection)
		id := w.writeTimeout("1ms", "", 0.9).ID
		w.advanceTime(time.Minute)
		require.Equal(t, model.GuardInconclusive, w.guards()[0].Status)
		w.mustApply(fsm.ResolveGuard{Scope: dev, ID: id, Accept: true})
		w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(model.Duration(0))}})
		c.respondWith(nil)
		w.advanceTime(3 * time.Minute)
		for kind, want := range map[string]string{
			"guard.already-failing": `^errors was already failing before the change \(0.06\)`,
			"guard.worsened":        `^errors was already failing .* Its latest result is 0.9\.$`,
			"guard.inconclusive":    "^$",
			"guard.accepted":        "^An operator accepted the change",
		} {
			assert.Regexp(t, want, c.newestNotification(t, kind).Summary, kind)
		}
	})
}

func TestNotifier_DescribesRestartedAndAcceptedGuards(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.guardAllWritesForOneMinute()
		id := w.writeTimeout("1ms", "", 0).ID
		w.mustApply(fsm.EndGuard{Scope: dev, ID: id, Cancel: true})
		w.mustApply(fsm.ResolveGuard{Scope: dev, ID: id})
		w.advanceTime(2 * time.Second)
		assert.Contains(t, c.newestNotification(t, "guard.restarted").Summary, "is reverted if a metric fails within")

		w.setMetricProvider(constantProvider(0.5))
		w.advanceTime(7 * time.Second)
		require.Equal(t, model.GuardReverted, w.guards()[0].Status)
		w.mustApply(fsm.ResolveGuard{Scope: dev, ID: id, Accept: true})
		w.advanceTime(2 * time.Second)
		assert.Contains(t, c.newestNotification(t, "guard.accepted").Summary, "no longer marked as bad")
	})
}

func TestNotifier_LinksToScreenOfSubject(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.whileStopped(func() { w.controller.PublicURL = "https://example.com" })
		w.createFlagServingOff("f")
		w.mustApply(fsm.DeleteFlag{Scope: dev, Key: "f"})
		w.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
		w.createQAEnvironment()
		w.deleteQAEnvironment()
		w.advanceTime(2 * time.Second)
		for kind, want := range map[string]string{
			"flag.deleted":        "at=audit&env=dev&tenant=default",
			"environment.frozen":  "at=audit&env=dev&tenant=default",
			"environment.deleted": "at=audit&tenant=default",
		} {
			assert.Equal(t, "https://example.com/ui/?"+want, c.newestNotification(t, kind).URL, kind)
		}
		w.mustApply(fsm.Unfreeze{Scope: dev})
		w.createFlagServingOff("g")
		w.advanceTime(2 * time.Second)
		assert.Equal(t, "https://example.com/ui/?env=dev&flag=g&tenant=default", c.newestNotification(t, "flag.created").URL)
		w.mustApply(switchSchedule("g", false, model.Schedule{Start: instantIn(time.Hour)}))
		w.mustApply(fsm.DropSchedule{Scope: dev, Flag: "g", ID: w.devEnvironment().Overrides("g")[0].Schedule.ID})
		w.advanceTime(2 * time.Second)
		assert.Equal(t, "https://example.com/ui/?env=dev&flag=g&tenant=default", c.newestNotification(t, "schedule.dropped").URL)
	})
}

func TestNotifier_AddsSummaryToStoredDataWhileRolloutExists(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		withReceiver(t, func(w *world, b *fakeReceiver) {
			w.whileStopped(func() {
				qa := w.createQAEnvironment()
				w.mustApply(fsm.TransitionRollout{Scope: qa, ID: w.startRolloutIn(qa, notifyingPlan), Action: model.RolloutActionAbort})
				if deleted {
					w.deleteQAEnvironment()
				}
			})
			w.advanceTime(time.Second)
			require.NotEmpty(t, b.received)
			var data struct{ Summary, Flag string }
			require.NoError(t, json.Unmarshal(b.received[0].Data, &data))
			assert.Equal(t, "f", data.Flag)
			assert.Equal(t, deleted, data.Summary == "")
		})
	}
}

func TestNotifier_DeliversUnreadableDataWithoutSummary(t *testing.T) {
	withReceiver(t, func(w *world, b *fakeReceiver) {
		w.writeGuardedBy("errors")
		command, err := fsm.EncodeCommand(fsm.EnqueueNotifications{Next: 1, Notifications: []fsm.AddressedNotification{{
			To: []string{"releases"},
			Notification: fsm.Notification{
				Kind: "guard.started", Tenant: dev.Tenant, Environment: dev.Environment, Subject: "guard/" + w.guards()[0].ID,
				Data: []byte(`{"status":5}`),
			},
		}}})
		require.NoError(t, err)
		_, err = w.Propose(t.Context(), &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, ControllerTerm: 1, Command: command})
		require.NoError(t, err)
		w.advanceTime(time.Second)
		require.Len(t, b.received, 1)
		assert.JSONEq(t, `{"status":5}`, string(b.received[0].Data))
	})
}

// laggingClients reports the same lag for every revision.
type laggingClients struct {
	rollout.Clients
	lag string
}

func (c laggingClients) DescribeLag(context.Context, model.Scope, uint64, time.Duration) (string, error) {
	return c.lag, nil
}

func TestNotifier_NamesEdgeThatLacksCompletion(t *testing.T) {
	for lag, ending := range map[string]string{
		"":                           ` by default\.$`,
		"not confirmed by edge eu-1": ` by default\. Some users may still get an earlier step: not confirmed by edge eu-1\.$`,
	} {
		withSubscriber(t, func(w *world, c *subscriber) {
			w.whileStopped(func() { w.controller.Clients = laggingClients{w, lag} })
			w.createFlagServingOff("f")
			w.setMetricProvider(constantProvider(0.01))
			w.startRollout(canaryPlan)
			w.advanceTime(time.Hour)
			require.Regexp(t, ending, c.newestNotification(t, "rollout.completed").Summary)
		})
	}
}

func TestNotifier_NamesEdgeThatLacksRevert(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.whileStopped(func() { w.controller.Clients = laggingClients{w, "not confirmed by edge eu-1"} })
		w.guardAllWritesForOneMinute()
		w.holdRatio(0)
		w.writeTimeout("1ms", "", 0.5)
		require.Contains(t, c.newestNotification(t, "guard.reverted").Summary, "may still get the change: not confirmed by edge eu-1.")
	})
}

func TestNotification_RevertedUnkillIsOneOutcome(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.createFlagServingOff("f")
		w.mustApply(fsm.Kill{Scope: dev, Key: "f"})
		w.guardAllWritesForOneMinute()
		w.advanceTime(10 * time.Second)
		assert.False(t, c.newestNotification(t, "flag.killed").FollowUp)
		w.mustApply(fsm.Unkill{Scope: dev, Key: "f"})
		w.holdRatio(0.5)
		assert.Contains(t, c.newestNotification(t, "guard.reverted").Summary, "Flag f is killed again.")
		assert.True(t, c.newestNotification(t, "flag.killed").FollowUp)
	})
}

func TestNotification_RollbackToASplitBeginsWithItsUsers(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.createFlagServingOff("f")
		record, _ := w.devEnvironment().Flag("f")
		split := &evaluator.Split{Weights: []evaluator.Weight{{Variant: "on", Weight: 20_000}, {Variant: "off", Weight: 80_000}}}
		w.mustApply(fsm.PutFlag{Scope: dev, Flag: model.WithServe(record.Flag(), model.TargetDefault, evaluator.Serve{Split: split})})
		w.setMetricProvider(constantProvider(0.4))
		w.startRollout(canaryPlan)
		w.advanceTime(time.Hour)
		require.Regexp(t, `^20 % of all users still get “on”\..*errors was 0\.4`, c.newestNotification(t, "rollout.rolled_back").Summary)
	})
}
