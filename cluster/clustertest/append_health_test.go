package clustertest_test

import (
	"fmt"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/clustertest"
)

// requireNoAppendError checks all running members continuously for the given time.
func requireNoAppendError(t *testing.T, c *clustertest.Cluster, d time.Duration) {
	t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		for _, m := range c.Up() {
			require.NoError(t, m.Node().AppendError(), m.Name)
		}
	}
}

func TestAppendError_WhileMajorityCommits(t *testing.T) {
	for name, fault := range map[string]func(*testing.T, *clustertest.Cluster, *clustertest.Member){
		"entries do not fit": func(_ *testing.T, _ *clustertest.Cluster, m *clustertest.Member) { m.Disk.FailAppends(syscall.ENOSPC) },
		"a new term does not fit": func(t *testing.T, c *clustertest.Cluster, m *clustertest.Member) {
			m.Disk.FailAll(syscall.ENOSPC)
			leader := c.Leader()
			for _, next := range otherMembers(c, leader) {
				if next != m {
					require.NoError(t, leader.Node().Transfer(t.Context(), next.Name))
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
				m := otherMembers(c, leader)[0]
				fault(t, c, m)
				timeWrite(t, leader)
				c.Wait("it notices", 1500*time.Millisecond, func() bool { return m.Node().AppendError() != nil })
				for range 15 {
					time.Sleep(time.Second)
					require.Error(t, m.Node().AppendError())
				}
				require.True(t, statusOf(t, leader, m).AppendsFail)
				require.Zero(t, leader.Node().Status().CanLose)

				m.Disk.Fail(nil)
				c.Wait("it is ready again", 15*time.Second, func() bool { return m.Node().AppendError() == nil })
				c.Wait("it serves the write", time.Second, func() bool { return hasFlag(m.State(), "checkout") })
			})
		})
	}
}

func TestAppendError_WhenSnapshotDoesNotFit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Profile: cluster.ProfileAuto, SnapshotThreshold: 10, TrailingLogs: 5})
		leader := waitUntilIdle(c)
		m := otherMembers(c, leader)[0]
		c.Isolate(m)
		for i := range 30 {
			_, err := leader.Node().Propose(t.Context(), putFlagProposal(t, fmt.Sprint("f", i)))
			require.NoError(t, err)
		}
		_, err := leader.Node().Snapshot(t.Context())
		require.NoError(t, err)
		time.Sleep(15 * time.Second) // the leader gives up on the entries that it was sending
		m.Disk.SetFree(almostFullFreeBytes)
		m.Disk.FailAll(syscall.ENOSPC)
		c.Network.Heal()
		c.Wait("it notices", 10*time.Second, func() bool { return m.Node().AppendError() != nil })
		m.Disk.Fail(nil)
		c.Wait("it has caught up", 30*time.Second, func() bool { return m.Node().AppendError() == nil && hasFlag(m.State(), "f29") })
	})
}

func TestAppendError_NoneForLagOrLostQuorum(t *testing.T) {
	for name, fault := range map[string]func(c *clustertest.Cluster, followers []*clustertest.Member){
		"slow disk": func(_ *clustertest.Cluster, f []*clustertest.Member) { f[0].Disk.Slow(1500 * time.Millisecond) },
		"low disk":  func(_ *clustertest.Cluster, f []*clustertest.Member) { f[0].Disk.SetFree(almostFullFreeBytes) },
		"partition": func(c *clustertest.Cluster, f []*clustertest.Member) { c.Isolate(f[0]) },
		"a majority cannot append": func(_ *clustertest.Cluster, f []*clustertest.Member) {
			f[0].Disk.FailAppends(syscall.ENOSPC)
			f[1].Disk.FailAppends(syscall.ENOSPC)
		},
		"no server can append": func(c *clustertest.Cluster, _ []*clustertest.Member) {
			for _, m := range c.Members() {
				m.Disk.FailAppends(syscall.ENOSPC)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
				fault(c, otherMembers(c, leader))
				for i := range 10 { // some of these writes fail
					_, _ = leader.Node().Propose(contextWithTimeout(t, 100*time.Millisecond), putFlagProposal(t, fmt.Sprint("f", i)))
					requireNoAppendError(t, c, time.Second)
				}
			})
		})
	}
}

func TestAppendError_EndsWhenQuorumIsLost(t *testing.T) {
	withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
		m := otherMembers(c, leader)[0]
		m.Disk.FailAppends(syscall.ENOSPC)
		timeWrite(t, leader)
		c.Wait("it notices", 1500*time.Millisecond, func() bool { return m.Node().AppendError() != nil })
		for _, other := range otherMembers(c, m) {
			c.Crash(other)
		}
		time.Sleep(3 * time.Second)
		requireNoAppendError(t, c, 10*time.Second)
	})
}
