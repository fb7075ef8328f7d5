package server

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// Follows the manual's procedure and tries the mistakes that it warns about. Package cluster tests rotation on three servers under load.
func TestKeyring_RotatesGossipKey(t *testing.T) {
	isolateConfig(t)
	old, fresh := writeTempFile(t, "old.key", strings.Repeat("0f", 32)+"\n"), writeTempFile(t, "new.key", strings.Repeat("a5", 32))
	startServer(t, "--insecure-no-auth", "--gossip-key-file", old, "--node-name", "one")
	mustRun(t, "health", "--current", "--wait")
	before := mustRun(t, "cluster", "keyring", "list")
	mustFail(t, failure.ExitFailed, "64 hex digits", "cluster", "keyring", "install", writeTempFile(t, "bad.key", "secret"))
	mustFail(t, failure.ExitConflict, "install it first", "cluster", "keyring", "use", fresh)
	mustRun(t, "cluster", "keyring", "install", fresh)
	mustRun(t, "cluster", "keyring", "use", fresh)
	now := strings.Fields(strings.Split(mustRun(t, "cluster", "keyring", "list"), "\n")[1])
	require.Len(t, now, 3, "the server, the new key, the old key")
	require.Contains(t, before, now[2])
	mustFail(t, failure.ExitConflict, "use another one first", "cluster", "keyring", "remove", now[1])
	mustRun(t, "cluster", "keyring", "remove", now[2])
	require.NotContains(t, mustRun(t, "cluster", "keyring", "list"), now[2])
}

func TestKeyring_UnavailableWithoutGossipKey(t *testing.T) {
	isolateConfig(t)
	startServer(t, "--insecure-no-auth", "--insecure")
	mustRun(t, "health", "--current", "--wait")
	mustFail(t, failure.ExitConflict, "gossip_key_file", "cluster", "keyring", "list")
}
