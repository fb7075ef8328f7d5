package server

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestDebugBundle_HasDiagnosticsAndNoSecrets(t *testing.T) {
	isolateConfig(t)
	key := strings.Repeat("c0ffee00", 8)
	url, _ := startServer(t, "--gossip-key-file", writeTempFile(t, "gossip.key", key), "--node-name", "one")
	mustRun(t, "health", "--current", "--wait")
	token := strings.TrimSpace(mustRun(t, "token", "bootstrap"))
	response, err := http.Get(url + "/debug/pprof/heap")
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Equal(t, http.StatusUnauthorized, response.StatusCode)
	hoisttest.Setenv(t, "HOIST_TOKEN", token)
	viewer := strings.TrimSpace(mustRun(t, "token", "create", "--kind", "admin", "--role", "viewer", "--owner", "eve"))
	mustFail(t, failure.ExitDenied, "", "cluster", "debug", filepath.Join(t.TempDir(), "denied"), "--token", viewer)

	archive := filepath.Join(t.TempDir(), "debug.tar.gz")
	require.Contains(t, mustRun(t, "cluster", "debug", archive, "--all", "--seconds", "0"), "1 of 1 servers")
	f, err := os.Open(archive)
	require.NoError(t, err)
	defer func() { require.NoError(t, f.Close()) }()
	plain, err := gzip.NewReader(f)
	require.NoError(t, err)
	found := map[string]string{}
	for files := tar.NewReader(plain); ; {
		head, err := files.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		require.NoError(t, err)
		data, err := io.ReadAll(files)
		require.NoError(t, err)
		require.NotContains(t, string(data), key, head.Name)
		require.NotContains(t, string(data), token, head.Name)
		require.Equal(t, "hoist-debug/one", path.Dir(head.Name))
		found[path.Base(head.Name)] = string(data)
	}
	expectedContents := map[string]string{
		"status.json": `"clusterId"`, "settings.json": "gossip_key_file", "log.txt": `"serving"`, "metrics.txt": "hoist_raft_term",
		"goroutine.txt": "goroutine 1", "heap.pprof": "", "files.txt": "node.json", "build.json": "processors",
	}
	for name, words := range expectedContents {
		require.Contains(t, found, name)
		require.Contains(t, found[name], words)
	}
}
