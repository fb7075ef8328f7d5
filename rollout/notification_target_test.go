package rollout_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/notify"
)

// fakeTargetReceiver is a fake messenger for notification targets. A target's stored URL selects the behaviour of its receiver.
type fakeTargetReceiver struct {
	fakeReceiver
	started atomic.Int64 // attempts, including unfinished ones
}

func (r *fakeTargetReceiver) DeliverTo(ctx context.Context, to *fsm.NotificationTarget, n *fsm.Notification) (int, error) {
	r.started.Add(1)
	switch to.URL.Data {
	case "hangs":
		<-ctx.Done()
		return 0, ctx.Err()
	case "fails":
		return 503, errors.New("the receiver returned 503")
	}
	if err := r.Deliver(ctx, n); err != nil {
		return 0, err
	}
	return 200, nil
}

// takeNotifications returns and forgets the notifications of a queue, without duplicates.
func (r *fakeTargetReceiver) takeNotifications(queue string) (taken []fsm.Notification) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var rest []fsm.Notification
	seen := map[string]bool{}
	for _, n := range r.received {
		if n.To != queue {
			rest = append(rest, n)
		} else if !seen[n.ID] {
			taken, seen[n.ID] = append(taken, n), true
		}
	}
	r.received = rest
	return taken
}

func (r *fakeTargetReceiver) takeKinds(queue string) string {
	var kinds []string
	for _, n := range r.takeNotifications(queue) {
		kinds = append(kinds, n.Kind)
	}
	return strings.Join(kinds, " ")
}

// withTargets runs a test in a cluster whose webhooks_file has no subscriptions.
func withTargets(t *testing.T, test func(w *world, b *fakeTargetReceiver)) {
	t.Helper()
	b := &fakeTargetReceiver{}
	withNotifier(t, b, func(w *world) { test(w, b) })
}

func (w *world) addSlackTargetWithBehavior(queue, behaviour string, settings fsm.NotificationSettings) {
	tenant, key, _ := strings.Cut(queue, "/")
	settings.Format = "slack"
	w.mustApply(fsm.PutNotificationTarget{
		Tenant: tenant, Key: key, Create: true, Settings: &settings, URL: &fsm.Encrypted{KeyID: "k", Data: behaviour},
	})
}

func (w *world) deliveries(key string) []fsm.Delivery {
	t, ok := w.store.State().NotificationTarget(dev.Tenant, key)
	require.True(w.t, ok)
	return w.store.State().Deliveries(t)
}

func ownedFlagCommand(t *testing.T, key, owner string) fsm.PutFlag {
	f, err := evaluator.DecodeFlag(fmt.Appendf(nil,
		`{"key":%q,"owner":%q,"type":"boolean","enabled":true,"variants":[{"key":"on","value":true},
		{"key":"off","value":false}],"off":"off","default":{"variant":"off"}}`, key, owner))
	require.NoError(t, err)
	return fsm.PutFlag{Scope: dev, Flag: f}
}

