package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"hash/maphash"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Track records an outcome for experiments. event is the name that metrics refer to, such as "purchase", and value is its amount, if the
// metric uses one. Track does not block; events are batched and sent within a second. The getters record exposures automatically.
func (c *Client) Track(event string, evalContext *evaluator.Context, value float64) {
	switch {
	case c == nil: // the event has no destination
	case c.closed.Load():
		c.warnings.eventDropped(event, errClosed.Error())
	case evalContext == nil:
		c.warnings.eventDropped(event, "the user's context is required")
	default:
		c.events.Track(event, evalContext, value)
	}
}

// Flush sends the pending exposures, outcomes and evaluation counts, and returns once a server has accepted them. Call it before a
// process is frozen, such as at the end of a serverless invocation. After a transient error they stay pending. Flush also sends
// the request counts, which are never retried.
func (c *Client) Flush(ctx context.Context) error {
	if c == nil || c.replica == nil {
		return nil
	}
	if err := errors.Join(c.events.flush(ctx), c.replica.reports.Flush(ctx)); err != nil {
		return fmt.Errorf("flush: %w", err)
	}
	if start := &c.replica.start; c.counter != nil && start.restored && !start.synced.isOpen() {
		return fmt.Errorf("flush: evaluation counts are pending: %w", errNotYet)
	}
	return nil
}

// Reporter sends exposures and outcomes to the upstream in batches. Its queue is bounded: events that overflow it while no server responds
// are dropped, and their number is logged. A nil Reporter discards all events.
type Reporter struct {
	live    *evaluator.Live
	servers func() []*Services // in failover order
	logger  *slog.Logger
	full    chan struct{} // signals a full batch, which is sent without waiting for the next tick
	sending chan struct{} // a lock that is held while the queue is drained, so that flush also waits for a batch in flight

	allowed         []string // context attributes that exposures may carry
	configuredUnits []string // Config.Units; set before the first call of Track

	mu        sync.Mutex // guards exposures, outcomes and dropped
	exposures []*hoistv1.ExposureEvent
	outcomes  []*hoistv1.OutcomeEvent
	dropped   int

	rejected atomic.Bool // a permanent rejection has been logged

	seen       [2]sync.Map   // hashes of recently queued exposures, in two generations
	generation atomic.Uint32 // index of the current generation
	entries    atomic.Int64  // size of the current generation

	units atomic.Pointer[unitNames]
}

// Limits and intervals for sending events.
const (
	sendEvery        = time.Second
	maxBatchEvents   = 1000      // events per batch, which is the server's limit
	maxBatchBytes    = 512 << 10 // bytes of IDs and attributes per batch, to stay below the request size limit
	maxQueuedEvents  = 20_000
	maxSeenExposures = 100_000          // exposures per generation of the deduplication set
	seenRotation     = 10 * time.Minute // an exposure is sent again after a generation expires, in case it was lost
	sendWait         = 10 * time.Second // timeout for one batch
	lastSend         = 2 * time.Second  // how long Close waits for the final batch
)

// experimentLabelPrefix is the label prefix of results that an experiment assigned.
const experimentLabelPrefix = "experiment/"

var seed = maphash.MakeSeed()

func newReporter(live *evaluator.Live, servers func() []*Services, logger *slog.Logger) *Reporter {
	return &Reporter{live: live, servers: servers, logger: logger, full: make(chan struct{}, 1), sending: make(chan struct{}, 1)}
}

// Exposed queues an exposure for the flag, and for each prerequisite that its evaluation reached, if an experiment decided the variant.
func (rep *Reporter) Exposed(flag *evaluator.Compiled, r *evaluator.Result, evalContext *evaluator.Context) {
	if rep == nil || r.ErrorCode != "" {
		return
	}
	rep.queueExposure(flag, r, evalContext)
	rep.live.Snapshot().VisitPrerequisites(flag, evalContext, func(prerequisite *evaluator.Compiled, r *evaluator.Result) {
		rep.queueExposure(prerequisite, r, evalContext)
	})
}

func (rep *Reporter) queueExposure(flag *evaluator.Compiled, r *evaluator.Result, evalContext *evaluator.Context) {
	if r.Variant == "" || !strings.HasPrefix(r.Label, experimentLabelPrefix) {
		return
	}
	for _, name := range flag.SplitsBy(r.Label) {
		key, ok := evalContext.Key(name)
		sum := exposureHash(r.Label, r.Variant, key)
		if !ok || rep.recentlyQueued(sum) {
			continue
		}
		e := &hoistv1.ExposureEvent{
			Flag:       flag.Key(),
			Variant:    r.Variant,
			Label:      r.Label,
			Units:      map[string]string{name: sendable(key)},
			At:         timestamppb.Now(),
			Attributes: rep.allowedAttributes(evalContext),
		}
		if rep.enqueue(e, nil) { // a dropped exposure is reported by the user's next evaluation
			rep.markQueued(sum)
		}
	}
}

