package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestClusterRestore_FollowerBackupThroughAnyServer_Long(t *testing.T) {
	children := startThreeServers(t)
	mustRun(t, "flag", "create", "kept", "--wait")
	leaver := strings.TrimSpace(mustRun(t, "token", "create", "--kind", "srv", "-e", "dev", "--name", "leaver", "--wait"))
	path := filepath.Join(t.TempDir(), "backup.bin")
	require.Contains(t, mustRun(t, "cluster", "backup", path, "--addr", children[2].HTTP), "sha256")
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Zero(t, info.Mode().Perm()&0o077, "it holds hashes of tokens")
	mustRun(t, "flag", "create", "lost", "--wait")

	mustRun(t, "token", "revoke", strings.Split(leaver, "_")[2], "--reason", "left")
	mustRun(t, "token", "create", "--kind", "srv", "-e", "dev", "--name", "newcomer", "--wait")

	later := filepath.Join(t.TempDir(), "later.bin")
	mustRun(t, "cluster", "backup", later)

	asked := mustFail(t, failure.ExitFailed, "nothing was changed", "cluster", "restore", path)
	require.Regexp(t, "(?s)stay revoked.*server token \"leaver\" of .*earlier state, and stop working.*server token \"newcomer\" of ",
		asked.Stderr)
	mustRun(t, "flag", "get", "lost")
	require.Contains(t, mustRun(t, "cluster", "restore", path, "--yes", "--addr", children[1].HTTP), "verified on node-")
	for _, c := range children {
		mustRun(t, "flag", "get", "kept", "--addr", c.HTTP)
		mustFail(t, failure.ExitNotFound, "lost", "flag", "get", "lost", "--addr", c.HTTP)
	}
	asked = mustFail(t, failure.ExitFailed, "nothing was changed", "cluster", "restore", later)
	require.Regexp(t, "(?s)valid again.*server token \"newcomer\" of ", asked.Stderr, "it is unknown now")
	mustRun(t, "flag", "create", "after", "--wait")
	require.Contains(t, mustRun(t, "doctor"), "3 servers: can lose 1 more server")

	data, err := os.ReadFile(path)
	require.NoError(t, err)
	data[len(data)-1] ^= 1
	require.NoError(t, os.WriteFile(path, data, 0o600))
	mustFail(t, failure.ExitFailed, "SHA-256", "cluster", "restore", path, "--yes")
}

// The restore removes the token that started it. It outlasts the periodic check for revoked tokens, because it waits for a server that is
// down.
func TestClusterRestore_IntoNewClusterReportsSuccess_Long(t *testing.T) {
	startDevServer(t, shopExampleDir)
	path := filepath.Join(t.TempDir(), "backup.bin")
	mustRun(t, "cluster", "backup", path)
	tokenOfBackup := hoisttest.Getenv(t, "HOIST_TOKEN")

	children := startThreeServers(t)
	mustRun(t, "cluster", "transfer", "node-1")
	require.NoError(t, children[2].Kill())
	got := mustFail(t, failure.ExitFailed, "the backup is restored, but not verified yet on",
		"cluster", "restore", path, "--yes", "--timeout", "6s")
	require.Contains(t, got.Stdout, "restored: epoch")
	require.Contains(t, got.Stderr, "only the tokens in the backup are valid")
	mustRun(t, "flag", "get", "gift-cards", "--token", tokenOfBackup)
}

func TestClusterRecover_FromOneOfThreeServers_Long(t *testing.T) {
	children := startThreeServers(t)
	mustRun(t, "flag", "create", "kept", "--wait")
	for _, c := range children {
		require.NoError(t, c.Kill())
	}
	survivor := children[1]
	data := filepath.Join(survivor.Dir, "data")
	require.Contains(t, mustRun(t, "doctor", "--data-dir", data), "every entry can be read")
	require.NoError(t, os.RemoveAll(filepath.Join(data, "applied.json"))) // as after a crash in the server's first second
	require.Regexp(t, "(?s)LAST TERM.*Wipe or fence the other servers", mustRun(t, "cluster", "recover", "--data-dir", data))
	mustFail(t, failure.ExitFailed, "nothing was changed", "cluster", "recover", "--data-dir", data, "--force-new-cluster")
	withKill := func(name string, options ...string) []string {
		return append([]string{"cluster", "recover", "--data-dir", data, "--kill", name}, options...)
	}
	mustFail(t, failure.ExitUsage, "expected ENV/KEY or TENANT/ENV/KEY", withKill("kept")...)
	preview := runHoist(t, withKill("default/dev/kept")...)
	require.Contains(t, preview.Stdout, "the recovery kills: dev/kept")
	require.Contains(t, preview.Stderr, "--force-new-cluster --kill dev/kept")
	require.Regexp(t, "is the only member of cluster .*\nkilled: dev/kept",
		mustRun(t, withKill("dev/kept", "--force-new-cluster", "--freeze", "--yes")...))
	survivor.Join = nil
	require.NoError(t, survivor.Start())
	mustRun(t, "health", "--addr", survivor.HTTP, "--current", "--wait", "--timeout", "20s")
	require.Contains(t, mustRun(t, "flag", "get", "kept", "--addr", survivor.HTTP), "killed")
	mustRun(t, "flag", "create", "after", "--addr", survivor.HTTP)
	require.Contains(t, mustRun(t, "cluster", "status", "--addr", survivor.HTTP), "only one server")
	require.Regexp(
		t,
		`(?s)cluster.freeze.*killed in a recovery.*cluster.recover .*writes after 20`,
		mustRun(t, "audit", "list", "--addr", survivor.HTTP),
	)
	require.Regexp(t, `(?s)are in the data directory.*restored or recovered at`, mustRun(t, "doctor", "--addr", survivor.HTTP))
}

func TestDoctor_SuggestsFixes_Long(t *testing.T) {
	children := startThreeServers(t)
	require.NoError(t, children[2].Kill())
	require.Eventually(t, func() bool {
		got := runHoist(t, "doctor", "-o", "json")
		var report struct {
			Findings []struct{ Severity, What, Fix string }
		}
		if json.Unmarshal([]byte(got.Stdout), &report) != nil {
			return false // the server did not respond in time on a busy machine
		}
		for _, f := range report.Findings {
			if f.Severity == "problem" && f.Fix != "" && got.Code == failure.ExitFailed {
				return true
			}
		}
		return false
	}, time.Minute, 100*time.Millisecond, "a dead member is a problem")
	data := filepath.Join(children[2].Dir, "data")
	require.NoError(t, os.Truncate(filepath.Join(data, "raft.db"), 3*int64(os.Getpagesize())))
	got := mustFail(t, failure.ExitFailed, "problems", "doctor", "--data-dir", data)
	require.Contains(t, got.Stdout, "raft.db is corrupt")
	require.Contains(t, got.Stdout, "fix: start the server")
	require.NotContains(t, mustFail(t, failure.ExitFailed, "not a data directory", "doctor", "--data-dir", t.TempDir()).Stderr, "stop")
	mustFail(t, failure.ExitFailed, "stop the server first", "doctor", "--data-dir", filepath.Join(children[0].Dir, "data"))
}

func TestDoctor_ExplainsServerWithoutData(t *testing.T) {
	isolateConfig(t)
	hoisttest.StartServer(t, "--bootstrap-expect", "3")
	got := mustFail(t, failure.ExitFailed, "problems", "doctor")
	require.Regexp(t, `problem +the server is not ready.*waiting for servers: found 1 of 3.*\n +fix: check its log and --join`, got.Stdout)
}
