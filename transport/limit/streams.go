// Package limit bounds what one client can take from a server: open streams, evaluations per second, time, and memory.
package limit

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/metrics"
)

// streamRate is the number of new streams that a server accepts per second. It lets the 5,000 subscribers of a restarted peer catch up
// within 10 s while the server keeps serving evaluations.
const streamRate = 2000

// Streams admits streams, limits their number and lifetime, and cancels them at shutdown.
type Streams struct {
	limit   int64         // open streams at once
	age     time.Duration // mean lifetime of a stream
	meters  *metrics.Set
	pace    *rate.Limiter      // new streams per second
	open    atomic.Int64       // streams that are open now
	closing context.Context    // cancelled at server shutdown
	Drain   context.CancelFunc // cancels closing and all streams bound to it
}

// NewStreams returns a Streams that admits at most limit streams, with a mean lifetime of age.
func NewStreams(limit int, age time.Duration, m *metrics.Set) *Streams {
	a := &Streams{limit: int64(limit), age: age, meters: m, pace: rate.NewLimiter(streamRate, streamRate)}
	a.closing, a.Drain = context.WithCancel(context.Background())
	return a
}

// Open admits a stream or rejects it with OVERLOADED. The caller must call leave when the stream ends. Client tokens are public, so browser
// streams (page) may use only three quarters of the limit; the rest is reserved for edges and backends.
func (s *Streams) Open(name string, page bool) (leave func(), err error) {
	if page {
		return s.openBelow(s.limit-s.limit/4, name)
	}
	return s.openBelow(s.limit, name)
}

// OpenFollow is Open for an SDK or an edge. A subscriber can do without its second stream, so those are rejected before all others: at two
// thirds of the limit, or if the heap is full.
func (s *Streams) OpenFollow(isSecond bool, memory *Memory) (leave func(), err error) {
	switch {
	case !isSecond:
		return s.openBelow(s.limit, "follow")
	case s.open.Load() >= minStreams && memory.isFull():
		return nil, errNoMemory()
	}
	return s.openBelow(s.limit*2/3, "follow")
}

func (s *Streams) openBelow(limit int64, name string) (leave func(), err error) {
	// Increment before comparing, so that concurrent callers cannot both take the last slot.
	if s.open.Add(1) > limit || !s.pace.Allow() {
		s.open.Add(-1)
		return nil, &model.Error{Kind: model.KindOverloaded, Op: "open stream", Target: name,
			Detail: "this server has reached its stream limit (" + strconv.FormatInt(limit, 10) +
				" open, 2000 new per second); retry later or on another server"}
	}
	gauge := s.meters.Streams.WithLabelValues(name)
	gauge.Inc()
	return func() { s.open.Add(-1); gauge.Dec() }, nil
}

const (
	// minStreams is the number of streams that are admitted whatever the memory, so that a server that its state has filled still serves.
	minStreams = 256
	// attachedBytes is the memory of a stream that keeps the goroutines and buffers of its request.
	attachedBytes = 64 << 10
	// detachedPercent is the part of the memory budget that such streams leave to detached ones.
	detachedPercent = 15
)

// AdmitLoading admits an open stream that begins with a snapshot, or rejects it with OVERLOADED. The caller must call loaded when the
// snapshot has been sent. A detached stream, as of an SDK, needs so little that it is rejected only if the heap is full. Subscribers of
// other kinds are rejected earlier, so that they cannot keep an SDK from starting.
func (s *Streams) AdmitLoading(memory *Memory, isDetached bool) (loaded func(), err error) {
	if s.open.Load() <= minStreams || isDetached && !memory.isFull() {
		return func() {}, nil
	}
	if loaded, ok := memory.reserveStream(attachedBytes, detachedPercent); ok {
		return loaded, nil
	}
	return nil, errNoMemory()
}

func errNoMemory() error {
	return &model.Error{Kind: model.KindOverloaded, Op: "open stream", Target: "follow",
		Detail: "this server has no memory for another subscriber; retry later or on another server, or raise its memory limit"}
}

// Lifetime returns a stream lifetime with ±20 % jitter, so that streams opened together do not end together.
func (s *Streams) Lifetime() time.Duration {
	return time.Duration(float64(s.age) * (0.8 + 0.4*rand.Float64()))
}

// Bound returns a context that is cancelled when the stream's lifetime ends or the server shuts down.
func (s *Streams) Bound(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeoutCause(ctx, s.Lifetime(), errLifetimeOver)
	ctx, end := s.UntilClose(ctx)
	return ctx, func() { end(); cancel() }
}

// UntilClose returns a context that is cancelled when the server shuts down.
func (s *Streams) UntilClose(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(s.closing, cancel)
	return ctx, func() { stop(); cancel() }
}

// errLifetimeOver is the cancellation cause of a stream that has reached its lifetime.
var errLifetimeOver = errors.New("the stream has reached its maximum age")

// Planned reports whether the stream ended because of its lifetime or a shutdown, rather than because of the client.
func (s *Streams) Planned(ctx context.Context) bool {
	return s.closing.Err() != nil || errors.Is(context.Cause(ctx), errLifetimeOver)
}

// End returns the result for a stream whose context has ended: nil if the end was planned, and otherwise the context's error.
func (s *Streams) End(ctx context.Context) error {
	if s.Planned(ctx) {
		return nil
	}
	return ctx.Err()
}
