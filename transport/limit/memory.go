package limit

import (
	"fmt"
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

const (
	// SmallRequest is the memory that a request may need without asking. So a full server still takes kills and edits.
	SmallRequest = 4 << 20
	// heapPercent of Go's memory limit may be in use. The rest is for garbage, and for the runtime itself.
	heapPercent = 80
)

// Memory admits large requests while there is room for them beside what the server holds. It is safe for concurrent use.
type Memory struct {
	room int64                  // for everything; 0: no limit
	held func(exact bool) int64 // what is in use

	mu      sync.Mutex
	claimed int64 // by all requests
	base    int64 // what is in use apart from those
	ended   int64 // claims that have ended since a request last had the heap measured
}

// NewMemory plans with Go's memory limit as it is now. Without one it admits everything.
func NewMemory() *Memory {
	limit := debug.SetMemoryLimit(-1)
	if limit == math.MaxInt64 {
		limit = 0
	}
	return &Memory{room: limit / 100 * heapPercent, held: inUse}
}

// inUse is the live heap and the stacks, at the last collection or exactly.
func inUse(exact bool) int64 {
	if exact {
		runtime.GC()
	}
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
}

// Limited tells whether anything is ever refused.
func (m *Memory) Limited() bool { return m.room > 0 }

// Held is what the server holds now. It collects garbage to find out.
func (m *Memory) Held() int64 { return m.held(true) }

// Claim is the memory that one request may use.
type Claim struct {
	of    *Memory
	bytes int64
}

// Claim begins one with nothing. Release it when the request is over.
func (m *Memory) Claim() *Claim { return &Claim{of: m} }

// MemoryError refuses a request for which there is no room.
type MemoryError struct {
	Needs int64 // bytes
	Free  int64 // bytes, were no other request under way
}

// Busy tells that only other requests are in the way.
func (e *MemoryError) Busy() bool { return e.Needs <= e.Free }

func (e *MemoryError) Error() string {
	if e.Busy() {
		return fmt.Sprintf("it needs %d MiB of memory, which other large requests are using; try again in a moment", e.Needs>>20)
	}
	return fmt.Sprintf("it needs %d MiB of memory or more, and this server has %d MiB to spare; read or send less at once, or give the servers more memory",
		e.Needs>>20+1, max(e.Free, 0)>>20)
}

// Need raises the claim to so many bytes. The error is a *MemoryError.
func (c *Claim) Need(bytes int64) error {
	m := c.of
	if !m.Limited() || bytes <= max(c.bytes, SmallRequest) {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	// While requests run, nobody knows how much of the heap is theirs: something between nothing and their claims.
	settle := func(held int64) { m.base = min(max(m.base, held-m.claimed), held) }
	others := m.claimed - c.bytes
	// The last collection may have come before or during a request that has ended since. That matters if it was a large one.
	exact := m.claimed == 0 && m.ended > m.room/4
	if settle(m.held(exact)); exact {
		m.ended = 0
	}
	if m.base+bytes > m.room {
		settle(m.held(true))
	}
	if m.base+others+bytes > m.room {
		return &MemoryError{Needs: bytes, Free: m.room - m.base}
	}
	m.claimed, c.bytes = others+bytes, bytes
	return nil
}

// Release ends the claim.
func (c *Claim) Release() {
	if c.bytes == 0 {
		return
	}
	m := c.of
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.claimed -= c.bytes; m.claimed > 0 {
		m.base += c.bytes // it may have stored that much; the next request that asks finds out
	}
	m.ended, c.bytes = m.ended+c.bytes, 0
}
