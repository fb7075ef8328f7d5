package clustertest_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/fsm/model"
)

// withAutoProfile runs test on an idle cluster with the default profile of a server, in virtual time.
func withAutoProfile(t *testing.T, nodes int, test func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member)) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Nodes: nodes, Profile: cluster.ProfileAuto, Logger: testLogger()})
		test(t, c, waitUntilIdle(c))
	})
}

// waitUntilIdle waits until all members have polled each other and have the same log, and returns the leader.
func waitUntilIdle(c *clustertest.Cluster) *clustertest.Member {
	c.WaitQuiet()
	time.Sleep(2 * time.Second)
	return c.WaitLeader()
}

// timeWrite returns how long a successful write through a member takes.
func timeWrite(t *testing.T, m *clustertest.Member) time.Duration {
	t.Helper()
	start := time.Now()
	_, err := m.Node().Propose(t.Context(), putFlagProposal(t, "checkout"))
	require.NoError(t, err)
	return time.Since(start)
}

func termOf(m *clustertest.Member) uint64 { return m.Node().Status().Term }

func TestElections_NoneDuringStalls(t *testing.T) {
	withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
		term, followers := termOf(leader), otherMembers(c, leader)
		for _, stalled := range [][]*clustertest.Member{{leader}, followers, followers[:1], c.Members()} {
			for _, through := range c.Members() {
				for _, m := range stalled {
					c.Network.Pause(m.Name)
				}
				time.AfterFunc(1200*time.Millisecond, c.Network.Heal)
				time.Sleep(500 * time.Millisecond)
				timeWrite(t, through)
				time.Sleep(time.Second)
			}
		}
		for _, m := range c.Members() {
			require.Equal(t, term, termOf(m))
			require.Zero(t, m.Node().Status().RecentElections)
		}
	})
}

func TestElections_ReplaceLeader(t *testing.T) {
	crash := (*clustertest.Cluster).Crash
	for name, tc := range map[string]struct {
		nodes int
		fault func(*clustertest.Cluster, *clustertest.Member)
		limit time.Duration
	}{
		"crash":              {3, crash, 250 * time.Millisecond},
		"crash among five":   {5, crash, 250 * time.Millisecond},
		"immediate restart":  {3, func(c *clustertest.Cluster, m *clustertest.Member) { c.Crash(m); c.Restart(m) }, 250 * time.Millisecond},
		"silence":            {3, (*clustertest.Cluster).Isolate, 2 * time.Second},
		"silence among five": {5, (*clustertest.Cluster).Isolate, 2500 * time.Millisecond},
		"crash with one witness": {3, func(c *clustertest.Cluster, m *clustertest.Member) {
			c.Network.Set(otherMembers(c, m)[0].Name, m.Name, clustertest.Fault{HideCrash: true})
			c.Crash(m)
		}, 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withAutoProfile(t, tc.nodes, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
				for round := range 4 {
					term, follower := termOf(leader), otherMembers(c, leader)[round%2]
					elections := follower.Node().Status().RecentElections
					tc.fault(c, leader)
					require.LessOrEqual(t, timeWrite(t, follower), tc.limit)
					require.Equal(t, term+1, termOf(follower), "one election suffices")
					c.Network.Heal()
					if leader.Node() == nil {
						c.Restart(leader)
					}
					leader = waitUntilIdle(c)
					require.Equal(t, term+1, termOf(leader), "the former leader returns as a follower")
					require.Equal(t, elections+1, follower.Node().Status().RecentElections)
				}
			})
		})
	}
}

// Only the follower with the longer log can win, whichever has the higher ID.
func TestElections_ChooseFollowerWithLongerLog(t *testing.T) {
	for lagging := range 2 {
		withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
			term, followers := termOf(leader), otherMembers(c, leader)
			c.Network.Set(leader.Name, followers[lagging].Name, clustertest.Fault{Cut: true})
			timeWrite(t, leader)
			c.Crash(leader)
			c.Network.Heal()
			require.Less(t, timeWrite(t, followers[lagging]), 250*time.Millisecond)
			require.Equal(t, followers[1-lagging], c.Leader())
			require.Equal(t, term+1, termOf(c.Leader()))
		})
	}
}

// The process of a server whose disk hangs may take seconds to exit.
func TestElections_FollowHungDiskAtOnce(t *testing.T) {
	withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
		leader.Disk.Hang()
		require.Less(t, timeWrite(t, otherMembers(c, leader)[0]), 2600*time.Millisecond)
	})
}

func TestElections_FirewalledMinorityKeepsLeader(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		for first := range 2 {
			t.Run(fmt.Sprintf("%d nodes, from follower %d", nodes, first), func(t *testing.T) {
				withAutoProfile(t, nodes, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
					term, firewalled := termOf(leader), otherMembers(c, leader)[first:first+nodes/2]
					for _, m := range firewalled {
						c.Network.Set(m.Name, leader.Name, clustertest.Fault{Refuse: true})
						c.Network.Set(leader.Name, m.Name, clustertest.Fault{Refuse: true})
					}
					c.Network.Pause(leader.Name) // the other followers miss the leader too, but they have no evidence
					time.Sleep(time.Second)
					c.Network.Resume(leader.Name)
					time.Sleep(5 * time.Second)

					start := time.Now()
					_, err := firewalled[0].Node().Propose(t.Context(), putFlagProposal(t, "checkout"))
					require.Equal(t, model.KindNoQuorum, errorKind(err))
					require.Less(t, time.Since(start), 1500*time.Millisecond, "the client has time to try another server")

					c.Network.Heal()
					require.Equal(t, leader, waitUntilIdle(c))
					require.Equal(t, term, termOf(leader))
				})
			})
		}
	}
}

