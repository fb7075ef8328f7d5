package rollout_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

type partitionedClients struct{ laggingClients }

func (partitionedClients) DescribeUndelivered(model.Scope, uint64) []string {
	return []string{"server node-3 does not respond"}
}

func TestNotifier_NamesServerThatMayLackRollback(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.whileStopped(func() { w.controller.Clients = partitionedClients{laggingClients{w, ""}} })
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider(0.9))
		w.startRollout(canaryPlan)
		w.advanceTime(time.Hour)
		require.NotContains(t, c.newestNotification(t, "rollout.started").Summary, "node-3")
		require.Contains(t, c.newestNotification(t, "rollout.rolled_back").Summary, " Warning: server node-3 does not respond.")
	})
}
