package counter

import "sync/atomic"

// activity tracks whether an application counts requests, and whether any are running.
type activity struct {
	// OnStatusChange is called when the application starts to count requests, or is no longer idle. It must not block.
	OnStatusChange func()

	observed   atomic.Int64 // running requests that have a Request
	unobserved atomic.Int64 // running requests that began while no rollout needed counts
	announced  atomic.Bool
	idle       atomic.Bool
}

// Announce records that the application counts requests.
func (a *activity) Announce() {
	if !a.announced.Load() && !a.announced.Swap(true) {
		a.OnStatusChange()
	}
}

// Announced returns ClientStatus.counts_requests.
func (a *activity) Announced() bool { return a.announced.Load() }

// BeginUnobserved records the start of a request that is not counted. EndUnobserved must follow.
func (a *activity) BeginUnobserved() { a.begin(&a.unobserved) }

// EndUnobserved records the end of a request that is not counted.
func (a *activity) EndUnobserved() { a.unobserved.Add(-1) }

func (a *activity) begin(running *atomic.Int64) {
	running.Add(1)
	if a.idle.Load() && a.idle.Swap(false) {
		a.OnStatusChange()
	}
}

// MarkIdle marks the application as idle until its next request, unless a request is running.
func (a *activity) MarkIdle() {
	a.idle.Store(true) // first, so that a request that begins concurrently either clears it or is seen below
	if a.observed.Load() > 0 || a.unobserved.Load() > 0 {
		a.idle.Store(false)
	}
}

// Idle returns ClientStatus.idle.
func (a *activity) Idle() bool { return a.idle.Load() }
