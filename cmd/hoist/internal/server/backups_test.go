package server

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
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

func TestNewBackups_SchedulesEachDestination(t *testing.T) {
	all, err := newBackups(&settings{BackupDir: t.TempDir(), BackupS3: "https://127.0.0.1/bucket", BackupEvery: "1h", BackupKeep: 1},
		prometheus.NewRegistry(), nil)
	require.NoError(t, err)
	require.Len(t, all, 2)
	for i, setting := range []string{"backup_dir", "backup_s3"} {
		status := all[i].Status(time.Now())
		require.Equal(t, setting, status.GetSetting())
		require.Equal(t, time.Hour.Milliseconds(), status.GetIntervalMs())
	}
}

func TestNewBackups_DefaultsToTheDataDirectory(t *testing.T) {
	for name, c := range map[string]struct {
		settings     settings
		destinations []string
	}{
		"default":             {settings{DataDir: "data", BackupEvery: "24h", BackupKeep: 7}, []string{"data_dir"}},
		"another destination": {settings{DataDir: "data", BackupEvery: "24h", BackupKeep: 7, BackupDir: "other"}, []string{"backup_dir"}},
		"turned off":          {settings{DataDir: "data", BackupEvery: "0"}, nil},
		"no data directory":   {settings{BackupEvery: "24h", BackupKeep: 7}, nil},
	} {
		all, err := newBackups(&c.settings, prometheus.NewRegistry(), nil)
		require.NoError(t, err, name)
		var destinations []string
		for _, b := range all {
			destinations = append(destinations, b.Status(time.Now()).GetSetting())
		}
		require.Equal(t, c.destinations, destinations, name)
	}
}

func TestDoctor_OnlyAdvisesAnotherDiskForTheDefaultsOfOneServer(t *testing.T) {
	isolateConfig(t)
	startServer(t, "--insecure-no-auth", "--node-name", "one")
	mustRun(t, "health", "--current", "--wait")
	findings := mustRun(t, "doctor")
	require.Contains(t, findings, "the backups of one are in the data directory")
	warnings := regexp.MustCompile(`(?m)^warning.*`).FindAllString(findings, -1)
	require.Len(t, warnings, 2, "only more servers and a notification target are missing, which no default can supply: %s", findings)
	require.NotRegexp(t, "no scheduled backups|no quota|no memory limit|drain_time|archive_retention", findings)
	mustRun(t, "flag", "create", "audited")
	waitFor(t, "the server reports the size of its archives", func() bool {
		return strings.Contains(mustRun(t, "cluster", "status", "-o", "json"), `"archiveBytes"`)
	})
}
