package limit

import (
	"fmt"
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/hoistflags/hoist/internal/format/phrase"
)

const (
	// SmallRequest is the memory that a request may use without a reservation, so that a full server still accepts kills and edits.
	SmallRequest = 4 << 20
	// heapPercent is the usable percentage of Go's memory limit. The rest is for garbage and the runtime.
	heapPercent = 80
	// recountEvery limits the garbage collections that rejected streams cause.
	recountEvery = 5 * time.Second
)

// Memory provides admission control for large requests and streams, based on the memory that the server has free. It is safe for concurrent
// use.
type Memory struct {
	budget int64                  // total budget in bytes; 0: no limit
	held   func(exact bool) int64 // measures the memory in use

	responses *responsePools // nil: no limit

	mu      sync.Mutex
	claimed int64 // bytes reserved by all requests
	base    int64 // estimated bytes in use outside reservations
	ended   int64 // bytes released since the last exact measurement

	opening     int64     // bytes reserved by streams that have not sent their first message
	recountedAt time.Time // when a stream last caused an exact measurement
}

// NewMemory derives its budget from Go's current memory limit. Without a limit it admits all requests.
func NewMemory() *Memory {
	limit := debug.SetMemoryLimit(-1)
	if limit == math.MaxInt64 {
		limit = 0
	}
	budget := limit / 100 * heapPercent
	return &Memory{budget: budget, held: inUse, responses: newResponsePools(budget)}
}

// inUse returns the size of the live heap and stacks as of the last garbage collection. If exact is set, it runs a collection first.
func inUse(exact bool) int64 {
	if exact {
		runtime.GC()
	}
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
}

// Limited reports whether a memory limit is set.
func (m *Memory) Limited() bool { return m.budget > 0 }

// Budget returns the bytes that the heap and all reservations may use together, or 0 if there is no limit.
func (m *Memory) Budget() int64 { return m.budget }

// Held runs a garbage collection and returns the bytes in use.
func (m *Memory) Held() int64 { return m.held(true) }

// isFull reports whether the heap exceeded the budget at the last garbage collection. A nil Memory has no limit.
func (m *Memory) isFull() bool { return m != nil && m.Limited() && m.held(false) > m.budget }

// ReserveStream reserves memory for a new stream, and reports whether the budget holds it. The caller calls release after the first
// message, from when on the stream counts as part of the heap. Further calls of release have no effect. A nil Memory has no limit.
func (m *Memory) ReserveStream(bytes int64) (release func(), ok bool) {
	return m.reserveStream(bytes, 0)
}

// reserveStream is ReserveStream for a stream that must leave a percentage of the budget free.
func (m *Memory) reserveStream(bytes, freePercent int64) (release func(), ok bool) {
	if m == nil || !m.Limited() {
		return func() {}, true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	available := m.budget - m.budget*freePercent/100 - m.claimed - m.opening - bytes
	held := m.held(false)
	if held > available && time.Since(m.recountedAt) >= recountEvery { // streams may have ended since the last collection
		held, m.recountedAt = m.held(true), time.Now()
	}
	if held > available {
		return nil, false
	}
	m.opening += bytes
	return sync.OnceFunc(func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.opening -= bytes
	}), true
}

// Claim is the memory reservation of one request.
type Claim struct {
	of    *Memory
	bytes int64
}

// Claim returns an empty reservation. The caller must release it when the request ends.
func (m *Memory) Claim() *Claim { return &Claim{of: m} }

// MemoryError rejects a request that exceeds the memory budget.
type MemoryError struct {
	Needs int64 // bytes
	Free  int64 // bytes that would be free without other requests
}

// Busy reports whether the request would fit once other requests finish.
func (e *MemoryError) Busy() bool { return e.Needs <= e.Free }

func (e *MemoryError) Error() string {
	if e.Busy() {
		return fmt.Sprintf("it needs %d %s, which other large requests are using; try again in a moment", e.Needs>>20, phrase.MemoryNeeded)
	}
	return fmt.Sprintf(
		"it needs %d %s or more, and this server has %d MiB to spare; read or send less at once, "+
			"or give the servers more memory; the whole request can need several times this estimate",
		e.Needs>>20+1, phrase.MemoryNeeded, max(e.Free, 0)>>20)
}

// Need raises the reservation to the given size. The error is a *MemoryError.
func (c *Claim) Need(bytes int64) error {
	m := c.of
	if !m.Limited() || bytes <= max(c.bytes, SmallRequest) {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	// Running requests use an unknown part of the heap, between zero and their reservations.
	settle := func(held int64) { m.base = min(max(m.base, held-m.claimed), held) }
	others := m.claimed - c.bytes
	// The last collection may predate the end of a request, which distorts the measurement if that request was large.
	exact := m.claimed == 0 && m.ended > m.budget/4
	if settle(m.held(exact)); exact {
		m.ended = 0
	}
	if m.base+bytes > m.budget {
		settle(m.held(true))
	}
	if m.base+others+bytes > m.budget {
		return &MemoryError{Needs: bytes, Free: m.budget - m.base}
	}
	m.claimed, c.bytes = others+bytes, bytes
	return nil
}

// Release releases the reservation.
func (c *Claim) Release() {
	if c.bytes == 0 {
		return
	}
	m := c.of
	m.mu.Lock()
	defer m.mu.Unlock()
	m.claimed -= c.bytes
	if m.claimed > 0 {
		m.base += c.bytes // assume that the request stored this much; the next Need corrects the estimate
	}
	m.ended, c.bytes = m.ended+c.bytes, 0
}
