package clustertest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/fsm/model"
)

// startWithUncommittedRestore makes a leader restore a backup during a write, and isolates it before the backup is replicated. The
// followers have the write. It returns the cluster, that leader and the write's error.
func startWithUncommittedRestore(t *testing.T) (*clustertest.Cluster, *clustertest.Member, error) {
	c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
	leader := c.WaitLeader()
	c.WaitQuiet()
	time.Sleep(3 * time.Second)
	_, backup, err := leader.Node().Backup()
	require.NoError(t, err)
	for _, m := range otherMembers(c, leader) {
		// the followers store the write, but their acknowledgement is delayed
		c.Network.Set(m.Name, leader.Name, clustertest.Fault{Delay: 100 * time.Millisecond})
	}
	written, restored := make(chan error, 1), make(chan error, 1)
	write := putFlagProposal(t, "written")
	go func() {
		_, err := leader.Node().Propose(contextWithTimeout(t, 5*time.Second), write)
		written <- err
	}()
	time.Sleep(10 * time.Millisecond)
	go func() {
		_, err := leader.Node().Restore(contextWithTimeout(t, 5*time.Second), backup)
		restored <- err
	}()
	synctest.Wait()
	c.Isolate(leader)
	require.Equal(t, model.KindUnknownOutcome, errorKind(<-restored))
	err = <-written
	time.Sleep(5 * time.Second)
	require.True(t, hasFlag(c.Leader().State(), "written"))
	return c, leader, err
}

func TestRestore_UncommittedDoesNotReportWriteAsUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, _, err := startWithUncommittedRestore(t)
		require.Equal(t, model.KindUnknownOutcome, errorKind(err), "%v", err)
	})
}

// The deposed leader's log begins with the backup, so the cluster's entries never match it.
func TestRestore_ResyncsLeaderAfterUncommittedRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, former, _ := startWithUncommittedRestore(t)
		require.False(t, hasFlag(former.State(), "written"))
		c.Network.Heal()
		c.Wait("the state of the others", time.Minute, func() bool { return hasFlag(former.State(), "written") })
		c.WaitQuiet()
		require.Equal(t, c.Leader().State().FullHash(), former.State().FullHash())
		require.NoError(t, c.Leader().Node().Transfer(contextWithTimeout(t, 10*time.Second), former.Name))
		_, err := former.Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, "later"))
		require.NoError(t, err)
		c.WaitQuiet()
	})
}