func TestElections_CutOffServerReportsItBeforeRaftTimesOut(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, m *clustertest.Member) {
				if role == "follower" {
					m = otherMembers(c, m)[0]
				}
				c.Isolate(m)
				time.Sleep(450 * time.Millisecond)
				require.Empty(t, m.Node().Status().Leader)
				require.Equal(t, "follower", m.Node().Status().Role)

				start, read := time.Now(), make(chan error)
				go func() { _, err := m.Node().ReadIndex(t.Context()); read <- err }()
				_, err := m.Node().Propose(t.Context(), putFlagProposal(t, "checkout"))
				require.Equal(t, model.KindNoQuorum, errorKind(err), "the write was not sent, so its outcome is known")
				require.Equal(t, model.KindNoQuorum, errorKind(<-read))
				require.Less(t, time.Since(start), 1500*time.Millisecond)
			})
		})
	}
}

// The leader keeps its lease for longer than the others need to replace it, so the lease must not serve reads.
func TestElections_DeposedLeaderServesNoReadWithinLease(t *testing.T) {
	withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
		followers := otherMembers(c, leader)
		for _, m := range followers {
			c.Network.Set(m.Name, leader.Name, clustertest.Fault{Refuse: true})
			c.Network.Set(leader.Name, m.Name, clustertest.Fault{Refuse: true})
		}
		timeWrite(t, followers[0])
		_, leads := leader.Node().Leading()
		require.True(t, leads)
		require.NotEmpty(t, leader.Node().Status().Leader, "it has not noticed yet")
		_, err := leader.Node().ReadIndex(t.Context())
		require.Equal(t, model.KindNoQuorum, errorKind(err))
	})
}

// Votes are lost, but the followers reach each other, so requests wait for the second round.
func TestElections_RequestsWaitOutFailedRound(t *testing.T) {
	withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
		followers := otherMembers(c, leader)
		c.Isolate(leader)
		time.Sleep(1400 * time.Millisecond)
		c.Network.Set(followers[0].Name, followers[1].Name, clustertest.Fault{Drop: 1})
		time.AfterFunc(time.Second, func() { c.Network.Set(followers[0].Name, followers[1].Name, clustertest.Fault{}) })
		written := make(chan error)
		go func() {
			_, err := followers[0].Node().Propose(t.Context(), putFlagProposal(t, "checkout"))
			written <- err
		}()
		time.Sleep(time.Millisecond)
		start := time.Now()
		_, err := followers[1].Node().ReadIndex(t.Context())
		require.NoError(t, err)
		require.NoError(t, <-written)
		require.Greater(t, time.Since(start), 1500*time.Millisecond, "the first round failed")
	})
}

func TestElections_FirstLeaderNeedsNoTimeout(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		withAutoProfile(t, nodes, func(t *testing.T, c *clustertest.Cluster, _ *clustertest.Member) {
			for _, m := range c.Members() {
				c.Crash(m)
			}
			for _, m := range c.Members() {
				c.Restart(m)
			}
			require.Less(t, timeWrite(t, c.Member(0)), 500*time.Millisecond)
		})
	}
}

// A server with short timeouts campaigns without evidence, and its writes give up before the timeouts of the others expire.
func TestElections_WitnessVotesForServerWithShortTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var first sync.Once
		c := clustertest.Start(t, clustertest.Options{Profile: cluster.ProfileAuto, Raft: func(r *raft.Config) {
			first.Do(func() {
				r.HeartbeatTimeout, r.ElectionTimeout, r.LeaderLeaseTimeout = 300*time.Millisecond, 300*time.Millisecond, 150*time.Millisecond
			})
		}})
		older := c.Member(0)
		if waitUntilIdle(c) == older {
			require.NoError(t, older.Node().Transfer(t.Context(), c.Member(1).Name))
		}
		leader := waitUntilIdle(c)
		term := termOf(leader)
		c.Network.Pause(leader.Name)
		time.Sleep(time.Second)
		c.Network.Heal()
		require.Equal(t, term, termOf(waitUntilIdle(c)), "without evidence, the other follower stays loyal")

		c.Network.Set(older.Name, leader.Name, clustertest.Fault{HideCrash: true})
		c.Crash(leader)
		require.Less(t, timeWrite(t, older), time.Second)
	})
}

func TestAbsentSince_CoversAFreezeAndTheSecondsAfterIt(t *testing.T) {
	withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, _ *clustertest.Member) {
		for _, m := range c.Members() { // one of them leads when its turn comes
			requireAbsence := func(want bool, since time.Time) {
				got, isAbsent := m.Node().AbsentSince()
				require.Equal(t, want, isAbsent)
				require.WithinDuration(t, since, got, 300*time.Millisecond)
			}
			requireAbsence(false, time.Time{})
			frozenAt := time.Now()
			c.Network.Pause(m.Name)
			time.Sleep(10 * time.Second)
			requireAbsence(true, frozenAt)
			c.Network.Resume(m.Name)
			time.Sleep(2 * time.Second)
			requireAbsence(true, frozenAt)
			time.Sleep(15 * time.Second)
		}
	})
}
