package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// startServerOnDataDir starts a server on dir until the test ends, and returns its log.
func startServerOnDataDir(t *testing.T, dir string, args ...string) *hoisttest.SyncBuffer {
	t.Helper()
	isolateConfig(t)
	_, log := hoisttest.StartServer(t,
		append([]string{"--insecure-no-auth", "--notification-allowlist", "127.0.0.1", "--data-dir", dir}, args...)...)
	return log
}

func TestSecretsKey_SingleServerCreatesAndKeepsIt(t *testing.T) {
	working, _, got := startWorkingAndBrokenWebhooks(t)
	dir := t.TempDir()
	path := filepath.Join(dir, "secrets.key")
	var key []byte
	t.Run("first start", func(t *testing.T) {
		log := startServerOnDataDir(t, dir)
		require.Regexp(t, `keep a copy.*secrets\.key`, log.String())
		mustRun(t, "notification", "create", "chat", "--format", "slack", "--url", working)
		mustRun(t, "notification", "test", "chat")
		require.NotEmpty(t, got.String())
		var err error
		key, err = os.ReadFile(path)
		require.NoError(t, err)
		backup := filepath.Join(t.TempDir(), "backup.bin")
		mustRun(t, "cluster", "backup", backup)

		// The backup alone does not give another server the key.
		other := t.TempDir()
		startServerOnDataDir(t, other)
		mustRun(t, "cluster", "restore", backup, "--yes")
		require.Equal(t, failure.ExitFailed, runHoist(t, "notification", "test", "chat").Code)
		require.NotContains(t, log.String(), strings.TrimSpace(string(key)))
	})
	t.Run("restart", func(t *testing.T) {
		require.NotContains(t, startServerOnDataDir(t, dir).String(), "keep a copy")
		mustRun(t, "health", "--current", "--wait", "--timeout", "30s")
		mustRun(t, "notification", "test", "chat")
	})
	t.Run("lost key with a stored target", func(t *testing.T) {
		require.NoError(t, os.Remove(path))
		require.Contains(t, startServerOnDataDir(t, dir).String(), "the secrets key is missing")
		require.NoFileExists(t, path)
		waitForOutput(t, `problem +key \w+ is not in`, "doctor")
	})
}

func TestSecretsKey_IsNotCreated(t *testing.T) {
	for name, args := range map[string][]string{
		"key configured":     {"--secrets-key-file", writeTempFile(t, "key", strings.Repeat("ab", 32))},
		"one of three":       {"--bootstrap-expect", "3"},
		"waiting for a join": {"--bootstrap-expect", "0"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			require.NotContains(t, startServerOnDataDir(t, dir, args...).String(), "secrets key")
			require.NoFileExists(t, filepath.Join(dir, "secrets.key"))
		})
	}
}

func TestSecretsKey_FailureDoesNotPreventTheStart(t *testing.T) {
	t.Run("unwritable", func(t *testing.T) {
		dir := t.TempDir()
		require.NoError(t, os.Mkdir(filepath.Join(dir, "secrets.key.tmp"), 0o700)) // blocks the write, also for root
		require.Contains(t, startServerOnDataDir(t, dir).String(), "no secrets key was created")
		mustRun(t, "flag", "create", "served")
		waitForOutput(t, `no server has a secrets key`, "doctor")
	})
	t.Run("invalid file is not replaced", func(t *testing.T) {
		dir := t.TempDir()
		require.NoError(t, hoisttest.WriteFileInDir(dir, "secrets.key", "short"))
		require.Contains(t, startServerOnDataDir(t, dir).String(), "the secrets key cannot be read")
		mustRun(t, "health", "--current", "--wait", "--timeout", "30s")
		kept, err := os.ReadFile(filepath.Join(dir, "secrets.key"))
		require.NoError(t, err)
		require.Equal(t, "short", string(kept))
	})
}

func TestSecretsKey_JoiningServerCreatesNone_Long(t *testing.T) {
	first, second := t.TempDir(), t.TempDir()
	startServerOnDataDir(t, first, "--node-name", "first")
	address := hoisttest.Getenv(t, "HOIST_ADDR")
	gossip := regexp.MustCompile(`"gossipAddr(?:ess)?": *"([^"]+)"`).FindStringSubmatch(mustRun(t, "cluster", "status", "-o", "json"))
	require.NotNil(t, gossip)
	startServerOnDataDir(t, second, "--node-name", "second", "--bootstrap-expect", "0", "--join", gossip[1],
		"--gossip-key-file", filepath.Join(first, "gossip.key")) // each server has its own configuration folder
	waitForOutput(t, `second: no secrets key.*\s+fix: copy the key file of first`, "doctor", "--addr", address)
	require.NoFileExists(t, filepath.Join(second, "secrets.key"))
}

func TestSecretsKey_ClusterMemberCreatesNoneAtRestart_Long(t *testing.T) {
	servers := startThreeServers(t)
	servers[0].Join = nil
	require.NoError(t, servers[0].Stop())
	require.NoError(t, servers[0].Start())
	waitForOutput(t, `no server has a secrets key`, "doctor")
	found, err := filepath.Glob(filepath.Join(filepath.Dir(servers[0].Dir), "*", "*", "secrets.key"))
	require.NoError(t, err)
	require.Empty(t, found)
}
