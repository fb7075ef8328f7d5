package clustertest_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// startNodesAndWriteWithApplyHook starts a cluster, makes the leader write, and calls do as soon as the leader has applied the write, just
// before it announces the commit to its followers.
func startNodesAndWriteWithApplyHook(
	t *testing.T, nodes int, do func(c *clustertest.Cluster, leader *clustertest.Member),
) (*clustertest.Cluster, *clustertest.Member) {
	var c *clustertest.Cluster
	var armed atomic.Pointer[clustertest.Member]
	c = clustertest.Start(t, clustertest.Options{
		Nodes: nodes, Logger: testLogger(), Around: func(m *clustertest.Member, p clustertest.Point, l *raft.Log) {
			if p == clustertest.HasApplied && l.Type == raft.LogCommand && armed.CompareAndSwap(m, nil) {
				do(c, m)
			}
		},
	})
	leader := c.WaitLeader()
	c.WaitQuiet()
	time.Sleep(5 * time.Second)
	armed.Store(leader)
	_, err := leader.Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, "a"))
	require.NoError(t, err)
	return c, leader
}

func isLeader(m *clustertest.Member) bool {
	_, ok := m.Node().Leading()
	return ok
}

func TestLeader_StepsDownSoonAfterPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader := startNodesAndWriteWithApplyHook(t, 3, (*clustertest.Cluster).Isolate)
		start := time.Now()
		c.Wait("the end of its term", 10*time.Second, func() bool { return !isLeader(leader) })
		require.Less(t, time.Since(start), 300*time.Millisecond)
	})
}

// Whether an announcement to the partitioned member is pending depends on timing, so the test runs several rounds.
func TestLeader_EstablishesTermWhileMemberIsPartitioned(t *testing.T) {
	for round := range 4 {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, leader := startNodesAndWriteWithApplyHook(t, 3, func(c *clustertest.Cluster, leader *clustertest.Member) {
					c.Isolate(otherMembers(c, leader)[round%2])
				})
				start := time.Now()
				for _, next := range []*clustertest.Member{otherMembers(c, leader)[1-round%2], leader} {
					require.NoError(t, c.Leader().Node().Transfer(contextWithTimeout(t, 10*time.Second), next.Name))
					_, err := next.Node().ReadIndex(contextWithTimeout(t, 10*time.Second))
					require.NoError(t, err)
				}
				require.Less(t, time.Since(start), 300*time.Millisecond)
			})
		})
	}
}

// A leader that is about to be deposed still reports the configuration that it could not commit.
func TestRemove_UncommittedRemovalKeepsServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader := startNodesAndWriteWithApplyHook(t, 5, func(c *clustertest.Cluster, leader *clustertest.Member) {
			var majority []string
			for _, m := range otherMembers(c, leader)[1:] {
				majority = append(majority, m.Name)
			}
			c.Network.Partition(c.Names(), majority, []string{leader.Name, otherMembers(c, leader)[0].Name})
		})
		kept := otherMembers(c, leader)[0]
		require.ErrorIs(t, leader.Node().Remove(contextWithTimeout(t, 10*time.Second), kept.Name, true), raft.ErrLeadershipLost)
		time.Sleep(10 * time.Second)
		require.Empty(t, kept.Node().Fatal())
		c.Network.Heal()
		time.Sleep(10 * time.Second)
		require.Empty(t, kept.Node().Fatal())
		require.Equal(t, "voter", roleOfMemberSeenBy(kept, c.WaitLeader()))
	})
}

// A write commits, and its leader crashes before responding. The next leader rejects the retry, which must not be reported as if the write
// had not happened.
func TestPropose_RejectedRetryReportsUnknownOutcome(t *testing.T) {
	token := fsm.CreateToken{
		ID: strings.Repeat("a", 12), Digest: strings.Repeat("0", 64),
		Grant: model.Grant{Tenant: dev.Tenant, Kind: model.TokenAdmin, Role: model.RoleAdmin, Owner: "ada"},
	}
	for name, reject := range map[string]func(t *testing.T, rest []*clustertest.Member) *fsm.Proposal{
		"for want of space": func(t *testing.T, rest []*clustertest.Member) *fsm.Proposal {
			for _, m := range rest {
				m.Disk.SetFree(almostFullFreeBytes)
			}
			time.Sleep(2 * time.Second)
			return putFlagProposal(t, "b")
		},
		"for want of the right that it gave up": func(t *testing.T, rest []*clustertest.Member) *fsm.Proposal {
			_, err := rest[0].Node().Propose(contextWithTimeout(t, 10*time.Second), newProposal(t, token))
			require.NoError(t, err)
			p := newProposal(t, fsm.RevokeToken{Tenant: dev.Tenant, ID: token.ID})
			made, _ := rest[0].State().Token(token.ID)
			p.Actor = made.Actor("", "")
			return p
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var c *clustertest.Cluster
				var armed atomic.Pointer[clustertest.Member]
				c = clustertest.Start(t, clustertest.Options{
					Logger: testLogger(), Around: func(m *clustertest.Member, p clustertest.Point, l *raft.Log) {
						if p == clustertest.HasApplied && l.Type == raft.LogCommand && armed.CompareAndSwap(m, nil) {
							c.Crash(m)
						}
					},
				})
				leader := c.WaitLeader()
				c.WaitQuiet()
				rest := otherMembers(c, leader)
				p := reject(t, rest)
				require.Equal(t, leader, c.Leader())
				armed.Store(leader)
				_, err := rest[0].Node().Propose(contextWithTimeout(t, 10*time.Second), p)
				require.Equal(t, model.KindUnknownOutcome, errorKind(err), "%v", err)
			})
		})
	}
}

