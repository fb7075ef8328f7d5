// Package export writes the exposures and outcomes that a server accepts to a folder or bucket, as gzipped JSON lines in hourly
// partitions.
//
// Append writes rows to a buffer on the local disk before the server acknowledges them. A background loop uploads each buffer file and
// deletes it only after the upload has succeeded, so delivery is at least once, also across restarts. Every server exports the events
// that it accepted itself; leadership plays no part. If the buffer is full, new events are dropped from the export and counted.
package export

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

// Destination stores exported objects.
type Destination interface {
	fmt.Stringer
	// Upload stores an object atomically, replacing any object of the same name. The name contains slashes.
	Upload(ctx context.Context, name string, content []byte) error
}

// Config configures an Exporter.
type Config struct {
	Destination Destination
	Every       time.Duration // between uploads
	BufferDir   string
	BufferBytes int64
	DiskSpare   func() int64 // bytes that can be written before the server rejects writes; nil: unlimited
	Logger      *slog.Logger
	Registry    prometheus.Registerer
}

const (
	syncEvery     = time.Second
	uploadTimeout = 2 * time.Minute
	closeTimeout  = 5 * time.Second // for the final upload; the rest follows after the next start
	diskMargin    = 128 << 20       // of DiskSpare, left for the Raft log
	dropWarnEvery = time.Minute
	dropReportFor = 24 * time.Hour // how long Problem reports a drop
)

// Values of the reason label of hoist_export_dropped_events_total.
const (
	dropBufferFull = "buffer_full"
	dropDiskError  = "disk_error"
)

// Exporter is safe for concurrent use.
type Exporter struct {
	cfg    Config
	buffer *buffer
	stop   context.CancelFunc
	done   chan struct{}

	exported, failures prometheus.Counter
	dropped            *prometheus.CounterVec

	mu                  sync.Mutex // guards the fields below
	uploadErr           error      // of the latest attempt
	dropCount           int        // since the start
	droppedAt, warnedAt time.Time
}

// Start opens the buffer and uploads in the background until Close. It does not contact the destination before it returns.
func Start(cfg Config) (*Exporter, error) {
	b, err := openBuffer(cfg.BufferDir, cfg.BufferBytes)
	if err != nil {
		return nil, fmt.Errorf("open the export buffer: %w", err)
	}
	e := &Exporter{cfg: cfg, buffer: b, done: make(chan struct{})}
	if err := e.registerMetrics(); err != nil {
		return nil, err
	}
	var ctx context.Context
	ctx, e.stop = context.WithCancel(context.Background())
	go e.syncLoop(ctx)
	go e.uploadLoop(ctx)
	return e, nil
}

func (e *Exporter) registerMetrics() error {
	e.exported = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "hoist_export_events_total",
		Help: "Events that were uploaded to the export destination.",
	})
	e.failures = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "hoist_export_failures_total",
		Help: "Failed uploads. They are retried.",
	})
	e.dropped = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "hoist_export_dropped_events_total",
		Help: "Accepted events that are missing from the export."}, []string{"reason"})
	e.dropped.WithLabelValues(dropBufferFull)
	e.dropped.WithLabelValues(dropDiskError)
	bufferedBytes := func() float64 { return float64(e.buffer.size.Load()) }
	buffered := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "hoist_export_buffer_bytes",
		Help: "Size of the events that wait for upload.",
	}, bufferedBytes)
	r := e.cfg.Registry
	return errors.Join(r.Register(e.exported), r.Register(e.failures), r.Register(e.dropped), r.Register(buffered))
}

// Append buffers events and reports whether all of them fitted. It never waits for the destination.
func (e *Exporter) Append(scope model.Scope, received time.Time, events *collector.Events) bool {
	exposures := e.appendRows("exposures", received, len(events.Exposures), func(i int) any {
		return newExposureRow(scope, received, &events.Exposures[i])
	})
	outcomes := e.appendRows("outcomes", received, len(events.Outcomes), func(i int) any {
		return newOutcomeRow(scope, received, &events.Outcomes[i])
	})
	return exposures && outcomes
}

// AppendPeriods buffers the periods of an experiment or rollout, and reports whether they fitted.
func (e *Exporter) AppendPeriods(scope model.Scope, now time.Time, periods []collector.Period) bool {
	return e.appendRows("periods", now, len(periods), func(i int) any { return newPeriodRow(scope, now, &periods[i]) })
}