func TestTargets_FilterByOwner(t *testing.T) {
	withTargets(t, func(w *world, b *fakeTargetReceiver) {
		w.addSlackTargetWithBehavior("default/a", "ok", fsm.NotificationSettings{Owners: []string{"a"}})
		w.addSlackTargetWithBehavior("default/b", "ok", fsm.NotificationSettings{Owners: []string{"b"}})
		expect := func(what, a, other string) {
			t.Helper()
			w.advanceTime(3 * time.Second)
			require.Equal(t, []string{a, other}, []string{b.takeKinds("default/a"), b.takeKinds("default/b")}, what)
		}
		lastChange := func(scope string) string {
			env, _ := w.store.State().Environment(dev.Tenant, scope)
			return env.Changes()[0].ID
		}
		w.mustApply(fsm.Batch{
			Scope: dev, Commands: []fsm.Command{
				ownedFlagCommand(t, "f", "a"), ownedFlagCommand(t, "g", "b"),
				ownedFlagCommand(t, "h", "b"), ownedFlagCommand(t, "free", ""),
			},
		})
		expect("a batch lists only the owner's changes", "flag.created", "changes")

		w.mustApply(fsm.Kill{Scope: dev, Key: "h", Reason: "errors"})
		w.mustApply(ownedFlagCommand(t, "h", "a"))
		w.mustApply(fsm.DeleteFlag{Scope: dev, Key: "h"})
		expect("the owner at the time of each event", "flag.changed flag.deleted", "flag.killed flag.changed")

		w.mustApply(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "s", Owner: "b"}})
		w.mustApply(fsm.EditMembers{Scope: dev, Key: "s", Add: []string{"u"}})
		w.mustApply(fsm.DeleteSegment{Scope: dev, Key: "s"})
		expect("a segment", "", "segment.created segment.changed segment.deleted")

		w.mustApply(fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{ownedFlagCommand(t, "new", "b")}})
		w.mustApply(fsm.TransitionChange{Scope: dev, ID: lastChange("dev"), Action: fsm.ChangeActionCancel})
		w.mustApply(fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{fsm.SetEnabled{Scope: dev, Key: "f"}}})
		expect("change requests", "change.opened", "change.opened change.cancelled")

		staging := dev
		staging.Environment = "staging"
		w.mustApply(fsm.OpenPromotion{Scope: staging, Source: "dev", Type: fsm.PromotionSelective, FlagIDs: []string{"g"}})
		w.mustApply(fsm.TransitionChange{Scope: staging, ID: lastChange("staging"), Action: fsm.ChangeActionCancel})
		expect("a promotion", "", "promotion.opened promotion.cancelled")

		w.mustApply(fsm.Kill{Scope: dev, Key: "free", Reason: "errors"})
		w.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
		w.mustApply(fsm.Unfreeze{Scope: dev})
		expect("events without an owner", "", "")

		w.startRollout(strings.Replace(notifyingPlan, "notify: [webhook:releases]", "", 1))
		w.advanceTime(time.Minute)
		require.Subset(t, strings.Fields(b.takeKinds("default/a")), completedRolloutEvents)
		require.Empty(t, b.takeNotifications("default/b"))
	})
}

func TestTargets_FilterByTenantEventEnvironmentAndSeverity(t *testing.T) {
	withTargets(t, func(w *world, b *fakeTargetReceiver) {
		w.mustApply(fsm.CreateTenant{Tenant: "acme"})
		w.addSlackTargetWithBehavior("acme/all", "ok", fsm.NotificationSettings{})
		w.addSlackTargetWithBehavior("default/events", "ok", fsm.NotificationSettings{Events: []string{"*.created"}})
		w.addSlackTargetWithBehavior("default/dev", "ok", fsm.NotificationSettings{Environments: []string{"d*"}})
		w.addSlackTargetWithBehavior("default/staging", "ok", fsm.NotificationSettings{Environments: []string{"staging"}})
		w.addSlackTargetWithBehavior("default/critical", "ok", fsm.NotificationSettings{Severity: "critical"})
		w.createFlagServingOff("f")
		w.mustApply(fsm.Kill{Scope: dev, Key: "f", Reason: "errors"})
		w.mustApply(fsm.CreateEnvironment{Tenant: "acme", Environment: "qa"})
		w.addSlackTargetWithBehavior("default/late", "ok", fsm.NotificationSettings{})
		w.advanceTime(3 * time.Second)
		expectedByQueue := map[string]string{
			"acme/all": "environment.created", "default/dev": "flag.created flag.killed", "default/staging": "",
			"default/events": strings.Repeat("notification.created ", 3) +
				"flag.created notification.created", "default/critical": "flag.killed", "default/late": "",
		}
		for queue, want := range expectedByQueue {
			require.Equal(t, want, b.takeKinds(queue), queue)
		}
	})
}

func TestTargets_FailingTargetsDoNotDelayOthers(t *testing.T) {
	withTargets(t, func(w *world, b *fakeTargetReceiver) {
		flags := fsm.NotificationSettings{Events: []string{"flag.*"}}
		for i := range 70 {
			w.addSlackTargetWithBehavior(fmt.Sprint("default/dead", i), []string{"hangs", "fails"}[i%2], flags)
		}
		w.addSlackTargetWithBehavior("default/live", "ok", flags)
		for _, key := range []string{"f", "g"} {
			w.createFlagServingOff(key)
			w.advanceTime(2 * time.Second)
			require.Equal(t, "flag.created", b.takeKinds("default/live"))
		}
	})
}

