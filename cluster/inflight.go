package cluster

import (
	"fmt"
	"math"
	"sync"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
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

// acquire admits one proposal of the given size, or rejects it with OVERLOADED. Supporting writes have twice the limits, and emergency
// writes have none. It calls level only beyond the ordinary limits, because that decodes the command.
func (l *inflightLimiter) acquire(size int, level func() priority.Level) error {
	if l.acquireWithin(size, 1) == nil {
		return nil
	}
	return l.acquireWithin(size, limitFactors[level()])
}

var limitFactors = [...]float64{
	priority.Ordinary:   1,
	priority.Supporting: 2,
	priority.Stopping:   math.Inf(1),
	priority.Urgent:     math.Inf(1),
}

func (l *inflightLimiter) acquireWithin(size int, factor float64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if float64(l.entries) >= factor*maxInflightWrites || float64(l.bytes+size) > factor*maxInflightBytes {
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
