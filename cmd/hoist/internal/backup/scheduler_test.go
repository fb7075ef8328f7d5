package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/clustertest"
)

// newFolderSchedulers returns a scheduler of the server "one" for each directory.
func newFolderSchedulers(t *testing.T, c Config, dirs ...string) []*Scheduler {
	t.Helper()
	c.Server, c.Logger = "one", cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	for _, dir := range dirs {
		c.Stores = append(c.Stores, Folder(dir, c.Logger))
	}
	all, err := NewSchedulers(c, prometheus.NewRegistry())
	require.NoError(t, err)
	for _, s := range all {
		s.self.serverID = "aa"
	}
	return all
}

// sourceFunc is a Source whose backups are in memory.
type sourceFunc func() (cluster.Manifest, []byte, error)

func (f sourceFunc) WithBackup(use func(cluster.Manifest, *io.SectionReader) error) error {
	m, file, err := f()
	if err != nil {
		return err
	}
	return use(m, io.NewSectionReader(bytes.NewReader(file), 0, int64(len(file))))
}

func (sourceFunc) VerifyBackup(file *io.SectionReader) error {
	data, err := io.ReadAll(io.NewSectionReader(file, 0, file.Size()))
	if err == nil {
		_, _, err = cluster.ReadBackup(data)
	}
	return err
}

// createBackup returns a backup of a new simulated cluster.
func createBackup(t *testing.T) (manifest cluster.Manifest, file []byte) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Nodes: 1})
		c.WaitQuiet()
		var err error
		manifest, file, err = c.WaitLeader().Node().Backup()
		require.NoError(t, err)
	})
	return manifest, file
}

func TestScheduler_FailureKeepsExistingBackups(t *testing.T) {
	manifest, file := createBackup(t)
	healthySource := sourceFunc(func() (cluster.Manifest, []byte, error) { return manifest, file, nil })
	dir := t.TempDir()
	all := newFolderSchedulers(t, Config{Every: time.Hour, Keep: 1}, dir)
	b := all[0]
	b.source = healthySource
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	_, _, err := b.write(t.Context(), at)
	require.NoError(t, err)
	ours := "hoist-one-" + manifest.ClusterID[:8] + "_aa-"
	foreign := []string{
		filepath.Join(dir, "hoist-one-"+b.self.clusterID+"_bb-20260102T030405.000Z.backup"), // another server's, with the same name
		filepath.Join(dir, "hoist-two-"+b.self.clusterID+"-20260102T030405.000Z.backup"),    // another server's, from an earlier release
		filepath.Join(dir, "hoist-one-01234567_aa-20260102T030405.000Z.backup"),             // another cluster's
	}
	for _, path := range foreign {
		require.NoError(t, os.WriteFile(path, nil, 0o600))
	}

	b.source = sourceFunc(func() (cluster.Manifest, []byte, error) {
		return cluster.Manifest{ClusterID: manifest.ClusterID}, []byte("no backup"), nil
	})
	_, _, err = b.write(t.Context(), at.Add(time.Hour))
	require.ErrorContains(t, err, "invalid backup file")
	b.source = sourceFunc(func() (cluster.Manifest, []byte, error) { return cluster.Manifest{}, nil, errors.New("not ready") })
	_, _, err = b.write(t.Context(), at.Add(time.Hour))
	require.ErrorContains(t, err, "not ready")
	left, err := b.list(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{ours + "20260102T030405.000Z.backup"}, left)

	b.source = healthySource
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
	require.Len(t, entries, 4, "nothing half-written stays")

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
func TestScheduler_RotatesItsBackupsUnderEveryName(t *testing.T) {
	manifest, file := createBackup(t)
	dir := t.TempDir()
	b := newFolderSchedulers(t, Config{Every: time.Hour, Keep: 2}, dir)[0]
	b.source = sourceFunc(func() (cluster.Manifest, []byte, error) { return manifest, file, nil })
	withoutID := "hoist-z-" + manifest.ClusterID[:8] + "-20260101T000000.000Z.backup"
	require.NoError(t, os.WriteFile(filepath.Join(dir, withoutID), nil, 0o600))
	var written []string
	for day, name := range []string{"z", "z", "y-1", "x"} {
		b.self.name = name
		file, _, err := b.write(t.Context(), time.Date(2026, 1, 2+day, 0, 0, 0, 0, time.UTC))
		require.NoError(t, err)
		written = append(written, file)
	}
	left, err := b.to.Names(t.Context())
	require.NoError(t, err)
	require.ElementsMatch(t, written[2:], left)
}

func TestScheduler_DelaysFirstRunAfterStartup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for every, first := range map[time.Duration]time.Duration{24 * time.Hour: 10 * time.Minute, time.Minute: time.Minute} {
			all := newFolderSchedulers(t, Config{Every: every, Keep: 1}, t.TempDir())
			ctx, cancel := context.WithCancel(t.Context())
			started := time.Now()
			all[0].source = sourceFunc(func() (cluster.Manifest, []byte, error) {
				cancel()
				return cluster.Manifest{}, nil, errors.New("enough")
			})
			all[0].run(ctx)
			require.Equal(t, first, time.Since(started), every)
		}
	})
}

