package clustertest_test

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm/model"
)

// roleOfMemberSeenBy returns the role of member of, as reported by member by.
func roleOfMemberSeenBy(of, by *clustertest.Member) string {
	for _, m := range by.Node().Status().Members {
		if m.Name == of.Name && m.Role != "gossip-only" {
			return m.Role
		}
	}
	return ""
}

// knownServerIDs returns the IDs of the members that by knows, optionally only the voters.
func knownServerIDs(by *clustertest.Member, voters bool) (ids []string) {
	for _, m := range by.Node().Status().Members {
		if m.Role == "voter" || m.Role == "leader" || m.Role == "non-voter" && !voters {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

func TestJoin_PromotesNonVoterAfterCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{
			Logger: testLogger(), PromoteAfter: 5 * time.Second, SnapshotThreshold: 50, TrailingLogs: 10,
		})
		leader := c.WaitLeader()
		for i := range 120 {
			_, err := leader.Node().Propose(t.Context(), putFlagProposal(t, "k"+string(rune('a'+i%26))+string(rune('a'+i/26))))
			require.NoError(t, err)
		}
		time.Sleep(20 * time.Second) // the log is compacted, so the new server needs a snapshot
		m := c.Join()
		c.Wait("the newcomer listens", 10*time.Second, func() bool { return roleOfMemberSeenBy(m, leader) == "non-voter" })
		c.WaitQuiet()
		require.Equal(t, "non-voter", m.Node().Status().Role)
		c.Wait("the newcomer votes", 20*time.Second, func() bool { return roleOfMemberSeenBy(m, leader) == "voter" })
		c.WaitQuiet()
		require.Equal(t, leader.State().FullHash(), m.State().FullHash())
		require.Equal(t, leader.Node().Status().ClusterID, m.Node().Status().ClusterID)
		_, err := m.Node().Propose(t.Context(), putFlagProposal(t, "by the newcomer"[:2]))
		require.NoError(t, err)
	})
}

// The leader admits a server and is partitioned before it commits the change. Only the new server's own log then lists it as a member.
func TestJoin_RetriesAfterUncommittedAdmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c *clustertest.Cluster
		var armed atomic.Pointer[clustertest.Member]
		c = clustertest.Start(t, clustertest.Options{
			Logger: testLogger(), Around: func(m *clustertest.Member, p clustertest.Point, l *raft.Log) {
				if p == clustertest.Appended && l.Type == raft.LogConfiguration && armed.CompareAndSwap(m, nil) {
					c.Network.Partition(c.Names(), []string{otherMembers(c, m)[0].Name, otherMembers(c, m)[1].Name},
						[]string{m.Name, otherMembers(c, m)[2].Name})
				}
			},
		})
		leader := c.WaitLeader()
		c.WaitQuiet()
		armed.Store(leader)
		m := c.Join()
		c.Wait("the newcomer to believe it", 10*time.Second, func() bool { return roleOfMemberSeenBy(m, m) == "non-voter" })
		time.Sleep(5 * time.Second)
		require.NotEqual(t, leader, c.Leader())
		require.Empty(t, roleOfMemberSeenBy(m, c.Leader()))
		c.Network.Heal()
		c.Wait("it votes", 30*time.Second, func() bool { return roleOfMemberSeenBy(m, c.WaitLeader()) == "voter" })
		require.Empty(t, m.Node().Fatal())
		c.WaitQuiet()
	})
}

func TestRemove_RejectsQuorumLossWithCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{})
		leader := c.WaitLeader()
		time.Sleep(3 * time.Second)
		rest := otherMembers(c, leader)
		c.Crash(rest[0])
		time.Sleep(5 * time.Second)
		err := leader.Node().Remove(t.Context(), rest[1].Name, false)
		require.Equal(t, model.KindInvalid, errorKind(err), "%v", err)
		require.ErrorContains(t, err, "2 voters remain, their quorum is 2, and 1 of them are healthy")
		require.NoError(t, rest[1].Node().Remove(t.Context(), rest[0].Name, false), "any server accepts the removal of the dead server")
		require.Empty(t, roleOfMemberSeenBy(rest[0], leader))
	})
}

func TestRemove_ServerExitsAndCannotRestart(t *testing.T) {
	for name, down := range map[string]bool{"while it runs": false, "while it is down": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
				leader := c.WaitLeader()
				time.Sleep(3 * time.Second)
				gone := otherMembers(c, leader)[0]
				if down {
					c.Stop(gone)
				}
				require.NoError(t, leader.Node().Remove(t.Context(), gone.Name, false))
				if down {
					time.Sleep(10 * time.Second)
					c.Restart(gone)
				}
				var exit *storage.ExitError
				require.ErrorAs(t, waitForFatalError(t, gone), &exit)
				require.Equal(t, storage.ExitRemoved, exit.Code)
				c.Stop(gone)
				require.ErrorAs(t, c.TryStart(gone, 0, nil), &exit)
				require.Equal(t, storage.ExitRemoved, exit.Code)
				require.ErrorContains(t, exit, "empty data directory")
				_, err := leader.Node().Propose(t.Context(), putFlagProposal(t, "a"))
				require.NoError(t, err)
			})
		})
	}
}

