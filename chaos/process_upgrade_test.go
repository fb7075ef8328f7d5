package chaos_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/chaos"
	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// stateVersionOf reads a node's state version from its backup.
func stateVersionOf(t *testing.T, w *chaos.Processes, node string) int {
	t.Helper()
	stream, err := hoistv1connect.NewBackupServiceClient(w.HTTP(0), w.Address(node)).Backup(t.Context(), &hoistv1.BackupRequest{})
	require.NoError(t, err)
	var file []byte
	for stream.Receive() {
		file = append(file, stream.Msg().GetPart()...)
	}
	require.NoError(t, stream.Err())
	line, _, _ := bytes.Cut(file, []byte("\n")) // only a release that supports the version can read the rest
	var m cluster.Manifest
	require.NoError(t, json.Unmarshal(line, &m))
	return m.ClusterVersion
}

// finalizeUpgrade completes an upgrade once the leader knows that all servers support the new version.
func finalizeUpgrade(t *testing.T, w *chaos.Processes, node string) {
	t.Helper()
	var err error
	require.Eventually(t, func() bool {
		_, err = hoistv1connect.NewClusterServiceClient(w.HTTP(0), w.Address(node)).Finalize(t.Context(), &hoistv1.FinalizeRequest{})
		return err == nil
	}, time.Minute, 100*time.Millisecond, "%v", &err)
}

// A cluster is upgraded to the next release one node at a time, under load. No server exits and the states stay equal. New commands are
// rejected until all servers support them, and a downgrade is impossible afterwards.
func TestNextVersion_RollingUpgradeRaisesStateVersion(t *testing.T) {
	t.Parallel()
	next, this := hoistBinary(t, "nextversion"), hoistBinary(t)
	var mu sync.Mutex
	runs := map[string]string{}
	h := chaos.NewHistory(time.Now())
	w := startProcessCluster(t, h, chaos.ProcessConfig{Binary: this, Binaries: func(node string) string {
		mu.Lock()
		defer mu.Unlock()
		return runs[node]
	}})
	change := func(node, binary string) {
		require.NoError(t, w.Stop(node))
		mu.Lock()
		runs[node] = binary
		mu.Unlock()
		require.NoError(t, w.Restart(node))
	}
	archive := func() error {
		_, err := hoistv1connect.NewFlagServiceClient(w.HTTP(0), w.Address(w.Leader())).SetArchived(t.Context(),
			&hoistv1.SetArchivedRequest{Environment: chaos.Registers, Key: "w", Archived: true})
		return err
	}
	writeUntilSuccess(t, w, "n1", "before", 10*time.Second)
	stop := chaos.Load{World: w, History: h, Seed: 1, Pause: 100 * time.Millisecond, Follow: 1}.Start(context.Background())
	for i, node := range []string{"n1", "n2"} {
		change(node, next)
		writeUntilSuccess(t, w, node, fmt.Sprint("mixed-", i), 20*time.Second)
	}
	transferLeadershipTo(t, w, "n1")
	time.Sleep(3 * time.Second) // the leader checks the supported versions once a second
	require.Equal(t, fsm.StateVersion, stateVersionOf(t, w, "n1"), "one server does not know the next version")
	require.ErrorContains(t, archive(), "hoist cluster finalize")
	_, err := hoistv1connect.NewClusterServiceClient(w.HTTP(0), w.Address("n1")).Finalize(t.Context(), &hoistv1.FinalizeRequest{})
	require.ErrorContains(t, err, "n3 does not support cluster version")
	change("n3", next)
	writeUntilSuccess(t, w, "n3", "all-know-the-next", 20*time.Second)
	change("n3", this) // a downgrade is possible until the upgrade is finalized
	writeUntilSuccess(t, w, "n3", "back", 20*time.Second)
	change("n3", next)
	writeUntilSuccess(t, w, "n3", "forward", 20*time.Second)
	finalizeUpgrade(t, w, "n1")
	require.Eventually(t, func() bool {
		return stateVersionOf(t, w, "n1") == fsm.StateVersion+1 && stateVersionOf(t, w, "n3") == fsm.StateVersion+1
	}, time.Minute, 100*time.Millisecond)
	require.Eventually(t, func() bool { return archive() == nil }, time.Minute, 100*time.Millisecond)
	stop()
	for _, m := range h.Marks() {
		require.NotEqual(t, chaos.MarkExit, m.What, "%s ended: %s", m.Node, m.Text)
	}

	change("n3", this)
	require.Eventually(t, func() bool { return countExits(h, "n3", 73) > 0 }, time.Minute, 50*time.Millisecond, "a downgrade is rejected")
	require.Regexp(t, "start a (newer )?release", w.Logs())
	change("n3", next)
	require.Empty(t, chaos.Settle(w, h))
	nodes := w.Dump().Nodes
	require.Len(t, nodes, 3)
	for _, n := range nodes {
		require.Equal(t, nodes[0].Domain, n.Domain, n.Node)
	}
}
