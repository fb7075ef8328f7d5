package cluster_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Two library goroutines are exempt from the leak check: a gossip probe outlives Shutdown until its timeout, and bbolt leaks one when it
// panics on a corrupt file.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"),
		goleak.IgnoreAnyFunction("go.etcd.io/bbolt.(*DB).freepages.func2"))
}

func TestNode_StandaloneInMemoryAcceptsWrites(t *testing.T) {
	store := fsm.NewStore()
	node, err := cluster.Open(t.Context(), cluster.Config{Store: store, Logger: testLogger()})
	require.NoError(t, err)
	receipt, err := node.Propose(t.Context(), putFlagProposal(t, "a"))
	require.NoError(t, err)
	require.GreaterOrEqual(t, store.State().Index(), receipt.Revision)
	require.Equal(t, fsm.StateVersion, store.State().ClusterVersion(), "a new cluster begins under the newest state version")
	require.NotEmpty(t, receipt.Epoch)
	_, err = node.ReadIndex(t.Context())
	require.NoError(t, err)
	require.Zero(t, node.Age())
	require.Equal(t, "leader", node.Status().Role)
	require.NoError(t, node.Close())
}

// An undecodable entry would stop every process that applies it, at every start, so it must not reach the log.
func TestPropose_RejectsUndecodableCommand(t *testing.T) {
	store := fsm.NewStore()
	n, err := cluster.Open(t.Context(), cluster.Config{Store: store, Logger: testLogger()})
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Close()) }()
	_, err = n.Propose(t.Context(), putFlagProposal(t, "a"))
	require.NoError(t, err)
	for _, data := range [][]byte{{1, 99, 0, '{', '}'}, {}, make([]byte, 1<<20)} {
		_, err = n.Propose(t.Context(), &fsm.Proposal{Actor: operatorActor, Command: data})
		var e *model.Error
		require.ErrorAs(t, err, &e)
		require.Contains(t, []model.Kind{model.KindMalformed, model.KindInvalid}, e.Kind)
	}
	_, err = n.Propose(t.Context(), putFlagProposal(t, "b"))
	require.NoError(t, err)
}

func TestNode_StandaloneServesStateAfterRestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	open := func() (*cluster.Node, *fsm.Store) {
		store := fsm.NewStore()
		node, err := cluster.Open(t.Context(), cluster.Config{Store: store, DataDir: dir, Logger: testLogger()})
		require.NoError(t, err)
		return node, store
	}
	node, _ := open()
	_, err := cluster.Open(t.Context(), cluster.Config{Store: fsm.NewStore(), DataDir: dir})
	require.ErrorContains(t, err, "in use by another hoist process")
	receipt := proposeWithRetry(t, node, putFlagProposal(t, "a")) // Open does not wait for the election
	id := node.Status().NodeID
	require.NoError(t, node.Close())

	node, store := open()
	require.GreaterOrEqual(t, store.State().Index(), receipt.Revision, "served before a leader is elected")
	require.Equal(t, id, node.Status().NodeID)
	again := proposeWithRetry(t, node, putFlagProposal(t, "b"))
	require.Greater(t, again.Revision, receipt.Revision)
	require.Equal(t, receipt.Epoch, again.Epoch)
	require.NoError(t, node.Close())
}

func TestNode_ThreeOverLoopbackConverge(t *testing.T) {
	t.Parallel()
	nodes := startThreeNodes(t)
	for i, n := range nodes {
		start := time.Now()
		_, err := n.Propose(t.Context(), toggleFlagProposal(t, "first", i))
		require.NoError(t, err)
		_, err = n.ReadIndex(t.Context())
		require.NoError(t, err)
		t.Log(n.Status().Role, time.Since(start))
		_, err = n.Propose(t.Context(), &fsm.Proposal{Actor: operatorActor, Command: make([]byte, 2<<20)})
		var rejected *model.Error
		require.ErrorAs(t, err, &rejected)
		require.Contains(t, []model.Kind{model.KindMalformed, model.KindInvalid}, rejected.Kind,
			"no server sends what is too long for a message")
		s := n.Status()
		require.Len(t, s.Members, 3)
		require.Equal(t, 2, s.Quorum)
		require.Equal(t, 1, s.CanLose)
	}
}