// The operator stops the server right after removing it, before it learns of the removal.
func TestRemove_StoppedServerLearnsOfRemovalOnRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
		leader := c.WaitLeader()
		c.WaitQuiet()
		time.Sleep(3300 * time.Millisecond) // between two status polls
		gone := otherMembers(c, leader)[0]
		require.NoError(t, leader.Node().Remove(t.Context(), gone.Name, false))
		c.Stop(gone)
		time.Sleep(5 * time.Second)
		c.Restart(gone)
		require.ErrorContains(t, waitForFatalError(t, gone), "was removed")
		require.Empty(t, roleOfMemberSeenBy(gone, leader))
	})
}

func TestRemove_Leader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
		leader := c.WaitLeader()
		time.Sleep(3 * time.Second)
		require.NoError(t, leader.Node().Remove(contextWithTimeout(t, 10*time.Second), leader.Name, false))
		var exit *storage.ExitError
		require.ErrorAs(t, waitForFatalError(t, leader), &exit)
		require.Equal(t, storage.ExitRemoved, exit.Code)
		_, err := otherMembers(c, leader)[0].Node().Propose(t.Context(), putFlagProposal(t, "a"))
		require.NoError(t, err)
	})
}

func TestMembership_RecoversWhenAllAddressesChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
		leader := c.WaitLeader()
		receipt, err := leader.Node().Propose(t.Context(), putFlagProposal(t, "a"))
		require.NoError(t, err)
		c.WaitQuiet()
		for _, m := range c.Members() {
			c.Crash(m)
		}
		for _, m := range c.Members() {
			c.Move(m)
		}
		for _, m := range c.Members() {
			c.Restart(m)
		}
		start := time.Now()
		_, err = c.Member(1).Node().Propose(contextWithTimeout(t, 30*time.Second), putFlagProposal(t, "b"))
		for errorKind(err) == model.KindNoQuorum && time.Since(start) < 30*time.Second {
			_, err = c.Member(1).Node().Propose(contextWithTimeout(t, 30*time.Second), putFlagProposal(t, "b"))
		}
		require.NoError(t, err)
		require.Less(t, time.Since(start), 30*time.Second)
		require.GreaterOrEqual(t, c.Member(1).State().Index(), receipt.Revision)
		c.Wait("the configuration to name the new addresses", 30*time.Second, func() bool {
			for _, m := range c.WaitLeader().Node().Status().Members {
				if m.PeerAddr != m.Name+".1:7701" {
					return false
				}
			}
			return true
		})
	})
}

// Raft requires unique addresses, so two servers that swap theirs cannot simply be updated one after the other.
func TestMembership_HandlesSwappedAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
		c.WaitLeader()
		c.WaitQuiet()
		for _, m := range c.Members() {
			c.Stop(m)
		}
		c.Swap(c.Member(0), c.Member(1))
		for _, m := range c.Members() {
			c.Restart(m)
		}
		want := map[string]string{"n1": "n2.0:7701", "n2": "n1.0:7701", "n3": "n3.0:7701"}
		c.Wait("the configuration to name the new addresses", 30*time.Second, func() bool {
			named := map[string]string{}
			for _, m := range c.WaitLeader().Node().Status().Members {
				named[m.Name] = m.PeerAddr
			}
			return maps.Equal(want, named)
		})
		m := c.Join()
		c.Wait("a newcomer votes", 30*time.Second, func() bool { return roleOfMemberSeenBy(m, c.WaitLeader()) == "voter" })
	})
}

func TestJoin_DoesNotReplaceRunningServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
		leader := c.WaitLeader()
		time.Sleep(5 * time.Second)
		for _, m := range []*clustertest.Member{otherMembers(c, leader)[0], leader} {
			copied := c.Add()
			copied.Advertise = m.Name + ".0:7701" // as if the configuration had been copied
			require.NoError(t, c.TryStart(copied, 0, c.Seeds()))
			time.Sleep(10 * time.Second)
			require.Equal(t, leader, c.Leader())
			require.NotEmpty(t, roleOfMemberSeenBy(m, leader))
			require.Empty(t, m.Node().Fatal())
			require.Empty(t, roleOfMemberSeenBy(copied, leader))
			c.Stop(copied)
		}
	})
}

