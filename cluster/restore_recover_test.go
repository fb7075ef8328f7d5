package cluster_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func waitForLeader(t *testing.T, members []*restartableNode) *restartableNode {
	t.Helper()
	var leader *restartableNode
	require.Eventually(t, func() bool {
		for _, m := range members {
			if _, leads := m.node.Leading(); leads {
				leader = m
				return true
			}
		}
		return false
	}, time.Minute, 5*time.Millisecond)
	return leader
}

func hasFlag(s *fsm.State, key string) bool {
	env, ok := s.Environment(dev.Tenant, dev.Environment)
	if !ok {
		return false
	}
	_, ok = env.Flag(key)
	return ok
}

func TestRestore_ReachesEveryNodeWithNewEpoch(t *testing.T) {
	t.Parallel()
	members := startThreeRestartableNodes(t)
	writeTwentyFlags(t, members[0].node)
	for _, m := range members { // wait until every member has the data
		_, err := m.node.ReadIndex(t.Context())
		require.NoError(t, err)
	}
	manifest, file, err := members[2].node.Backup()
	require.NoError(t, err, "any node")
	domain := members[2].config.Store.State().DomainHash()
	require.Equal(t, domain, manifest.DomainHash)
	late, err := members[1].node.Propose(t.Context(), putFlagProposal(t, "late"))
	require.NoError(t, err)
	old := late.Epoch

	leader := waitForLeader(t, members)
	waiting := make(chan error, 1)
	go func() { waiting <- leader.config.Store.Wait(t.Context(), late.Revision+1000) }()
	for _, m := range members {
		if m != leader {
			_, err = m.node.Restore(t.Context(), file)
			var e *model.Error
			require.ErrorAs(t, err, &e)
			require.Equal(t, model.KindNotLeader, e.Kind)
		}
	}
	r, err := leader.node.Restore(t.Context(), file)
	require.NoError(t, err)
	require.Len(t, r.Verified, 3)
	require.NotEqual(t, old, r.Epoch)
	require.Error(t, <-waiting, "who waited in the old epoch is told")
	for _, m := range members {
		state := m.config.Store.State()
		require.Equal(t, domain, state.DomainHash())
		require.Equal(t, r.Epoch, state.Epoch())
		require.True(t, hasFlag(state, "some-3"))
		require.False(t, hasFlag(state, "late"))
	}
	for _, m := range members {
		receipt, err := m.node.Propose(t.Context(), putFlagProposal(t, "after-"+m.config.NodeName))
		require.NoError(t, err)
		require.Equal(t, r.Epoch, receipt.Epoch)
	}
	for _, m := range members {
		require.NoError(t, m.node.Close())
		m.open(t)
		require.True(t, hasFlag(m.config.Store.State(), "some-3"), "and stays so over a restart")
		require.Equal(t, r.Epoch, m.config.Store.State().Epoch())
	}
}

func TestReadBackup_RejectsModifiedFile(t *testing.T) {
	node, err := cluster.Open(t.Context(), cluster.Config{Store: fsm.NewStore(), Logger: testLogger()})
	require.NoError(t, err)
	defer func() { require.NoError(t, node.Close()) }()
	writeTwentyFlags(t, node)
	_, file, err := node.Backup()
	require.NoError(t, err)
	file[len(file)-9] ^= 1
	_, err = node.Restore(t.Context(), file)
	require.ErrorContains(t, err, "SHA-256")
	_, err = node.Restore(t.Context(), []byte("apiVersion: v1\n"))
	require.ErrorContains(t, err, "invalid backup file")
	_, err = node.Propose(t.Context(), putFlagProposal(t, "a"))
	require.NoError(t, err, "nothing happened")
}

