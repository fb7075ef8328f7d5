package limit

import (
	"context"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/hoistflags/hoist/fsm/model"
)

// Large responses wait in turn for memory from two pools. A response needs much more while it is built than while it is sent, but only the
// time of sending depends on the client. With one pool, a few slow readers would therefore stop all others.

const (
	// The sizes of the pools, as percentages of the budget. Building is limited by the CPU, so a larger pool would only add garbage.
	buildingPercent = 5
	sendingPercent  = 20
	// smallResponse is the memory that a response may use without waiting. It is about what the connection takes anyway.
	smallResponse = 32 << 10
	// responseWait is how long a request waits for memory before it is rejected.
	responseWait = 10 * time.Second

	bytesPerMessage = 250     // a protobuf message, with its map entry and the garbage of encoding it
	encodedCopies   = 3       // the encoding, an outgrown buffer and a compressed copy
	compressorBytes = 1 << 20 // the state of gzip
	// CompressFrom is the minimum size, in bytes, of a response that is compressed. The receipt of an ordinary write is smaller, because
	// compressing it takes CPU time from the delivery of that write to subscribers.
	CompressFrom = 4 << 10
)

// Cost is the estimated memory of a response, in bytes.
type Cost struct {
	Building int64 // until its first byte is written
	Sending  int64 // in addition, until its last byte is written
}

// CostOf returns the Cost of a response of the given encoded size, which is built from that many protobuf messages.
func CostOf(bytes, messages int) Cost {
	c := Cost{Building: int64(messages) * bytesPerMessage, Sending: int64(bytes) * encodedCopies}
	if bytes >= CompressFrom {
		c.Building += compressorBytes
	}
	return c
}

// IsSmall reports whether a response with this cost needs no reservation.
func (c Cost) IsSmall() bool { return c.Building+c.Sending <= smallResponse }

// responsePools holds the memory for responses. A response that exceeds a pool takes all of it.
type responsePools struct {
	size              Cost
	building, sending *semaphore.Weighted
}

func newResponsePools(budget int64) *responsePools {
	if budget == 0 {
		return nil
	}
	size := Cost{Building: budget / 100 * buildingPercent, Sending: budget / 100 * sendingPercent}
	return &responsePools{size: size, building: semaphore.NewWeighted(size.Building), sending: semaphore.NewWeighted(size.Sending)}
}

// Response is the memory reservation of one response, or of the current message of a stream. It is not safe for concurrent use. A nil
// Response has no limit.
type Response struct {
	pools *responsePools
	held  Cost
}

// NewResponse returns an empty reservation, or nil if there is no memory limit. The caller must release it after the last write.
func (m *Memory) NewResponse() *Response {
	if m == nil || m.responses == nil {
		return nil
	}
	return &Response{pools: m.responses}
}

type responseKey struct{}

// WithResponse returns a context from which ResponseOf gets r.
func WithResponse(ctx context.Context, r *Response) context.Context {
	return context.WithValue(ctx, responseKey{}, r)
}

// ResponseOf returns the reservation of a request, which may be nil. The server releases it when the handler returns.
func ResponseOf(ctx context.Context) *Response {
	r, _ := ctx.Value(responseKey{}).(*Response)
	return r
}

// Await waits for the memory of a response until ctx ends. It does nothing if r already holds memory, because two responses that wait for
// more could block each other.
func (r *Response) Await(ctx context.Context, c Cost) error {
	if r.tryReserve(c) {
		return nil
	}
	c = r.pools.fit(c)
	if err := r.pools.sending.Acquire(ctx, c.Sending); err != nil {
		return err
	}
	if err := r.pools.building.Acquire(ctx, c.Building); err != nil {
		r.pools.sending.Release(c.Sending)
		return err
	}
	r.held = c
	return nil
}

// Reserve is like Await, but fails with OVERLOADED after ten seconds.
func (r *Response) Reserve(ctx context.Context, c Cost) error {
	if r.tryReserve(c) {
		return nil
	}
	bounded, cancel := context.WithTimeout(ctx, responseWait)
	defer cancel()
	if err := r.Await(bounded, c); err == nil || ctx.Err() != nil {
		return err
	}
	return &model.Error{Kind: model.KindOverloaded, Op: "send", Target: "the response",
		Detail: "other large responses are using this server's memory; retry later or on another server, or raise its memory limit"}
}

// tryReserve reports whether the response can proceed without waiting.
func (r *Response) tryReserve(c Cost) bool {
	if r == nil || c.IsSmall() || r.held != (Cost{}) {
		return true
	}
	c = r.pools.fit(c)
	if !r.pools.sending.TryAcquire(c.Sending) {
		return false
	}
	if !r.pools.building.TryAcquire(c.Building) {
		r.pools.sending.Release(c.Sending)
		return false
	}
	r.held = c
	return true
}

func (p *responsePools) fit(c Cost) Cost {
	return Cost{Building: min(c.Building, p.size.Building), Sending: min(c.Sending, p.size.Sending)}
}

// BeginSending releases the memory that only building the response needed.
func (r *Response) BeginSending() {
	if r != nil && r.held.Building > 0 {
		r.pools.building.Release(r.held.Building)
		r.held.Building = 0
	}
}

// Release releases all memory. A stream can then reserve again for its next message.
func (r *Response) Release() {
	r.BeginSending()
	if r != nil && r.held.Sending > 0 {
		r.pools.sending.Release(r.held.Sending)
		r.held.Sending = 0
	}
}
