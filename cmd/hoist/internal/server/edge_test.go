package server

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/client"
)

func TestEdge_ChainsAndStartsWithoutUpstream(t *testing.T) {
	upstream := startDevServer(t)
	mustRun(t, "flag", "create", "checkout", "--enabled")
	data := t.TempDir()
	edge, _, stopEdge := startEdge(t, "--upstream", upstream, "--data-dir", data)
	last, _, stopLast := startEdge(t, "--upstream", edge, "--data-dir", t.TempDir())

	serves := func(url, variant string) func() bool {
		return func() bool {
			got := runHoist(t, "eval", "checkout", "--addr", url, "-o", "json")
			return got.Code == 0 && bytes.Contains([]byte(got.Stdout), []byte(variant))
		}
	}
	waitFor(t, "the second edge has the flag", serves(last, `"STATIC"`))
	mustRun(t, "flag", "disable", "checkout")
	waitFor(t, "a change reaches it", serves(last, `"DISABLED"`))
	mustFail(t, failure.ExitFailed, "this is an edge", "flag", "enable", "checkout", "--addr", edge)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	sdk, err := client.Open(ctx, client.Config{Addr: last, Token: hoisttest.Getenv(t, "TEST_SERVER_TOKEN")})
	require.NoError(t, err)
	require.True(t, sdk.Status().Connected)
	require.NoError(t, sdk.Close())
	stopLast()
	stopEdge()

	names, err := filepath.Glob(filepath.Join(data, "*"))
	require.NoError(t, err)
	require.Equal(t, []string{filepath.Join(data, "default.dev.flags"), filepath.Join(data, "default.tokens")}, names)
	alone, stderr, stopAlone := startEdge(t, "--upstream", "127.0.0.1:1", "--data-dir", data)
	require.True(t, serves(alone, `"DISABLED"`)(), "it starts without its upstream")
	require.Contains(t, stderr.String(), "serving from the cache file")
	stopAlone()

	kept, err := os.ReadFile(names[0])
	require.NoError(t, err)
	kept[len(kept)/2] ^= 1
	require.NoError(t, os.WriteFile(names[0], kept, 0o600))
	again, stderr, _ := startEdge(t, "--upstream", "127.0.0.1:1,"+upstream, "--data-dir", data)
	require.Contains(t, stderr.String(), "damaged")
	waitFor(t, "it finds the upstream that is there", serves(again, `"DISABLED"`))
}

func TestEdge_RejectsUnsafeOptions(t *testing.T) {
	isolateConfig(t)
	mustFail(t, failure.ExitUsage, "--upstream is required", "edge")
	data := t.TempDir()
	mustFail(t, failure.ExitFailed, "--insecure-no-auth", "edge", "--upstream", "127.0.0.1:1",
		"--http", "0.0.0.0:0", "--insecure-no-auth", "--data-dir", data)
	mustFail(t, failure.ExitFailed, "unencrypted", "edge", "--upstream", "http://10.0.0.1:7700", "--token", "secret", "--data-dir", data)
	mustFail(t, failure.ExitFailed, "upstream", "edge", "--upstream", "ftp://x", "--http", "127.0.0.1:0", "--data-dir", data)
	mustFail(t, failure.ExitUsage, "--env is empty", "edge", "--upstream", "127.0.0.1:1", "--data-dir", data, "--env", "")
	for _, environments := range []string{"dev,", "dev, dev"} {
		mustFail(t, failure.ExitFailed, "invalid --env", "edge", "--upstream", "127.0.0.1:1",
			"--http", "127.0.0.1:0", "--data-dir", data, "--env", environments)
	}
}

func TestEdge_TrimsSpacesInLists(t *testing.T) {
	upstream := startDevServer(t)
	edge, _, _ := startEdge(t, "--upstream", "127.0.0.1:1, "+upstream, "--env", "dev, staging", "--data-dir", t.TempDir())
	mustRun(t, "flag", "create", "checkout", "--enabled", "-e", "staging")
	waitFor(t, "the second environment is followed under its name", func() bool {
		return runHoist(t, "eval", "checkout", "--addr", edge, "-e", "staging").Code == 0
	})
}

// An edge that is stopped before it has loaded any data does not wait for the data.
func TestFreeMemoryAfterLoad_ReturnsWhenEdgeStops(t *testing.T) {
	replica, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{"http://127.0.0.1:1"}, Environment: "dev"})
	require.NoError(t, err)
	followed := []transport.Followed{{Environment: "dev", Replica: replica}}
	ctx, stop := context.WithCancel(t.Context())
	stop()
	freeMemoryAfterLoad(ctx, followed)
	require.Empty(t, replica.Position().Epoch, "there was nothing to give back")
	require.NoError(t, closeReplicas(followed))
}
