package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/client"
)

// unpackReleasedDir returns a copy of a directory that a release wrote.
func unpackReleasedDir(t *testing.T, released, name string) string {
	t.Helper()
	file, err := os.Open(filepath.Join(released, name+".tgz"))
	require.NoError(t, err)
	defer func() { require.NoError(t, file.Close()) }()
	plain, err := gzip.NewReader(file)
	require.NoError(t, err)
	into := t.TempDir()
	for archive := tar.NewReader(plain); ; {
		head, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return filepath.Join(into, name)
		}
		require.NoError(t, err)
		path := filepath.Join(into, head.Name)
		if head.Typeflag == tar.TypeDir {
			require.NoError(t, os.MkdirAll(path, 0o700))
			continue
		}
		data, err := io.ReadAll(archive)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, data, 0o600))
	}
}

// readBackupManifest returns the manifest of a backup.
func readBackupManifest(t *testing.T, path string) (m cluster.Manifest) {
	t.Helper()
	file, err := os.Open(path)
	require.NoError(t, err)
	defer func() { require.NoError(t, file.Close()) }()
	require.NoError(t, json.NewDecoder(file).Decode(&m))
	return m
}

// backupFingerprint returns the definition of the schedule of the flag "banner", and the hash of the rest of the backup. It excludes that
// schedule's progress, because the schedule is due every weekday and a starting server catches up with it.
func backupFingerprint(t *testing.T, path string) [2]string {
	t.Helper()
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	_, state, err := cluster.ReadBackup(data)
	require.NoError(t, err)
	scope := model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}
	env, _ := state.Environment(scope.Tenant, scope.Environment)
	require.Len(t, env.Overrides("banner"), 1)
	schedule := env.Overrides("banner")[0].Schedule

	var saved bytes.Buffer
	require.NoError(t, state.Save(&saved))
	store := fsm.NewStore()
	require.NoError(t, store.Load(&saved))
	drop, err := fsm.EncodeCommand(fsm.DropSchedule{Scope: scope, Flag: "banner", ID: schedule.ID})
	require.NoError(t, err)
	proposal := fsm.Proposal{RequestID: "drop", Actor: model.Actor{Kind: model.ActorAnonymous}, Command: drop}
	require.NoError(t, store.Apply([]fsm.Entry{{Index: state.Index() + 1, Data: proposal.Encode()}})[0].Err)
	return [2]string{string(schedule.Record()), store.State().DomainHash()}
}

// servedRecords lists the records that an environment serves.
func servedRecords(t *testing.T, s *evaluator.Snapshot) (records []string) {
	t.Helper()
	for _, f := range s.Flags() {
		records = append(records, string(f.Record()))
	}
	for _, g := range s.Segments() {
		records = append(records, string(g.Record()))
	}
	require.Len(t, records, 13, "12 flags and a segment")
	return records
}

// Each folder of testdata holds the on-disk data of one release, written by record.sh with that release.
func TestStoredData_EveryReleaseOpensCompletely_Long(t *testing.T) {
	files, err := filepath.Glob("testdata/*/edge.tgz")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(filepath.Base(filepath.Dir(file)), func(t *testing.T) { testOpeningReleasedData(t, filepath.Dir(file)) })
	}
}

