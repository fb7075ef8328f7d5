package server

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/transport/limit"
)

// Every scheduled backup can be restored, and the oldest are deleted.
func TestBackups_RunOnScheduleAndRotate(t *testing.T) {
	isolateConfig(t)
	dir := filepath.Join(t.TempDir(), "made", "by", "the server")
	startServer(t, "--insecure-no-auth", "--node-name", "a/b", "--backup-dir", dir, "--backup-every", "50ms", "--backup-keep", "2")
	mustRun(t, "health", "--current", "--wait")
	mustRun(t, "flag", "create", "kept", "--wait")
	var files []string
	waitFor(t, "the flag is in every backup", func() bool {
		files, _ = filepath.Glob(filepath.Join(dir, "*.backup"))
		for _, path := range files {
			data, err := os.ReadFile(path)
			if err != nil {
				return false // deleted in the meantime
			}
			_, state, err := cluster.ReadBackup(data)
			require.NoError(t, err)
			env, _ := state.Environment("default", "dev")
			if flags, _ := env.Len(); flags == 0 {
				return false
			}
		}
		return len(files) == 2
	})
	for _, args := range [][]string{{"--backup-keep", "0"}, {"--backup-every", "0s"}, {"--backup-every", "daily"}} {
		mustFail(t, failure.ExitFailed, "backup_", append([]string{"config", "check", "--backup-dir", dir}, args...)...)
	}
}

func TestBackups_FailureKeepsExistingBackups(t *testing.T) {
	running, err := Start(t.Context(), Config{HTTP: "127.0.0.1:0", NoAuth: true,
		Cluster: cluster.Config{BootstrapExpect: 1, NodeName: "one", Logger: slog.New(slog.DiscardHandler)}})
	require.NoError(t, err)
	defer func() { require.NoError(t, running.Close()) }()
	dir := t.TempDir()
	all, err := newBackups(&settings{BackupDir: dir, BackupEvery: "1h", BackupKeep: 1, NodeName: "one"},
		prometheus.NewRegistry(), slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	b := all[0]
	b.source = running.node.Backup
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	waitFor(t, "the first one is written", func() bool { _, _, err := b.write(t.Context(), at); return err == nil })
	ours := "hoist-one-" + running.node.Status().ClusterID[:8] + "-"
	foreign := []string{filepath.Join(dir, "hoist-two-"+b.cluster[:8]+"-20260102T030405.000Z.backup"), // another server's
		filepath.Join(dir, "hoist-one-01234567-20260102T030405.000Z.backup")} // another cluster's
	for _, path := range foreign {
		require.NoError(t, os.WriteFile(path, nil, 0o600))
	}

	b.source = func() (cluster.Manifest, []byte, error) {
		return cluster.Manifest{ClusterID: b.cluster}, []byte("no backup"), nil
	}
	_, _, err = b.write(t.Context(), at.Add(time.Hour))
	require.ErrorContains(t, err, "invalid backup file")
	b.source = func() (cluster.Manifest, []byte, error) { return cluster.Manifest{}, nil, errors.New("not ready") }
	_, _, err = b.write(t.Context(), at.Add(time.Hour))
	require.ErrorContains(t, err, "not ready")
	left, err := b.list(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{ours + "20260102T030405.000Z.backup"}, left)

	b.source = running.node.Backup
	_, _, err = b.write(t.Context(), at.Add(2*time.Hour)) // reuses the name of the first failed attempt
	require.NoError(t, err)
	left, err = b.list(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{ours + "20260102T040405.000Z.backup"}, left)
	for _, path := range foreign {
		require.FileExists(t, path)
	}
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, entries, 3, "nothing half-written stays")

	// A file that cannot be removed, or that has a future timestamp, does not displace a good backup.
	stuck := filepath.Join(dir, ours+"20260101T030405.000Z.backup")
	require.NoError(t, os.MkdirAll(filepath.Join(stuck, "in the way"), 0o700))
	ahead := filepath.Join(dir, ours+"20990101T030405.000Z.backup")
	require.NoError(t, os.WriteFile(ahead, nil, 0o600))
	name, _, err := b.write(t.Context(), at.Add(3*time.Hour))
	require.NoError(t, err)
	path := filepath.Join(dir, name)
	require.FileExists(t, path)
	require.NoFileExists(t, ahead)

	unfinished := path + ".tmp"
	require.NoError(t, os.WriteFile(unfinished, nil, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "notes.tmp"), nil, 0o600))
	_, _, err = b.write(t.Context(), at.Add(4*time.Hour))
	require.NoError(t, err)
	require.NoFileExists(t, unfinished)
	require.FileExists(t, filepath.Join(dir, "notes.tmp"))
}

