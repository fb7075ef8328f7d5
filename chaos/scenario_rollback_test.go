package chaos_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/chaos"
	"github.com/hoistflags/hoist/cluster/clustertest"
)

func rollbackScenarios() []scenario {
	return []scenario{
		// Before the subscriber reconnects, the kill and other writes reuse the revisions that it has seen.
		{name: "disks rolled back and overtaken", play: func(s *scenarioEnv) { rollBackDisks(s, 3, 10, 5*time.Second) }},
		// The cluster never reaches the subscriber's revision again.
		{name: "disks rolled back behind a subscriber", play: func(s *scenarioEnv) { rollBackDisks(s, 20, 0, 45*time.Second) }},
	}
}

// rollBackDisks loses some writes that a subscriber has seen, then kills a flag and makes other writes while the subscriber cannot connect.
func rollBackDisks(s *scenarioEnv, lost, written int, wait time.Duration) {
	s.putRegister(s.waitForLeader(), "a", "first")
	time.Sleep(time.Second)
	rollBack := s.SnapshotDisks()
	defer s.startSubscriber(chaos.Registers, "n3")()
	for i := range lost {
		s.putRegister(s.waitForLeader(), "b", fmt.Sprint("lost-", i))
	}
	time.Sleep(3 * time.Second)
	require.NoError(s, s.Crash("n3"))
	require.NoError(s, s.Pause("n3")) // holds the subscriber's next request
	require.NoError(s, rollBack())
	require.Equal(s, chaos.OK, s.performOp(s.waitForLeader(), chaos.Input{Kind: chaos.Kill, Key: "a"}).Outcome)
	for i := range written {
		s.putRegister(s.waitForLeader(), "c", fmt.Sprint("kept-", i))
	}
	require.NoError(s, s.Resume("n3"))
	time.Sleep(wait)
}

// All disks return to an earlier snapshot under load, with a random network fault before and after.
func TestRandomFaults_DiskRollback_Long(t *testing.T) {
	first, count := uint64(1), max(1, uintFromEnv(t, "HOIST_SIM_SEEDS", 0)/8)
	if seed := uintFromEnv(t, "HOIST_SIM_SEED", 0); seed > 0 {
		first, count = seed, 1
	}
	var network []chaos.Nemesis
	for _, n := range chaos.Nemeses() {
		if n.Group == "network" {
			network = append(network, n)
		}
	}
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			var evidence chaos.Evidence
			var violations []chaos.Violation
			synctest.Test(t, func(t *testing.T) {
				h, rng := chaos.NewHistory(time.Now()), rand.New(rand.NewPCG(seed, 0))
				w := chaos.NewVirtual(t, h, clustertest.Options{Nodes: 3, Seed: seed})
				defer w.Close()
				w.Cluster().WaitLeader()
				stop := chaos.Load{World: w, History: h, Seed: seed, Follow: 2}.Start(context.Background())
				strike := func() {
					chaos.InjectFaults(t.Context(), w, h, rng, time.Duration(1+rng.IntN(5))*time.Second, network[rng.IntN(len(network))])
				}
				time.Sleep(3 * time.Second)
				rollBack := w.SnapshotDisks()
				strike()
				time.Sleep(time.Duration(rng.IntN(5)) * time.Second)
				require.NoError(t, rollBack())
				strike()
				time.Sleep(41 * time.Second)
				stop()
				violations = append(chaos.Settle(w, h), w.ExitViolations()...)
				evidence = chaos.Evidence{History: h, Dump: w.Dump()}
			})
			for _, v := range append(violations, chaos.Check(evidence)...) {
				t.Errorf("%v; repeat it with: make sim SEED=%d", v, seed)
			}
		})
	}
}