// exposureHash identifies an exposure without keeping its strings.
func exposureHash(label, variant, key string) uint64 {
	var h maphash.Hash
	h.SetSeed(seed)
	for _, text := range []string{label, "\x00", variant, "\x00", key} {
		h.WriteString(text)
	}
	return h.Sum64()
}

// recentlyQueued reports whether the exposure with this hash was queued recently.
func (rep *Reporter) recentlyQueued(sum uint64) bool {
	now := rep.generation.Load()
	if _, ok := rep.seen[now].Load(sum); ok {
		return true
	}
	_, ok := rep.seen[1-now].Load(sum)
	return ok
}

func (rep *Reporter) markQueued(sum uint64) {
	if rep.seen[rep.generation.Load()].Store(sum, struct{}{}); rep.entries.Add(1) > maxSeenExposures {
		rep.rotateSeen()
	}
}

// rotateSeen starts a new generation of the deduplication set and discards the oldest.
func (rep *Reporter) rotateSeen() {
	rep.mu.Lock()
	defer rep.mu.Unlock()
	next := 1 - rep.generation.Load()
	rep.seen[next].Clear()
	rep.entries.Store(0)
	rep.generation.Store(next)
}

// Track queues an outcome event. See Client.Track.
func (rep *Reporter) Track(event string, evalContext *evaluator.Context, value float64) {
	if rep == nil || evalContext == nil {
		return
	}
	units := map[string]string{}
	for _, name := range rep.unitNames() {
		if key, ok := evalContext.Key(name); ok {
			units[name] = sendable(key)
		}
	}
	rep.enqueue(nil, &hoistv1.OutcomeEvent{Event: sendable(event), Units: units, Value: value, At: timestamppb.Now(), Id: rand.Text()})
}

// unitNames caches the configured units, and those of the experiments of one snapshot. Outcomes carry no other context attributes.
type unitNames struct {
	of    *evaluator.Snapshot
	names []string
}

func (rep *Reporter) unitNames() []string {
	s := rep.live.Snapshot()
	if known := rep.units.Load(); known != nil && known.of == s {
		return known.names
	}
	names := append([]string{"targetingKey"}, rep.configuredUnits...)
	for _, flag := range s.Flags() {
		names = append(names, flag.SplitsBy(experimentLabelPrefix)...)
	}
	slices.Sort(names)
	found := &unitNames{s, slices.Compact(names)}
	rep.units.Store(found)
	return found.names
}

// sendable returns a copy of text for a queued event. The original may point into a request buffer that is reused before the batch is
// sent. The copy is valid UTF-8, because one event that cannot be encoded would block its whole batch.
func sendable(text string) string { return strings.Clone(strings.ToValidUTF8(text, "\uFFFD")) }

// tooLong reports whether a unit ID exceeds the size limit for batches.
func tooLong(units map[string]string) bool {
	for _, id := range units {
		if len(id) > maxBatchBytes/10 {
			return true
		}
	}
	return false
}

// countFitting returns how many leading events fit into a batch, and deducts them from the remaining event and byte budgets.
func countFitting[E interface{ GetUnits() map[string]string }](events []E, left, bytes *int) (n int) {
	for ; n < len(events) && *left > 0; n++ {
		for _, id := range events[n].GetUnits() {
			*bytes -= len(id)
		}
		if exposure, ok := any(events[n]).(*hoistv1.ExposureEvent); ok {
			for name, value := range exposure.GetAttributes() {
				*bytes -= len(name) + len(value)
			}
		}
		if *bytes < 0 {
			break
		}
		*left--
	}
	return n
}

// enqueue queues one event of either kind, and reports false if it was dropped.
func (rep *Reporter) enqueue(e *hoistv1.ExposureEvent, o *hoistv1.OutcomeEvent) bool {
	rep.mu.Lock()
	defer rep.mu.Unlock()
	n := len(rep.exposures) + len(rep.outcomes)
	switch {
	case n >= maxQueuedEvents, tooLong(e.GetUnits()), tooLong(o.GetUnits()):
		rep.dropped++
		return false
	case e != nil:
		rep.exposures = append(rep.exposures, e)
	default:
		rep.outcomes = append(rep.outcomes, o)
	}
	if n+1 == maxBatchEvents {
		select {
		case rep.full <- struct{}{}:
		default:
		}
	}
	return true
}

