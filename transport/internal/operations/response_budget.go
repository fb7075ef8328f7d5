package operations

import (
	"context"
	"sync"

	"github.com/hoistflags/hoist/transport/limit"
)

// responseBudget reserves memory while a response is assembled. The memory is released when the request's context ends.
type responseBudget struct {
	mu    sync.Mutex
	claim *limit.Claim // nil if the server has no memory limit
	bytes int64
	ended error
}

// NewResponseBudget returns a budget whose memory is released when ctx ends.
func (r *Reader) NewResponseBudget(ctx context.Context) *responseBudget {
	return newResponseBudget(ctx, r.memory)
}

// newResponseBudget returns an unlimited budget if memory is nil.
func newResponseBudget(ctx context.Context, memory *limit.Memory) *responseBudget {
	a := &responseBudget{}
	if memory != nil && memory.Limited() {
		a.claim = memory.Claim()
		context.AfterFunc(ctx, func() {
			a.mu.Lock()
			defer a.mu.Unlock()
			a.claim.Release()
			a.ended = ctx.Err()
		})
	}
	return a
}

// Reserve reserves memory for records. size is the estimate to use: decodedSize, SentSize or ShownSize.
func (b *responseBudget) Reserve(size func(record []byte) int, records ...[]byte) error {
	if b.claim == nil {
		return nil
	}
	bytes := 0
	for _, record := range records {
		if record != nil {
			bytes += size(record)
		}
	}
	return b.reserveBytes(bytes)
}

// reserveBytes adds to the reservation.
func (b *responseBudget) reserveBytes(bytes int) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.claim == nil || b.ended != nil {
		return b.ended
	}
	b.bytes += int64(bytes)
	return MemoryError(b.claim.Need(b.bytes))
}

// SentSize estimates the memory for sending a record unchanged: the encoded response, an outgrown buffer and a compressed copy.
func SentSize(record []byte) int { return 3 * len(record) }

// ShownSize estimates the memory for decoding a record and sending the result.
func ShownSize(record []byte) int { return decodedSize(record) + SentSize(record) }