// The backup comes from a cluster at a much higher revision than the target.
func TestRestore_IntoAnotherCluster(t *testing.T) {
	dir := ""
	open := func() (*cluster.Node, *fsm.Store) {
		store := fsm.NewStore()
		dir = t.TempDir()
		node, err := cluster.Open(t.Context(), cluster.Config{Store: store, Logger: testLogger(), DataDir: dir})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, node.Close()) })
		_, err = node.Propose(t.Context(), putFlagProposal(t, "own"))
		require.NoError(t, err)
		return node, store
	}
	from, _ := open()
	for range 3 {
		writeTwentyFlags(t, from)
	}
	manifest, file, err := from.Backup()
	require.NoError(t, err)
	to, store := open()
	own := store.State().ClusterID()
	_, err = to.Restore(t.Context(), file)
	require.NoError(t, err)
	require.Equal(t, own, store.State().ClusterID(), "the cluster stays the one it is")
	require.Equal(t, manifest.DomainHash, store.State().DomainHash())
	receipt, err := to.Propose(t.Context(), putFlagProposal(t, "new"))
	require.NoError(t, err)
	require.Greater(t, receipt.Revision, manifest.Revision)
	require.True(t, hasFlag(store.State(), "new"))

	require.NoError(t, to.Close())
	report, err := archive.Verify(filepath.Join(dir, "audit"))
	require.NoError(t, err)
	require.Empty(t, report.Findings, "the rows follow the restored ones")
	seq, hash := store.State().AuditHead()
	require.Equal(t, model.AuditReport{Events: seq, First: 1, Last: seq, Hash: hash}, report)
	aside, err := filepath.Glob(filepath.Join(dir, "audit", "*.parted*"))
	require.NoError(t, err)
	require.NotEmpty(t, aside, "what this cluster did before is kept")
}

func TestRecover_SurvivorFormsNewCluster(t *testing.T) {
	t.Parallel()
	members := startThreeRestartableNodes(t)
	writeTwentyFlags(t, members[0].node)
	receipt, err := members[1].node.Propose(t.Context(), putFlagProposal(t, "last"))
	require.NoError(t, err)
	_, err = members[2].node.ReadIndex(t.Context())
	require.NoError(t, err)
	for _, m := range members {
		require.NoError(t, m.node.Close())
	}
	dir := members[2].config.DataDir
	seen, err := cluster.Inspect(dir)
	require.NoError(t, err)
	require.GreaterOrEqual(t, seen.Newest(), receipt.Revision)
	require.Len(t, seen.Servers, 3)
	for _, f := range seen.Findings {
		require.NotEqual(t, cluster.SeverityProblem, f.Severity, f.What)
	}
	r, err := cluster.Recover(dir, cluster.RecoverOptions{})
	require.NoError(t, err)
	require.NotEqual(t, seen.ClusterID, r.ClusterID)

	survivor := members[2]
	survivor.open(t)
	require.True(t, hasFlag(survivor.config.Store.State(), "last"), "served at once")
	waitForLeader(t, []*restartableNode{survivor})
	after, err := survivor.node.Propose(t.Context(), putFlagProposal(t, "after"))
	require.NoError(t, err)
	require.Equal(t, r.Epoch, after.Epoch)
	require.Greater(t, after.Revision, receipt.Revision)

	// A returning old member must neither outvote the survivor nor join with its old log.
	members[0].open(t)
	require.Never(t, func() bool {
		return len(survivor.node.Status().Members) > 1 && survivor.node.Status().Members[1].Role != "gossip-only"
	}, 2*time.Second, 50*time.Millisecond)
	require.Equal(t, r.Epoch, survivor.config.Store.State().Epoch())
	require.NotEqual(t, r.Epoch, members[0].config.Store.State().Epoch())
}

