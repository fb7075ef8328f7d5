package cluster_test

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func openNode(t *testing.T, config cluster.Config) (*cluster.Node, *fsm.Store) {
	t.Helper()
	config.Store, config.Logger = fsm.NewStore(), testLogger()
	if config.DataDir == "" {
		config.DataDir = t.TempDir()
	}
	node, err := cluster.Open(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, node.Close()) })
	return node, config.Store
}

// restoreThroughLeader restores a backup through whichever node leads, and requires that all of them confirm it.
func restoreThroughLeader(t *testing.T, file []byte, nodes ...*cluster.Node) {
	t.Helper()
	leader := -1
	require.Eventually(t, func() bool {
		leader = slices.IndexFunc(nodes, func(n *cluster.Node) bool { return n.Status().Role == "leader" })
		if leader < 0 {
			return false
		}
		_, err := nodes[leader].ReadIndex(t.Context())
		return err == nil
	}, time.Minute, 20*time.Millisecond)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	done, err := nodes[leader].Restore(ctx, file)
	require.NoError(t, err)
	require.Len(t, done.Verified, len(nodes))
}

// verifyAndReadArchive verifies an archive and returns its report and its events with their records.
func verifyAndReadArchive(t *testing.T, a *archive.Archive) (model.AuditReport, []model.Written) {
	t.Helper()
	report, err := a.Verify()
	require.NoError(t, err)
	report.Complete(report.Last+1, "files")
	require.Empty(t, report.Findings)
	rows, err := a.AuditEvents(0, 1<<20, 1<<30)
	require.NoError(t, err)
	return report, rows
}

// requireRestoredArchive requires that got has the events of want, and then only those of the restore. It returns the head of got.
func requireRestoredArchive(t *testing.T, want, got *archive.Archive) uint64 {
	t.Helper()
	wantReport, wantRows := verifyAndReadArchive(t, want)
	gotReport, gotRows := verifyAndReadArchive(t, got)
	require.Equal(t, wantReport.Expired, gotReport.Expired)
	gotRows = slices.DeleteFunc(gotRows, func(e model.Written) bool { return e.Verb == "cluster.restore" })
	require.True(t, slices.EqualFunc(wantRows, gotRows, func(a, b model.Written) bool {
		return a.Hash == b.Hash && bytes.Equal(a.Record, b.Record)
	}), "events differ")
	return gotReport.Last
}

func TestRestore_BringsArchivesToEveryServer_Long(t *testing.T) {
	t.Parallel()
	source, store := openNode(t, cluster.Config{})
	writeAuditEvents(t, source, 9000) // more than the state holds
	measure := startRolloutWithMeasureFunc(t, source, store)
	for range 20 {
		measure()
	}
	m, file, err := source.Backup()
	require.NoError(t, err)
	require.Empty(t, m.ArchiveError)

	// The nodes have a history of their own. A restore cannot be retried, so the leader must keep its lease on a loaded machine.
	nodes, _ := startThreeNodesWithStores(t, func(c *cluster.Config) {
		c.Hooks.Raft = func(r *raft.Config) {
			r.HeartbeatTimeout, r.ElectionTimeout, r.LeaderLeaseTimeout = 3*time.Second, 3*time.Second, 3*time.Second
		}
	})
	for _, scenario := range []string{"a new cluster", "the same cluster after more writes"} {
		restoreThroughLeader(t, file, nodes...)
		var head uint64
		for _, n := range nodes {
			head = requireRestoredArchive(t, source.AuditArchive(), n.AuditArchive())
			requireRestoredArchive(t, source.Rollouts(), n.Rollouts())
		}
		proposeWithRetry(t, nodes[0], putFlagProposal(t, "later"))
		require.Eventually(t, func() bool {
			return !slices.ContainsFunc(nodes, func(n *cluster.Node) bool { seq, _ := n.AuditArchive().Head(); return seq != head+1 })
		}, time.Minute, 20*time.Millisecond, "archiving continues in %s", scenario)
	}
}

func TestWriteBackup_CanOmitArchives(t *testing.T) {
	t.Parallel()
	source, store := openNode(t, cluster.Config{})
	writeAuditEvents(t, source, 10)
	for _, omit := range []bool{false, true} {
		var file bytes.Buffer
		require.NoError(t, source.WriteBackup(&file, omit))
		m, state, err := cluster.ReadBackup(file.Bytes())
		require.NoError(t, err)
		require.Equal(t, store.State().DomainHash(), state.DomainHash())
		require.Equal(t, state.Size(), m.StateSize)
		require.Equal(t, omit, m.ArchiveSize == 0)
		require.Equal(t, omit, m.ArchiveError != "", "a restore warns of missing archives")
	}
}

