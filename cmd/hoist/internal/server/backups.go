package server

import (
	"log/slog"
	"os"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/cmd/hoist/internal/backup"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// newBackups returns one scheduler per configured destination.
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
	if len(stores) == 0 {
		return nil, nil
	}
	if every == 0 || s.BackupKeep < 1 {
		return nil, failure.New("--backup-every 24h --backup-keep 7, or no --backup-dir",
			"backup_dir and backup_s3 require a backup_every above 0 and a backup_keep of at least 1")
	}
	name := s.NodeName
	if name == "" {
		name, _ = os.Hostname() // the same default as in package cluster; on error the name is empty
	}
	return backup.NewSchedulers(backup.Config{Stores: stores, Every: every, Keep: s.BackupKeep, Server: name, Logger: logger}, registry)
}