func TestGossip_ClustersNeverMerge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Nodes: 1})
		c.WaitLeader()
		outsider := c.Add()
		require.NoError(t, c.TryStart(outsider, 1, nil))
		c.Wait("the second cluster", 10*time.Second, func() bool { return outsider.Node().Status().ClusterID != "" })
		first := c.Member(0).Node().Status().ClusterID
		second := outsider.Node().Status().ClusterID
		require.NotEqual(t, first, second)
		time.Sleep(2 * time.Second)
		err := outsider.Node().Join(contextWithTimeout(t, 5*time.Second), c.Seeds()[:1])
		require.ErrorContains(t, err, "clusters cannot be merged")
		time.Sleep(30 * time.Second)
		for _, m := range c.Members() {
			require.Len(t, m.Node().Status().Members, 1)
		}
	})
}

func TestBootstrap_ReportsMismatchedExpect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Nodes: 2})
		odd := c.Add()
		require.NoError(t, c.TryStart(odd, 5, c.Seeds()))
		err := waitForFatalError(t, odd)
		require.ErrorContains(t, err, "bootstrap-expect is 5 here and 2 on")
	})
}

// Two servers each discover a different third server first. The outcome depends on the random IDs, so the test runs several rounds.
func TestBootstrap_SurplusServersFormOneCluster(t *testing.T) {
	for round := range 6 {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := clustertest.Start(t, clustertest.Options{Nodes: 2, Expect: 3, Logger: testLogger()})
				time.Sleep(3 * time.Second)
				for i := range 3 {
					require.NoError(t, c.TryStart(c.Add(), 3, c.Seeds()[i%2:][:1]))
				}
				c.Wait("all to vote", time.Minute, func() bool {
					for _, m := range c.Members() {
						if l := c.Leader(); l == nil || roleOfMemberSeenBy(m, l) != "voter" && roleOfMemberSeenBy(m, l) != "leader" {
							return false
						}
					}
					return true
				})
				for _, m := range c.Members() {
					require.Equal(t, c.Member(0).Node().Status().ClusterID, m.Node().Status().ClusterID)
					require.Empty(t, m.Node().Fatal())
				}
			})
		})
	}
}

func TestJoin_EmptyDiskGetsNewID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
		leader := c.WaitLeader()
		c.WaitQuiet()
		time.Sleep(3 * time.Second)
		lost := otherMembers(c, leader)[0]
		old := lost.Node().Status().NodeID
		c.Crash(lost)
		lost.Disk = clustertest.NewDisk()
		time.Sleep(5 * time.Second)
		require.NoError(t, c.TryStart(lost, 3, c.Seeds()), "bootstrap-expect is still in its unit file")
		c.Wait("it votes again", 60*time.Second, func() bool { return roleOfMemberSeenBy(lost, leader) == "voter" })
		require.NotEqual(t, old, lost.Node().Status().NodeID)
		c.WaitQuiet()
		for _, m := range leader.Node().Status().Members {
			require.False(t, m.ID == old && m.Role != "gossip-only", "the server that had its address is replaced")
		}
	})
}

func TestJoin_UsesSavedSeedsAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{})
		leader := c.WaitLeader()
		c.WaitQuiet()
		time.Sleep(5 * time.Second)
		m := otherMembers(c, leader)[0]
		c.Stop(m)
		c.Move(m) // the others cannot find it, so it must contact them
		require.NoError(t, c.TryStart(m, 0, nil))
		c.Wait("its new address is known", 30*time.Second, func() bool {
			for _, s := range leader.Node().Status().Members {
				if s.Name == m.Name && s.PeerAddr == m.Name+".1:7701" {
					return true
				}
			}
			return false
		})
		c.WaitQuiet()
	})
}

// reportedHealth returns the health of each member as reported by member by, keyed by name.
func reportedHealth(by *clustertest.Member) map[string]string {
	message := map[string]string{}
	for _, m := range by.Node().Status().Members {
		message[m.Name] = m.Health
	}
	return message
}

func TestStatus_ReportsDeadMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{})
		leader := c.WaitLeader()
		rest := otherMembers(c, leader)
		c.Crash(rest[0])
		for _, m := range []*clustertest.Member{leader, rest[1]} {
			c.Wait("the news", 20*time.Second, func() bool { return reportedHealth(m)[rest[0].Name] == "dead" })
			require.Equal(t, "alive", reportedHealth(m)[m.Name])
		}
		c.Restart(rest[0])
		for _, m := range c.Members() {
			c.Wait("its return", 20*time.Second, func() bool { return reportedHealth(m)[rest[0].Name] == "alive" })
		}
	})
}

