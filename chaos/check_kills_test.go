package chaos_test

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/chaos"
	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/fsm/model"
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
			if i := slices.Index(names, "disk-low"); i >= 0 { // Processes has no disk faults of its own
				disk := mountSmallDisk(t, "256m")
				config.Data = func(node string) string { return filepath.Join(disk, node) }
				nemeses[i].Run = func(context.Context, chaos.World, *rand.Rand) error {
					fillDisk(t, disk, 24<<20) // less than half of the reserve, which is a quarter of the disk
					return nil
				}
			}
			h := chaos.NewHistory(time.Now())
			w := startProcessCluster(t, h, config)
			require.Empty(t, chaos.Settle(w, h))
			require.Empty(t, chaos.CheckKills(w, h, rand.New(rand.NewPCG(1, 7)), nemeses...))
			if config.Data != nil {
				put := performOp(t, w, waitForLeader(t, w), chaos.Input{Kind: chaos.Put, Key: "w", Value: "v"}, "ordinary")
				require.EqualValues(t, model.KindReadOnlyDisk, put.Result.Code, "the disks were low")
			}
		})
	}
}
