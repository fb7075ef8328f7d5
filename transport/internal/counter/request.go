package counter

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hoistflags/hoist/evaluator"
)

// Request is one unit of work, from Begin to End. It is safe for concurrent use, and must not be copied.
type Request struct {
	began time.Time

	mu          sync.Mutex // guards the fields below; taken before the lock of a RequestCounter
	assignments []assignment
	first       [1]assignment // backs assignments in the usual case
	took        time.Duration // until the response, if responded is set
	responded   bool
	counted     bool // all assignments are in their counters
	failed      bool
	ended       bool
}

// assignment is the variant that a request got from one rollout. Each has its own counter, because a request can use several clients.
type assignment struct {
	requestKey
	group   int
	counter *RequestCounter
}

// Begin starts the request's clock. It must precede all other calls.
func (r *Request) Begin() { r.began, r.assignments = time.Now(), r.first[:0] }

// Evaluated assigns the request to the variant of a result, if the result has a counted label. about is not retained.
func (r *Request) Evaluated(c *RequestCounter, flag *evaluator.Compiled, result *evaluator.Result, about *evaluator.Context) {
	if !strings.HasSuffix(result.Label, CountedSuffix) {
		return
	}
	for _, split := range c.splitsOf(flag) {
		if split.label == result.Label {
			r.assign(assignment{requestKey{flag.Key(), result.Label, result.Variant}, split.groupOf(about, result.Variant), c})
			return
		}
	}
}

func (r *Request) assign(a assignment) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended {
		return
	}
	i := slices.IndexFunc(r.assignments, func(b assignment) bool {
		return b.label == a.label && b.flag == a.flag && b.counter == a.counter
	})
	if i >= 0 {
		if r.assignments[i].group == noGroup && !r.counted {
			r.assignments[i] = a
		}
		return
	}
	r.assignments = append(r.assignments, a)
	if r.counted {
		a.counter.addRequest(r, &a)
	} else {
		a.counter.addRunning(r)
	}
}

// Respond stops the request's clock.
func (r *Request) Respond() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopClock()
}

// Fail marks the request as failed, also after its end.
func (r *Request) Fail() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.counted && !r.failed {
		for _, a := range r.assignments {
			a.counter.addFailure(&a)
		}
	}
	r.failed = true
}

// End counts the request, unless it was counted while it ran. Later evaluations are ignored.
func (r *Request) End() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = true
	r.countOnce()
}

// countWhileRunning counts a request that is overdue.
func (r *Request) countWhileRunning() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.countOnce()
}

// stopClock and countOnce require r.mu.
func (r *Request) stopClock() {
	if !r.responded {
		r.responded, r.took = true, time.Since(r.began)
	}
}

func (r *Request) countOnce() {
	if r.counted {
		return
	}
	r.counted = true
	r.stopClock()
	for _, a := range r.assignments {
		a.counter.addRequest(r, &a)
	}
}
