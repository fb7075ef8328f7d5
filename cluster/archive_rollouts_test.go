package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// startRolloutWithMeasureFunc starts a rollout on a node and returns a function that records one measurement.
func startRolloutWithMeasureFunc(t *testing.T, node *cluster.Node, store *fsm.Store) func() {
	t.Helper()
	dev := model.Scope{Tenant: "default", Environment: "dev"}
	plan := &model.Plan{}
	require.NoError(t, json.Unmarshal([]byte(`{"name":"p","flag":"f","target":{"variant":"on"},"steps":[{"setWeight":10},{"hold":{}}],
		"analysis":{"background":{"metrics":[{"name":"errors","interval":"1s","failureCondition":"result > 0.1",
		"prometheus":{"address":"http://p","query":"q{{args.cohort}}"}}]}}}`), plan))
	flag, err := evaluator.DecodeFlag(
		[]byte(`{"key":"f","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],
		"off":"off","default":{"variant":"off"}}`))
	require.NoError(t, err)
	sent := 0
	propose := func(p *fsm.Proposal, c fsm.Command) fsm.Receipt {
		sent++
		p.RequestID = fmt.Sprintf("%p-%d", plan, sent)
		p.Command, err = fsm.EncodeCommand(c)
		require.NoError(t, err)
		receipt, err := node.Propose(t.Context(), p)
		require.NoError(t, err)
		return receipt
	}
	propose(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorUser}}, fsm.PutFlag{Scope: dev, Flag: flag})
	receipt := propose(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorUser}}, fsm.StartRollout{Scope: dev, Plan: plan})
	id := model.RolloutID("p", receipt.Revision)
	return func() {
		require.True(t, propose(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, ControllerTerm: store.State().EstablishedTerm()},
			fsm.Measured{Rollouts: []fsm.RolloutMeasured{{Scope: dev, ID: id, Metrics: []model.MetricMeasured{{Run: 1,
				Measurement: model.Measurement{Verdict: model.VerdictSuccessful},
				Raw:         model.NewRawResponse(fmt.Append(nil, "answer ", sent))}}}}}).Changed)
	}
}

// requireCompleteRolloutArchive checks that an archive holds every event from the first, each with its record.
func requireCompleteRolloutArchive(t *testing.T, dir string, rows uint64) {
	t.Helper()
	folder := filepath.Join(dir, "rollouts")
	report, err := archive.Verify(folder)
	require.NoError(t, err)
	require.Empty(t, report.Findings)
	require.Equal(t, []uint64{1, rows, rows}, []uint64{report.First, report.Last, report.Events})
	a, err := archive.Open(folder)
	require.NoError(t, err)
	defer func() { require.NoError(t, a.Close()) }()
	kept, err := a.AuditEvents(0, 1<<20, 1<<30)
	require.NoError(t, err)
	for _, row := range kept {
		require.NotNil(t, row.Record, "row %d", row.Seq)
	}
}

// Measurement results are kept in the archive and not in the state. A lost archive is rebuilt as far back as the Raft log reaches.
func TestRolloutArchive_KeepsMeasurementResults(t *testing.T) {
	t.Parallel()
	dir, store := t.TempDir(), fsm.NewStore()
	config := cluster.Config{Store: store, DataDir: dir, Logger: testLogger()}
	node, err := cluster.Open(t.Context(), config)
	require.NoError(t, err)
	measure := startRolloutWithMeasureFunc(t, node, store)
	for range 300 {
		measure()
	}
	require.NoError(t, node.Close())
	requireCompleteRolloutArchive(t, dir, 301)

	require.NoError(t, os.RemoveAll(filepath.Join(dir, "rollouts")))
	config.Store = fsm.NewStore()
	node, err = cluster.Open(t.Context(), config)
	require.NoError(t, err)
	require.NoError(t, node.Close())
	requireCompleteRolloutArchive(t, dir, 301)
}

func TestRolloutArchive_BackfillsAfterSnapshotInstall(t *testing.T) {
	firstStore := fsm.NewStore()
	first, err := cluster.Open(t.Context(), cluster.Config{
		Store: firstStore, Logger: testLogger(), NodeName: "first", DataDir: t.TempDir(), TrailingLogs: 1,
		PeerAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", BootstrapExpect: 1,
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, first.Close()) })
	measure := startRolloutWithMeasureFunc(t, first, firstStore)
	for range 40 { // fewer events than the state retains
		measure()
	}
	_, err = first.Snapshot(t.Context())
	require.NoError(t, err)
	dir, store := t.TempDir(), fsm.NewStore()
	second, err := cluster.Open(t.Context(), cluster.Config{Store: store, Logger: testLogger(), NodeName: "second", DataDir: dir,
		PeerAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", Join: []string{first.Status().GossipAddr}})
	require.NoError(t, err)
	measure()
	want, _ := firstStore.State().RolloutLog().AuditHead()
	for start := time.Now(); ; time.Sleep(10 * time.Millisecond) { // the archive is written asynchronously
		if seq, _ := second.Rollouts().Head(); seq >= want {
			break
		}
		require.Less(t, time.Since(start), time.Minute)
	}
	require.NoError(t, second.Close())
	requireCompleteRolloutArchive(t, dir, want)
}

// Measurements taken after a backup are not part of the restored history, so they are set aside.
func TestRolloutArchive_TruncatedByRestore(t *testing.T) {
	dir, store := t.TempDir(), fsm.NewStore()
	a, err := archive.Open(filepath.Join(dir, "rollouts"))
	require.NoError(t, err)
	foreign := fsm.ChainAudit([]model.Written{
		{Audit: model.Audit{Index: 1, Verb: "rollout.start"}},
		{Audit: model.Audit{Index: 2, Verb: "rollout.measured"}},
	})
	require.NoError(t, a.Append(foreign))
	require.NoError(t, a.Close())
	node, err := cluster.Open(t.Context(), cluster.Config{Store: store, DataDir: dir, Logger: testLogger()})
	require.NoError(t, err)
	measure := startRolloutWithMeasureFunc(t, node, store)
	measure()
	require.NoError(t, node.Close())
	requireCompleteRolloutArchive(t, dir, 2)
	aside, err := filepath.Glob(filepath.Join(dir, "rollouts", "*.parted*"))
	require.NoError(t, err)
	require.NotEmpty(t, aside)
}