// A leader with a slow disk does not notice that its term has ended, and delayed responses make it appear to have a quorum.
func TestReadIndex_IgnoresDelayedResponses(t *testing.T) {
	for range 20 { // elections take a random time
		if testReadOnDeposedLeader(t) {
			return
		}
	}
	t.Fatal("no election was quick enough: the scenario proves nothing")
}

// testReadOnDeposedLeader reads on a deposed leader that still holds its lease, and reports whether that overlap occurred.
func testReadOnDeposedLeader(t *testing.T) (overlapped bool) {
	synctest.Test(t, func(t *testing.T) {
		var armed atomic.Pointer[clustertest.Member]
		c := clustertest.Start(t, clustertest.Options{
			Logger: testLogger(), Around: func(m *clustertest.Member, p clustertest.Point, _ *raft.Log) {
				if p == clustertest.Appending && armed.CompareAndSwap(m, nil) {
					time.Sleep(920 * time.Millisecond)
				}
			},
		})
		leader := c.WaitLeader()
		c.WaitQuiet()
		time.Sleep(3 * time.Second)
		rest := otherMembers(c, leader)
		// the second delay preserves its lease; the first delivers the stale confirmation
		for i, late := range []time.Duration{time.Second, 900 * time.Millisecond} {
			c.Network.Set(rest[i].Name, leader.Name, clustertest.Fault{Delay: late})
		}
		time.Sleep(40 * time.Millisecond) // let the followers respond to heartbeats
		for _, m := range rest {
			c.Network.Set(leader.Name, m.Name, clustertest.Fault{Cut: true})
		}
		armed.Store(leader)
		var client sync.WaitGroup
		client.Go(func() { _, _ = leader.Node().Propose(contextWithTimeout(t, time.Second), putFlagProposal(t, "lost")) })
		time.Sleep(860 * time.Millisecond)
		defer client.Wait()
		if overlapped = c.Leader() != leader; !overlapped {
			return
		}
		_, err := c.Leader().Node().Propose(contextWithTimeout(t, 50*time.Millisecond), putFlagProposal(t, "new"))
		require.NoError(t, err)
		time.Sleep(70 * time.Millisecond)
		if _, err = leader.Node().ReadIndex(contextWithTimeout(t, 500*time.Millisecond)); err == nil {
			require.True(t, hasFlag(leader.State(), "new"))
		}
	})
	return overlapped
}

// Raft's VerifyLeader counts non-voters, and would succeed immediately for as long as the lease lasts.
func TestReadIndex_IgnoresNonVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{PromoteAfter: time.Hour, Logger: testLogger()})
		leader := c.WaitLeader()
		m := c.Join()
		c.Wait("the newcomer listens", 10*time.Second, func() bool { return roleOfMemberSeenBy(m, leader) == "non-voter" })
		c.WaitQuiet()
		c.Network.Partition(c.Names(), []string{leader.Name, m.Name})
		_, err := leader.Node().ReadIndex(contextWithTimeout(t, 5*time.Second))
		require.Equal(t, model.KindNoQuorum, errorKind(err), "%v", err)
	})
}

func TestTransfer_SkipsPartitionedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Nodes: 5, Logger: testLogger()})
		c.WaitLeader()
		for _, away := range c.Members() {
			leader := c.WaitLeader()
			if away == leader {
				continue
			}
			c.Isolate(away)
			time.Sleep(10 * time.Second)
			start := time.Now()
			require.NoError(t, leader.Node().Transfer(contextWithTimeout(t, 10*time.Second), ""))
			c.Wait("the next leader", 10*time.Second, func() bool { return c.Leader() != leader && c.Leader() != nil })
			require.Less(t, time.Since(start), 100*time.Millisecond)
			c.Network.Heal()
			time.Sleep(10 * time.Second)
		}
	})
}
