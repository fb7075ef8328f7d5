package server

import (
	"runtime"
	"slices"
	"sync"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/admission/quota"
)

// Percentages of Go's memory limit.
const (
	maxEventsPercent = 40 // for the users of all experiments and rollouts
	minEventsPercent = 5  // guaranteed to them even if the rest of the server leaves less
	maxHeapPercent   = 80 // for the whole live heap, as in the admission of large requests
)

// eventBudget computes the collector's memory budget from what the rest of the server leaves free. Sampling cannot be undone, so the
// budget follows the highest of the recent readings: a large request that ends within a minute does not lower it.
type eventBudget struct {
	limit      int64                  // bytes; 0: none
	stateNeeds func() int64           // the most memory that the state needs, which it does only briefly
	liveHeap   func(exact bool) int64 // at the last collection, or after a new one

	mu     sync.Mutex
	recent [6]int64 // the collector reads the budget every 10 s
	next   int
}

func newEventBudget(store *fsm.Store) *eventBudget {
	return &eventBudget{
		limit:      goMemoryLimit(),
		stateNeeds: func() int64 { return quota.GoLimitFor(store.State().Size()) },
		liveHeap: func(exact bool) int64 {
			if exact {
				runtime.GC()
			}
			return int64(memoryInUse().live)
		},
	}
}

// bytes implements collector.Config.MemoryBudget.
func (b *eventBudget) bytes(held int64) int64 {
	if b.limit == 0 {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	percent := b.limit / 100
	spare := func(exact bool) int64 { return maxHeapPercent*percent - (b.liveHeap(exact) - held) }
	reading := spare(false)
	if reading < min(2*held, maxEventsPercent*percent) { // the last collection may predate the end of an experiment
		reading = spare(true)
	}
	b.recent[b.next], b.next = reading, (b.next+1)%len(b.recent)
	return min(max(min(slices.Max(b.recent[:]), b.limit-b.stateNeeds()), minEventsPercent*percent), maxEventsPercent*percent)
}
