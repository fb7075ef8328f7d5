//go:build unix

package cli

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
)

func TestNotification_KeysInACluster_Long(t *testing.T) {
	oldKey, newKey := strings.Repeat("ab", 32)+"\n", strings.Repeat("cd", 32)+"\n"
	working, _, got := startWorkingAndBrokenWebhooks(t)
	keyFile := func(c *processes.Server) string { return filepath.Join(c.Dir, "secrets.key") }
	servers := startThreeServers(t, func(c *processes.Server) {
		require.NoError(t, os.WriteFile(keyFile(c), []byte(oldKey), 0o600))
		c.Variables = []string{
			"HOIST_SERVER__SECRETS_KEY_FILE=" + keyFile(c), "HOIST_SERVER__NOTIFICATION_ALLOWLIST=127.0.0.1",
			"HOIST_SERVER__DISK_BALLAST=0",
		}
	})
	setKeys := func(keys string, servers ...*processes.Server) {
		for _, c := range servers {
			reloads := func() int {
				log, err := os.ReadFile(filepath.Join(c.Dir, "log"))
				require.NoError(t, err)
				return bytes.Count(log, []byte(`"changed":["secrets_key_file"]`))
			}
			before := reloads()
			require.NoError(t, os.WriteFile(keyFile(c), []byte(keys), 0o600))
			require.NoError(t, c.Process().Signal(syscall.SIGHUP))
			hoisttest.WaitFor(t, "the keys are reloaded", func() bool { return reloads() > before })
		}
	}
	create := func(key string, more ...string) []string {
		return append([]string{
			"notification", "create", key, "--format", "json", "--url", working, "--secret-file", writeTempFile(t, "secret", secretMarker),
		}, more...)
	}
	mustRun(t, create("chat", "--events", "flag.*")...)
	for i := range 21 { // more than one batch of a re-encryption
		mustRun(t, create(fmt.Sprint("quiet", i), "--events", "tenant.deleted")...)
	}

	// One server with another key is visible from every server.
	setKeys(newKey, servers[1])
	waitForOutput(t, `status +undecryptable: key \w+ is not in the secrets_key_file of node-2`, "notification", "get", "chat")
	waitForOutput(t, `problem +key \w+ is not in the secrets_key_file of node-2: while it leads, nothing is delivered to 22 `, "doctor")
	waitForOutput(t, `secrets_key_file of node-2; an operator must give every server the same file`, create("more", "--dry-run")...)

	// A leader without the key delays notifications, and loses none.
	setKeys(newKey, servers[0], servers[2])
	mustRun(t, "cluster", "transfer", "node-2")
	mustRun(t, "flag", "create", "delayed")
	waitForOutput(t, `retrying.*the leader cannot decrypt`, "notification", "get", "chat")
	require.Empty(t, got.String())
	setKeys(oldKey, servers[0], servers[2])
	mustRun(t, "cluster", "transfer", "node-1")
	setKeys(oldKey, servers[1])
	for _, c := range servers {
		waitForOutput(t, `flag/delayed +dev +delivered +200`, "notification", "get", "chat", "--addr", c.HTTP)
	}

	// Rotation.
	revision := jsonField(t, mustRun(t, "notification", "get", "chat", "-o", "json"), "target", "urlRevision")
	setKeys(newKey+oldKey, servers...)
	waitForOutput(t, `fix: hoist notification reencrypt`, "doctor")
	require.Contains(t, mustRun(t, "notification", "reencrypt"), "all notification targets are encrypted")
	setKeys(newKey, servers...)
	waitForOutput(t, `ok +every server has key`, "doctor")
	mustRun(t, "notification", "test", "quiet9", "--addr", servers[2].HTTP)
	require.Equal(t, revision, jsonField(t, mustRun(t, "notification", "get", "chat", "-o", "json"), "target", "urlRevision"))

	// Neither the servers' logs and data nor a backup reveal a URL or a secret.
	backup := filepath.Join(servers[0].Dir, "backup.bin")
	mustRun(t, "cluster", "snapshot")
	mustRun(t, "cluster", "backup", backup)
	require.NoError(t, processes.StopAll(servers))
	keysInClear := 0
	require.NoError(t, filepath.WalkDir(filepath.Dir(servers[0].Dir), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		data, err := os.ReadFile(path)
		require.False(t, bytes.Contains(data, []byte(secretMarker)), path)
		keysInClear += bytes.Count(data, []byte(`"key":"quiet9"`))
		return err
	}))
	require.Positive(t, keysInClear, "the search covers the stored commands")

	// A new cluster needs only the backup and the key.
	for key, outcome := range map[string]int{newKey: 0, oldKey: failure.ExitFailed} {
		address, _ := hoisttest.StartServer(t, "--insecure-no-auth", "--secrets-key-file", writeTempFile(t, "key", key),
			"--notification-allowlist", "127.0.0.1")
		hoisttest.Setenv(t, "HOIST_ADDR", address)
		mustRun(t, "health", "--current", "--wait", "--timeout", "30s")
		mustRun(t, "cluster", "restore", backup, "--yes")
		require.Equal(t, outcome, runHoist(t, "notification", "test", "chat").Code)
		if outcome != 0 {
			mustFail(t, failure.ExitFailed, "default/chat", "notification", "reencrypt")
			mustRun(t, "notification", "update", "chat", "--url", working, "--secret-file", writeTempFile(t, "secret", secretMarker))
		}
		mustRun(t, "flag", "create", "restored")
		waitForOutput(t, `flag/restored +dev +delivered`, "notification", "get", "chat")
	}
}
