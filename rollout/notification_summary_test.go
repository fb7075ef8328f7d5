package rollout_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/sentence"
	"github.com/hoistflags/hoist/rollout"
)

type notificationData struct {
	rollout.ChangeNotification
	URL string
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
		w.controller.PublicURL = "https://example.com/flags"
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider(0.01))
		id := w.startRollout(canaryPlan)
		w.advanceTime(2 * time.Second)
		require.Regexp(t, `^Next: \d+ % after a hold of \d+ \w+, `, sentence.Rollout(w.rollout(id), sentence.Hindrances{}))
		require.Regexp(t, `^Next: \d+ %, after the freeze\.$`, sentence.Rollout(w.rollout(id), sentence.Hindrances{Frozen: true}))
		w.mustApply(fsm.TransitionRollout{Scope: dev, ID: id, Move: model.RolloutActionPause, Reason: "lunch"})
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
		w.createFlagServingOff("f")
		w.advanceTime(10 * time.Second)
		w.setMetricProvider(constantProvider(0.5))
		w.advanceTime(10 * time.Second)
		require.Equal(t, "The change is reverted if a metric fails within 1 min of the write.",
			c.newestNotification(t, "guard.started").Summary)
		got := c.newestNotification(t, "guard.reverted")
		require.Equal(t, "A metric failed, so the change was reverted. errors was 0.5, above its limit of 0.05.", got.Summary)
		require.Empty(t, got.URL)
	})
}
