package operations

import (
	"context"
	"sync"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/limit"
)

// responseBudget reserves memory while a response is assembled. The memory is released when the request's context ends.
type responseBudget struct {
	mu    sync.Mutex
	claim *limit.Claim // nil if the server has no memory limit
	bytes int64
	ended error

	await func(limit.Cost) error // waits for the response's turn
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
		a.await = func(c limit.Cost) error { return limit.ResponseOf(ctx).Reserve(ctx, c) }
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
	if b.claim == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ended != nil {
		return b.ended
	}
	b.bytes += int64(bytes)
	if err := b.awaitTurn(b.bytes); err != nil {
		return err
	}
	return MemoryError(b.claim.Need(b.bytes))
}

// AwaitPage waits until the server can build a page with the first records. Call it before decoding any of them.
func (b *responseBudget) AwaitPage(size func(record []byte) int, records []*fsm.FlagRecord, pageSize int) error {
	if b.claim == nil {
		return nil
	}
	bytes := 0
	for _, record := range records[:min(pageSize, len(records))] {
		bytes += size(record.Record)
	}
	return b.awaitTurn(int64(bytes))
}

// awaitTurn waits for the memory of a response that is not small. A response waits only once and may still grow, so it takes at least the
// memory that needs no claim.
func (b *responseBudget) awaitTurn(bytes int64) error {
	if (limit.Cost{Building: bytes}).IsSmall() {
		return nil
	}
	bytes = max(bytes, limit.SmallRequest)
	return b.await(limit.Cost{Building: bytes, Sending: bytes / 2})
}

// SentSize estimates the memory for sending a record unchanged: the encoded response, an outgrown buffer and a compressed copy.
func SentSize(record []byte) int { return 3 * len(record) }

// ShownSize estimates the memory for decoding a record and sending the result.
func ShownSize(record []byte) int { return decodedSize(record) + SentSize(record) }