// nextBatch removes a batch from the queue and reports whether events remain. Exposures go first, because an outcome counts only after an
// exposure.
func (rep *Reporter) nextBatch() (r *hoistv1.RecordEventsRequest, more bool) {
	rep.mu.Lock()
	defer rep.mu.Unlock()
	r = &hoistv1.RecordEventsRequest{}
	left, bytes := maxBatchEvents, maxBatchBytes
	n := countFitting(rep.exposures, &left, &bytes)
	r.Exposures, rep.exposures = rep.exposures[:n:n], rep.exposures[n:]
	n = countFitting(rep.outcomes, &left, &bytes)
	r.Outcomes, rep.outcomes = rep.outcomes[:n:n], rep.outcomes[n:]
	if rep.dropped > 0 {
		rep.logger.Warn("experiment events were dropped: no server accepted them in time, or an ID was too long",
			slog.Int("events", rep.dropped))
		rep.dropped = 0
	}
	return r, len(rep.exposures)+len(rep.outcomes) > 0
}

// run sends queued events until ctx ends, and then flushes the queue.
func (rep *Reporter) run(ctx context.Context) {
	tick := time.NewTicker(sendEvery)
	defer tick.Stop()
	for rotated := time.Now(); ctx.Err() == nil; {
		select {
		case <-tick.C:
		case <-rep.full:
		case <-ctx.Done():
			continue
		}
		if time.Since(rotated) >= seenRotation {
			rep.rotateSeen()
			rotated = time.Now()
		}
		if err := rep.send(ctx, rep.servers()[0]); err != nil {
			rep.logger.Debug("experiment events were not accepted", slog.Any("error", err))
		}
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastSend)
	defer cancel()
	if err := rep.flush(last); err != nil && rep.pending() > 0 {
		rep.logger.Warn("experiment events were dropped: no server accepted them before the client was closed",
			slog.Int("events", rep.pending()), slog.Any("error", err))
	}
}

func (rep *Reporter) pending() int {
	rep.mu.Lock()
	defer rep.mu.Unlock()
	return len(rep.exposures) + len(rep.outcomes)
}

// flush drains the queue, trying each upstream in turn.
func (rep *Reporter) flush(ctx context.Context) (err error) {
	for _, server := range rep.servers() {
		if err = rep.send(ctx, server); err == nil || !isRetryable(err) || ctx.Err() != nil {
			break
		}
	}
	return err
}

// send drains the queue. Events that arrive during the last batch wait for the next call, so that a busy application does not send a stream
// of tiny batches. A batch that fails with a retryable error is requeued; the server deduplicates it by IDs and times.
func (rep *Reporter) send(ctx context.Context, server *Services) error {
	select {
	case rep.sending <- struct{}{}:
		defer func() { <-rep.sending }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for more := true; more; {
		var batch *hoistv1.RecordEventsRequest
		if batch, more = rep.nextBatch(); len(batch.GetExposures())+len(batch.GetOutcomes()) == 0 {
			break
		}
		sending, cancel := context.WithTimeout(ctx, sendWait)
		response, err := rep.record(sending, server, batch)
		cancel()
		if err != nil {
			if isRetryable(err) {
				rep.requeue(batch)
			} else if !rep.rejected.Swap(true) { // warn once, or experiments would stay empty without explanation
				rep.logger.Warn("experiment events were not accepted; sending them requires a token of kind server",
					slog.String("upstream", server.address), slog.Any("error", err))
			}
			return fmt.Errorf("sending events to %s: %w", server.address, err)
		}
		for _, r := range response.GetResults() {
			if r.GetDetail() != "" {
				rep.logger.Warn("the server reported a problem with experiment events",
					slog.Int("events", int(r.GetEvents())), slog.String("why", r.GetDetail()))
			}
		}
	}
	return nil
}

// isRetryable reports whether a retry may succeed. Errors such as a missing service or permission are permanent.
func isRetryable(err error) bool {
	switch connect.CodeOf(err) {
	case connect.CodeUnimplemented, connect.CodeInternal, connect.CodePermissionDenied,
		connect.CodeInvalidArgument, connect.CodeUnauthenticated, connect.CodeNotFound:
		return false
	}
	return true
}

func (rep *Reporter) requeue(batch *hoistv1.RecordEventsRequest) {
	rep.mu.Lock()
	defer rep.mu.Unlock()
	rep.exposures = append(batch.GetExposures(), rep.exposures...)
	rep.outcomes = append(batch.GetOutcomes(), rep.outcomes...)
}
