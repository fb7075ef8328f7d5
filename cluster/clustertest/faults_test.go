package clustertest_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// errorKind returns the kind of an *model.Error, or "".
func errorKind(err error) model.Kind {
	var e *model.Error
	if errors.As(err, &e) {
		return e.Kind
	}
	return ""
}

// contextWithTimeout returns a context with the given timeout.
func contextWithTimeout(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func otherMembers(c *clustertest.Cluster, m *clustertest.Member) (rest []*clustertest.Member) {
	for _, o := range c.Members() {
		if o != m {
			rest = append(rest, o)
		}
	}
	return rest
}

func TestNode_WithoutQuorumServesReadsAndRejectsWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{SnapshotThreshold: 50, TrailingLogs: 10, Logger: testLogger()})
		leader := c.WaitLeader()
		for i := range 130 {
			_, err := leader.Node().Propose(t.Context(), putFlagProposal(t, "k"+string(rune('a'+i%26))+string(rune('a'+i/26))))
			require.NoError(t, err)
		}
		c.WaitQuiet()
		time.Sleep(3 * time.Second) // the applied index is written once a second
		before := leader.State()
		for _, m := range c.Members() {
			c.Crash(m)
		}
		time.Sleep(time.Minute)
		c.Restart(leader)
		require.Equal(t, before.Index(), leader.State().Index(), "served before a leader is elected")
		require.Equal(t, before.FullHash(), leader.State().FullHash())
		require.GreaterOrEqual(t, leader.Node().Age(), time.Minute)
		start := time.Now()
		_, err := leader.Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, "late"))
		require.Equal(t, model.KindNoQuorum, errorKind(err), "%v", err)
		require.ErrorContains(t, err, "sees no leader, so nothing was written")
		require.ErrorContains(t, err, "another server may accept the write")
		require.LessOrEqual(t, time.Since(start), 1400*time.Millisecond, "one election timeout and a second")
		for _, m := range otherMembers(c, leader) {
			c.Restart(m)
		}
		c.WaitLeader()
		_, err = leader.Node().Propose(t.Context(), putFlagProposal(t, "late"))
		require.NoError(t, err)
	})
}

func TestStatus_NoFailureToleranceWithoutLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{})
		leader := c.WaitLeader()
		c.WaitQuiet()
		time.Sleep(5 * time.Second)
		left := otherMembers(c, leader)[0]
		require.Equal(t, 1, left.Node().Status().CanLose)
		for _, m := range c.Members() {
			if m != left {
				c.Crash(m)
			}
		}
		// Raft loses the leader while gossip and the peer reports still show the other servers as alive.
		for began := time.Now(); left.Node().Status().Leader != "" && time.Since(began) < 3*time.Second; {
			time.Sleep(10 * time.Millisecond)
		}
		s := left.Node().Status()
		require.Empty(t, s.Leader)
		require.Zero(t, s.CanLose, s.Margin)
		require.Regexp(t, "no leader|no quorum", s.Margin)
	})
}

func TestPropose_OneWinnerPerExpectedRevision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{})
		c.WaitLeader()
		first, err := c.Member(0).Node().Propose(t.Context(), putFlagProposal(t, "a"))
		require.NoError(t, err)
		errs := make([]error, 2)
		var writers sync.WaitGroup
		for i := range errs {
			p := newProposal(t, fsm.SetEnabled{Scope: dev, Key: "a", Enabled: true})
			p.ExpectedRevision = &first.Object
			writers.Go(func() { _, errs[i] = c.Member(i+1).Node().Propose(t.Context(), p) })
		}
		writers.Wait()
		lost := 0
		for i, err := range errs {
			if err == nil {
				continue
			}
			lost++
			var e *model.Error
			require.ErrorAs(t, err, &e)
			require.Equal(t, model.KindConflict, e.Kind)
			require.Greater(t, e.Revision, first.Object, "the error names the current revision")
			require.GreaterOrEqual(t, c.Member(i+1).State().Index(), e.Revision, "and the node asked shows it")
		}
		require.Equal(t, 1, lost)
	})
}

func TestPropose_RetryAfterUnknownOutcomeAppliesOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
		leader := c.WaitLeader()
		requested := otherMembers(c, leader)[0]
		p := putFlagProposal(t, "once")
		// The request arrives but the response is lost, so the leader commits without the follower knowing.
		c.Network.Set(leader.Name, requested.Name, clustertest.Fault{Cut: true})
		_, err := requested.Node().Propose(contextWithTimeout(t, 200*time.Millisecond), p)
		require.Equal(t, model.KindUnknownOutcome, errorKind(err), "%v", err)
		c.Network.Heal()
		c.WaitLeader()
		receipt, err := requested.Node().Propose(t.Context(), p)
		require.NoError(t, err)
		require.True(t, receipt.Replayed)
		again, err := otherMembers(c, requested)[0].Node().Propose(t.Context(), p)
		require.NoError(t, err)
		require.Equal(t, receipt.Revision, again.Revision)
		f, _ := requested.State().Environment(dev.Tenant, dev.Environment)
		require.Len(t, f.History(model.ObjectFlag, "once"), 1)
	})
}

func TestPropose_DoesNotWaitForFrozenLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
		leader := c.WaitLeader()
		c.WaitQuiet()
		requested := otherMembers(c, leader)[0]
		c.Isolate(leader)
		start := time.Now()
		_, err := requested.Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, "a"))
		require.NoError(t, err, "repeated under the same request id at the next leader")
		require.Less(t, time.Since(start), 2*time.Second)
	})
}