func TestTargets_RecordAttemptsAndRetryAfterRepair(t *testing.T) {
	withTargets(t, func(w *world, b *fakeTargetReceiver) {
		w.addSlackTargetWithBehavior("default/chat", "fails", fsm.NotificationSettings{Events: []string{"flag.*"}})
		w.createFlagServingOff("f")
		w.advanceTime(time.Hour)
		w.mustApply(fsm.TestNotificationTarget{Tenant: dev.Tenant, Key: "chat"})
		w.advanceTime(10 * time.Minute)
		got := w.deliveries("chat")
		require.Len(t, got, 2)
		require.Equal(t, []any{"flag.created", "retrying", 503, "the receiver returned 503"},
			[]any{got[0].Kind, got[0].Result, got[0].Attempt.Status, got[0].Error})
		require.Greater(t, got[0].Attempt.Count, uint32(10))
		require.Equal(t, []any{"notification.test", "failed", uint32(1)}, []any{got[1].Kind, got[1].Result, got[1].Attempt.Count},
			"a test skips the queue, and is not retried")

		b.respondWith(refuseConnection)
		w.mustApply(fsm.PutNotificationTarget{Tenant: dev.Tenant, Key: "chat", URL: &fsm.Encrypted{KeyID: "k", Data: "ok"}})
		w.advanceTime(3 * time.Second)
		require.Equal(t, "connection refused", w.deliveries("chat")[0].Error, "an edit ends the backoff")

		b.respondWith(func(*fsm.Notification) error {
			return &notify.RetryAfterError{For: time.Hour, Err: errors.New("busy")}
		})
		w.advanceTime(time.Minute)
		b.respondWith(nil)
		w.mustApply(fsm.TestNotificationTarget{Tenant: dev.Tenant, Key: "chat"})
		w.advanceTime(4 * time.Second)
		require.Equal(t, "flag.created", b.takeKinds("default/chat"), "so does a successful test")
		require.Equal(t, "delivered", w.deliveries("chat")[0].Result)
	})
}

// The notifications of this write exceed a log entry several times. A leader failure around any part loses and repeats none.
func TestTargets_LargeWriteIsQueuedOnceAcrossLeaderFailures(t *testing.T) {
	const teams = 40
	for killAt := 1; killAt <= 3; killAt++ {
		for _, post := range []bool{false, true} {
			withTargets(t, func(w *world, b *fakeTargetReceiver) {
				var commands []fsm.Command
				for i := range teams {
					owner := fmt.Sprint("team", i)
					w.addSlackTargetWithBehavior("default/"+owner, "ok", fsm.NotificationSettings{Owners: []string{owner}})
					commands = append(commands, ownedFlagCommand(t, owner, owner))
				}
				w.mustApply(fsm.Batch{Scope: dev, Commands: commands})
				w.advanceTime(3 * time.Second)
				commands = nil
				for i := range teams {
					b.takeNotifications(fmt.Sprint("default/team", i))
					commands = append(commands, fsm.Kill{Scope: dev, Key: fmt.Sprint("team", i), Reason: strings.Repeat("<", 300)})
				}
				for i := range 2 * teams {
					w.addSlackTargetWithBehavior(fmt.Sprint("default/pair", i), "ok", fsm.NotificationSettings{
						Owners: []string{fmt.Sprint("team", i%teams), fmt.Sprint("team", (i+1+i/teams)%teams)},
					})
				}
				w.advanceTime(3 * time.Second)
				w.mu.Lock()
				w.failAtEntry, w.failAfterCommit = w.controllerEntries+killAt, post
				w.mu.Unlock()
				w.mustApply(fsm.Batch{Scope: dev, Commands: commands})
				w.advanceTime(time.Minute)
				for _, target := range w.store.State().AllNotificationTargets() {
					got := b.takeNotifications(target.Queue())
					require.Len(t, got, 1, "%s, killed at %d", target.Key, killAt)
					require.Equal(t, len(target.Settings.Owners), strings.Count(string(got[0].Data), "flag.killed"))
				}
				w.mu.Lock()
				defer w.mu.Unlock()
				for _, entry := range w.log {
					require.LessOrEqual(t, len(entry.Data), fsm.MaxEntry)
				}
			})
		}
	}
}

