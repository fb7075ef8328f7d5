package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/notify"
	"github.com/hoistflags/hoist/rollout"
)

const notifyingPlan = `
name: p
flag: f
target: {variant: "on"}
steps: [{setWeight: 10}, {hold: 10s}, {setWeight: 100}, {hold: 10s}]
analysis: none
notify: [webhook:releases]
`

// fakeReceiver is a fake receiver that can fail.
type fakeReceiver struct {
	mu       sync.Mutex
	received []fsm.Notification
	times    []time.Time
	respond  func(n *fsm.Notification) error // nil: accepts everything
}

func (r *fakeReceiver) Deliver(_ context.Context, n *fsm.Notification) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.times = append(r.times, time.Now())
	if r.respond != nil {
		if err := r.respond(n); err != nil {
			return err
		}
	}
	r.received = append(r.received, *n)
	return nil
}

func (r *fakeReceiver) respondWith(respond func(n *fsm.Notification) error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.respond = respond
}

// receivedKindsAndDuplicates returns the types of the received notifications, deduplicated by ID in order of first arrival, and the number
// of duplicates.
func (r *fakeReceiver) receivedKindsAndDuplicates() (kinds []string, repeats int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	seen := map[string]bool{}
	for _, n := range r.received {
		if seen[n.ID] {
			repeats++
			continue
		}
		seen[n.ID] = true
		kinds = append(kinds, n.Kind)
	}
	return kinds, repeats
}

var completedRolloutEvents = []string{
	"rollout.started", "rollout.holding", "rollout.step", "rollout.holding", "rollout.step", "rollout.completed",
}

func refuseConnection(*fsm.Notification) error { return errors.New("connection refused") }

// withReceiver is like withController, with a receiver.
func withReceiver(t *testing.T, test func(w *world, b *fakeReceiver)) {
	t.Helper()
	b := &fakeReceiver{}
	withNotifier(t, b, func(w *world) { test(w, b) })
}

func TestOutbox_DeliversPhaseChangesOnceInOrder(t *testing.T) {
	withReceiver(t, func(w *world, b *fakeReceiver) {
		w.createFlagServingOff("f")
		w.startRollout(notifyingPlan)
		w.advanceTime(time.Minute)
		kinds, repeats := b.receivedKindsAndDuplicates()
		require.Equal(t, completedRolloutEvents, kinds)
		require.Zero(t, repeats)
		r, _ := w.store.State().Receiver("releases")
		require.Empty(t, r.Waiting())
		require.EqualValues(t, len(completedRolloutEvents), r.Delivered)
	})
}

// After a leader failure around any log entry, the next leader delivers each notification at least once and in order. A duplicate has the
// same ID.
func TestOutbox_SurvivesLeaderFailure(t *testing.T) {
	for killAt := 1; killAt <= 9; killAt++ {
		for _, post := range []bool{false, true} {
			withReceiver(t, func(w *world, b *fakeReceiver) {
				w.createFlagServingOff("f")
				w.failLeaderAtEntry(killAt, post)
				w.startRollout(notifyingPlan)
				w.advanceTime(2 * time.Minute)
				at := fmt.Sprintf("killed at %d (after the entry: %v)", killAt, post)
				kinds, repeats := b.receivedKindsAndDuplicates()
				require.Equal(t, completedRolloutEvents, kinds, at)
				require.LessOrEqual(t, repeats, 3, at)
				r, _ := w.store.State().Receiver("releases")
				require.Empty(t, r.Waiting(), at)
			})
		}
	}
}

// A restore resets the sequence numbers of notifications, but delivery must continue.
func TestOutbox_DeliversAfterRestore(t *testing.T) {
	withReceiver(t, func(w *world, b *fakeReceiver) {
		w.createFlagServingOff("f")
		backup := w.store.State()
		w.startRollout(notifyingPlan)
		w.advanceTime(time.Minute)
		w.restoreBackup(backup)
		w.advanceTime(time.Second)
		w.startRollout(notifyingPlan)
		w.advanceTime(time.Minute)
		kinds, repeats := b.receivedKindsAndDuplicates()
		require.Equal(t, slices.Concat(completedRolloutEvents, completedRolloutEvents), kinds)
		require.Zero(t, repeats)
	})
}

