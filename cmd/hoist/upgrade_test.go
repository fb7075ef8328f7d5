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
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/system/freeport"
)

// previousRelease has the recorded data of fsm.OldestLiveVersion.
const previousRelease = "testdata/931dbec"

// activeVersion returns the state version of the server that the CLI addresses.
func activeVersion(t *testing.T) int {
	path := filepath.Join(t.TempDir(), "backup")
	mustRun(t, "cluster", "backup", path)
	return readBackupManifest(t, path).ClusterVersion
}

func skipWithoutNewStateVersion(t *testing.T) {
	if fsm.StateVersion == fsm.OldestLiveVersion {
		t.Skip("there is no downgrade window, because the previous release has the same state version")
	}
}

// A server that opens the data of the previous release keeps its cluster version until the upgrade is finalized or the downgrade window
// ends.
func TestUpgrade_DowngradeWindowEnds(t *testing.T) {
	skipWithoutNewStateVersion(t)
	dir := unpackReleasedDir(t, previousRelease, "bolt")
	t.Run("waits", func(t *testing.T) {
		hoisttest.StartServer(t, "--data-dir", dir, "--insecure-no-auth")
		mustRun(t, "health", "--current", "--wait")
		require.Contains(t, mustRun(t, "cluster", "status"), "you can downgrade to a release of cluster version")
		require.Equal(t, fsm.OldestLiveVersion, activeVersion(t))
	})
	t.Run("ends by itself, over a restart", func(t *testing.T) {
		hoisttest.StartServer(t, "--data-dir", dir, "--insecure-no-auth", "--downgrade-window", "1ms")
		hoisttest.WaitFor(t, "the new version is in force", func() bool { return activeVersion(t) == fsm.StateVersion })
		require.Contains(t, mustRun(t, "cluster", "status"), "complete: servers need a release that supports")
	})
	t.Run("ends on request", func(t *testing.T) {
		hoisttest.StartServer(t, "--data-dir", unpackReleasedDir(t, previousRelease, "bolt"), "--insecure-no-auth")
		mustRun(t, "health", "--current", "--wait")
		require.Contains(t, mustRun(t, "cluster", "finalize", "--yes"), "is active")
		require.Equal(t, fsm.StateVersion, activeVersion(t))
		require.True(t, strings.HasPrefix(mustRun(t, "cluster", "finalize", "--yes"), "cluster version"), "twice is once")
	})
}

// The end date of a target needs state version 8, and the first release has version 1.
func TestUpgrade_OldDataHasLiveVersionAtFirstWrite(t *testing.T) {
	const first = "testdata/17a7bf1"
	writeEndDate := func() { mustRun(t, "flag", "target", "gift-cards", "on", "ann", "--until", "2099-01-01T00:00:00Z") }
	hoisttest.StartServer(t, "--data-dir", unpackReleasedDir(t, first, "bolt"), "--insecure-no-auth")
	writeEndDate()
	require.Equal(t, fsm.OldestLiveVersion, activeVersion(t))

	mustRun(t, "cluster", "restore", first+"/bolt.backup", "--yes")
	writeEndDate()
	require.Equal(t, fsm.OldestLiveVersion, activeVersion(t))
}

// Servers may be replaced by new ones with empty disks instead of being upgraded in place.
func TestUpgrade_ReplacedServersCanDowngrade(t *testing.T) {
	skipWithoutNewStateVersion(t)
	dir := unpackReleasedDir(t, previousRelease, "bolt")
	gossip, err := freeport.Addresses(1)
	require.NoError(t, err)
	hoisttest.StartServer(t, "--data-dir", dir, "--insecure-no-auth", "--gossip", gossip[0])
	mustRun(t, "health", "--current", "--wait")
	fresh := t.TempDir()
	key, err := os.ReadFile(filepath.Join(dir, "gossip.key"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(fresh, "gossip.key"), key, 0o600))
	hoisttest.StartServer(t, "--data-dir", fresh, "--insecure-no-auth", "--join", gossip[0])
	hoisttest.WaitFor(t, "the new server knows that its cluster is of an older release", func() bool {
		var noted storage.Progress
		data, err := os.ReadFile(filepath.Join(fresh, "applied.json"))
		return err == nil && json.Unmarshal(data, &noted) == nil && noted.Upgraded > 0
	})
}
