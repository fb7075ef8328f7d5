package server

import (
	"net"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestEdge_UsesCacheFilesOnlyAfterCacheWait(t *testing.T) {
	upstream := startDevServer(t, writeTempFile(t, "flags.yaml", manifestWithValueForConfigs("old", "greeting")))
	data := t.TempDir()
	edge, _, stop := startEdge(t, "--upstream", upstream, "--data-dir", data)
	mustRun(t, "health", "--current", "--wait", "--addr", edge)
	stop()
	files, err := filepath.Glob(filepath.Join(data, "*"))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	mustRun(t, "flag", "set", "greeting", "--value", "new")

	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections and never responds
	require.NoError(t, err)
	defer silent.Close()
	for wait, reason := range map[string]string{"0": "the cache wait is 0", "20ms": "no server responded within 20ms"} {
		edge, log, stop := startEdge(t, "--upstream", "http://"+silent.Addr().String(), "--data-dir", data, "--cache-wait", wait)
		require.Contains(t, log.String(), reason)
		require.Contains(t, mustRun(t, "eval", "greeting", "--addr", edge), "old")
		stop()
	}

	edge, _, _ = startEdge(t, "--upstream", upstream, "--data-dir", data, "--cache-wait", "1m")
	require.Contains(t, mustRun(t, "eval", "greeting", "--addr", edge), "new", "the first response is already current")
	mustFail(t, failure.ExitUsage, "--cache-wait", "edge", "--upstream", upstream, "--data-dir", t.TempDir(), "--cache-wait=-1s")
}
