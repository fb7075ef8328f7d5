package cluster

import (
	"fmt"
	"sync"

	"github.com/hoistflags/hoist/fsm/model"
)

const (
	// Limits on one server's in-flight writes, by count and by bytes.
	maxInflightWrites = 4096
	maxInflightBytes  = 64 << 20
)

// inflightLimiter bounds the in-flight writes. Excess writes are rejected immediately, because in an unbounded queue all would miss their
// deadlines.
type inflightLimiter struct {
	mu      sync.Mutex
	entries int
	bytes   int
}

// acquire admits one proposal of the given size, or rejects it with OVERLOADED.
func (l *inflightLimiter) acquire(size int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.entries >= maxInflightWrites || l.bytes+size > maxInflightBytes {
		return &model.Error{Kind: model.KindOverloaded, Op: "propose",
			Detail: fmt.Sprintf("%d writes (%d bytes) are in flight already: try again in a moment", l.entries, l.bytes)}
	}
	l.entries++
	l.bytes += size
	return nil
}

func (l *inflightLimiter) release(size int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries--
	l.bytes -= size
}

// idle reports whether no write is in flight.
func (l *inflightLimiter) idle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entries == 0
}
