package clustertest_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/fsm/model"
)

// writeForDuration proposes a write every 200 ms of virtual time, and calls check after each.
func writeForDuration(t *testing.T, leader *clustertest.Member, d time.Duration, check func()) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		_, err := leader.Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, fmt.Sprint("k", leader.State().Index())))
		require.NoError(t, err)
		check()
	}
}

func TestFollower_KeepsServingWhileUnableToReplicate(t *testing.T) {
	for name, obstruct := range map[string]func(*testing.T, *clustertest.Cluster, *clustertest.Member){
		"full disk": func(_ *testing.T, _ *clustertest.Cluster, m *clustertest.Member) { m.Disk.SetFree(0) },
		"snapshot transfers break off": func(t *testing.T, c *clustertest.Cluster, m *clustertest.Member) {
			leader := c.Leader()
			m.Disk.SetFree(0) // until the leader has dropped the entries that it needs
			writeForDuration(t, leader, time.Second, func() {})
			_, err := leader.Node().Snapshot(t.Context())
			require.NoError(t, err)
			c.Network.Set(leader.Name, m.Name, clustertest.Fault{CutAfter: 10})
			m.Disk.SetFree(clustertest.DiskSize / 2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := clustertest.Start(t, clustertest.Options{Logger: testLogger(), TrailingLogs: 1})
				leader := c.WaitLeader()
				c.WaitQuiet()
				time.Sleep(5 * time.Second)
				m := otherMembers(c, leader)[0]
				require.NoError(t, m.Disk.SetBallast(0))
				obstruct(t, c, m)
				writeForDuration(t, leader, 40*time.Second, func() { require.False(t, m.Node().Behind()) })
				require.Greater(t, m.Node().Age(), 30*time.Second)
				_, err := m.Node().ReadIndex(t.Context())
				require.Equal(t, model.KindBehind, errorKind(err))

				m.Disk.SetFree(clustertest.DiskSize / 2)
				c.Network.Heal()
				c.Wait("it is current again", time.Minute, func() bool { return m.Node().Age() < time.Second })
			})
		})
	}
}

func TestFollower_ServesStaleDataAfterCatchUpLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger(), TrailingLogs: 1})
		leader := c.WaitLeader()
		c.WaitQuiet()
		time.Sleep(5 * time.Second)
		m := otherMembers(c, leader)[0]
		c.Crash(m)
		writeForDuration(t, leader, 5*time.Second, func() {})
		_, err := leader.Node().Snapshot(t.Context())
		require.NoError(t, err)
		c.Network.Set(leader.Name, m.Name, clustertest.Fault{CutAfter: 10})
		c.Restart(m)
		time.Sleep(50 * time.Second)
		require.True(t, m.Node().Behind())
		time.Sleep(11 * time.Second)
		writeForDuration(t, leader, 20*time.Second, func() { require.False(t, m.Node().Behind()) })
		require.Greater(t, m.Node().Age(), time.Minute)
	})
}

// The leader repeats a request whose response is lost, and sends no later entry meanwhile. On the WAN profile, the repetitions arrive
// often enough not to count as a silence.
func TestFollower_ReportsTrueAgeWhileResponsesAreLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger(), Profile: cluster.ProfileWAN})
		leader := c.WaitLeader()
		c.WaitQuiet()
		m := otherMembers(c, leader)[0]
		c.Wait("it is current", time.Minute, func() bool { return m.Node().Age() < 200*time.Millisecond })

		c.Network.Set(m.Name, leader.Name, clustertest.Fault{Cut: true})
		time.Sleep(500 * time.Millisecond) // the leader is then waiting for a response
		_, err := leader.Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, "missed"))
		require.NoError(t, err)
		for acknowledged := time.Now(); time.Since(acknowledged) < 5*time.Second; time.Sleep(100 * time.Millisecond) {
			require.False(t, hasFlag(m.State(), "missed"))
			require.GreaterOrEqual(t, m.Node().Age(), time.Since(acknowledged))
		}

		c.Network.Heal()
		c.Wait("it is current again", 3*time.Second, func() bool { return hasFlag(m.State(), "missed") && m.Node().Age() < time.Second })
	})
}
