package clustertest_test

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/clustertest"
)

// logBuffer collects the logs of all members.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(line)
}

func (b *logBuffer) requireCount(t *testing.T, want int, part string) {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	require.Equal(t, want, strings.Count(b.text.String(), part), "%s in:\n%s", part, &b.text)
}

func startLoggingCluster(t *testing.T) (*clustertest.Cluster, *logBuffer) {
	log := &logBuffer{}
	c := clustertest.Start(t, clustertest.Options{Profile: cluster.ProfileAuto, Logger: slog.New(slog.NewTextHandler(log, nil))})
	waitUntilIdle(c)
	return c, log
}

func TestLog_ReportsStartAndEndOfPartitionOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, log := startLoggingCluster(t)
		leader := c.Leader()
		alone := otherMembers(c, leader)[0]
		c.Isolate(alone)
		time.Sleep(30 * time.Second)
		c.Network.Heal()
		time.Sleep(30 * time.Second)
		for _, verb := range []string{"lost", "regained"} {
			log.requireCount(t, 1, verb+` contact with a server" node=`+leader.Name+" server="+alone.Name)
		}
		log.requireCount(t, 1, "this server is stale")
		log.requireCount(t, 1, `this server is current again" node=`+alone.Name+" leader="+leader.Name)
		log.requireCount(t, 0, `msg="raft: `)
	})
}

func TestFailingServers_AfterOutageNamesOnlyServersThatAreStillDown(t *testing.T) {
	for returning := 1; returning <= 2; returning++ {
		withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, survivor *clustertest.Member) {
			others := otherMembers(c, survivor)
			c.Stop(others[0])
			c.Stop(others[1])
			time.Sleep(7 * time.Second)
			for _, m := range others[:returning] {
				c.Restart(m)
			}
			c.WaitLeader()
			_, err := survivor.Node().Propose(t.Context(), putFlagProposal(t, "a"))
			require.NoError(t, err)
			failing := survivor.Node().FailingServers()
			require.Len(t, failing, 2-returning)
			require.NotContains(t, failing, others[0].Name)
		})
	}
}

// The steps are those of "Wrong cluster time" in docs/operations/operations.md.
func TestTimeOffset_IsReportedUntilRunbookCorrectsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, log := startLoggingCluster(t)
		requireOffset := func(want time.Duration) {
			t.Helper()
			time.Sleep(8 * time.Second)
			for _, m := range c.Members() {
				offset, known := m.Node().TimeOffset()
				require.True(t, known)
				require.InDelta(t, want.Seconds(), offset.Seconds(), 1)
			}
		}
		setClocks := func(offset time.Duration) {
			for _, m := range c.Members() {
				m.Skew(offset, 0)
			}
		}
		c.Leader().Skew(time.Minute, 0)
		requireOffset(0)

		setClocks(time.Minute)
		requireOffset(0)
		log.requireCount(t, 1, "the cluster's time was moved forward")
		log.requireCount(t, 0, "the cluster's time is")

		setClocks(0)
		requireOffset(time.Minute)
		log.requireCount(t, 3, "the cluster's time is 1m ahead of")
		majority := c.Members()[:2]
		for _, m := range majority {
			c.Stop(m)
		}
		time.Sleep(time.Minute)
		for _, m := range majority {
			c.Restart(m)
		}
		requireOffset(0)
	})
}
