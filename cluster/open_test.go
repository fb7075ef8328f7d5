package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
)

func TestOpen_RejectsDataOfNewerRelease(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "node.json"), []byte(`{"server_id":"x","law":99}`), 0o600))
	_, err := cluster.Open(t.Context(), cluster.Config{Store: fsm.NewStore(), DataDir: dir})
	var exit *storage.ExitError
	require.ErrorAs(t, err, &exit)
	require.Equal(t, storage.ExitUnknownVersion, exit.Code)
	require.ErrorContains(t, err, "start a release that supports cluster version 99")
}

func TestConfig_RequiresKeyForNonLoopbackAddress(t *testing.T) {
	c := cluster.Config{Store: fsm.NewStore(), PeerAddr: "192.0.2.1:7701", GossipAddr: "127.0.0.1:7702"}
	_, err := cluster.Open(t.Context(), c)
	require.ErrorIs(t, err, cluster.ErrConfig)
	require.ErrorContains(t, err, `peer address "192.0.2.1:7701" is not a loopback address`)
	c.PeerAddr, c.GossipKey = "127.0.0.1:0", []byte("short")
	_, err = cluster.Open(t.Context(), c)
	require.ErrorContains(t, err, "5 bytes")
	c.GossipKey, c.GossipAddr = nil, ""
	_, err = cluster.Open(t.Context(), c)
	require.ErrorContains(t, err, "or neither")
	c.PeerAddr, c.GossipAddr, c.Insecure = ":7701", ":7702", true
	_, err = cluster.Open(t.Context(), c)
	require.ErrorContains(t, err, "advertise")
}

func TestOpen_ReplaysSnapshotAndLog(t *testing.T) {
	for _, log := range []storage.LogKind{storage.Bolt, storage.WAL} {
		t.Run(string(log), func(t *testing.T) { testRestartReplaysSnapshotAndLog(t, log) })
	}
}

func testRestartReplaysSnapshotAndLog(t *testing.T, log storage.LogKind) {
	dir := t.TempDir()
	config := func(store *fsm.Store) cluster.Config {
		return cluster.Config{Store: store, DataDir: dir, LogStore: log, TrailingLogs: 1, Logger: testLogger()}
	}
	store := fsm.NewStore()
	node, err := cluster.Open(t.Context(), config(store))
	require.NoError(t, err)
	for _, key := range []string{"a", "b", "c"} {
		_, err = node.Propose(t.Context(), putFlagProposal(t, key))
		require.NoError(t, err)
	}
	_, err = node.Snapshot(t.Context())
	require.NoError(t, err)
	_, err = node.Propose(t.Context(), putFlagProposal(t, "d"))
	require.NoError(t, err)
	want := store.State().FullHash()
	require.NoError(t, node.Close())

	again := fsm.NewStore()
	node, err = cluster.Open(t.Context(), config(again))
	require.NoError(t, err)
	require.Equal(t, want, again.State().FullHash())
	require.NoError(t, node.Close())
}

func TestOpen_KeepsOriginalLogStore(t *testing.T) {
	t.Parallel()
	open := func(dir string, log storage.LogKind) error {
		node, err := cluster.Open(t.Context(), cluster.Config{Store: fsm.NewStore(), DataDir: dir, LogStore: log, Logger: testLogger()})
		if err != nil {
			return err
		}
		_, err = node.Propose(t.Context(), putFlagProposal(t, "a"))
		require.NoError(t, err)
		return node.Close()
	}
	for _, made := range []storage.LogKind{"", storage.Bolt, storage.WAL} {
		dir, kept, other := t.TempDir(), storage.Bolt, storage.WAL
		if made == storage.WAL {
			kept, other = other, kept
		}
		require.NoError(t, open(dir, made))
		err := open(dir, other)
		require.ErrorIs(t, err, cluster.ErrConfig)
		require.ErrorContains(t, err, fmt.Sprintf("keeps its log in %s, not in %s", kept, other))
		require.ErrorContains(t, err, "hoist cluster remove")
		require.NoError(t, open(dir, ""))
		require.NoError(t, open(dir, kept))
	}
	require.ErrorContains(t, open(t.TempDir(), "paper"), `invalid log store "paper"`)
}