func TestOutbox_DeliversBacklogAfterOutage(t *testing.T) {
	withReceiver(t, func(w *world, b *fakeReceiver) {
		b.respondWith(refuseConnection)
		w.createFlagServingOff("f")
		w.startRollout(notifyingPlan)
		w.advanceTime(12 * time.Hour)
		r, _ := w.store.State().Receiver("releases")
		require.Len(t, r.Waiting(), len(completedRolloutEvents))
		require.Equal(t, "connection refused", r.Failing)
		b.mu.Lock()
		tries := b.times
		b.mu.Unlock()
		require.Less(t, len(tries), 350, "pauses grow")
		require.Greater(t, len(tries), 144, "but never beyond five minutes")
		for i := 12; i < len(tries); i++ {
			gap := tries[i].Sub(tries[i-1])
			require.GreaterOrEqual(t, gap, 150*time.Second)
			require.LessOrEqual(t, gap, 300*time.Second)
		}
		b.respondWith(nil)
		w.advanceTime(6 * time.Minute)
		kinds, repeats := b.receivedKindsAndDuplicates()
		require.Equal(t, completedRolloutEvents, kinds)
		require.Zero(t, repeats)
		r, _ = w.store.State().Receiver("releases")
		require.Empty(t, r.Failing)
	})
}

func TestOutbox_DropsAndCountsExpiredNotifications(t *testing.T) {
	withReceiver(t, func(w *world, b *fakeReceiver) {
		b.respondWith(refuseConnection)
		w.createFlagServingOff("f")
		w.startRollout(notifyingPlan)
		w.advanceTime(73 * time.Hour)
		r, _ := w.store.State().Receiver("releases")
		require.Empty(t, r.Waiting())
		require.EqualValues(t, len(completedRolloutEvents), r.Dropped)
		require.Contains(t, r.DroppedWhy, "72h")
	})
}

// A permanently rejected notification does not block later ones.
func TestOutbox_DropsRejectedNotification(t *testing.T) {
	withReceiver(t, func(w *world, b *fakeReceiver) {
		b.respondWith(func(n *fsm.Notification) error {
			if n.Kind == "rollout.holding" {
				return fmt.Errorf("it answers 422: %w", notify.ErrRejected)
			}
			return nil
		})
		w.createFlagServingOff("f")
		w.startRollout(notifyingPlan)
		w.advanceTime(time.Minute)
		kinds, _ := b.receivedKindsAndDuplicates()
		require.Equal(t, []string{"rollout.started", "rollout.step", "rollout.step", "rollout.completed"}, kinds)
		r, _ := w.store.State().Receiver("releases")
		require.EqualValues(t, 2, r.Dropped)
		require.Contains(t, r.DroppedWhy, "422")
	})
}

// If a receiver is gone, its queue is dropped without further attempts. It gets new notifications when it returns.
func TestOutbox_DropsQueueOfGoneReceiver(t *testing.T) {
	withReceiver(t, func(w *world, b *fakeReceiver) {
		b.respondWith(refuseConnection)
		w.createFlagServingOff("f")
		w.startRollout(notifyingPlan)
		w.advanceTime(15 * time.Second)
		queries := 0
		b.respondWith(func(*fsm.Notification) error { queries++; return fmt.Errorf("it answers 410: %w", notify.ErrGone) })
		w.advanceTime(30 * time.Second)
		r, _ := w.store.State().Receiver("releases")
		require.Empty(t, r.Waiting())
		require.EqualValues(t, len(completedRolloutEvents), r.Dropped)
		require.Contains(t, r.DroppedWhy, "410")
		require.LessOrEqual(t, queries, 3, "four waited already")
		b.respondWith(nil)
		w.createFlagServingOff("g")
		w.startRollout(strings.Replace(notifyingPlan, "flag: f", "flag: g", 1))
		w.advanceTime(time.Minute)
		kinds, _ := b.receivedKindsAndDuplicates()
		require.Equal(t, completedRolloutEvents, kinds)
	})
}

func TestOutbox_HonorsRetryAfter(t *testing.T) {
	delays := map[time.Duration]time.Duration{
		20 * time.Minute: 20 * time.Minute, 48 * time.Hour: time.Hour, time.Millisecond: 0,
	}
	for asks, gets := range delays {
		withReceiver(t, func(w *world, b *fakeReceiver) {
			b.respondWith(func(*fsm.Notification) error {
				return &notify.RetryAfterError{For: asks, Err: errors.New("it answers 503")}
			})
			w.createFlagServingOff("f")
			w.startRollout(notifyingPlan)
			w.advanceTime(3 * time.Hour)
			require.Greater(t, len(b.times), 2)
			for i := 1; i < len(b.times); i++ {
				gap := b.times[i].Sub(b.times[i-1])
				require.GreaterOrEqual(t, gap, gets)
				require.LessOrEqual(t, gap, max(gets+time.Second, 5*time.Minute))
			}
			r, _ := w.store.State().Receiver("releases")
			require.Equal(t, "it answers 503 and asks to wait "+asks.String(), r.Failing)
		})
	}
}

