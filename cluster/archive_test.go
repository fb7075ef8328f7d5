package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// writeAuditEvents changes flags until n more audit events are applied.
func writeAuditEvents(t *testing.T, node *cluster.Node, n int) {
	t.Helper()
	for round := 0; n > 0; round++ {
		var commands []fsm.Command
		for i := range min(n, 400) {
			commands = append(commands, fsm.PutFlag{Flag: &evaluator.Flag{Key: fmt.Sprintf("f%d", i), Type: evaluator.TypeString,
				Kind: evaluator.KindConfig, Value: new(evaluator.String(fmt.Sprintf("%p %d", &commands, round)))}})
		}
		command, err := fsm.EncodeCommand(fsm.Batch{Scope: model.Scope{Tenant: "default", Environment: "dev"}, Commands: commands})
		require.NoError(t, err)
		proposeWithRetry(t, node, &fsm.Proposal{
			RequestID: fmt.Sprintf("%p-%d", &commands, n), Actor: model.Actor{Kind: model.ActorUser}, Command: command,
		})
		n -= len(commands)
	}
}

// Events that the state has evicted are in the archive, in order and with their records.
func TestAuditArchive_KeepsEvictedEvents(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	store := fsm.NewStore()
	node, err := cluster.Open(t.Context(), cluster.Config{Store: store, DataDir: dir, Logger: testLogger()})
	require.NoError(t, err)
	writeAuditEvents(t, node, 9000)
	require.NoError(t, node.Close())
	seq, hash := store.State().AuditHead()
	require.Greater(t, seq, uint64(9000-1))
	require.Greater(t, store.State().Audit(0, 1)[0].Seq, uint64(1), "the state forgets")
	report, err := archive.Verify(filepath.Join(dir, "audit"))
	require.NoError(t, err)
	require.Empty(t, report.Findings)
	require.Equal(t, model.AuditReport{Events: seq, First: 1, Last: seq, Hash: hash}, report)
}

func TestAuditArchive_BackfillsAfterSnapshotInstall(t *testing.T) {
	t.Parallel()
	other := t.TempDir()
	config := cluster.Config{Store: fsm.NewStore(), Logger: testLogger(), NodeName: "first", DataDir: t.TempDir(), TrailingLogs: 1,
		PeerAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", BootstrapExpect: 1}
	first, err := cluster.Open(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, first.Close()) })
	writeAuditEvents(t, first, 9000)
	_, err = first.Snapshot(t.Context())
	require.NoError(t, err)

	store := fsm.NewStore()
	second, err := cluster.Open(t.Context(), cluster.Config{Store: store, Logger: testLogger(), NodeName: "second", DataDir: other,
		PeerAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", Join: []string{first.Status().GossipAddr}})
	require.NoError(t, err)
	for start := time.Now(); ; { // the archive is written asynchronously
		writeAuditEvents(t, first, 1)
		seq, _ := second.AuditArchive().Head()
		if have, _ := store.State().AuditHead(); have > 0 && seq+100 > have {
			break
		}
		require.Less(t, time.Since(start), 30*time.Second, "row %d", seq)
	}
	require.NoError(t, second.Close())
	report, err := archive.Verify(filepath.Join(other, "audit"))
	require.NoError(t, err)
	require.Empty(t, report.Findings)
	require.Equal(t, uint64(1), report.First)
}

// After a crash, the archive may hold events that the state has not replayed yet.
func TestAuditArchive_NotTruncatedWhenAheadOfState(t *testing.T) {
	dir, store := t.TempDir(), fsm.NewStore()
	config := cluster.Config{Store: store, DataDir: dir, Logger: testLogger()}
	node, err := cluster.Open(t.Context(), config)
	require.NoError(t, err)
	writeAuditEvents(t, node, 20)
	require.NoError(t, node.Close())
	seq, _ := store.State().AuditHead()
	// simulate a power failure, after which the state restarts at an older index
	for _, file := range []string{"applied.json", "applied.mark"} {
		require.NoError(t, os.RemoveAll(filepath.Join(dir, file)))
	}
	config.Store = fsm.NewStore()
	node, err = cluster.Open(t.Context(), config)
	require.NoError(t, err)
	writeAuditEvents(t, node, 1)
	require.NoError(t, node.Close())
	report, err := archive.Verify(filepath.Join(dir, "audit"))
	require.NoError(t, err)
	require.Empty(t, report.Findings)
	require.Equal(t, seq+1, report.Last)
	aside, err := filepath.Glob(filepath.Join(dir, "audit", "*.parted*"))
	require.NoError(t, err)
	require.Empty(t, aside)
}
