package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/internal/system/freeport"
)

// A server that opens the data of an older release keeps the old cluster version until the upgrade is finalized or the downgrade window
// ends.
func TestUpgrade_DowngradeWindowEnds(t *testing.T) {
	releases, err := filepath.Glob("testdata/*/edge.tgz")
	require.NoError(t, err)
	for _, script := range releases {
		released := filepath.Dir(script)
		t.Run(filepath.Base(released), func(t *testing.T) {
			old := readBackupManifest(t, filepath.Join(released, "bolt.backup")).ClusterVersion
			version := func() int {
				path := filepath.Join(t.TempDir(), "backup")
				mustRun(t, "cluster", "backup", path)
				return readBackupManifest(t, path).ClusterVersion
			}
			dir := unpackReleasedDir(t, released, "bolt")
			t.Run("waits", func(t *testing.T) {
				hoisttest.StartServer(t, "--data-dir", dir, "--insecure-no-auth")
				mustRun(t, "health", "--current", "--wait")
				require.Contains(t, mustRun(t, "cluster", "status"), "you can downgrade to a release of cluster version")
				require.Equal(t, old, version())
			})
			t.Run("ends by itself, over a restart", func(t *testing.T) {
				hoisttest.StartServer(t, "--data-dir", dir, "--insecure-no-auth", "--downgrade-window", "1ms")
				hoisttest.WaitFor(t, "the new version is in force", func() bool { return version() > old })
				require.Contains(t, mustRun(t, "cluster", "status"), "complete: servers need a release that supports")
			})
			t.Run("ends on request", func(t *testing.T) {
				hoisttest.StartServer(t, "--data-dir", unpackReleasedDir(t, released, "bolt"), "--insecure-no-auth")
				mustRun(t, "health", "--current", "--wait")
				require.Contains(t, mustRun(t, "cluster", "finalize"), "is active")
				require.Greater(t, version(), old)
				require.True(t, strings.HasPrefix(mustRun(t, "cluster", "finalize"), "cluster version"), "twice is once")
			})
		})
	}
}

// Servers may be replaced by new ones with empty disks instead of being upgraded in place.
func TestUpgrade_ReplacedServersCanDowngrade(t *testing.T) {
	dir := unpackReleasedDir(t, "testdata/17a7bf1", "bolt")
	gossip, err := freeport.Addresses(1)
	require.NoError(t, err)
	hoisttest.StartServer(t, "--data-dir", dir, "--insecure-no-auth", "--gossip", gossip[0])
	mustRun(t, "health", "--current", "--wait")
	fresh := t.TempDir()
	hoisttest.StartServer(t, "--data-dir", fresh, "--insecure-no-auth", "--join", gossip[0])
	hoisttest.WaitFor(t, "the new server knows that its cluster is of an older release", func() bool {
		var noted storage.Progress
		data, err := os.ReadFile(filepath.Join(fresh, "applied.json"))
		return err == nil && json.Unmarshal(data, &noted) == nil && noted.Upgraded > 0
	})
}