// Open files still accept writes after they are deleted.
func TestNode_FailsWhenDataDirectoryIsDeleted(t *testing.T) {
	move := func(t *testing.T, from string) {
		require.NoError(t, os.Rename(from, filepath.Join(t.TempDir(), "away")))
	}
	for name, lose := range map[string]func(t *testing.T, dir string){
		"the directory is deleted": func(t *testing.T, dir string) { // the node may create a file during the deletion
			require.Eventually(t, func() bool { return os.RemoveAll(dir) == nil }, time.Minute, time.Millisecond)
		},
		"the directory is replaced": func(t *testing.T, dir string) { move(t, dir); require.NoError(t, os.Mkdir(dir, 0o700)) },
		"its files are deleted":     func(t *testing.T, dir string) { require.NoError(t, os.Remove(filepath.Join(dir, "raft.db"))) },
		"its log is replaced": func(t *testing.T, dir string) {
			move(t, filepath.Join(dir, "wal"))
			require.NoError(t, os.Mkdir(filepath.Join(dir, "wal"), 0o700))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join(t.TempDir(), "data")
			node, err := cluster.Open(t.Context(), cluster.Config{
				Store: fsm.NewStore(), DataDir: dir, LogStore: storage.WAL, Logger: testLogger(),
			})
			require.NoError(t, err)
			defer node.Close()
			_, err = node.Propose(t.Context(), putFlagProposal(t, "a"))
			require.NoError(t, err)
			lose(t, dir)
			select {
			case err = <-node.Fatal():
			case <-time.After(30 * time.Second):
			}
			var exit *storage.ExitError
			require.ErrorAs(t, err, &exit)
			require.Equal(t, storage.ExitDisk, exit.Code)
			require.Contains(t, exit.Detail, "while this server ran")
		})
	}
}

func TestOpen_RejectsLockedDataDirectory(t *testing.T) {
	t.Parallel()
	for _, log := range []storage.LogKind{storage.Bolt, storage.WAL} {
		dir := t.TempDir()
		node, err := cluster.Open(t.Context(), cluster.Config{Store: fsm.NewStore(), DataDir: dir, LogStore: log, Logger: testLogger()})
		require.NoError(t, err)
		_, err = cluster.Open(t.Context(), cluster.Config{Store: fsm.NewStore(), DataDir: dir, Logger: testLogger()})
		require.ErrorContains(t, err, "is in use by another hoist process")
		require.NoError(t, node.Close())
	}
}

func TestMetrics_OneNodePerRegistry(t *testing.T) {
	registry := prometheus.NewRegistry()
	for range 2 {
		node, err := cluster.Open(t.Context(), cluster.Config{Store: fsm.NewStore(), Registerer: registry})
		require.NoError(t, err)
		_, err = node.Propose(t.Context(), putFlagProposal(t, "a"))
		require.NoError(t, err)
		families, err := registry.Gather()
		require.NoError(t, err)
		names := map[string]bool{}
		for _, f := range families {
			names[f.GetName()] = true
		}
		metricNames := []string{
			"hoist_raft_term", "hoist_raft_commit_index", "hoist_raft_applied_index", "hoist_raft_is_leader", "hoist_raft_has_leader",
			"hoist_apply_duration_seconds", "hoist_fsync_duration_seconds", "hoist_state_age_seconds", "hoist_snapshot_age_seconds",
			"hoist_unknown_outcome_total", "hoist_fenced_total", "hoist_raft_abandoned_futures", "hoist_clock_offset_seconds",
			"hoist_cluster_voters", "hoist_cluster_healthy_voters", "hoist_cluster_can_lose",
			"hoist_raft_restarts_total", "hoist_disk_full", "hoist_event_files_bytes",
		}
		for _, name := range metricNames {
			require.True(t, names[name], name)
		}
		require.NoError(t, node.Close())
	}
}