func TestTargets_FailureOfReplacedURLIsNotRecorded(t *testing.T) {
	withTargets(t, func(w *world, b *fakeTargetReceiver) {
		w.addSlackTargetWithBehavior("default/chat", "hangs", fsm.NotificationSettings{Events: []string{"flag.*"}})
		w.createFlagServingOff("f")
		w.advanceTime(3 * time.Second)
		w.mustApply(fsm.PutNotificationTarget{Tenant: dev.Tenant, Key: "chat", URL: &fsm.Encrypted{KeyID: "k", Data: "ok"}})
		w.advanceTime(20 * time.Second)
		require.Equal(t, "flag.created", b.takeKinds("default/chat"))
		got := w.deliveries("chat")[0]
		require.Equal(t, []any{"delivered", uint32(1)}, []any{got.Result, got.Attempt.Count})
	})
}

func TestTargets_DeletionEndsRetries(t *testing.T) {
	withTargets(t, func(w *world, b *fakeTargetReceiver) {
		b.respondWith(refuseConnection)
		w.addSlackTargetWithBehavior("default/chat", "ok", fsm.NotificationSettings{Events: []string{"flag.*"}})
		w.createFlagServingOff("f")
		w.advanceTime(3 * time.Second)
		w.mustApply(fsm.DeleteNotificationTarget{Tenant: dev.Tenant, Key: "chat"})
		b.respondWith(nil)
		w.advanceTime(time.Minute)
		require.NotEmpty(t, b.times)
		require.Empty(t, b.received)
	})
}

func TestTargets_EditJustBeforeRetryResetsBackoff(t *testing.T) {
	withTargets(t, func(w *world, b *fakeTargetReceiver) {
		w.addSlackTargetWithBehavior("default/chat", "ok", fsm.NotificationSettings{Events: []string{"flag.*"}})
		b.respondWith(func(*fsm.Notification) error {
			return &notify.RetryAfterError{For: time.Hour, Err: errors.New("busy")}
		})
		w.createFlagServingOff("f")
		w.advanceTime(8*time.Hour + 30*time.Minute) // the backoff is at its maximum
		b.respondWith(refuseConnection)
		// The jitter puts the retry between the sender's poll at the full hour and its next poll.
		w.advanceTime(time.Until(b.times[len(b.times)-1].Add(time.Hour)))
		w.mustApply(fsm.PutNotificationTarget{Tenant: dev.Tenant, Key: "chat", URL: &fsm.Encrypted{KeyID: "k", Data: "other"}})
		w.advanceTime(3 * time.Second)
		b.respondWith(nil)
		w.advanceTime(10 * time.Second)
		require.Equal(t, "flag.created", b.takeKinds("default/chat"))
	})
}

func TestTargets_EditDuringAttemptResetsBackoff(t *testing.T) {
	withTargets(t, func(w *world, b *fakeTargetReceiver) {
		w.addSlackTargetWithBehavior("default/chat", "hangs", fsm.NotificationSettings{Events: []string{"flag.*"}})
		b.respondWith(refuseConnection)
		w.createFlagServingOff("f")
		w.advanceTime(time.Hour) // the backoff is at its maximum
		for attempts := b.started.Load(); b.started.Load() == attempts; {
			w.advanceTime(time.Second)
		}
		w.mustApply(fsm.PutNotificationTarget{Tenant: dev.Tenant, Key: "chat", URL: &fsm.Encrypted{KeyID: "k", Data: "other"}})
		w.advanceTime(16 * time.Second) // the attempt times out, and the first one with the new URL fails
		b.respondWith(nil)
		w.advanceTime(10 * time.Second)
		require.Equal(t, "flag.created", b.takeKinds("default/chat"))
	})
}

