package clustertest_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/clustertest"
)

// A new, wiped or restarted server serves only once it has caught up with the leader, never from the middle of the log.
func TestReadiness_CatchesUpBeforeServing(t *testing.T) {
	for name, come := range map[string]func(c *clustertest.Cluster, away *clustertest.Member) *clustertest.Member{
		"it comes back": func(c *clustertest.Cluster, away *clustertest.Member) *clustertest.Member {
			c.Restart(away)
			return away
		},
		"it comes back as a copy": func(c *clustertest.Cluster, away *clustertest.Member) *clustertest.Member {
			c.Move(away)
			c.Restart(away)
			return away
		},
		"it is new": func(c *clustertest.Cluster, _ *clustertest.Member) *clustertest.Member { return c.Join() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
				leader := c.WaitLeader()
				away := otherMembers(c, leader)[0]
				_, err := leader.Node().Propose(t.Context(), putFlagProposal(t, "first"))
				require.NoError(t, err)
				time.Sleep(5 * time.Second)
				require.False(t, away.Node().Behind())
				c.Crash(away)
				for i := range 300 {
					_, err := leader.Node().Propose(t.Context(), putFlagProposal(t, fmt.Sprint("k", i)))
					require.NoError(t, err)
				}
				had := leader.State().Index()
				m := come(c, away)
				require.True(t, m.Node().Behind())
				require.NotEmpty(t, m.Node().Status().Waiting)
				for m.Node().Behind() {
					if i := m.State().Index(); i > 0 && i < had {
						require.Greater(t, m.Node().Age(), time.Millisecond, "at revision %d of %d", m.State().Index(), had)
					}
					time.Sleep(time.Millisecond)
				}
				require.GreaterOrEqual(t, m.State().Index(), had)
				require.NoError(t, m.Node().CaughtUp(t.Context()))
				require.Empty(t, m.Node().Status().Waiting)
			})
		})
	}
}

// Without any reachable peer, a server serves its local data and reports its age.
func TestReadiness_ServesWithTrueAgeWhenIsolated(t *testing.T) {
	timeouts := map[cluster.Profile]time.Duration{
		cluster.ProfileAuto: 3 * time.Second, cluster.ProfileLAN: 3 * time.Second, cluster.ProfileWAN: 15 * time.Second,
	}
	for profile, patience := range timeouts {
		t.Run(string(profile), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := clustertest.Start(t, clustertest.Options{Profile: profile})
				c.WaitLeader()
				c.WaitQuiet()
				time.Sleep(time.Minute)
				for _, m := range c.Members() {
					c.Crash(m)
				}
				time.Sleep(time.Hour)
				m := c.Member(0)
				c.Restart(m)
				time.Sleep(patience - time.Second)
				require.True(t, m.Node().Behind(), "a server with a newer log may still respond")
				time.Sleep(2 * time.Second)
				require.False(t, m.Node().Behind())
				require.Greater(t, m.Node().Age(), time.Hour)
				require.Less(t, m.Node().Age(), time.Hour+2*time.Minute)
				c.Restart(c.Member(1))
				c.Wait("it is current again", time.Minute, func() bool { return !m.Node().Behind() && m.Node().Age() < time.Second })
			})
		})
	}
}
