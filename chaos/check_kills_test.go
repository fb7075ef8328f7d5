package chaos_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/chaos"
	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/clustertest"
)

// checkKillsVirtually runs the check of kills on a simulated cluster.
func checkKillsVirtually(t *testing.T, nemeses ...chaos.Nemesis) (violations []chaos.Violation) {
	synctest.Test(t, func(t *testing.T) {
		h := chaos.NewHistory(time.Now())
		w := chaos.NewVirtual(t, h, clustertest.Options{Profile: cluster.ProfileAuto})
		defer w.Close()
		require.Empty(t, chaos.Settle(w, h))
		violations = chaos.CheckKills(w, h, rand.New(rand.NewPCG(1, 7)), nemeses...)
	})
	return violations
}

func TestCheckKills_PassesWhileMajorityCanStore(t *testing.T) {
	for _, names := range chaos.KillFaults() {
		t.Run(strings.Join(names, "+"), func(t *testing.T) {
			nemeses, err := chaos.Find(names)
			require.NoError(t, err)
			require.Empty(t, checkKillsVirtually(t, nemeses...))
		})
	}
}

func TestCheckKills_ReportsServerThatMissesKills(t *testing.T) {
	nemeses, err := chaos.Find([]string{"isolate-follower"})
	require.NoError(t, err)
	violations := checkKillsVirtually(t, nemeses...)
	require.Len(t, violations, 3, "it accepts no kill, and serves none of the two others")
	require.Equal(t, chaos.Available, violations[0].Invariant)
}

func TestProcesses_KillsGetThrough_Long(t *testing.T) {
	t.Parallel()
	binary := hoistBinary(t)
	for _, names := range chaos.KillFaults() {
		t.Run(strings.Join(names, "+"), func(t *testing.T) {
			t.Parallel()
			nemeses, err := chaos.Find(names)
			require.NoError(t, err)
			config := chaos.ProcessConfig{Binary: binary}
			h := chaos.NewHistory(time.Now())
			w := startProcessCluster(t, h, config)
			require.Empty(t, chaos.Settle(w, h))
			require.Empty(t, chaos.CheckKills(w, h, rand.New(rand.NewPCG(1, 7)), nemeses...))
			require.Empty(t, chaos.Settle(w, h))
		})
	}
}
