package clustertest_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/fsm"
)

const oldVersion = 7

// stoppedClusterOfOldVersion returns three stopped servers with the data of a release that supports only oldVersion.
func stoppedClusterOfOldVersion(t *testing.T) *clustertest.Cluster {
	var isUpgraded atomic.Bool
	raiseToOldVersion := func(_ *clustertest.Member, at clustertest.Point, l *raft.Log) {
		if isUpgraded.Load() || at != clustertest.Appending || l.Type != raft.LogCommand {
			return
		}
		p, err := fsm.DecodeProposal(l.Data)
		require.NoError(t, err)
		command, err := fsm.DecodeCommand(p.Command)
		require.NoError(t, err)
		if raise, ok := command.(fsm.RaiseVersion); ok && raise.Version != oldVersion {
			p.Command, err = fsm.EncodeCommand(fsm.RaiseVersion{Version: oldVersion})
			require.NoError(t, err)
			l.Data = p.Encode()
		}
	}
	c := clustertest.Start(t, clustertest.Options{Logger: testLogger(), Around: raiseToOldVersion})
	_, err := c.WaitLeader().Node().Propose(contextWithTimeout(t, 5*time.Second), putFlagProposal(t, "old"))
	require.NoError(t, err)
	c.WaitQuiet()
	for _, m := range c.Members() {
		require.Equal(t, oldVersion, m.State().ClusterVersion())
		c.Stop(m)
	}
	isUpgraded.Store(true)
	return c
}

func TestUpgrade_RaisesOldDataWithOneServerDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := stoppedClusterOfOldVersion(t)
		c.Restart(c.Member(0))
		c.Restart(c.Member(1))
		leader := c.WaitLeader()
		require.Equal(t, fsm.OldestLiveVersion, leader.State().ClusterVersion(), "the version when the term begins")
		_, err := leader.Node().Propose(contextWithTimeout(t, 5*time.Second), putFlagProposal(t, "new"))
		require.NoError(t, err)

		late := c.Member(2)
		c.Restart(late)
		c.Wait("the third server catches up", time.Minute, func() bool { return hasFlag(late.State(), "new") })
		require.True(t, hasFlag(late.State(), "old"))
		require.GreaterOrEqual(t, late.State().ClusterVersion(), fsm.OldestLiveVersion)
	})
}
