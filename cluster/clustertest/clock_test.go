package clustertest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/clustertest"
)

// requireClusterTime writes through the leader, and compares the time of that entry with the true time.
func requireClusterTime(t *testing.T, c *clustertest.Cluster, ahead time.Duration) {
	t.Helper()
	leader := c.WaitLeader()
	timeWrite(t, leader)
	require.WithinDuration(t, time.Now().Add(ahead), time.UnixMilli(leader.State().Now()), 200*time.Millisecond)
}

func TestClock_IgnoresWallClockJumpDuringTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{})
		leader := c.WaitLeader()
		time.Sleep(3 * time.Second)
		leader.Skew(time.Hour, 0)
		_, err := leader.Node().Propose(t.Context(), putFlagProposal(t, "a"))
		require.NoError(t, err)
		require.InDelta(t, time.Now().UnixMilli(), leader.State().Now(), 100, "a jump inside a term changes nothing")

		time.Sleep(3 * time.Second) // let the peers' offsets be measured against the new clock
		other := otherMembers(c, leader)[0]
		require.NoError(t, leader.Node().Transfer(t.Context(), other.Name))
		c.Wait("the transfer", 5*time.Second, func() bool { return c.Leader() == other })
		require.NoError(t, other.Node().Transfer(t.Context(), leader.Name))
		c.Wait("the transfer back", 5*time.Second, func() bool { return c.Leader() == leader })
		_, err = leader.Node().Propose(t.Context(), putFlagProposal(t, "b"))
		require.NoError(t, err)
		require.InDelta(t, time.Now().UnixMilli(), leader.State().Now(), 100, "an hour off, the median of the members is believed")
	})
}

// Peer offsets measured before a clock jump must not make the new clock look correct.
func TestClock_CorrectsJumpAtElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{})
		leader := c.WaitLeader()
		time.Sleep(3 * time.Second)
		next := otherMembers(c, leader)[0]
		next.Skew(time.Hour, 0)
		require.NoError(t, leader.Node().Transfer(t.Context(), next.Name))
		c.Wait("the transfer", 5*time.Second, func() bool { return c.Leader() == next })
		_, err := next.Node().Propose(t.Context(), putFlagProposal(t, "a"))
		require.NoError(t, err)
		require.InDelta(t, time.Now().UnixMilli(), next.State().Now(), 100)
	})
}

// After the outage, the fast server's readings of the other clocks have expired. The election falls at each point between two polls.
func TestClock_IgnoresFastLeaderAfterQuorumLoss(t *testing.T) {
	for outage := 4 * time.Second; outage < 5*time.Second; outage += 200 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			c := clustertest.Start(t, clustertest.Options{})
			fast := c.WaitLeader()
			c.WaitQuiet()
			fast.Skew(48*time.Hour, 0)
			others := otherMembers(c, fast)
			c.Crash(others[0])
			timeWrite(t, fast) // the server that returns first lacks this entry, and cannot win the election
			c.Crash(others[1])
			time.Sleep(outage)
			c.Restart(others[0])
			require.Same(t, fast, c.WaitLeader())
			requireClusterTime(t, c, 0)
			time.Sleep(time.Minute)
			requireClusterTime(t, c, 0)
		})
	}
}

func TestClock_FollowsMajorityWithoutElection(t *testing.T) {
	for name, tc := range map[string]struct {
		voters, setForward int
		lasts, want        time.Duration
	}{
		"lone server":   {voters: 1, setForward: 1, lasts: 7 * time.Second, want: time.Hour},
		"two of three":  {voters: 3, setForward: 2, lasts: 8 * time.Second, want: time.Hour},
		"one of three":  {voters: 3, setForward: 1, lasts: time.Minute},
		"two of four":   {voters: 4, setForward: 2, lasts: time.Minute},
		"only a moment": {voters: 3, setForward: 3, lasts: 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withAutoProfile(t, tc.voters, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
				term, _ := leader.Node().Leading()
				changed := leader.Node().Changed()
				skewed := append(otherMembers(c, leader), leader)[:tc.setForward]
				for _, m := range skewed {
					m.Skew(time.Hour, 0)
				}
				time.Sleep(tc.lasts)
				for _, m := range skewed {
					m.Skew(0, 0)
				}
				time.Sleep(10 * time.Second)
				requireClusterTime(t, c, tc.want)
				current, _ := leader.Node().Leading()
				require.Equal(t, term, current)
				if tc.want > 0 {
					c.Wait("the signal that wakes scheduled work", time.Second, func() bool { return isClosed(changed) })
				}
			})
		})
	}
}

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

// With one of three servers down, the leader has no majority for the later of the two clocks until that server returns.
func TestClock_CatchesUpWhenSlowClockIsOutvoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Profile: cluster.ProfileAuto})
		waitUntilIdle(c)
		c.Member(0).Skew(-time.Hour, 0)
		for _, m := range c.Members() {
			c.Stop(m)
		}
		time.Sleep(time.Minute)
		c.Restart(c.Member(0))
		c.Restart(c.Member(1))
		require.Greater(t, time.Since(c.WaitLeader().Node().Now()), time.Minute-time.Second)
		c.Restart(c.Member(2))
		time.Sleep(10 * time.Second)
		requireClusterTime(t, c, 0)
	})
}

func TestClock_IgnoresFastLeaderAtRestore(t *testing.T) {
	withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
		_, backup, err := leader.Node().Backup()
		require.NoError(t, err)
		leader.Skew(48*time.Hour, 0)
		_, err = leader.Node().Restore(contextWithTimeout(t, time.Minute), backup)
		require.NoError(t, err)
		requireClusterTime(t, c, 0)
	})
}
