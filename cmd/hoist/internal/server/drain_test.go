package server

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/source"
)

// startHoistProcess runs hoist in a child process, so that the test can kill it during a long drain. shutDown starts a graceful shutdown.
func startHoistProcess(t *testing.T, args ...string) (url string, shutDown func()) {
	child := exec.CommandContext(t.Context(), os.Args[0], append(args, "--http", "127.0.0.1:0", "--data-dir", t.TempDir(),
		"--insecure-no-auth", "--stop-with-stdin", "--drain-time", "1h")...)
	var log syncBuffer
	child.Env, child.Stderr = hoisttest.Variables(t).Environ(), &log
	stdin, err := child.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, child.Start())
	t.Cleanup(func() {
		if child.Wait(); t.Failed() {
			t.Log(&log)
		}
	})
	url = "http://" + hoisttest.WaitForAddress(t, &log)
	mustRun(t, "health", "--addr", url, "--current", "--wait", "--timeout", "1m")
	return url, func() {
		require.NoError(t, stdin.Close())
		waitFor(t, "the drain starts", func() bool { return strings.Contains(log.String(), "draining") })
	}
}

func TestDrain_ServerAndEdgeFailReadinessAndApplyAKill(t *testing.T) {
	isolateConfig(t)
	server, stopServer := startHoistProcess(t, "server", "--peer", "127.0.0.1:0", "--gossip", "127.0.0.1:0",
		"--disk-ballast", "0", "--bootstrap-expect", "1")
	hoisttest.Setenv(t, "HOIST_ADDR", server)
	mustRun(t, "flag", "create", "checkout", "--enabled")
	mustRun(t, "route", "create", "shop", "--flag", "checkout", "--user", "cookie:uid", "--to", "on=new,off=old")
	splits := t.TempDir()
	edge, stopEdge := startHoistProcess(t, "edge", "--upstream", server,
		"--proxies-file", writeTempFile(t, "proxies.yaml", "web: {kind: file, folder: '"+splits+"'}"))
	stopServer()
	stopEdge()

	mustRun(t, "flag", "kill", "checkout")
	for _, url := range []string{server, edge} {
		require.Contains(t, mustFail(t, failure.ExitFailed, "not ready", "health", "--addr", url).Stdout, "shutting down")
		live, err := http.Get(url + "/healthz")
		require.NoError(t, err)
		live.Body.Close()
		require.Equal(t, http.StatusOK, live.StatusCode)
		waitFor(t, "the kill is served", func() bool { return strings.Contains(mustRun(t, "eval", "checkout", "--addr", url), "false") })
	}
	waitFor(t, "the kill reaches the proxy", func() bool {
		split, _ := os.ReadFile(filepath.Join(splits, "shop.json"))
		return strings.Contains(string(split), `"old":100000`)
	})
}

func TestAfterDrain_ClosesConnectionsInTheSecondHalfAndThenEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, err := transport.NewCore(transport.Config{Store: fsm.NewStore(), Node: struct{ source.Node }{}})
		require.NoError(t, err)
		defer api.Close()
		connectionHeader := func() string {
			response := httptest.NewRecorder()
			api.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/healthz", nil))
			return response.Header().Get("Connection")
		}
		ctx, terminate := context.WithCancel(t.Context())
		serving, stop := afterDrain(ctx, api, 10*time.Second, slog.New(slog.DiscardHandler))
		defer stop()
		time.Sleep(time.Minute)
		terminate()
		terminated := time.Now()
		time.Sleep(4 * time.Second)
		require.Empty(t, connectionHeader())
		time.Sleep(2 * time.Second)
		require.Equal(t, "close", connectionHeader())
		<-serving.Done()
		require.Equal(t, 10*time.Second, time.Since(terminated))
	})
}

func TestDrainTime_RejectsInvalidDurations(t *testing.T) {
	isolateConfig(t)
	for _, value := range []string{"15", "-1s", "soon"} {
		mustFail(t, failure.ExitFailed, "drain_time", "config", "check", "--drain-time="+value)
		mustFail(t, failure.ExitUsage, "drain-time", "edge", "--upstream", "127.0.0.1:1", "--drain-time="+value)
	}
}