func testOpeningReleasedData(t *testing.T, released string) {
	var state *fsm.State
	for _, store := range []string{"bolt", "wal"} {
		t.Run("data directory "+store, func(t *testing.T) {
			backup := filepath.Join(released, store+".backup")
			i, err := cluster.Inspect(unpackReleasedDir(t, released, store))
			require.NoError(t, err)
			for _, f := range i.Findings {
				require.NotEqual(t, cluster.SeverityProblem, f.Severity, f.What)
			}
			require.Empty(t, i.Tail)
			require.Equal(t, readBackupManifest(t, backup).DomainHash, i.State.DomainHash())
			state = i.State

			startDevServer(t, "--data-dir", unpackReleasedDir(t, released, store), "--insecure-no-auth")
			again := filepath.Join(t.TempDir(), "again")
			mustRun(t, "cluster", "backup", again)
			require.Equal(t, backupFingerprint(t, backup), backupFingerprint(t, again), "a server serves all of it")
			mustRun(t, "flag", "create", "after-the-upgrade")
			mustRun(t, "audit", "verify")
			mustRun(t, "cluster", "restore", backup, "--yes", "--keep-mitigations=false")
			mustRun(t, "cluster", "backup", again)
			require.Equal(t, backupFingerprint(t, backup), backupFingerprint(t, again), "as does one that took the backup")
		})
	}
	dev, ok := state.Environment(fsm.DefaultTenant, "dev")
	require.True(t, ok)
	want := servedRecords(t, dev.Snapshot())
	nobody := httptest.NewServer(http.NotFoundHandler())
	defer nobody.Close()

	for name, file := range map[string]string{
		"file of an edge":    filepath.Join(unpackReleasedDir(t, released, "edge"), "default.dev.flags"),
		"file of the Go SDK": filepath.Join(released, "sdk.flags"),
	} {
		t.Run(name, func(t *testing.T) {
			data, err := os.ReadFile(file)
			require.NoError(t, err)
			path := filepath.Join(t.TempDir(), "flags")
			require.NoError(t, os.WriteFile(path, data, 0o600))
			config := client.Config{Addr: nobody.URL, Environment: "dev", CacheFile: path}
			if name == "file of an edge" {
				config.Tenant = fsm.DefaultTenant
			}
			flags, err := client.Open(context.Background(), config)
			require.NoError(t, err)
			require.Equal(t, want, servedRecords(t, flags.Snapshot()))
			require.NoError(t, flags.Close())
		})
	}
	t.Run("export of the audit log", func(t *testing.T) {
		isolateConfig(t)
		mustRun(t, "audit", "verify", "--file", filepath.Join(released, "audit.jsonl"))
	})
	t.Run("directory of an edge", func(t *testing.T) {
		isolateConfig(t)
		edge, log, _ := startEdge(t, "--upstream", nobody.URL, "--data-dir", unpackReleasedDir(t, released, "edge"))
		mustRun(t, "health", "--addr", edge) // the edge has loaded flags and tokens
		require.NotRegexp(t, "cannot (be )?read|requires a newer release", log.String())
	})
}

func TestStoredData_FinalizingTheUpgradeMovesNoUser(t *testing.T) {
	requireUpgradeMovesNoUser(t, "testdata/percentages", "scheduled", "rolling", "levels")
}

func TestStoredData_PlannedStepsRunAsBeforeTheUpgrade(t *testing.T) {
	keys := []string{"raised", "overtaken", "lowered", "requested"}
	requireUpgradeMovesNoUser(t, "testdata/planned", keys...)
	want, err := os.ReadFile("testdata/planned/forecast.txt")
	require.NoError(t, err)
	var forecast []byte
	for _, key := range keys {
		for user := range 20 {
			out := mustRun(t, "eval", key, "--user", fmt.Sprint("user-", user+1), "--at", "2035-01-02T00:00:00Z", "-o", "json")
			forecast = append(forecast, map[bool]byte{false: '0', true: '1'}[regexp.MustCompile(`"value": *true`).MatchString(out)])
		}
	}
	require.Equal(t, string(want), string(forecast))
}

// requireUpgradeMovesNoUser starts a server on the recorded data of a state version, and finalizes the upgrade.
func requireUpgradeMovesNoUser(t *testing.T, dir string, keys ...string) {
	want, err := os.ReadFile(dir + "/served.txt")
	require.NoError(t, err)
	url, _ := hoisttest.StartServer(t, "--data-dir", unpackReleasedDir(t, dir, "data"), "--insecure-no-auth")
	mustRun(t, "health", "--current", "--wait")
	requireSameUsers := func(version int) {
		require.Equal(t, version, activeVersion(t))

		flags, err := client.Open(t.Context(), client.Config{Addr: url, Environment: "dev"})
		require.NoError(t, err)
		var served []byte
		for _, key := range keys {
			for user := range 1000 {
				variant := flags.Snapshot().Evaluate(key, evaluator.NewContext(fmt.Sprint("user-", user))).Variant
				served = append(served, map[string]byte{"off": '0', "on": '1'}[variant])
			}
			served = append(served, '\n')
		}
		require.NoError(t, flags.Close())
		require.Equal(t, string(want), string(served))
	}
	requireSameUsers(fsm.OldestLiveVersion)
	mustRun(t, "cluster", "finalize", "--yes")
	requireSameUsers(fsm.StateVersion)
}