func TestTargets_EditResetsBackoff(t *testing.T) {
	withTargets(t, func(w *world, b *fakeTargetReceiver) {
		w.addSlackTargetWithBehavior("default/chat", "ok", fsm.NotificationSettings{Events: []string{"flag.*"}})
		b.respondWith(func(*fsm.Notification) error {
			return &notify.RetryAfterError{For: time.Hour, Err: errors.New("busy")}
		})
		w.createFlagServingOff("f")
		w.advanceTime(8*time.Hour + 30*time.Minute) // the backoff is at its maximum, and the next attempt is far away
		b.respondWith(refuseConnection)
		w.mustApply(fsm.PutNotificationTarget{Tenant: dev.Tenant, Key: "chat", URL: &fsm.Encrypted{KeyID: "k", Data: "other"}})
		w.advanceTime(3 * time.Second)
		b.respondWith(nil)
		w.advanceTime(10 * time.Second)
		require.Equal(t, "flag.created", b.takeKinds("default/chat"))
	})
}

// teamAudience gives each team a receiver for the kill of its own flag and for the kills of all shared flags.
type teamAudience struct {
	fakeTargetReceiver
	teams []string
}

func (a *teamAudience) Listens() bool { return true }

func (a *teamAudience) Listeners(e *notify.Event) []string {
	return slices.DeleteFunc(slices.Clone(a.teams), func(team string) bool {
		return e.Type != "flag.killed" || e.Subject != "flag/"+team && !strings.HasPrefix(e.Subject, "flag/shared")
	})
}

// Each receiver gets a different notification of about 7 KB. Those of the targets are split over several log entries, and those of the
// other receivers are shortened.
func TestNotifier_LargeWriteReachesEveryReceiverAtOnce(t *testing.T) {
	audience := &teamAudience{}
	for i := range 24 {
		audience.teams = append(audience.teams, fmt.Sprint("team", i))
	}
	withObservedController(t, fsm.StateVersion, audience, func(w *observedWorld) {
		create, kill := fsm.Batch{Scope: dev}, fsm.Batch{Scope: dev}
		add := func(key, owner string) {
			create.Commands = append(create.Commands, ownedFlagCommand(t, key, owner))
			kill.Commands = append(kill.Commands, fsm.Kill{Scope: dev, Key: key, Reason: strings.Repeat("x", 300)})
		}
		for _, team := range audience.teams {
			add(team, team)
			w.addSlackTargetWithBehavior("default/"+team, "ok",
				fsm.NotificationSettings{Owners: []string{team, "all"}, Events: []string{"flag.killed"}})
		}
		for i := range 19 {
			add(fmt.Sprint("shared", i), "all")
		}
		w.mustApply(create)
		w.advanceTime(2 * time.Second)
		before := len(proposedCommands[fsm.EnqueueNotifications](w))
		w.whileStopped(func() { w.mustApply(kill) })
		w.advanceTime(500 * time.Millisecond)
		w.requireEntriesFit()
		assert.LessOrEqual(t, len(proposedCommands[fsm.EnqueueNotifications](w))-before, 5)
		for _, team := range audience.teams {
			for queue, listed := range map[string]int{"default/" + team: 20, team: 1} {
				got := audience.takeNotifications(queue)
				require.Len(t, got, 1, queue)
				var data notify.ChangeNotification
				require.NoError(t, json.Unmarshal(got[0].Data, &data))
				assert.Equal(t, []int{20, listed}, []int{data.Count, len(data.Changes)}, queue)
			}
		}
	})
}

func TestTargets_ShareIdenticalNotificationInLog(t *testing.T) {
	withObservedController(t, fsm.StateVersion, &fakeTargetReceiver{}, func(w *observedWorld) {
		for _, queue := range []string{"default/a", "default/b"} {
			w.addSlackTargetWithBehavior(queue, "ok", fsm.NotificationSettings{Events: []string{"flag.*"}})
		}
		w.createFlagServingOff("f")
		w.advanceTime(3 * time.Second)
		var receivers [][]string
		for _, c := range proposedCommands[fsm.EnqueueNotifications](w) {
			for _, n := range c.Notifications {
				receivers = append(receivers, n.To)
			}
		}
		assert.Equal(t, [][]string{{"default/a", "default/b"}}, receivers)
	})
}

