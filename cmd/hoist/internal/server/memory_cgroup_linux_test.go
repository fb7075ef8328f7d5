package server

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
)

// createMemoryCgroup creates a cgroup of 256 MiB below that of the test, as a container runtime would.
func createMemoryCgroup(t *testing.T) string {
	t.Helper()
	own, err := os.ReadFile("/proc/self/cgroup")
	require.NoError(t, err)
	parent, file := "/sys/fs/cgroup"+strings.TrimSpace(strings.TrimPrefix(string(own), "0::")), "memory.max"
	if v1 := regexp.MustCompile(`:memory:(.*)`).FindSubmatch(own); v1 != nil {
		parent, file = "/sys/fs/cgroup/memory"+string(v1[1]), "memory.limit_in_bytes"
	}
	dir, err := os.MkdirTemp(parent, "hoist-test-")
	if err != nil {
		t.Skipf("it needs the permission to create a cgroup: %v", err)
	}
	t.Cleanup(func() { require.NoError(t, os.Remove(dir)) })
	if err := os.WriteFile(filepath.Join(dir, file), fmt.Append(nil, 256<<20), 0o600); err != nil {
		t.Skipf("it needs the memory controller of cgroups: %v", err)
	}
	return dir
}

// startServersInCgroups starts a cluster to which the test's commands connect.
func startServersInCgroups(t *testing.T, count int) []*processes.Server {
	t.Helper()
	if testing.Short() {
		t.Skip("it is slow, and the race detector multiplies the memory")
	}
	servers, err := processes.New(t.TempDir(), count)
	require.NoError(t, err)
	for _, s := range servers {
		s.Cgroup, s.Variables = createMemoryCgroup(t), []string{"GOMEMLIMIT="}
		require.NoError(t, s.Start())
		t.Cleanup(func() { require.NoError(t, s.Stop()) })
	}
	require.NoError(t, processes.AwaitCurrent(t.Context(), servers))
	isolateConfig(t)
	hoisttest.Setenv(t, "HOIST_ADDR", servers[0].HTTP)
	mustRun(t, "segment", "create", "customers", "--include", "first")
	return servers
}

func applyNumberedFlags(t *testing.T, count, version int) {
	t.Helper()
	text := []byte("flags:\n")
	for i := range count {
		text = fmt.Appendf(text, "  - {key: flag-%d, type: boolean, description: version %d, enabled: true, default: \"on\"}\n", i, version)
	}
	mustRun(t, "apply", writeTempFile(t, "flags.yaml", string(text)), "--timeout", "2m")
}

func addCustomers(t *testing.T, first, count int) hoisttest.Result {
	t.Helper()
	var keys []byte
	for i := range count {
		keys = fmt.Appendf(keys, "%08d-7d3c-4b1e-9a55-0123456789ab\n", first+i)
	}
	return runHoist(t, "segment", "add", "customers", "--keys-from", writeTempFile(t, "keys", string(keys)), "--timeout", "2m")
}

func TestMemoryBudget_FollowsCgroup_Long(t *testing.T) {
	t.Parallel()
	servers := startServersInCgroups(t, processes.ClusterSize)
	require.Contains(t, runHoist(t, "doctor").Stdout, "184 MiB for the state and large requests")
	applyNumberedFlags(t, 10_000, 1)

	require.Contains(t, addCustomers(t, 0, 900_000).Stderr, "give the servers more memory")
	mustRun(t, "flag", "kill", "flag-1")
	require.NoError(t, processes.AwaitCurrent(t.Context(), servers))
	for _, s := range servers {
		require.Regexp(t, `"variant": *"off"`, mustRun(t, "eval", "flag-1", "-o", "json", "--addr", s.HTTP))
	}

	applyNumberedFlags(t, 10_000, 2)
	require.Contains(t, mustRun(t, "export", "--timeout", "2m"), "flag-9999")
}