// Decompressing everything after the manifest yields only the state.
func TestBackup_ArchivesAreInASkippableFrame(t *testing.T) {
	source, store := openNode(t, cluster.Config{})
	writeAuditEvents(t, source, 10)
	m, file, err := source.Backup()
	require.NoError(t, err)
	require.Equal(t, 1, m.Format)
	require.NotZero(t, m.ArchiveSize)
	_, content, _ := bytes.Cut(file, []byte("\n"))
	plain, err := zstd.NewReader(bytes.NewReader(content))
	require.NoError(t, err)
	defer plain.Close()
	got, err := io.ReadAll(plain)
	require.NoError(t, err)
	var want bytes.Buffer
	require.NoError(t, store.State().Save(&want))
	require.Equal(t, want.Bytes(), got)
}

func TestBackup_KeepsStateWhenArchiveIsUnreadable(t *testing.T) {
	dir := t.TempDir()
	source, _ := openNode(t, cluster.Config{DataDir: dir})
	writeAuditEvents(t, source, 10)
	_, _, err := source.Backup()
	require.NoError(t, err)
	require.NoError(t, os.Remove(filepath.Join(dir, "audit", "00000000000000000001.rows")))
	m, file, err := source.Backup()
	require.NoError(t, err)
	require.Contains(t, m.ArchiveError, "00000000000000000001.rows")
	require.Zero(t, m.ArchiveSize)

	target, store := openNode(t, cluster.Config{})
	writeAuditEvents(t, target, 3)
	restoreThroughLeader(t, file, target)
	require.Equal(t, m.DomainHash, store.State().DomainHash())
}

func TestRetention_ReachesNewServersAndBackups_Long(t *testing.T) {
	t.Parallel()
	first, _ := openNode(t, cluster.Config{NodeName: "first", PeerAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", BootstrapExpect: 1,
		TrailingLogs: 1, ArchiveRetention: time.Millisecond})
	require.Eventually(t, func() bool { _, err := first.ReadIndex(t.Context()); return err == nil }, time.Minute, 20*time.Millisecond)
	writeAuditEvents(t, first, 16_384+8192)
	require.Eventually(t, func() bool { return first.AuditArchive().Checkpoint().Row.Seq == 16_384 }, time.Minute, 20*time.Millisecond)
	_, err := first.Snapshot(t.Context())
	require.NoError(t, err)
	want, _ := verifyAndReadArchive(t, first.AuditArchive())

	_, file, err := first.Backup()
	require.NoError(t, err)
	restored, _ := openNode(t, cluster.Config{})
	writeAuditEvents(t, restored, 3)
	restoreThroughLeader(t, file, restored)
	requireRestoredArchive(t, first.AuditArchive(), restored.AuditArchive())

	joined, _ := openNode(t, cluster.Config{
		NodeName: "second", PeerAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", Join: []string{first.Status().GossipAddr},
	})
	require.Eventually(t, func() bool { seq, _ := joined.AuditArchive().Head(); return seq >= want.Last }, time.Minute, 20*time.Millisecond)
	got, _ := verifyAndReadArchive(t, joined.AuditArchive())
	require.Equal(t, want.Expired, got.Expired)
}

func TestReadBackupForPreview_DropsOnlyHistories(t *testing.T) {
	source, store := openNode(t, cluster.Config{})
	writeAuditEvents(t, source, 3*400)
	_, file, err := source.Backup()
	require.NoError(t, err)
	_, preview, err := cluster.ReadBackupForPreview(file, &fsm.PreviewLoader{})
	require.NoError(t, err)
	whole, _ := store.State().Environment("default", "dev")
	env, _ := preview.Environment("default", "dev")
	require.Equal(t, whole.Flags(), env.Flags())
	require.Equal(t, store.State().Size(), preview.Size())
	require.Len(t, whole.History(model.ObjectFlag, "f0"), 3)
	require.Len(t, env.History(model.ObjectFlag, "f0"), 1)

	file[len(file)/2] ^= 1
	_, _, err = cluster.ReadBackupForPreview(file, &fsm.PreviewLoader{})
	require.ErrorContains(t, err, "truncated or modified")
	_, err = cluster.CheckBackup(file)
	require.ErrorContains(t, err, "truncated or modified")
}
