package clustertest_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/clustertest"
)

// This measures protocol timers only. Virtual time has no disk or network cost, so the result does not depend on the machine.
func TestFailover_Latency(t *testing.T) {
	const rounds = 60 // fewer rounds give no reliable median
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{})
		c.WaitLeader()
		took := make([]time.Duration, 0, rounds)
		for i := range rounds {
			c.WaitQuiet()
			time.Sleep(2 * time.Second)
			leader := c.WaitLeader()
			c.Isolate(leader)
			start := time.Now()
			_, err := otherMembers(c, leader)[i%2].Node().Propose(contextWithTimeout(t, 10*time.Second),
				putFlagProposal(t, fmt.Sprint("f", i)))
			require.NoError(t, err)
			took = append(took, time.Since(start))
			c.Network.Heal()
		}
		slices.Sort(took)
		// A split vote costs another election timeout. With so few rounds, a single one would determine the 99th percentile, so the 95th is
		// checked instead.
		p50, p95, most := took[len(took)/2], took[len(took)*95/100], took[len(took)-1]
		t.Logf("leader cut off to next committed write: p50 %v, p95 %v, at most %v", p50, p95, most)
		require.LessOrEqual(t, p50, 700*time.Millisecond)
		require.LessOrEqual(t, p95, 1200*time.Millisecond)
	})
}
