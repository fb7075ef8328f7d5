package stream

import (
	"sync/atomic"
	"time"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/reconnect"
)

// The interval of progress marks grows by a gap for each stream of the hub, from minMarkInterval up to a maximum.
const (
	minMarkInterval     = 500 * time.Millisecond
	markGap             = 500 * time.Microsecond
	maxMarkInterval     = time.Second
	rareMarkGap         = 5 * markGap
	maxRareMarkInterval = 5 * maxMarkInterval
)

const (
	crowdArrivals  = 10               // streams per second above which a server that is short of CPU time is absorbing a crowd
	crowdMemory    = 5 * time.Second  // how long it counts as absorbing after that
	crowdLateAfter = 10 * time.Second // the least limit of its marks meanwhile
)

// markInterval returns the time between progress marks. For many subscribers, both the marks and a false alarm are expensive. Marks can be
// rare for subscribers with two streams, because their changes do not wait for the detection of a fault.
func (h *Hub) markInterval(rare bool) time.Duration {
	gap, longest := markGap, maxMarkInterval
	if rare && !h.isAlone() {
		gap, longest = rareMarkGap, maxRareMarkInterval
	}
	return min(max(time.Duration(h.cursors.Load())*gap, minMarkInterval), longest)
}

func (h *Hub) isAlone() bool { return h.cfg.IsAlone != nil && h.cfg.IsAlone() }

// progress returns the mark for a position.
func (f *feed) progress(epoch string, revision uint64, owners bool) *hoistv1.Progress {
	h, tenant, environment := f.hub, f.key.tenant, f.key.environment
	// Each hop tolerates a mark that is delayed by one interval. That also gives an edge the time to move before its own subscribers do.
	lateAfter := 2 * time.Duration(f.interval.Load())
	if h.cfg.UpstreamLateAfter != nil {
		lateAfter += h.cfg.UpstreamLateAfter(tenant, environment)
	}
	if h.arrivals.isCrowd() {
		lateAfter = max(lateAfter, crowdLateAfter)
	}
	mark := &hoistv1.Progress{
		Epoch:           epoch,
		Revision:        revision,
		AgeMs:           h.cfg.Age(tenant, environment).Milliseconds(),
		LateAfterMs:     lateAfter.Milliseconds(),
		Owners:          owners,
		AcceptsContexts: h.cfg.AcceptsContexts != nil && h.cfg.AcceptsContexts(tenant, environment),
	}
	if !h.isAlone() {
		mark.Upstream, mark.SecondWithinMs = h.id, secondWindow(h.cursors.Load()).Milliseconds()
	}
	return mark
}

// arrivals counts the streams that open while the server is short of CPU time. A crowd of them delays the marks. If subscribers took that
// for a fault, their attempts would delay the marks of the other servers too, and the overload would feed itself.
type arrivals struct {
	pace    reconnect.Pacer
	crowdAt atomic.Pointer[time.Time] // when they last exceeded crowdArrivals
}

func (a *arrivals) record() {
	if !a.pace.AllowAt(crowdArrivals) {
		a.crowdAt.Store(new(time.Now()))
	}
}

// isCrowd reports whether the server is absorbing a crowd.
func (a *arrivals) isCrowd() bool {
	at := a.crowdAt.Load()
	return at != nil && time.Since(*at) < crowdMemory
}
