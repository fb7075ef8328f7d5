package clustertest_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/fsm/model"
)

// Raft backs off for up to ten seconds before retrying a member that was down, which would delay writes through that member. Time is
// virtual, so this measures only timers.
func TestRestart_MemberAcceptsWritesImmediately(t *testing.T) {
	for name, away := range map[string]time.Duration{"after a restart": 400 * time.Millisecond, "after a while": 40 * time.Second} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := clustertest.Start(t, clustertest.Options{})
				leader := c.WaitLeader()
				c.WaitQuiet()
				member := otherMembers(c, leader)[0]
				c.Stop(member)
				for i := range 10 {
					_, err := leader.Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, fmt.Sprint("f", i)))
					require.NoError(t, err)
					time.Sleep(away / 10)
				}
				c.Restart(member)
				back := time.Now()
				_, err := member.Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, "back"))
				require.NoError(t, err)
				require.True(t, hasFlag(member.State(), "f9"))
				t.Logf("the first write through it took %v", time.Since(back))
				require.Less(t, time.Since(back), 50*time.Millisecond)
			})
		})
	}
}

// A write through a restarted member would wait until that member has applied everything that it missed. The member instead fails the write
// as not written, so that the caller tries another server.
func TestRestart_LaggingMemberRejectsWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{})
		leader := c.WaitLeader()
		c.WaitQuiet()
		member := otherMembers(c, leader)[0]
		c.Stop(member)
		for i := range 100 {
			_, err := leader.Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, fmt.Sprint("f", i)))
			require.NoError(t, err)
		}
		member.Disk.Slow(time.Second) // it loads its data quickly but catches up slowly
		c.Restart(member)
		p := putFlagProposal(t, "back")
		back := time.Now()
		_, err := member.Node().Propose(contextWithTimeout(t, 10*time.Second), p)
		require.Equal(t, model.KindNotLeader, errorKind(err), "%v", err)
		require.Less(t, time.Since(back), 100*time.Millisecond)
		receipt, err := leader.Node().Propose(contextWithTimeout(t, 10*time.Second), p)
		require.NoError(t, err)
		require.False(t, receipt.Replayed, "it was not written before")
		member.Disk.Slow(0)
		c.WaitQuiet()
		_, err = member.Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, "again"))
		require.NoError(t, err)
	})
}

// In-flight writes on a stopping leader are forwarded to the next leader and succeed. Raft may transfer leadership before or after it takes
// the queued writes, so the test runs several rounds.
func TestClose_CompletesInFlightWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{})
		for round := range 6 {
			leader := c.WaitLeader()
			c.WaitQuiet()
			node := leader.Node()
			leader.Disk.Slow(5 * time.Millisecond) // so that some writes are in the log while others are queued
			done := make(chan error, 40)
			for i := range cap(done) {
				p := putFlagProposal(t, fmt.Sprint("f", round, "-", i))
				go func() {
					_, err := node.Propose(contextWithTimeout(t, 5*time.Second), p)
					done <- err
				}()
			}
			synctest.Wait()
			c.Stop(leader)
			for range cap(done) {
				require.NoError(t, <-done)
			}
			_, err := node.Propose(contextWithTimeout(t, 5*time.Second), putFlagProposal(t, "late"))
			require.Equal(t, model.KindNotLeader, errorKind(err), "%v", err)
			leader.Disk.Slow(0)
			c.Restart(leader)
		}
		c.WaitQuiet()
	})
}

// Close does not wait for seeds that drop all packets.
func TestClose_DoesNotWaitForUnresponsiveSeeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{})
		m := otherMembers(c, c.WaitLeader())[0]
		c.WaitQuiet()
		c.Stop(m)
		c.Isolate(m)
		c.Restart(m)
		time.Sleep(3 * time.Second)
		began := time.Now()
		c.Stop(m)
		require.Less(t, time.Since(began), 3*time.Second)
		c.Network.Heal()
		c.Restart(m)
	})
}

// An operator calls Join with an unresponsive address, then stops the node.
func TestClose_DoesNotWaitForPendingJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{})
		c.WaitLeader()
		silent, m := c.Member(0), c.Member(1)
		c.Isolate(silent)
		require.ErrorIs(t, m.Node().Join(contextWithTimeout(t, 100*time.Millisecond), c.Seeds()[:1]), context.DeadlineExceeded)
		began := time.Now()
		c.Stop(m)
		require.Less(t, time.Since(began), 3*time.Second)
	})
}

// Raft's shutdown waits for its RPCs, and one to a partitioned member lasts until the transport times out.
func TestClose_DoesNotWaitForPartitionedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Streams: true, Logger: testLogger()})
		leader := c.WaitLeader()
		c.WaitQuiet()
		c.Isolate(otherMembers(c, leader)[0])
		time.Sleep(3 * time.Second)
		began := time.Now()
		c.Stop(leader)
		require.Less(t, time.Since(began), 3*time.Second)
	})
}