func TestSchedulers_RunOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := newFolderSchedulers(t, Config{Every: time.Hour, Keep: 1}, t.TempDir(), t.TempDir())
		require.Len(t, all, 2)
		var now, most atomic.Int32
		var done sync.WaitGroup
		for _, b := range all {
			b.source = sourceFunc(func() (cluster.Manifest, []byte, error) { // fails, so nothing is written
				most.Store(max(most.Load(), now.Add(1)))
				time.Sleep(time.Minute) // virtual time; lets the other backup start if it can
				now.Add(-1)
				return cluster.Manifest{}, nil, errors.New("enough")
			})
			done.Go(func() { _, _, _ = b.write(t.Context(), time.Now()) })
		}
		done.Wait()
		require.EqualValues(t, 1, most.Load())
	})
}

func TestScheduler_ContinuesAfterFutureTimestamp(t *testing.T) {
	all := newFolderSchedulers(t, Config{Every: 24 * time.Hour, Keep: 5}, t.TempDir())
	b := all[0]
	b.self.clusterID = "01234567"
	require.NoError(t, os.WriteFile(filepath.Join(b.to.String(), "hoist-one-01234567-20990101T030405.000Z.backup"), nil, 0o600))
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		started := time.Now()
		b.source = sourceFunc(func() (cluster.Manifest, []byte, error) {
			cancel()
			return cluster.Manifest{}, nil, errors.New("enough")
		})
		b.run(ctx)
		require.Equal(t, 24*time.Hour, time.Since(started))
	})
}

// truncatingStore returns less than it was given.
type truncatingStore struct{ Store }

func (s truncatingStore) Put(ctx context.Context, name string, file *io.SectionReader, verify func(io.Reader) error) error {
	return s.Store.Put(ctx, name, file, func(back io.Reader) error { return verify(io.LimitReader(back, file.Size()-1)) })
}

func TestScheduler_RejectsWhatTheStoreHasChanged(t *testing.T) {
	manifest, file := createBackup(t)
	b := newFolderSchedulers(t, Config{Every: time.Hour, Keep: 1}, t.TempDir())[0]
	b.to, b.source = truncatingStore{b.to}, sourceFunc(func() (cluster.Manifest, []byte, error) { return manifest, file, nil })
	_, _, err := b.write(t.Context(), time.Now())
	require.ErrorContains(t, err, "differs from the data that was written")
	left, err := b.list(t.Context())
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestScheduler_StatusFollowsFailuresAndSuccesses(t *testing.T) {
	manifest, file := createBackup(t)
	synctest.Test(t, func(t *testing.T) {
		all := newFolderSchedulers(t, Config{Every: 24 * time.Hour, Keep: 1}, t.TempDir())
		b, attempts := all[0], 0
		b.source = sourceFunc(func() (cluster.Manifest, []byte, error) {
			if attempts++; attempts == 1 {
				return manifest, nil, errors.New("no space\nleft")
			}
			return manifest, file, nil
		})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go b.run(ctx)
		time.Sleep(retryDelay + time.Minute)
		require.Equal(t, "no space left", b.Status(time.Now()).GetError())
		require.Nil(t, b.Status(time.Now()).NewestAgeMs)
		time.Sleep(retryDelay)
		require.Empty(t, b.Status(time.Now()).GetError())
		require.Equal(t, time.Minute.Milliseconds(), b.Status(time.Now()).GetNewestAgeMs())
	})
}
