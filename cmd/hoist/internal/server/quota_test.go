package server

import (
	"encoding/hex"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// randomKeys returns lines that compress as badly as UUIDs do.
func randomKeys(seed, count, length int) string {
	random := rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)})
	var keys []byte
	for key := make([]byte, length/2); count > 0; count-- {
		_, _ = random.Read(key)
		keys = append(hex.AppendEncode(keys, key), '\n')
	}
	return string(keys)
}

func runWithKeys(t *testing.T, keys string, args ...string) hoisttest.Result {
	t.Helper()
	return runHoist(t, append(args, "--keys-from", writeTempFile(t, "keys", keys), "--timeout", "2m")...)
}

func TestStateQuota_IsShownAndEnforcedByCommands(t *testing.T) {
	isolateConfig(t)
	backup := filepath.Join(t.TempDir(), "large.backup")
	start := func(quota string) {
		startServer(t, "--insecure-no-auth", "--node-name", "one", "--state-quota", quota)
		mustRun(t, "segment", "create", "customers")
	}
	start("unlimited")
	require.Zero(t, runWithKeys(t, randomKeys(0, 20_000, 36), "segment", "add", "customers").Code)
	require.Contains(t, runHoist(t, "doctor").Stdout, "and no quota")
	mustRun(t, "cluster", "backup", backup)
	mustRun(t, "cluster", "restore", backup, "--dry-run")

	start("1MiB")
	rejected := runWithKeys(t, randomKeys(0, 20_000, 36), "segment", "add", "customers")
	require.NotZero(t, rejected.Code)
	require.Contains(t, rejected.Stderr, "the quota of server one is 1.00 MiB")
	require.Contains(t, rejected.Stderr, "state_quota")
	require.Zero(t, runWithKeys(t, randomKeys(0, 100, 36), "segment", "add", "customers").Code)
	require.Contains(t, runHoist(t, "doctor").Stdout, "of its quota of 1.00 MiB")
	for _, option := range []string{"--dry-run", "--yes"} {
		restore := runHoist(t, "cluster", "restore", backup, option)
		require.NotZero(t, restore.Code)
		require.Contains(t, restore.Stderr, "the backup cannot be restored")
	}
}