func TestRecover_KillsFlagsInFirstState(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	node, _ := openNode(t, cluster.Config{DataDir: dir})
	_, err := node.Propose(t.Context(), putFlagProposal(t, "checkout"))
	require.NoError(t, err)
	later, err := node.Propose(t.Context(), putFlagProposal(t, "later"))
	require.NoError(t, err)
	require.NoError(t, node.Close())
	killOf := func(tenant, environment, key string) []fsm.Kill {
		return []fsm.Kill{{Scope: model.Scope{Tenant: tenant, Environment: environment}, Key: key}}
	}
	for want, options := range map[string]cluster.RecoverOptions{
		`tenant "acme" not found in the data to recover; omit this kill, or use one of default`: {Kills: killOf("acme", "dev", "checkout")},
		`environment "devv" not found in the data to recover; did you mean "dev"`:               {Kills: killOf("default", "devv", "checkout")},
		`flag "chekout" not found in the data to recover; did you mean "checkout"`:              {Kills: killOf("default", "dev", "chekout")},
		`flag "later" not found`: {Kills: killOf("default", "dev", "later"), StopBefore: later.Revision},
	} {
		_, err := cluster.Recover(dir, options)
		require.ErrorContains(t, err, want)
	}
	requireKilled := func(state *fsm.State) {
		t.Helper()
		env, _ := state.Environment("default", "dev")
		require.True(t, model.Killed(env.Overrides("checkout")))
	}
	kills := killOf("default", "dev", "checkout")
	rewound, err := cluster.Recover(dir, cluster.RecoverOptions{Kills: kills, StopBefore: later.Revision, DryRun: true})
	require.NoError(t, err)
	requireKilled(rewound.State)
	_, err = cluster.Recover(dir, cluster.RecoverOptions{Kills: kills, Freeze: true})
	require.NoError(t, err)
	_, store := openNode(t, cluster.Config{DataDir: dir})
	requireKilled(store.State())
}

// A supervisor restarts the servers that lost their disks, so they have seen the survivor in its former cluster.
func TestRecover_EmptyServersJoinInAnyOrder(t *testing.T) {
	t.Parallel()
	members := startThreeRestartableNodes(t)
	survivor, early, late := members[1], members[0], members[2]
	require.Eventually(t, func() bool { return hasFlag(survivor.config.Store.State(), "first") }, time.Minute, 10*time.Millisecond)
	for _, m := range []*restartableNode{early, late} {
		require.NoError(t, m.node.Close())
		require.NoError(t, os.RemoveAll(m.config.DataDir))
	}
	early.open(t)
	require.Eventually(t, func() bool { return early.node.Waiting() == "waiting to join a cluster" }, time.Minute, 10*time.Millisecond)
	require.NoError(t, survivor.node.Close())

	before, err := cluster.Inspect(survivor.config.DataDir)
	require.NoError(t, err)
	preview, err := cluster.Recover(survivor.config.DataDir, cluster.RecoverOptions{DryRun: true})
	require.NoError(t, err)
	require.True(t, hasFlag(preview.State, "first"))
	after, err := cluster.Inspect(survivor.config.DataDir)
	require.NoError(t, err)
	require.Equal(t, []any{before.ClusterID, before.Snapshot, before.Last}, []any{after.ClusterID, after.Snapshot, after.Last})

	r, err := cluster.Recover(survivor.config.DataDir, cluster.RecoverOptions{Freeze: true})
	require.NoError(t, err)
	survivor.open(t)
	late.open(t)
	for _, m := range members {
		require.Eventually(t, func() bool { return m.config.Store.State().Epoch() == r.Epoch }, time.Minute, 10*time.Millisecond)
		env, _ := m.config.Store.State().Environment(dev.Tenant, dev.Environment)
		require.NotNil(t, env.Frozen())
	}
	proposeWithRetry(t, survivor.node, putFlagProposal(t, "after"))
	require.True(t, hasFlag(survivor.config.Store.State(), "after"), "the log continues after the revisions of the recovery")
	events := survivor.config.Store.State().Audit(0, 100)
	at := slices.IndexFunc(events, func(e model.Audit) bool { return e.Verb == "cluster.recover" })
	require.Contains(t, events[at].Reason, "writes after "+before.Current.UTC().Format(time.RFC3339))
}
