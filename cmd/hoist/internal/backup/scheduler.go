// Package backup writes, verifies and rotates the scheduled backups of a server.
package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/cluster"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Scheduler periodically writes this server's state to one destination. Every server writes its own backups, so they do not depend on
// the leader or on any single server.
type Scheduler struct {
	to        Store
	every     time.Duration
	keep      int           // number of this server's backups to retain
	semaphore chan struct{} // semaphore shared by all destinations: backups use memory, so only one runs at a time
	logger    *slog.Logger

	self      author    // its IDs are set once the node runs
	source    Source    // likewise
	startedAt time.Time // timestamp in the name of the backup being retried, or zero

	written  atomic.Int64 // Unix time of the last successful backup
	failures prometheus.Counter

	incomplete atomic.Bool            // the newest backup lacks archived events
	lastError  atomic.Pointer[string] // why the last backup or the first listing has failed; nil after a success
}

// Source creates and verifies backups. It is a *cluster.Node.
type Source interface {
	WithBackup(use func(cluster.Manifest, *io.SectionReader) error) error
	VerifyBackup(file *io.SectionReader) error
}

// Store is a destination for backups.
type Store interface {
	String() string
	Setting() string // the name of the setting that configures it
	Names(ctx context.Context) ([]string, error)
	// Put stores a file and reads it back. If verify rejects the content, no file with that name remains.
	Put(ctx context.Context, name string, file *io.SectionReader, verify func(back io.Reader) error) error
	Remove(ctx context.Context, name string) error
	// Clean removes unfinished backups left by an earlier process.
	Clean(backup func(name string) bool)
}

// spaceLimited is a Store that shares its disk with the Raft log.
type spaceLimited interface {
	// attach gives the store the short ID of its server, and the free space that the server needs on a disk of a given size.
	attach(serverID string, reserve func(size uint64) uint64)
	// Trim deletes the backups that exceed the store's limits, except the newest. An error means that no backup may be written.
	Trim(ctx context.Context) error
	// Prepare is Trim, and also makes room for the temporary copy that the source writes to the same disk.
	Prepare(ctx context.Context) error
}

// trimInterval is how often a spaceLimited store yields disk space to other data.
const trimInterval = time.Minute

const (
	retryDelay = 10 * time.Minute // delay after a failure or at startup
	timeout    = 10 * time.Minute // time limit for one backup
)

// Config describes the scheduled backups of one server.
type Config struct {
	Stores []Store       // at least one
	Every  time.Duration // above 0
	Keep   int           // number of this server's backups to retain in each store; at least 1
	Server string        // the server's name
	Logger *slog.Logger
}

// NewSchedulers returns one scheduler per store, and registers their metrics.
func NewSchedulers(c Config, registry prometheus.Registerer) (all []*Scheduler, err error) {
	failures := prometheus.NewCounter(prometheus.CounterOpts{Name: "hoist_backup_failures_total",
		Help: "Scheduled backups that could not be written or verified. The log has the error."})
	semaphore := make(chan struct{}, 1)
	for _, to := range c.Stores {
		all = append(all, &Scheduler{
			to:        to,
			every:     c.Every,
			keep:      c.Keep,
			semaphore: semaphore,
			self:      author{name: url.PathEscape(c.Server)},
			logger:    c.Logger,
			failures:  failures,
		})
	}
	oldestSuccess := func() float64 {
		oldest := all[0].written.Load()
		for _, s := range all {
			oldest = min(oldest, s.written.Load())
		}
		return float64(oldest)
	}
	written := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "hoist_backup_last_success_timestamp_seconds",
		Help: "Unix time of this server's last verified backup; with two destinations, the older of the two. If it gets old, check the log.",
	}, oldestSuccess)
	interval := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "hoist_backup_interval_seconds",
		Help: "The backup_every setting of this server."}, c.Every.Seconds)
	incomplete := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "hoist_backup_archives_incomplete",
		Help: "1 if the newest backup of this server lacks audit events or rollout history. The log has the error."},
		func() float64 {
			if slices.ContainsFunc(all, func(s *Scheduler) bool { return s.incomplete.Load() }) {
				return 1
			}
			return 0
		})
	return all, errors.Join(registry.Register(written), registry.Register(failures),
		registry.Register(interval), registry.Register(incomplete))
}

// Start writes backups of the node in the background until ctx ends. memory limits the test restores, and may be nil.
func (s *Scheduler) Start(ctx context.Context, node *cluster.Node) {
	status := node.Status()
	s.source, s.self.clusterID, s.self.serverID = node, shortID(status.ClusterID), shortID(status.NodeID)
	if limited, ok := s.to.(spaceLimited); ok {
		limited.attach(s.self.serverID, node.DiskReserve)
	}
	go s.run(ctx)
}

