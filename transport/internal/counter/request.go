package counter

import (
	"math/bits"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hoistflags/hoist/evaluator"
)

// Request is one unit of work, from Begin or BeginJob to End. It is safe for concurrent use, and must not be copied.
type Request struct {
	began     time.Time
	method    string
	enclosing *Request // of a job: the HTTP request in which it runs, or nil

	mu          sync.Mutex        // guards the fields below; taken before the lock of a RequestCounter
	counters    []*RequestCounter // of the clients whose middleware or wrapper the request has passed
	assignments []assignment
	path        string
	took        time.Duration // until the response, if responded is set
	status      int           // 0 if there is none
	job         bool          // constant
	responded   bool
	counted     bool // all assignments are in their counters
	failed      bool
	abandoned   bool
	ended       bool
	otherFailed bool // the request is in other_failed of the labels that do not compare it

	// These back the slices in the usual case.
	firstCounter    [1]*RequestCounter
	firstAssignment [1]assignment
}

// assignment is the variant that a request got from one rollout.
type assignment struct {
	*countedLabel
	variant string
	group   uint8
	keyless bool
}

// compared reports whether the request belongs in RequestCounts.groups.
func (a *assignment) compared() bool { return !a.keyless || a.variant == a.candidate }

// Begin starts the clock of an HTTP request. It must precede all other calls. c may be nil. The method and path are only for the log.
func (r *Request) Begin(c *RequestCounter, method, path string) {
	r.began, r.method, r.path, r.assignments = time.Now(), method, path, r.firstAssignment[:0]
	if c != nil {
		r.counters = append(r.firstCounter[:0], c)
		c.begin(&c.observed)
	}
}

// BeginJob is Begin for a job that runs inside outer, which may be nil.
func (r *Request) BeginJob(c *RequestCounter, outer *Request) {
	if outer != nil && outer.job {
		outer = outer.enclosing
	}
	r.job, r.enclosing = true, outer
	r.Begin(c, "", "")
}

// AddCounter records that the request has passed another middleware, possibly that of another client.
func (r *Request) AddCounter(c *RequestCounter) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.ended && !slices.Contains(r.counters, c) {
		r.counters = append(r.counters, c)
		c.begin(&c.observed)
	}
}

// Elapsed returns the time since the request began.
func (r *Request) Elapsed() time.Duration { return time.Since(r.began) }

// Evaluated assigns the request to the variant of a result, if the result has a counted label. about is not retained.
func (r *Request) Evaluated(c *RequestCounter, flag *evaluator.Compiled, result *evaluator.Result, about *evaluator.Context) {
	if !strings.HasSuffix(result.Label, CountedSuffix) {
		return
	}
	c.recordEvaluation(flag)
	if label := c.findLabel(flag, result.Label); label != nil {
		a := label.assign(about, result.Variant)
		running := r.assign(a)
		if r.enclosing != nil && r.enclosing.assign(a) {
			running = true
		}
		if !running {
			c.EvaluatedOutside(flag, result)
		}
	}
}

// assign reports false if the request has ended.
func (r *Request) assign(a assignment) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended {
		return false
	}
	if earlier := r.findAssignment(a.countedLabel); earlier != nil {
		if !earlier.compared() && !r.counted {
			*earlier = a
		}
		return true
	}
	r.assignments = append(r.assignments, a)
	if r.counted {
		r.count(&a)
	} else {
		a.counter.addRunning(r)
	}
	return true
}

// Respond stops the request's clock, and records its status, which a later call replaces. The caller decides whether that is a failure.
func (r *Request) Respond(status int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopClock()
	r.status = status
}

// CorrectStatus replaces the status 200 that was assumed for a request that has ended without a response.
func (r *Request) CorrectStatus(status int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.abandoned {
		return
	}
	assumed := r.classify()
	r.status, r.failed = status, r.failed || status/100 == 5
	if kind := r.classify(); kind != assumed {
		r.countLateResult(kind)
	}
	r.countAsOther(0)
}

// Abandon records that the caller has not received the response.
func (r *Request) Abandon() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.abandoned = true
}

// Fail marks the request as failed, also after its end.
func (r *Request) Fail() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.counted && !r.failed {
		r.countLateResult(kindFailed)
	}
	r.failed = true
}

// End counts the request, unless it was counted while it ran. It must be called once. A route that is not empty replaces the path.
func (r *Request) End(route string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = true
	if route != "" {
		r.path = route
	}
	r.countOnce()
	r.countAsOther(1)
	for _, c := range r.counters {
		c.observed.Add(-1)
	}
}

// countWhileRunning counts a request that is overdue.
func (r *Request) countWhileRunning() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.countOnce()
}

// The remaining methods require r.mu.

func (r *Request) findAssignment(label *countedLabel) *assignment {
	for i := range r.assignments {
		if a := &r.assignments[i]; a.countedLabel == label {
			return a
		}
	}
	return nil
}

func (r *Request) stopClock() {
	if !r.responded {
		r.responded, r.took = true, r.Elapsed()
	}
}

func (r *Request) countOnce() {
	if r.counted {
		return
	}
	r.counted = true
	r.stopClock()
	for i := range r.assignments {
		r.count(&r.assignments[i])
	}
}

func (r *Request) count(a *assignment) {
	kind := r.classify()
	a.counter.addRequest(r, a, kind)
	a.logIfUnhealthy(r, kind)
}

func (r *Request) countLateResult(kind requestKind) {
	for _, a := range r.assignments {
		a.counter.addLateResult(&a, kind)
		a.logIfUnhealthy(r, kind)
	}
}

// countAsOther adds to the other requests of each label under which the request is not compared. It adds a failure only once.
func (r *Request) countAsOther(requests uint32) {
	failed := r.failed && r.status != http.StatusServiceUnavailable && !r.otherFailed
	r.otherFailed = r.otherFailed || failed
	for _, c := range r.counters {
		for _, label := range c.currentLabels() {
			if a := r.findAssignment(label); a != nil && a.compared() {
				continue
			}
			c.addOther(label, requests, failed)
			if failed && c.hasEvaluated(label.flag) && label.claimLine(kindOther) {
				label.logRequest(r, kindOther, "")
			}
		}
	}
}

func (r *Request) classify() requestKind {
	switch {
	case r.failed:
		return kindFailed
	case r.took >= hangingAfter:
		return kindHanging
	case r.abandoned:
		return kindAbandoned
	case r.status/100 == 4:
		return kindClientError
	case r.status/100 == 3 && r.status != http.StatusNotModified:
		return kindRedirect
	case r.took > slowAfter:
		return kindSlow
	}
	return kindHealthy
}

func (r *Request) durationBucket() int { return bits.Len64(uint64(max(r.took-1, 0) / firstBucket)) }
