//go:build unix

package rollout_test

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

// A thousand rollouts that are measured every 10 s cause at most one log entry of measurements per second, and one per transition. CPU time
// is logged but not asserted: `go test ./rollout -run Thousand -v`.
func TestController_ThousandRolloutsCostOneEntryPerSecond_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("a thousand rollouts")
	}
	withController(t, func(w *world) {
		plan := strings.NewReplacer("hold: 60s", "hold: 1h", "startingStep: 1", "startingStep: 0").Replace(canaryPlan)
		for i := range 1000 {
			w.createFlagServingOff(fmt.Sprintf("f%d", i))
			w.startRollout(strings.Replace(plan, "flag: f\n", fmt.Sprintf("flag: f%d\n", i), 1))
		}
		w.advanceTime(time.Minute)
		w.mu.Lock()
		before, queries := w.controllerEntries, w.queries
		w.mu.Unlock()
		cpu := cpuTime(t)
		const virtual = 2 * time.Minute
		w.advanceTime(virtual)
		used := cpuTime(t) - cpu
		w.mu.Lock()
		made, queryCount := w.controllerEntries-before, w.queries-queries
		w.mu.Unlock()
		require.LessOrEqual(t, made, int(virtual/time.Second)+2)
		require.GreaterOrEqual(t, queryCount, 10_000)
		t.Logf("%d measurements in %d entries; %.2f %% of one core, the log's own state machine included",
			queryCount, made, 100*used.Seconds()/virtual.Seconds())
		env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
		require.Len(t, env.LiveRollouts(), 1000)
		require.Equal(t, model.PhaseHolding, env.LiveRollouts()[0].Phase)
	})
}

func cpuTime(t *testing.T) time.Duration {
	t.Helper()
	var u syscall.Rusage
	require.NoError(t, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// The example plan must be valid.
func TestParsePlan_AcceptsExamplePlan(t *testing.T) {
	data, err := os.ReadFile("../examples/pipeline/checkout.yaml")
	require.NoError(t, err)
	plan, err := rollout.ParsePlan(data)
	require.NoError(t, err)
	require.Empty(t, rollout.Warnings(plan))
}
