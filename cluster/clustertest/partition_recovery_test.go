package clustertest_test

import (
	"fmt"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/clustertest"
)

// A partitioned leader keeps an uncommitted log tail. If the others compact their logs meanwhile, it receives a snapshot that ends before
// that tail, and unassisted Raft would reject all later entries forever.
func TestFollower_RestartsRaftAfterLogDivergence(t *testing.T) {
	for name, length := range map[string]int{"its tail is longer than the others' news": 300, "its tail is short": 20} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tape := clustertest.NewTape()
				c := clustertest.Start(t, clustertest.Options{Logger: testLogger(), SnapshotThreshold: 50, TrailingLogs: 5, Tape: tape})
				leader := c.WaitLeader()
				c.WaitQuiet()
				c.Isolate(leader)
				var clients sync.WaitGroup
				for i := range length {
					clients.Go(func() {
						_, _ = leader.Node().Propose(contextWithTimeout(t, 3*time.Second), putFlagProposal(t, fmt.Sprint("lost-", i)))
					})
				}
				clients.Wait() // the writes were appended locally, then failed or timed out
				rest := otherMembers(c, leader)
				for i := range 120 {
					_, err := rest[0].Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, fmt.Sprint("kept-", i)))
					require.NoError(t, err)
				}
				time.Sleep(20 * time.Second) // the others take snapshots and compact their logs
				require.Less(t, leader.State().Index(), rest[0].State().Index())

				c.Network.Heal()
				receipt, err := rest[0].Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, "after"))
				require.NoError(t, err)
				c.Wait("the follower catches up", 10*time.Second, func() bool { return leader.State().Index() >= receipt.Revision })
				require.Empty(t, leader.Node().Fatal(), "the process keeps running")
				require.Len(t, tape.Installs(leader.Name), 1, "it is cured before the leader could send the same snapshot again")
				require.True(t, hasFlag(leader.State(), "after"))
				require.False(t, hasFlag(leader.State(), "lost-1"))
				c.WaitQuiet()
				require.Equal(t, rest[0].State().FullHash(), leader.State().FullHash())

				// The node is a full member again: it can lead, and its log matches Raft's last index.
				require.NoError(t, c.Leader().Node().Transfer(contextWithTimeout(t, 10*time.Second), leader.Name))
				c.Wait("it leads", 5*time.Second, func() bool { return c.Leader() == leader })
				_, err = leader.Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, "by-the-former"))
				require.NoError(t, err)
				c.WaitQuiet()
			})
		})
	}
}

// The diverged tail ends at the same index as the snapshot.
func TestFollower_CatchesUpWhenTailEndsAtSnapshotIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger(), SnapshotThreshold: 10_000, TrailingLogs: 1})
		former := c.WaitLeader()
		c.WaitQuiet()
		c.Isolate(former)
		var clients sync.WaitGroup
		for i := range 20 {
			clients.Go(func() {
				_, _ = former.Node().Propose(contextWithTimeout(t, 3*time.Second), putFlagProposal(t, fmt.Sprint("lost-", i)))
			})
		}
		clients.Wait()
		end, err := former.Disk.Length()
		require.NoError(t, err)
		leader := c.WaitLeader()
		for i := 0; leader.State().Index() < end; i++ {
			_, err := leader.Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, fmt.Sprint("kept-", i)))
			require.NoError(t, err)
		}
		_, err = leader.Node().Snapshot(t.Context())
		require.NoError(t, err)
		c.Network.Heal()
		time.Sleep(20 * time.Second)
		receipt, err := leader.Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, "after"))
		require.NoError(t, err)
		c.Wait("the follower catches up", 10*time.Second, func() bool { return former.State().Index() >= receipt.Revision })
	})
}

// A diverged follower truncates its tail, then cannot append the replacement because its disk is full. Unassisted Raft would keep the old
// last index and reject every entry forever.
func TestFollower_RestartsRaftAfterTruncationWithoutAppend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger(), SnapshotThreshold: 10_000, TrailingLogs: 10_000})
		leader := c.WaitLeader()
		c.WaitQuiet()
		c.Isolate(leader)
		var clients sync.WaitGroup
		for i := range 20 {
			clients.Go(func() {
				_, _ = leader.Node().Propose(contextWithTimeout(t, 3*time.Second), putFlagProposal(t, fmt.Sprint("lost-", i)))
			})
		}
		clients.Wait() // the writes were appended locally, then failed or timed out
		rest := otherMembers(c, leader)
		for i := range 5 {
			_, err := rest[0].Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, fmt.Sprint("kept-", i)))
			require.NoError(t, err)
		}
		before, err := leader.Disk.Length()
		require.NoError(t, err)
		leader.Disk.FailAppends(syscall.ENOSPC)
		c.Network.Heal()
		c.Wait("the tail is cut off", 10*time.Second, func() bool {
			now, err := leader.Disk.Length()
			return err == nil && now < before
		})
		time.Sleep(50 * time.Millisecond) // the append is tried once more without the ballast, and that has to fail too
		leader.Disk.Fail(nil)
		receipt, err := rest[0].Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, "after"))
		require.NoError(t, err)
		c.Wait("the follower catches up", 10*time.Second, func() bool { return leader.State().Index() >= receipt.Revision })
		require.Empty(t, leader.Node().Fatal(), "the process keeps running")
		require.False(t, hasFlag(leader.State(), "lost-1"))
		c.WaitQuiet()
	})
}

func TestSession_RedialsStrandedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
		leader := c.WaitLeader()
		time.Sleep(5 * time.Second)
		c.Network.Strand()
		time.Sleep(5 * time.Second)
		for _, m := range c.Members() {
			_, err := m.Node().Propose(contextWithTimeout(t, time.Second), putFlagProposal(t, m.Name))
			require.NoError(t, err)
			require.Equal(t, "alive", reportedHealth(leader)[m.Name])
		}
	})
}
