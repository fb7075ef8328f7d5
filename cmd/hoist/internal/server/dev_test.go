package server

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// Manual edits survive changes to other flags, and flags that are removed from the files are deleted.
func TestDev_ReloadsChangedFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		// Write and rename, as an editor does, so that a partial file is never visible.
		require.NoError(t, os.WriteFile(filepath.Join(dir, name+"~"), []byte(text), 0o600))
		require.NoError(t, os.Rename(filepath.Join(dir, name+"~"), filepath.Join(dir, name)))
	}
	write("a.yaml",
		"flags:\n  - {key: title, kind: config, type: string, value: one}\n  - {key: size, kind: config, type: number, value: 1}\n")
	write("b.yaml", "flags:\n  - {key: old, kind: config, type: number, value: 1}\n")
	url := startDevServer(t, dir)
	ready, err := http.Get(url + "/readyz") //nolint:noctx // of this test
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, ready.StatusCode)
	require.NoError(t, ready.Body.Close())
	mustRun(t, "flag", "set", "size", "--value", "7")
	mustRun(t, "flag", "create", "tried")

	message := func(key, value string) func() bool {
		return func() bool { return strings.Contains(runHoist(t, "eval", key).Stdout, value) }
	}
	write("a.yaml",
		"flags:\n  - {key: title, kind: config, type: string, value: two}\n  - {key: size, kind: config, type: number, value: 1}\n")
	require.Eventually(t, message("title", "two"), time.Minute, 20*time.Millisecond)
	require.True(t, message("size", "7")())

	write("a.yaml", "flags: [")
	require.NoError(t, os.Remove(filepath.Join(dir, "b.yaml")))
	write("a.yaml",
		"flags:\n  - {key: title, kind: config, type: string, value: three}\n  - {key: size, kind: config, type: number, value: 1}\n")
	require.Eventually(t, message("title", "three"), time.Minute, 20*time.Millisecond)
	require.Equal(t, "size\ntitle\ntried\n", mustRun(t, "flag", "list", "-o", "name"))
	require.True(t, message("size", "7")())
}

// writeAfterExportClient injects a manual write right after the environment has been exported.
type writeAfterExportClient struct {
	hoistv1connect.ManifestServiceClient
	write func()
}

func (w *writeAfterExportClient) Export(ctx context.Context, r *hoistv1.ExportRequest) (*hoistv1.ExportResponse, error) {
	out, err := w.ManifestServiceClient.Export(ctx, r)
	w.write()
	w.write = func() {}
	return out, err
}

// Only objects that came from the files are deleted, even during a concurrent manual write.
func TestDev_DeletesOnlyObjectsFromFiles(t *testing.T) {
	for name, byHand := range map[string][]string{
		"a flag that is made":   {"flag", "create", "tried"},
		"a value that is tried": {"flag", "set", "title", "--value", "tried"},
		"a segment":             {"segment", "set", "tried", "--include", "ann"},
	} {
		t.Run(name, func(t *testing.T) {
			url := startDevServer(t)
			n, err := remote.Dial(remote.Target{
				Addr: url, Token: hoisttest.Getenv(t, "HOIST_TOKEN"), Tenant: remote.DefaultTenant, Environment: remote.DefaultEnvironment,
			})
			require.NoError(t, err)
			path := writeTempFile(t, "flags.yaml",
				"flags:\n  - {key: title, kind: config, type: string, value: one}\n  - {key: old, kind: config, type: number, value: 1}\n")
			a, files := &command.App{Stdout: io.Discard, Stderr: io.Discard, Timeout: time.Minute}, &devFiles{path: path}
			require.NoError(t, files.reload(t.Context(), a, n))

			n.Manifest = &writeAfterExportClient{n.Manifest, func() { mustRun(t, byHand...) }}
			require.NoError(t, os.WriteFile(path, []byte("flags:\n  - {key: title, kind: config, type: string, value: one}\n"), 0o600))
			require.NoError(t, files.reload(t.Context(), a, n))
			left := mustRun(t, "export")
			require.Contains(t, left, "tried")
			require.NotContains(t, left, "old")
		})
	}
}

func TestDev_KeepsTokensAcrossRestarts(t *testing.T) {
	kept := filepath.Join(t.TempDir(), "tokens.yaml")
	var first string
	t.Run("first start", func(t *testing.T) {
		startDevServer(t, "--token-file", kept)
		first = hoisttest.Getenv(t, "HOIST_TOKEN")
	})
	t.Run("another, with nothing of the first", func(t *testing.T) {
		startDevServer(t, "--token-file", kept)
		require.Equal(t, first, hoisttest.Getenv(t, "HOIST_TOKEN"))
		mustRun(t, "flag", "create", "works")
	})
	data := t.TempDir()
	for _, name := range []string{"one that keeps its state", "and again"} {
		t.Run(name, func(t *testing.T) {
			startDevServer(t, "--token-file", kept, "--data-dir", data)
			require.Equal(t, first, hoisttest.Getenv(t, "HOIST_TOKEN"))
			mustRun(t, "flag", "list")
		})
	}
}

func TestDev_CountsEvents(t *testing.T) {
	url := startDevServer(t, "--insecure-no-auth")
	sendRequest(t, http.MethodPost, url+"/api/v1/events",
		`{"outcomes":[{"event":"purchase","units":{"targetingKey":"ann"},"at":"`+nowRFC3339()+`"}]}`)
	require.Regexp(t, `hoist_events_total\{result="\w+"\} 1\n`, sendRequest(t, http.MethodGet, url+"/metrics", ""))
}

func TestDev_RejectsFilesWithErrors(t *testing.T) {
	isolateConfig(t)
	got := mustFail(t, failure.ExitFailed, "error yaml.syntax", "dev", writeTempFile(t, "flags.yaml", "flags: ["), "--http", "127.0.0.1:0")
	require.Regexp(t, `hoist: 1 error in \S+\n  try: correct the lines named above\n$`, got.Stderr)
	require.Empty(t, got.Stdout)
}

func TestFindCLIOptions_OmitsOnlyTheDefaultAddress(t *testing.T) {
	isolateConfig(t)
	findOptions := func(listening string) cliOptions {
		return findCLIOptions(hoisttest.Variables(t), remote.Target{Addr: dialAddress(listening), Environment: remote.DefaultEnvironment})
	}
	require.Zero(t, findOptions(remote.DefaultAddr))
	require.Zero(t, findOptions("[::]:7700"))
	require.Equal(t, cliOptions{server: " --addr '[::1]:7700'"}, findOptions("[::1]:7700"))
	hoisttest.Setenv(t, "HOIST_ADDR", "127.0.0.1:7701")
	require.Equal(t, cliOptions{server: " --addr 127.0.0.1:7700"}, findOptions(remote.DefaultAddr))
	require.Equal(t, cliOptions{server: " --addr 127.0.0.1:7701"}, findOptions("127.0.0.1:7701"))
}

func TestQuoteShellWord(t *testing.T) {
	require.Equal(t, "bin/hoist", output.ShellWord("bin/hoist"))
	require.Equal(t, `'/my tools/it'\''s $HOME/hoist'`, output.ShellWord("/my tools/it's $HOME/hoist"))
}
