package server

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
)

func TestBackupStatus_FollowsFailuresAndSuccesses(t *testing.T) {
	instance, err := Start(t.Context(), Config{HTTP: "127.0.0.1:0", NoAuth: true, Cluster: cluster.Config{BootstrapExpect: 1}})
	require.NoError(t, err)
	require.Eventually(t, func() bool { return instance.node.Status().Epoch != "" }, time.Minute, time.Millisecond)
	manifest, file, err := instance.node.Backup()
	require.NoError(t, errors.Join(err, instance.Close()))
	synctest.Test(t, func(t *testing.T) {
		all, err := newBackups(&settings{BackupDir: t.TempDir(), BackupEvery: "24h", BackupKeep: 1, NodeName: "one"},
			prometheus.NewRegistry(), slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		b, attempts := all[0], 0
		b.source = func() (cluster.Manifest, []byte, error) {
			if attempts++; attempts == 1 {
				return manifest, nil, errors.New("no space\nleft")
			}
			return manifest, file, nil
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go b.run(ctx)
		time.Sleep(backupRetry + time.Minute)
		require.Equal(t, "no space left", b.status(time.Now()).GetError())
		require.Nil(t, b.status(time.Now()).NewestAgeMs)
		time.Sleep(backupRetry)
		require.Empty(t, b.status(time.Now()).GetError())
		require.Equal(t, time.Minute.Milliseconds(), b.status(time.Now()).GetNewestAgeMs())
	})
}
