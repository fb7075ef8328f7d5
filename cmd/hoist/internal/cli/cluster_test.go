package cli

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
)

// startThreeServers starts three server processes and directs the test's commands to the first one.
func startThreeServers(t *testing.T, configure ...func(*processes.Server)) []*processes.Server {
	t.Helper()
	if testing.Short() {
		t.Skip("starts three processes")
	}
	isolateConfig(t)
	children, err := processes.New(t.TempDir(), processes.ClusterSize)
	require.NoError(t, err)
	for _, c := range children {
		c.NeedsTokens, c.Variables = true, []string{"HOIST_SERVER__NOTIFICATION_ALLOWLIST=127.0.0.1"} // for mocks of metrics
		for _, change := range configure {
			change(c)
		}
		require.NoError(t, c.Start())
		t.Cleanup(func() { require.NoError(t, c.Stop()) })
	}
	hoisttest.Setenv(t, "HOIST_ADDR", children[0].HTTP)
	mustRun(t, "health", "--current", "--wait", "--timeout", "30s")
	made, err := processes.MakeTokens(t.Context(), children)
	require.NoError(t, err)
	hoisttest.Setenv(t, "HOIST_TOKEN", made.Admin)
	require.NoError(t, processes.AwaitCurrent(t.Context(), children))
	return children
}

func TestCluster_AcceptsWritesAnywhereAndSurvivesOneFailure_Long(t *testing.T) {
	children := startThreeServers(t)
	require.Equal(t, "node-1\nnode-2\nnode-3\n", sortedUniqueLines(mustRun(t, "cluster", "members", "-o", "name")))
	require.Contains(t, mustRun(t, "cluster", "status"), "quorum     2 of 3 voters; can lose 1 more server")

	for _, c := range children {
		mustRun(t, "flag", "create", "made-at-"+c.Name, "--addr", c.HTTP, "--wait")
		for _, other := range children { // after --wait, every server has the write without a minimum revision
			mustRun(t, "flag", "get", "made-at-"+c.Name, "--addr", other.HTTP)
		}
	}

	own := strings.TrimSpace(
		mustRun(t, "token", "create", "--kind", "adm", "--role", "admin", "--owner", "leaver", "--everywhere", "--wait"))
	require.Contains(t, mustRun(t, "token", "revoke", own, "--token", own, "--wait"), "revoked")
	for _, c := range children {
		mustFail(t, failure.ExitDenied, "revoked", "flag", "list", "--token", own, "--addr", c.HTTP)
	}

	mustRun(t, "cluster", "transfer", "node-2")
	require.NoError(t, processes.AwaitCurrent(t.Context(), children))
	require.NoError(t, children[1].Kill())
	mustRun(t, "flag", "create", "made-without-leader")
	require.Contains(t, mustRun(t, "eval", "made-without-leader", "--addr", children[2].HTTP), "DISABLED")
	mustFail(t, failure.ExitTimeout, "node-2", "flag", "create", "confirmed-by-two", "--wait", "--timeout", "5s")

	require.NoError(t, children[2].Kill())
	// Wait until the leader reports the loss of contact. Before that it would append the write and report an unknown outcome.
	require.Eventually(t, func() bool { return strings.Contains(mustRun(t, "cluster", "status"), "none: writes fail") },
		time.Minute, 50*time.Millisecond, "the survivor must notice that it is alone")
	mustFail(t, failure.ExitUnavailable, "try:", "flag", "create", "no-quorum")
	require.Contains(t, mustRun(t, "eval", "made-without-leader"), "DISABLED", "evaluations continue without a quorum")

	for _, c := range children[1:] {
		require.NoError(t, c.Start())
	}
	require.NoError(t, processes.AwaitCurrent(t.Context(), children))
	mustRun(t, "flag", "get", "made-without-leader", "--addr", children[1].HTTP)
}

func sortedUniqueLines(text string) string {
	lines := map[string]bool{}
	for line := range strings.Lines(text) {
		lines[line] = true
	}
	return strings.Join(slices.Sorted(maps.Keys(lines)), "")
}
