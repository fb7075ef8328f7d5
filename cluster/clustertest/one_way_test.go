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

// dialFault is a way in which dials fail, and how long the servers may take to act on it.
type dialFault struct {
	fault clustertest.Fault
	limit time.Duration
}

func dialFaults() map[string]dialFault {
	return map[string]dialFault{
		"refused": {clustertest.Fault{Refuse: true, DialOnly: true, Only: clustertest.Raft}, 4 * time.Second},
		"dropped": {clustertest.Fault{Cut: true, DialOnly: true, Only: clustertest.Raft}, 8 * time.Second},
	}
}

// blockDials applies a fault to the connections that the given members open to target.
func blockDials(c *clustertest.Cluster, target *clustertest.Member, f clustertest.Fault, from ...*clustertest.Member) {
	for _, m := range from {
		c.Network.Set(m.Name, target.Name, f)
	}
}

// statusOf returns what viewer reports about a member.
func statusOf(t *testing.T, viewer, m *clustertest.Member) cluster.Member {
	t.Helper()
	viewer.Node().PollServers()
	for _, member := range viewer.Node().Status().Members {
		if member.Name == m.Name {
			return member
		}
	}
	require.FailNow(t, "the member is not listed", m.Name)
	return cluster.Member{}
}

func TestUndialableLeader_HandsOverAndKeepsReceivingWrites(t *testing.T) {
	for name, f := range dialFaults() {
		for _, o := range []clustertest.Options{
			{Nodes: 3, Profile: cluster.ProfileAuto},
			{Nodes: 3, Profile: cluster.ProfileAuto, Streams: true},
			{Nodes: 5, Profile: cluster.ProfileAuto},
			{Nodes: 3, Profile: cluster.ProfileLAN},
			{Nodes: 3, Profile: cluster.ProfileWAN},
		} {
			t.Run(fmt.Sprintf("%s, %d nodes, %s, streams %t", name, o.Nodes, o.Profile, o.Streams), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					o.Logger = testLogger()
					c := clustertest.Start(t, o)
					old := waitUntilIdle(c)
					term := termOf(old)
					blockDials(c, old, f.fault, otherMembers(c, old)...)
					c.Wait("another leader", f.limit, func() bool { return c.Leader() != nil && c.Leader() != old })
					time.Sleep(time.Second)
					for i := range 10 {
						key := fmt.Sprint("f", i)
						_, err := c.Member(i%o.Nodes).Node().Propose(contextWithTimeout(t, time.Second), putFlagProposal(t, key))
						require.NoError(t, err)
						c.Wait("the former leader serves the write", 200*time.Millisecond, func() bool { return hasFlag(old.State(), key) })
						require.False(t, old.Node().Behind())
						require.Less(t, old.Node().Age(), time.Second)
						time.Sleep(500 * time.Millisecond)
					}
					require.Equal(t, term+1, termOf(c.Leader()), "one transfer suffices")
					for _, viewer := range c.Members() {
						require.Equal(t, "suspect", statusOf(t, viewer, old).Health, "as seen by %s", viewer.Name)
					}

					c.Network.Heal()
					time.Sleep(4 * time.Second)
					for _, viewer := range c.Members() {
						timeWrite(t, viewer)
						require.Equal(t, "alive", statusOf(t, viewer, old).Health)
					}
					require.Equal(t, term+1, termOf(c.Leader()))
				})
			})
		}
	}
}

// Only the leader can dial the one follower that has free disk space.
func TestUndialableLeader_PicksFollowerThatMajorityCanDial(t *testing.T) {
	withAutoProfile(t, 5, func(t *testing.T, c *clustertest.Cluster, old *clustertest.Member) {
		term, followers, f := termOf(old), otherMembers(c, old), dialFaults()["refused"]
		blockDials(c, followers[0], f.fault, followers[1:]...)
		for _, m := range followers[1:] {
			m.Disk.SetFree(almostFullFreeBytes)
		}
		time.Sleep(f.limit)
		blockDials(c, old, f.fault, followers[1:]...)
		time.Sleep(15 * time.Second)
		require.NotContains(t, []string{old.Name, followers[0].Name}, c.WaitLeader().Name)
		require.Equal(t, term+1, termOf(c.Leader()))
	})
}

// A reverse connection passes through the leader's peer port, so it must not outlast the fault that made it necessary.
func TestUndialableLeader_ReturnsToDialedConnectionsAfterHealing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Profile: cluster.ProfileAuto, Streams: true, Logger: testLogger()})
		old := waitUntilIdle(c)
		blockDials(c, old, dialFaults()["refused"].fault, otherMembers(c, old)...)
		time.Sleep(10 * time.Second)
		leader := c.WaitLeader()
		term := termOf(leader)
		c.Network.Heal()
		time.Sleep(10 * time.Second)
		require.Equal(t, term, termOf(c.Leader()))

		blockDials(c, leader, dialFaults()["dropped"].fault, old)
		_, err := leader.Node().Propose(contextWithTimeout(t, time.Second), putFlagProposal(t, "a"))
		require.NoError(t, err)
		c.Wait("the former leader serves the write", 200*time.Millisecond, func() bool { return hasFlag(old.State(), "a") })
	})
}

