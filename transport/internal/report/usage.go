package report

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"time"

	"connectrpc.com/connect"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

const (
	// Servers record the use of a flag once a day. Repeating its key makes up for a report that a server lost.
	repeatKeyAfter    = time.Hour
	maxKeysPerRequest = 5000
	maxKeysWithBatch  = 1000 // the request must stay below 1 MiB
	wholeKey          = "*"  // stands for a bulk read; it is not a valid flag key
)

// usageSender sends the periodic reports. It keeps at most one batch; later evaluations stay in their counters until that is accepted.
type usageSender struct {
	*Reporter
	batch     *hoistv1.UsageBatch // outstanding; nil if there is none
	createdAt time.Time           // of batch
	sequence  uint64

	dueKeys    map[string]bool      // for ReportUseRequest.flags and whole
	reportedAt map[string]time.Time // the keys that were reported within repeatKeyAfter
}

func newUsageSender(r *Reporter) *usageSender {
	return &usageSender{Reporter: r, dueKeys: map[string]bool{}, reportedAt: map[string]time.Time{}}
}

func (s *usageSender) sendPeriodic(ctx context.Context, upstream hoistv1connect.SyncServiceClient) error {
	if !s.marked.Load() {
		return nil // keep the counts until it is known what the upstream accepts
	}
	return s.send(ctx, upstream, false)
}

// send reports everything that is pending. What the upstream does not accept stays pending.
func (s *usageSender) send(ctx context.Context, upstream hoistv1connect.SyncServiceClient, closing bool) error {
	maps.DeleteFunc(s.reportedAt, func(_ string, at time.Time) bool { return time.Since(at) >= repeatKeyAfter })
	flags, whole := s.cfg.TakeFlags()
	if whole {
		flags = append(flags, wholeKey)
	}
	for _, key := range flags {
		s.markDue(key)
	}
	next := s.batches()
	if !s.HasMark() || s.paused() {
		for next() != nil { // no counts can be sent; only their keys are kept
		}
		return s.sendKeys(ctx, upstream)
	}
	for first := true; ; first = false {
		if s.batch == nil {
			s.batch = next()
			if s.batch != nil {
				s.sequence++
				s.batch.Id, s.createdAt = &hoistv1.UsageBatchId{Session: s.client.GetSession(), Sequence: s.sequence}, time.Now()
			} else if !first {
				return s.sendKeys(ctx, upstream)
			}
		}
		if err := s.sendBatch(ctx, upstream, closing); err != nil {
			return err
		}
	}
}

// batches returns a function that takes the next batch from the counter and then from the edge's source. It returns nil once each of them
// has been emptied, even if they have been used since.
func (s *usageSender) batches() func() *hoistv1.UsageBatch {
	sources := []func() (*hoistv1.UsageBatch, bool){s.takeOwn}
	if edge := locked(s.Reporter, &s.usageSource); edge != nil {
		sources = append(sources, edge)
	}
	return func() (batch *hoistv1.UsageBatch) {
		for batch == nil && len(sources) > 0 {
			var more bool
			if batch, more = sources[0](); !more || batch == nil {
				sources = sources[1:]
			}
		}
		for _, application := range batch.GetApplications() {
			for _, count := range application.GetCounts() {
				s.markDue(count.GetFlag())
			}
		}
		return batch
	}
}

func (s *usageSender) takeOwn() (*hoistv1.UsageBatch, bool) {
	usage, more := s.counter.Take()
	if usage == nil {
		return nil, false
	}
	usage.Application = s.client.GetApplication()
	return &hoistv1.UsageBatch{Applications: []*hoistv1.ApplicationUsage{usage}}, more
}

// sendBatch sends the status, the outstanding batch if there is one, and some of the due keys.
func (s *usageSender) sendBatch(ctx context.Context, upstream hoistv1connect.SyncServiceClient, closing bool) error {
	m := s.keyRequest(maxKeysWithBatch)
	m.Usage = s.batch
	if !s.hasDownstream() { // an edge reports its position only together with its clients
		m.Status = s.status(closing)
	} else if s.batch == nil {
		return nil
	}
	if s.batch != nil {
		s.batch.AgeMs = time.Since(s.createdAt).Milliseconds()
		if !s.AcceptsContexts() {
			for _, application := range s.batch.GetApplications() {
				application.SampledContexts = nil
			}
		}
	}
	err := s.call(ctx, upstream, m)
	switch code := connect.CodeOf(err); {
	case err == nil:
		s.markReported(m)
		s.batch = nil
	case s.batch == nil, connectionFailed(err):
	case code == connect.CodeInvalidArgument:
		s.cfg.Logger.Warn("the server rejected a usage report; its counts are lost", slog.Any("error", err))
		s.batch = nil
	default:
		s.batch.Retry = true
	}
	return err
}

// connectionFailed reports whether no connection was established, so that no server has seen the request.
func connectionFailed(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

// sendKeys sends the due keys.
func (s *usageSender) sendKeys(ctx context.Context, upstream hoistv1connect.SyncServiceClient) error {
	for len(s.dueKeys) > 0 && !s.paused() {
		m := s.keyRequest(maxKeysPerRequest)
		if err := s.call(ctx, upstream, m); err != nil {
			return err
		}
		s.markReported(m)
	}
	return nil
}

func (s *usageSender) markDue(key string) {
	if _, reported := s.reportedAt[key]; !reported && !s.paused() {
		s.dueKeys[key] = true
	}
}

func (s *usageSender) keyRequest(limit int) *hoistv1.ReportUseRequest {
	m := &hoistv1.ReportUseRequest{Whole: s.dueKeys[wholeKey]}
	if s.HasMark() {
		m.Status = s.identity()
	}
	for key := range s.dueKeys {
		if len(m.Flags) == limit {
			break
		}
		if key != wholeKey {
			m.Flags = append(m.Flags, key)
		}
	}
	return m
}

func (s *usageSender) markReported(m *hoistv1.ReportUseRequest) {
	mark := func(key string) {
		delete(s.dueKeys, key)
		s.reportedAt[key] = time.Now()
	}
	for _, key := range m.GetFlags() {
		mark(key)
	}
	if m.GetWhole() {
		mark(wholeKey)
	}
}
