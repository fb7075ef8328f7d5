package rollout_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/cleanup"
	"github.com/hoistflags/hoist/internal/notify"
	"github.com/hoistflags/hoist/rollout"
)

// allStale reports every flag as stale.
type allStale struct{ rollout.Clients }

func (allStale) StaleVerdicts(_ context.Context, _ *fsm.State, env *fsm.Environment) (verdicts []cleanup.Verdict) {
	for _, flag := range env.Flags() {
		verdicts = append(verdicts, cleanup.Verdict{Flag: flag.Flag(), Status: "unused", Reasons: []string{strings.Repeat("old ", 50)}})
	}
	return verdicts
}

func withStaleFlags(t *testing.T, test func(w *world, b *fakeTargetReceiver)) {
	withTargets(t, func(w *world, b *fakeTargetReceiver) {
		w.whileStopped(func() { w.controller.Clients = allStale{w} })
		test(w, b)
	})
}

func TestDigest_IsSentOnceAWeekToSubscribers(t *testing.T) {
	withStaleFlags(t, func(w *world, b *fakeTargetReceiver) {
		w.mustApply(ownedFlagCommand(t, "invoice", "payments"))
		w.mustApply(ownedFlagCommand(t, "ranking", "search"))
		stale := []string{notify.EventStale}
		w.addSlackTargetWithBehavior("default/all", "ok", fsm.NotificationSettings{Events: stale})
		w.addSlackTargetWithBehavior("default/pay", "ok", fsm.NotificationSettings{Events: stale, Owners: []string{"payments"}})
		w.addSlackTargetWithBehavior("default/prod", "ok", fsm.NotificationSettings{Events: stale, Environments: []string{"prod*"}})
		w.addSlackTargetWithBehavior("default/wildcard", "ok", fsm.NotificationSettings{Events: []string{"flag.*"}})
		w.advanceTime(5 * time.Second)
		require.Len(t, b.takeNotifications("default/all"), 2)
		first := b.takeNotifications("default/pay")
		require.Len(t, first, 1)
		require.Equal(t, "owner/payments", first[0].Subject)

		for range 14 {
			w.electNewLeader()
			w.advanceTime(24 * time.Hour)
		}
		later := b.takeNotifications("default/pay")
		require.Len(t, later, 2)
		for _, n := range later {
			require.Equal(t, "Monday 08:00", time.UnixMilli(n.At).UTC().Format("Monday 15:04"))
		}
		require.Empty(t, b.takeKinds("default/prod")+b.takeKinds("default/wildcard"))
	})
}

func TestDigest_SpansSeveralLogEntries(t *testing.T) {
	const owners, flagsEach = 30, 25
	withStaleFlags(t, func(w *world, b *fakeTargetReceiver) {
		batch := fsm.Batch{Scope: dev}
		for i := range owners * flagsEach {
			batch.Commands = append(
				batch.Commands,
				fsm.PutFlag{Flag: ownedFlagCommand(t, fmt.Sprint("f", i), fmt.Sprint("team", i%owners)).Flag},
			)
		}
		w.mustApply(batch)
		w.addSlackTargetWithBehavior("default/all", "ok", fsm.NotificationSettings{Events: []string{notify.EventStale}})
		w.advanceTime(time.Minute)
		digests := b.takeNotifications("default/all")
		require.Len(t, digests, owners)
		var digest notify.Digest
		require.NoError(t, json.Unmarshal(digests[owners-1].Data, &digest))
		require.Equal(t, []int{flagsEach, 20}, []int{digest.Count, len(digest.Flags)})
	})
}