// A backup that made the previous process run out of memory leaves no trace, and must not cause a crash loop.
func TestBackups_DelayFirstRunAfterStartup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for every, first := range map[string]time.Duration{"24h": 10 * time.Minute, "1m": time.Minute} {
			all, err := newBackups(&settings{BackupDir: t.TempDir(), BackupEvery: every, BackupKeep: 1, NodeName: "one"},
				prometheus.NewRegistry(), slog.New(slog.DiscardHandler))
			require.NoError(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			started := time.Now()
			all[0].source = func() (cluster.Manifest, []byte, error) {
				cancel()
				return cluster.Manifest{}, nil, errors.New("enough")
			}
			all[0].run(ctx)
			require.Equal(t, first, time.Since(started), every)
		}
	})
}

func TestBackups_RunOneAtATime(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "a")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "b")
	synctest.Test(t, func(t *testing.T) {
		all, err := newBackups(&settings{
			BackupDir: t.TempDir(), BackupS3: "https://s3.example.com/bucket", BackupEvery: "1h", BackupKeep: 1, NodeName: "one",
		},
			prometheus.NewRegistry(), slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		require.Len(t, all, 2)
		var now, most atomic.Int32
		var done sync.WaitGroup
		for _, b := range all {
			b.source = func() (cluster.Manifest, []byte, error) { // fails, so nothing is uploaded
				most.Store(max(most.Load(), now.Add(1)))
				time.Sleep(time.Minute) // virtual time; lets the other backup start if it can
				now.Add(-1)
				return cluster.Manifest{}, nil, errors.New("enough")
			}
			done.Go(func() { _, _, _ = b.write(t.Context(), time.Now()) })
		}
		done.Wait()
		require.EqualValues(t, 1, most.Load())
	})
}

func TestBackups_ContinueAfterFutureTimestamp(t *testing.T) {
	all, err := newBackups(&settings{BackupDir: t.TempDir(), BackupEvery: "24h", BackupKeep: 5, NodeName: "one"},
		prometheus.NewRegistry(), slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	b := all[0]
	b.cluster = "01234567-89ab"
	require.NoError(t, os.WriteFile(filepath.Join(b.to.String(), "hoist-one-01234567-20990101T030405.000Z.backup"), nil, 0o600))
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		started := time.Now()
		b.source = func() (cluster.Manifest, []byte, error) {
			cancel()
			return cluster.Manifest{}, nil, errors.New("enough")
		}
		b.run(ctx)
		require.Equal(t, 24*time.Hour, time.Since(started))
	})
}

func TestOpenBucket_ValidatesAddress(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "a")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "b")
	addresses := map[string]bool{
		"https://s3.example.com/bucket": true, "https://s3.example.com/bucket/a/b/": true, "https://s3.example.com/": false,
		"https://s3.example.com/b": false, "https://s3.example.com/my bucket": false,
		"s3://bucket/a": false, "s3.example.com/bucket": false, "https://a:b@s3.example.com/bucket": false,
		"https://s3.example.com/bucket?x=1": false,
	}
	for address, ok := range addresses {
		_, err := openBucket("backup_s3", address)
		require.Equal(t, ok, err == nil, address)
	}
}

func TestBackups_SkipTestRestoreWhenMemoryIsLow(t *testing.T) {
	var log strings.Builder
	all, err := newBackups(&settings{BackupDir: t.TempDir(), BackupEvery: "1h", BackupKeep: 1, NodeName: "one"},
		prometheus.NewRegistry(), slog.New(slog.NewTextHandler(&log, nil)))
	require.NoError(t, err)
	b, state := all[0], make([]byte, 2*limit.SmallRequest)
	defer runtime.KeepAlive(state)
	b.source = func() (cluster.Manifest, []byte, error) {
		return cluster.Manifest{}, []byte("fails if it is loaded"), nil
	}
	under := func(bytes int64) error {
		before := debug.SetMemoryLimit(bytes)
		b.memory = limit.NewMemory()
		debug.SetMemoryLimit(before)
		_, _, err := b.write(t.Context(), time.Now())
		return err
	}
	require.ErrorContains(t, under(1<<40), "invalid backup file")
	require.NoError(t, under(3*limit.SmallRequest))
	require.Contains(t, log.String(), "not enough memory to test a restore")
}