// The notifications of this write need several log entries. Although it is not a kill, its parts do not wait for the interval.
func TestTargets_PartsOfLargeWriteAreQueuedWithoutDelay_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("describes a write for 24 targets")
	}
	const teams = 24
	b := &fakeTargetReceiver{}
	withObservedController(t, fsm.StateVersion, b, func(w *observedWorld) {
		create, padding := fsm.Batch{Scope: dev}, strings.Repeat("x", 120)
		for i := range teams {
			team := fmt.Sprint("team", i)
			create.Commands = append(create.Commands, ownedFlagCommand(t, team+padding, team))
			w.addSlackTargetWithBehavior("default/"+team, "ok",
				fsm.NotificationSettings{Owners: []string{team, "all"}, Events: []string{"flag.created"}})
		}
		for i := range 19 {
			create.Commands = append(create.Commands, ownedFlagCommand(t, fmt.Sprint("u", i, padding), "all"))
		}
		w.advanceTime(2 * time.Second)
		w.whileStopped(func() { w.mustApply(create) })
		w.advanceTime(500 * time.Millisecond)
		w.requireEntriesFit()
		require.True(t, slices.ContainsFunc(proposedCommands[fsm.EnqueueNotifications](w), isPartialEnqueue))
		for i := range teams {
			got := b.takeNotifications(fmt.Sprint("default/team", i))
			require.Len(t, got, 1, "team %d", i)
			require.Equal(t, 20, strings.Count(string(got[0].Data), "flag.created"))
		}
	})
}

func isPartialEnqueue(c fsm.EnqueueNotifications) bool { return c.Partial }

// The notification of a shipped experiment names each metric that lacks a result. With 20 experiments it exceeds a log entry.
func TestTargets_NotificationAboveEntrySizeIsShortened(t *testing.T) {
	b := &fakeTargetReceiver{}
	withObservedController(t, fsm.StateVersion, b, func(w *observedWorld) {
		var metrics []string
		for i := range 21 {
			metrics = append(metrics, fmt.Sprint("metric", i))
			w.mustApply(fsm.PutMetric{Scope: dev, Metric: &model.OutcomeMetric{
				Key: metrics[i], Name: strings.Repeat("x", 256), Kind: model.OutcomeRate, Event: "sale", Good: model.GoodUp, Window: 60_000,
			}})
		}
		ship := fsm.Batch{Scope: dev}
		for i := range 20 {
			key := fmt.Sprint("button", i)
			w.createFlagServingOff(key)
			w.mustApply(fsm.PutExperiment{Scope: dev, Plan: &model.ExperimentPlan{
				Key: key, Flag: key, Metric: metrics[0], Guardrails: metrics[1:],
				Arms: []model.ExperimentArm{{Variant: "off", Weight: 50_000}, {Variant: "on", Weight: 50_000}},
			}})
			w.mustApply(fsm.TransitionExperiment{Scope: dev, Key: key, Action: model.ExperimentStart})
			ship.Commands = append(ship.Commands,
				fsm.TransitionExperiment{Scope: dev, Key: key, Action: model.ExperimentShip, Variant: "on", Reason: "deadline"})
		}
		w.addSlackTargetWithBehavior("default/all", "ok", fsm.NotificationSettings{Events: []string{"experiment.*", "flag.killed"}})
		w.addSlackTargetWithBehavior("default/flags", "ok", fsm.NotificationSettings{Events: []string{"flag.killed"}})
		w.advanceTime(2 * time.Second)
		w.mustApply(ship)
		w.mustApply(fsm.Kill{Scope: dev, Key: "button0", Reason: "errors"})
		w.advanceTime(3 * time.Second)
		w.requireEntriesFit()
		require.Equal(t, "flag.killed", b.takeKinds("default/flags"))
		got := b.takeNotifications("default/all")
		require.Len(t, got, 2)
		var data notify.ChangeNotification
		require.NoError(t, json.Unmarshal(got[0].Data, &data))
		require.Equal(t, []int{20, 1}, []int{data.Count, len(data.Changes)})
		require.Contains(t, data.Changes[0].Reason, "not safe to ship")
	})
}
