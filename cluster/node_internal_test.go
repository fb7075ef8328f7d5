package cluster

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/peer"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
)

func TestClassifyRaftError(t *testing.T) {
	for err, want := range map[error]attemptStatus{
		raft.ErrNotLeader:                    notLogged,
		raft.ErrLeadershipTransferInProgress: notLogged,
		raft.ErrEnqueueTimeout:               notLogged,
		raft.ErrLeadershipLost:               maybeLogged,
		raft.ErrRaftShutdown:                 maybeLogged,
		errors.New("disk"):                   maybeLogged,
	} {
		require.Equal(t, want, classifyRaftError(err), "%v", err)
	}
}

func TestGiveUp_ErrorKinds(t *testing.T) {
	w := proposer{node: &Node{metrics: newMetrics()}}
	for name, c := range map[string]struct {
		last  attempt
		maybe bool
		want  model.Kind
	}{
		"an earlier attempt may have been stored": {attempt{status: noLeader}, true, model.KindUnknownOutcome},
		"there is no leader":                      {attempt{status: noLeader}, false, model.KindNoQuorum},
		"the leader is out of reach":              {attempt{status: notLogged}, false, model.KindNotLeader},
		"the node is stopping":                    {attempt{status: notLogged, err: peer.ErrClosing}, false, model.KindNotLeader},
	} {
		t.Run(name, func(t *testing.T) {
			var e *model.Error
			require.ErrorAs(t, w.giveUp(c.last, c.maybe), &e)
			require.Equal(t, c.want, e.Kind)
			require.NotEmpty(t, e.Detail)
		})
	}
}

// Followers may be restarting too, and their index would make this node appear up to date.
func TestCatchUpTarget_TrustsOnlyLeader(t *testing.T) {
	var a catchUpTarget
	a.observe(peerState{Applied: 3})
	require.False(t, a.known.Load())
	a.observe(peerState{Applied: 100, Leader: true})
	require.True(t, a.known.Load())
	a.observe(peerState{Applied: 900, Leader: true})
	require.EqualValues(t, 100, a.until.Load(), "what comes later was not missed")
}

func withPriority(level priority.Level) func() priority.Level {
	return func() priority.Level { return level }
}

func TestInflightLimiter_AdmitsByPriority(t *testing.T) {
	var w inflightLimiter
	require.NoError(t, w.acquire(maxInflightBytes, nil), "the priority is not needed within the limits")
	require.Error(t, w.acquire(1, withPriority(priority.Ordinary)))
	require.NoError(t, w.acquire(maxInflightBytes, withPriority(priority.Supporting)))
	require.Error(t, w.acquire(1, withPriority(priority.Supporting)))
	require.NoError(t, w.acquire(maxInflightBytes, withPriority(priority.Urgent)))
}

func TestInflightLimiter_RejectsExcessWrites(t *testing.T) {
	var w inflightLimiter
	for range maxInflightWrites {
		require.NoError(t, w.acquire(10, withPriority(priority.Ordinary)))
	}
	var e *model.Error
	require.ErrorAs(t, w.acquire(10, withPriority(priority.Ordinary)), &e)
	require.Equal(t, model.KindOverloaded, e.Kind)
	w.release(10)
	require.ErrorAs(t, w.acquire(maxInflightBytes, withPriority(priority.Ordinary)), &e)
	require.NoError(t, w.acquire(10, withPriority(priority.Ordinary)))
	for range maxInflightWrites {
		w.release(10)
	}
	require.True(t, w.idle())
}

func TestCommonVersion_RequiresSupportOnAllServers(t *testing.T) {
	for name, c := range map[string]struct {
		current int
		known   []versionRange
		want    int
		raised  bool
	}{
		"all servers know the next leader": {1, []versionRange{{1, 2}, {1, 2}}, 2, true},
		"one does not":                     {1, []versionRange{{1, 2}, {1, 1}}, 1, false},
		"it never lowers":                  {3, []versionRange{{1, 2}, {1, 2}}, 2, false},
		"one no longer reads what is left": {1, []versionRange{{1, 2}, {3, 4}}, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			version, ok := commonVersion(c.current, c.known)
			require.Equal(t, c.raised, ok)
			if ok {
				require.Equal(t, c.want, version)
			}
		})
	}
}

func TestMajorityOffset_IsReachedByMajority(t *testing.T) {
	for _, c := range []struct {
		offsets []time.Duration
		voters  int
		want    time.Duration
	}{
		{[]time.Duration{0}, 1, 0},
		{[]time.Duration{0, 9, 7}, 3, 7},
		{[]time.Duration{0, -9}, 3, -9},
		{[]time.Duration{0, 9}, 3, 0},
		{[]time.Duration{0, 9, 9}, 5, 0},
		{[]time.Duration{0, 9, 9, 7}, 5, 7},
	} {
		got, known := majorityOffset(c.offsets, c.voters)
		require.True(t, known)
		require.Equal(t, c.want, got, "%v of %d", c.offsets, c.voters)
	}
	_, known := majorityOffset([]time.Duration{0, 0}, 4)
	require.False(t, known)
}

func TestClockLag_StepsByLeastLastingLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l clockLag
		require.Zero(t, l.observe(time.Hour, false))
		require.Equal(t, time.Hour, l.observe(time.Hour, true), "the first reading of a term needs no repetition")
		require.Zero(t, l.observe(time.Minute, true))
		time.Sleep(followAfter)
		require.Equal(t, time.Minute, l.observe(time.Hour, true))
		require.Zero(t, l.observe(time.Hour, true))
		time.Sleep(followAfter)
		require.Zero(t, l.observe(time.Hour, false))
		require.Zero(t, l.observe(time.Hour, true), "the wait starts again after a gap in the readings")
	})
}

func TestClock_NeverStartsBeforeState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.EqualValues(t, 9000, newClock(time.UnixMilli(5000), 9000).now())
		require.EqualValues(t, 5000, newClock(time.UnixMilli(5000), 1000).now())
	})
}

func TestClock_IncludesSuspendedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClock(time.UnixMilli(5000), 0)
		c.suspendedTime -= time.Hour // simulate a suspension of one hour
		require.InDelta(t, 5000+time.Hour.Milliseconds(), c.now(), 50)
	})
}

func TestBootstrap_KeepsFirstAgreedServerSet(t *testing.T) {
	var f bootstrapSet
	first, other := []string{"b", "c", "d"}, []string{"a", "b", "d"}
	require.Empty(t, f.choose(first, []string{"b", "c"}), "not all of them are there")
	require.Equal(t, first, f.choose(first, first))
	require.Equal(t, first, f.choose(other, []string{"a", "b", "c", "d"}), "a latecomer changes nothing")
	require.Equal(t, other, f.choose(other, other), "unless one of them is gone")
}

func TestCompactLog_RestoresTrailingLogsAfterConcurrentCalls(t *testing.T) {
	n, err := Open(t.Context(), Config{Store: fsm.NewStore()})
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Close()) }()
	_, err = n.ReadIndex(t.Context())
	require.NoError(t, err)
	var both sync.WaitGroup
	for range 8 {
		both.Go(func() { n.diskMonitor.compactLog(fullDiskTrailingLogs) })
	}
	both.Wait()
	require.Equal(t, n.cfg.TrailingLogs, n.raft().ReloadableConfig().TrailingLogs)
}