func (e *Exporter) appendRows(table string, received time.Time, count int, row func(int) any) bool {
	if count == 0 {
		return true
	}
	lines, err := encodeRows(count, row)
	if err == nil && e.cfg.DiskSpare != nil && e.cfg.DiskSpare() < diskMargin {
		err = fmt.Errorf("%w: the disk is almost full", errBufferFull)
	}
	if err == nil {
		err = e.buffer.append(table, received, lines)
	}
	if err != nil {
		e.countDropped(count, err)
	}
	return err == nil
}

func (e *Exporter) countDropped(events int, cause error) {
	reason := dropDiskError
	if errors.Is(cause, errBufferFull) {
		reason = dropBufferFull
	}
	e.dropped.WithLabelValues(reason).Add(float64(events))
	e.mu.Lock()
	defer e.mu.Unlock()
	e.dropCount += events
	e.droppedAt = time.Now()
	if e.droppedAt.Sub(e.warnedAt) >= dropWarnEvery {
		e.warnedAt = e.droppedAt
		e.cfg.Logger.Error("events were dropped from the export", "events_since_start", e.dropCount, "error", cause)
	}
}

// Problem describes recent drops and a failing destination. It returns "" if there are none.
func (e *Exporter) Problem() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	var problem string
	if time.Since(e.droppedAt) < dropReportFor {
		problem = fmt.Sprintf("%d events were dropped, most recently at %s", e.dropCount, e.droppedAt.UTC().Format(time.RFC3339))
	}
	if e.uploadErr == nil {
		return problem
	}
	if problem != "" {
		problem += "; "
	}
	// The error stays in the log: it names the destination, which not every caller may know.
	return problem + fmt.Sprintf("uploads fail, and the buffer is %d %% full", 100*e.buffer.size.Load()/e.cfg.BufferBytes)
}

// syncLoop is separate from uploadLoop, so that a hanging destination does not postpone fsync.
func (e *Exporter) syncLoop(ctx context.Context) {
	tick := time.NewTicker(syncEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if err := e.buffer.sync(); err != nil {
				e.cfg.Logger.Warn("cannot sync the export buffer; a power failure would lose its events", "error", err)
			}
		case <-ctx.Done():
			return
		}
	}
}

func (e *Exporter) uploadLoop(ctx context.Context) {
	defer close(e.done)
	tick := time.NewTicker(e.cfg.Every)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			e.flush(ctx)
		case <-ctx.Done():
			final, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
			defer cancel()
			e.flush(final)
			return
		}
	}
}

// flush uploads everything that is buffered. Open files are sealed only after the backlog is gone, so an outage does not produce a small
// file per attempt.
func (e *Exporter) flush(ctx context.Context) {
	err := e.uploadSealed(ctx)
	if err == nil {
		err = errors.Join(e.buffer.sealAll(), e.uploadSealed(ctx))
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return // Close makes the final attempt
	}
	if err != nil {
		e.failures.Inc()
		e.cfg.Logger.Warn("event export failed and will be retried", "destination", e.cfg.Destination.String(), "error", err)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.uploadErr = err
}

// uploadSealed stops at the first failed upload. A file that cannot be read is kept, and does not block the others.
func (e *Exporter) uploadSealed(ctx context.Context) error {
	var failed error
	for _, s := range e.buffer.sealedSegments() {
		content, rows, damaged, err := s.compress()
		if err != nil {
			failed = errors.Join(failed, err)
			continue
		}
		if rows > 0 {
			uploading, cancel := context.WithTimeout(ctx, uploadTimeout)
			err = e.cfg.Destination.Upload(uploading, s.objectName(), content)
			cancel()
			if err != nil {
				return errors.Join(failed, err)
			}
		}
		e.exported.Add(float64(rows))
		if damaged > 0 {
			e.countDropped(damaged, fmt.Errorf("%s has damaged lines", s.path))
		}
		failed = errors.Join(failed, e.buffer.remove(s))
	}
	return failed
}

// Close tries a final upload for a few seconds. Events that remain in the buffer are uploaded after the next start.
func (e *Exporter) Close() error {
	e.stop()
	select {
	case <-e.done:
	case <-time.After(closeTimeout + time.Second): // a write to a network file system ignores its context
	}
	return e.buffer.sealAll()
}