// After a partition, each side considers the other dead and sends it no gossip, so memberlist does not recover by itself.
func TestGossip_ReconnectsAfterPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Nodes: 5})
		c.WaitLeader()
		all := c.Members()
		c.Network.Partition(c.Names(), c.Names()[:2], c.Names()[2:])
		c.Wait("both sides to give the other up", time.Minute, func() bool {
			return reportedHealth(all[0])[all[4].Name] == "dead" && reportedHealth(all[4])[all[0].Name] == "dead"
		})
		time.Sleep(time.Minute) // let the pending broadcasts drain
		c.Network.Heal()
		for _, m := range all {
			for _, other := range all {
				c.Wait("the other side to be seen", 30*time.Second, func() bool { return reportedHealth(m)[other.Name] == "alive" })
			}
		}
	})
}

// A server loses its disk and returns with the same name at another address, or another machine has the same name by accident.
func TestMembership_ReplacesServerOfSameName(t *testing.T) {
	for name, up := range map[string]bool{"the old one is gone": false, "both are up": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := clustertest.Start(t, clustertest.Options{Logger: testLogger(), PromoteAfter: 5 * time.Second})
				old := otherMembers(c, c.WaitLeader())[0]
				id := old.Node().Status().NodeID
				time.Sleep(5 * time.Second)
				if !up {
					c.Crash(old)
					time.Sleep(5 * time.Second)
				}
				m := c.Add()
				m.Name = old.Name
				require.NoError(t, c.TryStart(m, 0, c.Seeds()))
				c.Wait("it votes", 30*time.Second, func() bool {
					return slices.Contains(knownServerIDs(c.WaitLeader(), true), m.Node().Status().NodeID)
				})
				voters := knownServerIDs(c.WaitLeader(), true)
				require.Equal(t, up, slices.Contains(voters, id))
				require.Equal(t, map[bool]int{false: 3, true: 4}[up], len(voters))
			})
		})
	}
}

func TestFindServer_DisambiguatesDuplicateNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger(), Nodes: 4, PromoteAfter: time.Hour})
		leader := c.WaitLeader()
		old := otherMembers(c, leader)[0]
		id := old.Node().Status().NodeID
		time.Sleep(5 * time.Second)
		m := c.Add()
		m.Name = old.Name
		require.NoError(t, c.TryStart(m, 0, c.Seeds()))
		c.Wait("it is in", 10*time.Second, func() bool { return len(knownServerIDs(leader, false)) == 5 })
		time.Sleep(5 * time.Second)
		require.ErrorContains(t, leader.Node().Remove(t.Context(), old.Name, false), "2 servers are named")
		c.Crash(old)
		time.Sleep(5 * time.Second)
		require.NoError(t, leader.Node().Remove(t.Context(), old.Name, false))
		require.NotContains(t, knownServerIDs(leader, false), id)
		require.Len(t, knownServerIDs(leader, false), 4)
	})
}

func TestWaiting_DescribesMissingServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger(), Nodes: 2, Expect: 3})
		third := c.Add()
		c.Stop(c.Member(1))
		require.NoError(t, c.TryStart(c.Member(1), 3, c.Seeds()))
		time.Sleep(20 * time.Second)
		absent := "; no response from " + c.Seeds()[2]
		require.Equal(t, "waiting for servers: found 2 of 3 (n1, n2)"+absent, c.Member(1).Node().Waiting())
		require.Equal(t, c.Member(1).Node().Waiting(), c.Member(1).Node().Status().Margin)
		require.NoError(t, c.TryStart(third, 3, c.Seeds()))
		c.WaitLeader()
		c.Wait("no server is waiting", 10*time.Second, func() bool {
			return c.Member(0).Node().Waiting()+c.Member(1).Node().Waiting()+third.Node().Waiting() == ""
		})
	})
}

// Right after a server dies, the status must not claim that another failure can be tolerated.
func TestPollServers_DetectsDeadServerImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
		leader := c.WaitLeader()
		time.Sleep(5 * time.Second)
		rest := otherMembers(c, leader)
		for _, requested := range []*clustertest.Member{leader, rest[1]} {
			requested.Node().PollServers()
			require.Equal(t, 1, requested.Node().Status().CanLose)
		}
		c.Crash(rest[0])
		for _, requested := range []*clustertest.Member{leader, rest[1]} {
			requested.Node().PollServers()
			require.Zero(t, requested.Node().Status().CanLose)
		}
	})
}

func TestMembership_AcceptsServerThatReturnsAtOnceAtNewAddress(t *testing.T) {
	for range 5 { // the periodic exchange of memberlist comes at a random time
		synctest.Test(t, func(t *testing.T) {
			c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
			leader := c.WaitLeader()
			c.WaitQuiet()
			moved := otherMembers(c, leader)[0]
			c.Crash(moved)
			c.Move(moved)
			c.Restart(moved)
			receipt, err := leader.Node().Propose(t.Context(), putFlagProposal(t, "a"))
			require.NoError(t, err)
			c.Wait("the server to catch up", 20*time.Second, func() bool { return moved.State().Index() >= receipt.Revision })
		})
	}
}
