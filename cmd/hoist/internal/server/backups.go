package server

import (
	"log/slog"
	"os"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/cmd/hoist/internal/backup"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// newBackups returns one scheduler per configured destination. Without one, backups go to the data directory.
func newBackups(s *settings, registry *prometheus.Registry, logger *slog.Logger) ([]*backup.Scheduler, error) {
	every, err := parseDuration("backup_every", s.BackupEvery)
	if err != nil {
		return nil, err
	}
	var stores []backup.Store
	if s.BackupDir != "" {
		stores = append(stores, backup.Folder(s.BackupDir, logger))
	}
	if s.BackupS3 != "" {
		b, err := openBucket("backup_s3", s.BackupS3)
		if err != nil {
			return nil, err
		}
		stores = append(stores, b)
	}
	switch {
	case len(stores) > 0 && every == 0:
		return nil, failure.New("--backup-every 24h, or neither --backup-dir nor --backup-s3",
			"backup_dir and backup_s3 require a backup_every above 0")
	case len(stores) == 0 && (every == 0 || s.DataDir == ""):
		return nil, nil
	case s.BackupKeep < 1:
		return nil, failure.New("--backup-keep 7, or --backup-every 0s for no backups",
			"invalid backup_keep %d: expected at least 1", s.BackupKeep)
	case len(stores) == 0:
		stores = append(stores, backup.DataFolder(s.DataDir, logger))
	}
	name := s.NodeName
	if name == "" {
		name, _ = os.Hostname() // the same default as in package cluster; on error the name is empty
	}
	return backup.NewSchedulers(backup.Config{Stores: stores, Every: every, Keep: s.BackupKeep, Server: name, Logger: logger}, registry)
}