func TestClose_TransfersLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{})
		leader := c.WaitLeader()
		c.WaitQuiet()
		rest := otherMembers(c, leader)
		done := make(chan struct{})
		go func() { defer close(done); c.Stop(leader) }()
		time.Sleep(time.Millisecond)
		start := time.Now()
		_, err := rest[0].Node().Propose(contextWithTimeout(t, 5*time.Second), putFlagProposal(t, "a"))
		require.NoError(t, err)
		require.Less(t, time.Since(start), 200*time.Millisecond, "an election would take longer")
		<-done
		for _, m := range rest {
			require.Len(t, m.Node().Status().Members, 3, "a stopped node stays a member")
		}
		c.Restart(leader)
		c.WaitQuiet()
	})
}

func TestReadIndex_FailsOnIsolatedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{})
		leader := c.WaitLeader()
		c.Isolate(leader)
		_, err := leader.Node().ReadIndex(contextWithTimeout(t, 5*time.Second))
		require.Equal(t, model.KindNoQuorum, errorKind(err), "%v", err)
		rest := otherMembers(c, leader)
		receipt, err := rest[0].Node().Propose(contextWithTimeout(t, 5*time.Second), putFlagProposal(t, "a"))
		require.NoError(t, err)
		index, err := rest[1].Node().ReadIndex(contextWithTimeout(t, 5*time.Second))
		require.NoError(t, err)
		require.GreaterOrEqual(t, index, receipt.Revision)
		require.True(t, hasFlag(rest[1].State(), "a"))
		require.False(t, hasFlag(leader.State(), "a"))
		require.Greater(t, leader.Node().Age(), rest[1].Node().Age())
	})
}

func TestDisk_HangFailsNodeAndTriggersFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
		leader := c.WaitLeader()
		c.WaitQuiet()
		leader.Disk.Hang()
		start := time.Now()
		_, err := otherMembers(c, leader)[0].Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, "a"))
		require.NoError(t, err)
		require.Less(t, time.Since(start), 4*time.Second)
		var exit *storage.ExitError
		require.ErrorAs(t, waitForFatalError(t, leader), &exit)
		require.Equal(t, storage.ExitDisk, exit.Code)
		require.ErrorContains(t, exit, "the disk hangs")
		c.Crash(leader)
		c.Restart(leader)
		c.WaitQuiet()
	})
}

// Raft makes a leader step down when it cannot write. But the node could be reelected, as a follower it would request the same entries
// forever, and a failed term write would make Raft panic.
func TestDisk_FailingLeaderIsReplaced(t *testing.T) {
	failures := map[string]func(*clustertest.Disk, error){
		"entries": (*clustertest.Disk).Fail, "terms too": (*clustertest.Disk).FailAll,
	}
	for name, fail := range failures {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
				leader := c.WaitLeader()
				c.WaitQuiet()
				fail(leader.Disk, errors.New("input/output error"))
				start := time.Now()
				_, err := otherMembers(c, leader)[0].Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, "a"))
				require.NoError(t, err)
				require.Less(t, time.Since(start), 3*time.Second)
				var exit *storage.ExitError
				require.ErrorAs(t, waitForFatalError(t, leader), &exit)
				require.Equal(t, storage.ExitDisk, exit.Code)
				require.ErrorContains(t, exit, "input/output error")
				c.Crash(leader) // a supervisor restarts it on a working disk
				c.Restart(leader)
				c.WaitQuiet()
			})
		})
	}
}

func TestDisk_FailsOverAndFailsNodeWithinThreeSeconds(t *testing.T) {
	broken := errors.New("input/output error")
	for name, fault := range map[string]func(*clustertest.Disk){
		"hang":            (*clustertest.Disk).Hang,
		"entries fail":    func(d *clustertest.Disk) { d.Fail(broken) },
		"all writes fail": func(d *clustertest.Disk) { d.FailAll(broken) },
	} {
		t.Run(name, func(t *testing.T) {
			withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
				fault(leader.Disk)
				start := time.Now()
				require.LessOrEqual(t, timeWrite(t, otherMembers(c, leader)[0]), 3*time.Second)
				var exit *storage.ExitError
				require.ErrorAs(t, waitForFatalError(t, leader), &exit)
				require.Equal(t, storage.ExitDisk, exit.Code)
				require.LessOrEqual(t, time.Since(start), 3*time.Second)
				c.Crash(leader) // it could not close its files
			})
		})
	}
}

func TestDisk_SecondFailureFailsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{})
		leader := c.WaitLeader()
		c.WaitQuiet()
		broken := otherMembers(c, leader)[0]
		broken.Disk.Fail(errors.New("input/output error"))
		_, err := leader.Node().Propose(t.Context(), putFlagProposal(t, "a"))
		require.NoError(t, err, "a majority has it")
		var exit *storage.ExitError
		require.ErrorAs(t, waitForFatalError(t, broken), &exit)
		require.Equal(t, storage.ExitDisk, exit.Code)
		require.ErrorContains(t, exit, "input/output error")
	})
}

func TestProgress_KillOnIdleClusterSurvivesCrashOfAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{})
		leader := c.WaitLeader()
		_, err := leader.Node().Propose(t.Context(), putFlagProposal(t, "a"))
		require.NoError(t, err)
		time.Sleep(5*time.Second + 300*time.Millisecond)
		receipt, err := leader.Node().Propose(t.Context(), newProposal(t, fsm.Kill{Scope: dev, Key: "a"}))
		require.NoError(t, err)
		c.WaitQuiet()
		time.Sleep(20 * time.Millisecond)
		for _, m := range c.Members() {
			c.Crash(m)
		}
		for _, m := range c.Members() {
			c.Restart(m)
			require.GreaterOrEqual(t, m.State().Index(), receipt.Revision, "%s serves its earlier state before a leader is elected", m.Name)
			c.Crash(m)
		}
	})
}