func TestUndialableLeader_SurvivesCrashOfSuccessor(t *testing.T) {
	withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, old *clustertest.Member) {
		blockDials(c, old, dialFaults()["refused"].fault, otherMembers(c, old)...)
		time.Sleep(10 * time.Second)
		c.Crash(c.WaitLeader())
		timeWrite(t, old)
	})
}

func TestUndialableFollower_CatchesUpFromSnapshot(t *testing.T) {
	for name, f := range dialFaults() {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := clustertest.Start(t, clustertest.Options{Profile: cluster.ProfileAuto, SnapshotThreshold: 10, TrailingLogs: 5})
				leader := waitUntilIdle(c)
				m := otherMembers(c, leader)[0]
				c.Crash(m)
				for i := range 30 {
					_, err := leader.Node().Propose(t.Context(), putFlagProposal(t, fmt.Sprint("f", i)))
					require.NoError(t, err)
				}
				_, err := leader.Node().Snapshot(t.Context())
				require.NoError(t, err)
				blockDials(c, m, f.fault, otherMembers(c, m)...)
				c.Restart(m)
				c.Wait("it has caught up", 20*time.Second, func() bool { return hasFlag(m.State(), "f29") && !m.Node().Behind() })
			})
		})
	}
}

func TestForwarding_FailsAtOnceOnFirewalledMinority(t *testing.T) {
	for name, f := range dialFaults() {
		for _, nodes := range []int{3, 5} {
			t.Run(fmt.Sprintf("%s, %d nodes", name, nodes), func(t *testing.T) {
				withAutoProfile(t, nodes, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
					term, followers := termOf(leader), otherMembers(c, leader)
					m, healthy := followers[0], followers[nodes-2]
					blockDials(c, leader, f.fault, followers[:nodes/2]...)
					c.Wait("it notices", f.limit, func() bool { return m.Node().ForwardError() != nil })
					for range 20 {
						start := time.Now()
						_, err := m.Node().Propose(t.Context(), putFlagProposal(t, "rejected"))
						require.Equal(t, model.KindNotLeader, errorKind(err))
						require.ErrorContains(t, err, "cannot connect to the leader")
						_, err = m.Node().ReadIndex(t.Context())
						require.Equal(t, model.KindNotLeader, errorKind(err))
						require.Equal(t, model.KindNotLeader, errorKind(m.Node().Transfer(t.Context(), "")))
						require.Zero(t, time.Since(start))
						timeWrite(t, healthy)
						time.Sleep(370 * time.Millisecond)
					}
					require.True(t, hasFlag(m.State(), "checkout"))
					require.False(t, hasFlag(m.State(), "rejected"))
					for _, viewer := range c.Members() {
						require.True(t, statusOf(t, viewer, m).CannotForward, "as seen by %s", viewer.Name)
						require.False(t, statusOf(t, viewer, healthy).CannotForward)
					}

					c.Network.Heal()
					c.Wait("it forwards again", 4*time.Second, func() bool { return m.Node().ForwardError() == nil })
					timeWrite(t, m)
					require.Equal(t, term, termOf(c.Leader()), "a minority deposes no leader")
				})
			})
		}
	}
}

// A write that meets the fault before the follower has noticed it ends early enough for the client to try another server.
func TestForwarding_EndsWriteThatIsInFlight(t *testing.T) {
	for name, f := range dialFaults() {
		t.Run(name, func(t *testing.T) {
			withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
				m, start := otherMembers(c, leader)[0], time.Now()
				blockDials(c, leader, f.fault, m)
				_, err := m.Node().Propose(t.Context(), putFlagProposal(t, "checkout"))
				require.Equal(t, model.KindUnknownOutcome, errorKind(err))
				require.Less(t, time.Since(start), f.limit-2500*time.Millisecond)
			})
		})
	}
}

// Polls time out, or the leader's port is closed, but the leader is only slow or restarting.
func TestForwarding_WaitsForSlowOrRestartingLeader(t *testing.T) {
	withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
		requireForwarding := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
				for _, m := range c.Up() {
					require.NoError(t, m.Node().ForwardError())
				}
			}
		}
		term := termOf(leader)
		blockDials(c, leader, clustertest.Fault{Delay: 1200 * time.Millisecond, DialOnly: true}, otherMembers(c, leader)...)
		requireForwarding(20 * time.Second)
		c.Network.Heal()
		for range 15 {
			c.Network.Pause(leader.Name)
			requireForwarding(1100 * time.Millisecond)
			c.Network.Resume(leader.Name)
			requireForwarding(100 * time.Millisecond)
		}
		require.Equal(t, term, termOf(waitUntilIdle(c)))

		for _, down := range []time.Duration{0, 300 * time.Millisecond, 2 * time.Second, 5 * time.Second} {
			m := c.WaitLeader()
			c.Crash(m)
			requireForwarding(down)
			c.Restart(m)
			requireForwarding(4 * time.Second)
		}
	})
}