// run writes backups until ctx ends. The newest file determines when the next backup is due, so a restart does not reset the interval. No
// backup runs right after startup: if a backup made the previous process run out of memory, the server should serve for a while first.
func (s *Scheduler) run(ctx context.Context) {
	var newest time.Time
	listing, cancel := context.WithTimeout(ctx, timeout)
	files, err := s.list(listing)
	cancel()
	if err != nil {
		s.lastError.Store(new("cannot list the backups: " + err.Error()))
		s.logger.Warn("cannot list the backup directory or bucket", "place", s.to.String(), "error", err)
	}
	if len(files) > 0 {
		newest = s.createdAt(files[len(files)-1])
		if now := time.Now(); newest.After(now) { // a timestamp from a wrong clock must not block backups
			newest = now
		}
		s.written.Store(newest.Unix())
	}
	next := time.NewTimer(max(time.Until(newest.Add(s.every)), min(s.every, retryDelay)))
	defer next.Stop()
	trims := time.NewTicker(trimInterval)
	defer trims.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-trims.C:
			if err := s.trim(ctx); err != nil { // the next backup fails with it if it lasts
				s.logger.Debug("no disk space for backups", "place", s.to.String(), "error", err)
			}
			continue
		case <-next.C:
		}
		wait := s.every
		if name, m, err := s.write(ctx, time.Now()); err != nil {
			s.failures.Inc()
			s.lastError.Store(new(err.Error()))
			wait = min(s.every, retryDelay)
			s.logger.Error("backup failed; retrying later", "place", s.to.String(), "error", err, "again_in", wait)
		} else {
			s.written.Store(time.Now().Unix())
			s.lastError.Store(nil)
			s.logger.Info("backup written and verified", "place", s.to.String(), "file", name, "revision", m.Revision, "bytes", m.Size)
			if m.ArchiveError != "" {
				s.logger.Error("the backup contains the complete state, but not all audit events and rollout history",
					"file", name, "error", m.ArchiveError)
			}
			s.incomplete.Store(m.ArchiveError != "")
		}
		next.Reset(wait)
	}
}

// Status describes the backups to this destination. It may be called at any time.
func (s *Scheduler) Status(now time.Time) *hoistv1.ScheduledBackups {
	status := &hoistv1.ScheduledBackups{Setting: s.to.Setting(), IntervalMs: s.every.Milliseconds(), Incomplete: s.incomplete.Load()}
	if written := s.written.Load(); written > 0 {
		status.NewestAgeMs = new(max(now.Sub(time.Unix(written, 0)), 0).Milliseconds())
	}
	if text := s.lastError.Load(); text != nil {
		status.Error = strings.ToValidUTF8(strings.Join(strings.Fields(*text), " "), "")
	}
	return status
}

// write creates a backup, verifies it as a restore would, and only then removes the oldest backups. A retry reuses the failed backup's
// name, so that a leftover file is replaced and does not displace good backups.
func (s *Scheduler) write(ctx context.Context, now time.Time) (name string, m cluster.Manifest, err error) {
	s.semaphore <- struct{}{}
	defer func() { <-s.semaphore }()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if limited, ok := s.to.(spaceLimited); ok {
		if err := limited.Prepare(ctx); err != nil {
			return "", m, err
		}
	}
	err = s.source.WithBackup(func(manifest cluster.Manifest, file *io.SectionReader) error {
		m, s.self.clusterID = manifest, shortID(manifest.ClusterID) // a new server learns the ID when it joins
		s.clean()
		if s.startedAt.IsZero() {
			s.startedAt = now
		}
		name = s.self.fileName(s.startedAt)
		return s.store(ctx, name, file)
	})
	if err != nil {
		return "", m, err
	}
	s.startedAt = time.Time{}
	s.removeOldest(ctx, name)
	return name, m, nil
}

func (s *Scheduler) trim(ctx context.Context) error {
	if limited, ok := s.to.(spaceLimited); ok {
		return limited.Trim(ctx)
	}
	return nil
}

// store verifies a backup, writes it to the destination, and compares what arrived there.
func (s *Scheduler) store(ctx context.Context, name string, file *io.SectionReader) error {
	if err := s.source.VerifyBackup(file); err != nil {
		return err
	}
	written := sha256.New()
	if _, err := io.Copy(written, io.NewSectionReader(file, 0, file.Size())); err != nil {
		return err
	}
	return s.to.Put(ctx, name, file, func(back io.Reader) error {
		read := sha256.New()
		if _, err := io.Copy(read, back); err != nil {
			return err
		}
		if !bytes.Equal(read.Sum(nil), written.Sum(nil)) {
			return fmt.Errorf("%s differs from the data that was written; check the storage", name)
		}
		return nil
	})
}

// removeOldest enforces the retention count. It only logs a failed deletion, because an early retry would displace good backups. The backup
// named written is always kept, regardless of its timestamp.
func (s *Scheduler) removeOldest(ctx context.Context, written string) {
	files, err := s.list(ctx)
	files = slices.DeleteFunc(files, func(name string) bool { return name == written })
	for _, old := range files[:max(len(files)+1-s.keep, 0)] {
		err = errors.Join(err, s.to.Remove(ctx, old))
	}
	if err != nil {
		s.logger.Warn("cannot remove old backups; remove them manually, or the directory or bucket will fill up",
			"place", s.to.String(), "error", err)
	}
}

// clean removes unfinished backups of this server.
func (s *Scheduler) clean() {
	s.to.Clean(func(name string) bool { return !s.createdAt(name).IsZero() })
}

// list returns the names of this server's backups, oldest first.
func (s *Scheduler) list(ctx context.Context) ([]string, error) {
	names, err := s.to.Names(ctx)
	names = slices.DeleteFunc(names, func(name string) bool { return s.createdAt(name).IsZero() })
	slices.SortFunc(names, compareTimes)
	return names, err
}

// createdAt parses the timestamp in the name of one of this server's backups. It returns the zero time for any other file.
func (s *Scheduler) createdAt(name string) time.Time {
	if by, at := parseName(name); s.self.is(by) {
		return at
	}
	return time.Time{}
}
