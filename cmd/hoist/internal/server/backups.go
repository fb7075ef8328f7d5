package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/limit"
)

// backupScheduler periodically writes this server's state to one destination. Every server writes its own backups, so they do not depend on
// the leader or on any single server.
type backupScheduler struct {
	to        backupStore
	every     time.Duration
	keep      int           // number of this server's backups to retain
	semaphore chan struct{} // semaphore shared by all destinations: backups use memory, so only one runs at a time
	memory    *limit.Memory // set once the server runs; nil means no limit
	logger    *slog.Logger

	// File names start with both, because several servers and clusters with the same server names may share a destination.
	server, cluster string
	source          func() (cluster.Manifest, []byte, error) // Node.Backup; source and cluster are set once the node runs
	startedAt       time.Time                                // timestamp in the name of the backup being retried, or zero

	written  atomic.Int64 // Unix time of the last successful backup
	failures prometheus.Counter

	incomplete atomic.Bool            // the newest backup lacks archived events
	lastError  atomic.Pointer[string] // why the last backup or the first listing has failed; nil after a success
}

// backupStore is a destination for backups.
type backupStore interface {
	String() string
	setting() string // the name of the setting that configures it
	names(ctx context.Context) ([]string, error)
	// put stores a file and reads it back. If verify rejects the content, no file with that name remains.
	put(ctx context.Context, name string, file []byte, verify func(back []byte) error) error
	remove(ctx context.Context, name string) error
	// clean removes unfinished backups left by an earlier process.
	clean(backup func(name string) bool)
}

const (
	backupSuffix  = ".backup"
	backupTime    = "20060102T150405.000Z" // sorts chronologically
	backupRetry   = 10 * time.Minute       // delay after a failure or at startup
	backupTimeout = 10 * time.Minute       // time limit for one backup
)

// newBackups returns one scheduler per configured destination.
func newBackups(s *settings, registry *prometheus.Registry, logger *slog.Logger) (all []*backupScheduler, err error) {
	every, err := parseDuration("backup_every", s.BackupEvery)
	if err != nil {
		return nil, err
	}
	var stores []backupStore
	if s.BackupDir != "" {
		stores = append(stores, folder{s.BackupDir, logger})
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
	failures := prometheus.NewCounter(prometheus.CounterOpts{Name: "hoist_backup_failures_total",
		Help: "Scheduled backups that could not be written or verified. The log has the error."})
	semaphore := make(chan struct{}, 1)
	for _, to := range stores {
		all = append(all, &backupScheduler{
			to:        to,
			every:     every,
			keep:      s.BackupKeep,
			semaphore: semaphore,
			server:    url.PathEscape(name),
			logger:    logger,
			failures:  failures,
		})
	}
	oldestSuccess := func() float64 {
		oldest := all[0].written.Load()
		for _, b := range all {
			oldest = min(oldest, b.written.Load())
		}
		return float64(oldest)
	}
	written := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "hoist_backup_last_success_timestamp_seconds",
		Help: "Unix time of this server's last verified backup; with two destinations, the older of the two. If it gets old, check the log.",
	}, oldestSuccess)
	interval := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "hoist_backup_interval_seconds",
		Help: "The backup_every setting of this server."}, every.Seconds)
	incomplete := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "hoist_backup_archives_incomplete",
		Help: "1 if the newest backup of this server lacks audit events or rollout history. The log has the error."},
		func() float64 {
			if slices.ContainsFunc(all, func(b *backupScheduler) bool { return b.incomplete.Load() }) {
				return 1
			}
			return 0
		})
	return all, errors.Join(registry.Register(written), registry.Register(failures),
		registry.Register(interval), registry.Register(incomplete))
}

// run writes backups until ctx ends. The newest file determines when the next backup is due, so a restart does not reset the interval. No
// backup runs right after startup: if a backup made the previous process run out of memory, the server should serve for a while first.
func (b *backupScheduler) run(ctx context.Context) {
	var newest time.Time
	listing, cancel := context.WithTimeout(ctx, backupTimeout)
	files, err := b.list(listing)
	cancel()
	if err != nil {
		b.lastError.Store(new("cannot list the backups: " + err.Error()))
		b.logger.Warn("cannot list the backup directory or bucket", "place", b.to.String(), "error", err)
	}
	if len(files) > 0 {
		newest = b.createdAt(files[len(files)-1])
		if now := time.Now(); newest.After(now) { // a timestamp from a wrong clock must not block backups
			newest = now
		}
		b.written.Store(newest.Unix())
	}
	next := time.NewTimer(max(time.Until(newest.Add(b.every)), min(b.every, backupRetry)))
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-next.C:
		}
		wait := b.every
		if name, m, err := b.write(ctx, time.Now()); err != nil {
			b.failures.Inc()
			b.lastError.Store(new(err.Error()))
			wait = min(b.every, backupRetry)
			b.logger.Error("backup failed; retrying later", "place", b.to.String(), "error", err, "again_in", wait)
		} else {
			b.written.Store(time.Now().Unix())
			b.lastError.Store(nil)
			b.logger.Info("backup written and verified", "place", b.to.String(), "file", name, "revision", m.Revision, "bytes", m.Size)
			if m.ArchiveError != "" {
				b.logger.Error("the backup contains the complete state, but not all audit events and rollout history",
					"file", name, "error", m.ArchiveError)
			}
			b.incomplete.Store(m.ArchiveError != "")
		}
		next.Reset(wait)
	}
}