// Missing data causes one notification, not one per measurement.
func TestOutbox_NotifiesNoDataOnce(t *testing.T) {
	withReceiver(t, func(w *world, b *fakeReceiver) {
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider())
		id := w.startRollout(canaryPlan + "\nnotify: [webhook:releases]\n")
		w.advanceTime(10 * time.Minute)
		require.Equal(t, model.ReasonNoData, w.rollout(id).Reason)
		kinds, _ := b.receivedKindsAndDuplicates()
		require.Equal(t, []string{"rollout.started", "rollout.holding", "rollout.no-data"}, kinds)
	})
}

// At most one log entry per second records deliveries, regardless of their number.
func TestOutbox_BatchesDeliveryResults(t *testing.T) {
	withReceiver(t, func(w *world, b *fakeReceiver) {
		for i := range 50 {
			w.createFlagServingOff(fmt.Sprint("f", i))
		}
		before := len(w.log)
		for i := range 50 {
			p, err := rollout.ParsePlan([]byte(notifyingPlan))
			require.NoError(t, err)
			p.Flag, p.Name = fmt.Sprint("f", i), fmt.Sprint("p", i)
			w.mustApply(fsm.StartRollout{Scope: dev, Plan: p})
		}
		w.advanceTime(5 * time.Second)
		kinds, _ := b.receivedKindsAndDuplicates()
		require.Len(t, kinds, 100)
		w.mu.Lock()
		defer w.mu.Unlock()
		settled := 0
		for _, e := range w.log[before:] {
			p, err := fsm.DecodeProposal(e.Data)
			require.NoError(t, err)
			if c, err := fsm.DecodeCommand(p.Command); err == nil && c.Verb() == "outbox.settle" {
				settled++
			}
		}
		require.LessOrEqual(t, settled, 6)
	})
}

func TestOutbox_SuccessResetsBackoff(t *testing.T) {
	withReceiver(t, func(w *world, b *fakeReceiver) {
		b.respondWith(refuseConnection)
		w.createFlagServingOff("f")
		w.startRollout(notifyingPlan)
		w.advanceTime(10 * time.Minute)
		var times []time.Time
		b.respondWith(func(n *fsm.Notification) error {
			if times = append(times, time.Now()); len(times) == 2 {
				return refuseConnection(n)
			}
			return nil
		})
		w.advanceTime(10 * time.Minute)
		require.LessOrEqual(t, times[2].Sub(times[1]), time.Second)
	})
}

func TestOutbox_ShutdownIsNoFailedDelivery(t *testing.T) {
	b := &fakeTargetReceiver{}
	b.respondWith(refuseConnection)
	withObservedController(t, fsm.StateVersion, b, func(w *observedWorld) {
		w.addSlackTargetWithBehavior("default/waiting", "ok", fsm.NotificationSettings{Events: []string{"flag.*"}})
		w.addSlackTargetWithBehavior("default/sending", "hangs", fsm.NotificationSettings{Events: []string{"flag.*"}})
		w.createFlagServingOff("f")
		w.advanceTime(5 * time.Second)
		attempts := len(b.times)
		require.Positive(t, attempts)
		w.takeMeters()
		w.close()
		require.Len(t, b.times, attempts)
		require.Empty(t, w.takeMeters())
	})
}

func TestOutbox_RecordsResultsOncePerSecond(t *testing.T) {
	withObservedController(t, fsm.StateVersion, &fakeTargetReceiver{}, func(w *observedWorld) {
		w.addSlackTargetWithBehavior("default/chat", "ok", fsm.NotificationSettings{})
		for range 5 {
			w.mustApply(fsm.TestNotificationTarget{Tenant: dev.Tenant, Key: "chat"})
			w.advanceTime(100 * time.Millisecond)
		}
		w.advanceTime(3 * time.Second)
		require.Len(t, proposedCommands[fsm.RecordDeliveries](w), 2, "the first result, and all others")
	})
}

func TestOutbox_RecordsMoreResultsThanFitIntoOneEntry(t *testing.T) {
	withTargets(t, func(w *world, b *fakeTargetReceiver) {
		w.addSlackTargetWithBehavior("default/chat", "ok", fsm.NotificationSettings{})
		w.advanceTime(2 * time.Second)
		w.whileStopped(func() {
			for range 60 {
				w.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
				w.mustApply(fsm.Unfreeze{Scope: dev})
			}
		})
		w.advanceTime(3 * time.Second)
		r, _ := w.store.State().Receiver("default/chat")
		require.EqualValues(t, 120, r.Delivered)
	})
}
