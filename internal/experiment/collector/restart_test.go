package collector_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/cluster/journal"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

// memberCollector is the collector of one cluster member's process, with its journal files.
type memberCollector struct {
	*collector.Collector
	dir     string
	journal *journal.Journal
	stop    func()
}

func startMemberCollector(t *testing.T, m *clustertest.Member, dir string) *memberCollector {
	node, store := m.Running()
	c := &memberCollector{Collector: collector.New(collector.Config{Store: store, Cluster: node}), dir: dir}
	var err error
	c.journal, err = node.OpenEvents(dir, c.Received)
	require.NoError(t, err)
	c.Open(c.journal)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); c.Run(ctx) }()
	c.stop = func() { cancel(); <-done; require.NoError(t, c.journal.Close()) }
	return c
}

// copyFilesAsIfKilled returns a directory with the files that a killed process would leave.
func (c *memberCollector) copyFilesAsIfKilled(t *testing.T) (dir string) {
	dir = t.TempDir()
	files, err := filepath.Glob(filepath.Join(c.dir, "*"))
	require.NoError(t, err)
	for _, name := range files {
		from, err := os.Open(name)
		require.NoError(t, err)
		to, err := os.Create(filepath.Join(dir, filepath.Base(name)))
		require.NoError(t, err)
		_, err = io.Copy(to, from)
		require.NoError(t, err)
		require.NoError(t, to.Close())
		require.NoError(t, from.Close())
	}
	c.stop()
	return dir
}

// Three real nodes run in virtual time and all receive exposures and purchases. They are restarted one by one, and the leader is killed in
// the middle of a window.
func TestCollector_RestartsAndLeaderLossCountUsersOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{})
		c.Wait("the state version of experiments", time.Minute, func() bool {
			return c.WaitLeader().State().ClusterVersion() >= fsm.StateVersion
		})
		for _, command := range experimentSetupCommands(t, time.Minute) {
			mustPropose(t, c, command)
		}
		all := map[*clustertest.Member]*memberCollector{}
		for _, m := range c.Members() {
			all[m] = startMemberCollector(t, m, t.TempDir())
		}
		defer func() {
			for _, one := range all {
				one.stop()
			}
		}()
		sent, next, leaderState := 0, 0, c.WaitLeader().State()
		send := func(n int) {
			for range n {
				shownAt, boughtAt := c.Members()[next%3], c.Members()[(next+1)%3]
				if all[shownAt] == nil {
					shownAt = c.Members()[(next+2)%3]
				}
				if all[boughtAt] == nil {
					boughtAt = shownAt
				}
				mustIngest(t, all[shownAt], collector.Events{
					Exposures: []collector.Exposure{evaluatedExposure(leaderState, "checkout", next)},
				})
				mustIngest(t, all[boughtAt], collector.Events{
					Outcomes: []collector.Outcome{{Event: "purchase", Units: userUnits(next), Value: 1, ID: fmt.Sprint(next)}},
				})
				next++
				sent++
				time.Sleep(200 * time.Millisecond)
			}
		}
		send(100)
		for _, m := range c.Members() { // a rolling restart
			all[m].stop()
			dir := all[m].dir
			delete(all, m)
			c.Stop(m)
			send(50)
			c.Restart(m)
			c.WaitLeader()
			all[m] = startMemberCollector(t, m, dir)
			send(50)
		}
		time.Sleep(2 * time.Minute) // some are counted by now
		send(100)
		before := sent
		leader := c.WaitLeader()
		dir := all[leader].copyFilesAsIfKilled(t)
		delete(all, leader)
		c.Crash(leader)
		for i := range next { // all users return, at other servers
			for _, one := range all {
				mustIngest(t, one, collector.Events{Exposures: []collector.Exposure{evaluatedExposure(leaderState, "checkout", i)}})
			}
		}
		c.WaitLeader()
		send(50)
		c.Restart(leader)
		c.WaitLeader()
		all[leader] = startMemberCollector(t, leader, dir)
		time.Sleep(4 * time.Minute)
		_, x := experimentOf(t, c.WaitLeader().State())
		arms := x.Metrics[0].Arms
		users, bought := arms[0].Users+arms[1].Users, arms[0].Events+arms[1].Events
		require.Equal(t, int64(sent), users, "each user counts once")
		// Events from the last seconds before the leader's failure may be lost.
		require.LessOrEqual(t, bought, int64(sent))
		require.GreaterOrEqual(t, bought, int64(sent-10*5), "of %d", before)
	})
}

func mustIngest(t *testing.T, c *memberCollector, events collector.Events) {
	_, err := c.Ingest(dev, events)
	require.NoError(t, err)
}

func mustPropose(t *testing.T, c *clustertest.Cluster, command fsm.Command) {
	encoded, err := fsm.EncodeCommand(command)
	require.NoError(t, err)
	_, err = c.WaitLeader().Node().Propose(t.Context(), &fsm.Proposal{RequestID: fmt.Sprint("setup-", time.Now().UnixNano()),
		Actor: model.Actor{Kind: "user", ID: "ada"}, Command: encoded})
	require.NoError(t, err)
}

func experimentOf(t *testing.T, s *fsm.State) (*fsm.Environment, *model.Experiment) {
	env, ok := s.Environment(dev.Tenant, dev.Environment)
	require.True(t, ok)
	x, ok := env.Experiment("button")
	require.True(t, ok)
	return env, x
}