// status describes the backups to this destination. It may be called while run is running.
func (b *backupScheduler) status(now time.Time) *hoistv1.ScheduledBackups {
	s := &hoistv1.ScheduledBackups{Setting: b.to.setting(), IntervalMs: b.every.Milliseconds(), Incomplete: b.incomplete.Load()}
	if written := b.written.Load(); written > 0 {
		s.NewestAgeMs = new(max(now.Sub(time.Unix(written, 0)), 0).Milliseconds())
	}
	if text := b.lastError.Load(); text != nil {
		s.Error = strings.ToValidUTF8(strings.Join(strings.Fields(*text), " "), "")
	}
	return s
}

// write creates a backup, verifies it as a restore would, and only then removes the oldest backups. A retry reuses the failed backup's
// name, so that a leftover file is replaced and does not displace good backups.
func (b *backupScheduler) write(ctx context.Context, now time.Time) (name string, m cluster.Manifest, err error) {
	b.semaphore <- struct{}{}
	defer func() { <-b.semaphore }()
	ctx, cancel := context.WithTimeout(ctx, backupTimeout)
	defer cancel()
	m, file, err := b.source()
	if err != nil {
		return "", m, err
	}
	b.cluster = m.ClusterID // a new server learns the ID when it joins
	b.clean()
	if b.startedAt.IsZero() {
		b.startedAt = now
	}
	name = b.prefix() + b.startedAt.UTC().Format(backupTime) + backupSuffix
	err = b.to.put(ctx, name, file, func(back []byte) error {
		if !bytes.Equal(back, file) {
			return fmt.Errorf("%s differs from the data that was written; check the storage", name)
		}
		return b.load(back, m.Revision)
	})
	if err != nil {
		return "", m, err
	}
	b.startedAt = time.Time{}
	b.removeOldest(ctx, name)
	return name, m, nil
}

// load decodes a backup as a restore would, which needs as much memory as the state. It skips this if the server could run out of memory,
// since a backup that was only compared byte for byte is better than none.
func (b *backupScheduler) load(file []byte, revision uint64) error {
	if b.memory != nil && b.memory.Limited() {
		claim := b.memory.Claim()
		defer claim.Release()
		if short, ok := errors.AsType[*limit.MemoryError](claim.Need(b.memory.Held())); ok {
			const message = "the backup was compared with the written data, but there is not enough memory to test a restore; give the server more memory"
			b.logger.Warn(message, "place", b.to.String(), "needs_bytes", short.Needs, "free_bytes", max(short.Free, 0))
			return nil
		}
	}
	got, _, err := cluster.ReadBackup(file)
	if err == nil && got.Revision != revision {
		err = fmt.Errorf("the backup has revision %d, expected %d", got.Revision, revision)
	}
	return err
}

// removeOldest enforces the retention count. It only logs a failed deletion, because an early retry would displace good backups. The backup
// named written is always kept, regardless of its timestamp.
func (b *backupScheduler) removeOldest(ctx context.Context, written string) {
	files, err := b.list(ctx)
	files = slices.DeleteFunc(files, func(name string) bool { return name == written })
	for _, old := range files[:max(len(files)+1-b.keep, 0)] {
		err = errors.Join(err, b.to.remove(ctx, old))
	}
	if err != nil {
		b.logger.Warn("cannot remove old backups; remove them manually, or the directory or bucket will fill up",
			"place", b.to.String(), "error", err)
	}
}

// prefix returns the name prefix of this server's backups. It includes part of the cluster ID to distinguish clusters.
func (b *backupScheduler) prefix() string {
	return "hoist-" + b.server + "-" + b.cluster[:min(len(b.cluster), 8)] + "-"
}

// clean removes unfinished backups of this server.
func (b *backupScheduler) clean() {
	b.to.clean(func(name string) bool { return !b.createdAt(name).IsZero() })
}

// list returns the names of this server's backups, oldest first.
func (b *backupScheduler) list(ctx context.Context) ([]string, error) {
	names, err := b.to.names(ctx)
	names = slices.DeleteFunc(names, func(name string) bool { return b.createdAt(name).IsZero() })
	slices.Sort(names)
	return names, err
}

// createdAt parses the timestamp in the name of one of this server's backups. It returns the zero time for any other file.
func (b *backupScheduler) createdAt(name string) time.Time {
	text, ours := strings.CutPrefix(name, b.prefix())
	text, verify := strings.CutSuffix(text, backupSuffix)
	at, err := time.Parse(backupTime, text)
	if !ours || !verify || err != nil {
		return time.Time{}
	}
	return at
}
