package counter

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// The format of request counts; see sdk/spec/requests.md.
const (
	CountedSuffix   = "+requests" // ends the labels under which requests are counted
	RequestGroups   = 16
	DurationBuckets = 12

	firstBucket  = 25 * time.Millisecond
	hangingAfter = 30 * time.Second
	maxCountsAge = 30 * time.Second
)

// RequestCounter counts the requests of one application by rollout and variant. It is safe for concurrent use. Its exported fields must
// be set before its first use.
type RequestCounter struct {
	Flags  *evaluator.Live
	Logger *slog.Logger

	index    atomic.Pointer[labelIndex]
	indexing sync.Mutex // held while index is rebuilt
	labels   sync.Map   // from labelKey to *countedLabel

	evaluatedFlags sync.Map                           // the keys of flags that were evaluated under a counted label
	evaluatedFlag  atomic.Pointer[evaluator.Compiled] // saves the lookup in evaluatedFlags for one flag

	warnedFlags sync.Map                           // the keys of flags that were evaluated outside a request
	warnedFlag  atomic.Pointer[evaluator.Compiled] // saves the lookup in warnedFlags for one flag

	activity

	mu      sync.Mutex // guards the fields below
	counts  map[*countedLabel]*labelCounts
	since   time.Time             // of the oldest count
	running map[*Request]struct{} // requests that have a variant and are not counted yet; a timer for each would cost more
}

type labelCounts struct {
	variants                   []*variantCounts
	otherRequests, otherFailed uint32
}

type variantCounts struct {
	variant         string
	groups, keyless [RequestGroups]groupCounts
	withoutKey      uint32
}

type groupCounts struct {
	durations                                           [DurationBuckets]uint32
	hanging, failed, abandoned, clientErrors, redirects uint32
}

func (c *RequestCounter) addRunning(r *Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running == nil {
		c.running = map[*Request]struct{}{}
	}
	c.running[r] = struct{}{}
}

// overdueRequests returns the requests that must be counted although they are still running.
func (c *RequestCounter) overdueRequests() (overdue []*Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for r := range c.running {
		if now.Sub(r.began) >= hangingAfter {
			overdue = append(overdue, r)
		}
	}
	return overdue
}

// addRequest counts one assignment of a request whose clock has stopped. The caller holds r.mu.
func (c *RequestCounter) addRequest(r *Request, a *assignment, kind requestKind) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.running, r)
	counts := c.countsOf(a.countedLabel).ofVariant(a.variant)
	if a.compared() {
		counts.groups[a.group].add(r, kind)
	} else {
		counts.withoutKey++
	}
	if a.keyless {
		counts.keyless[a.group].add(r, kind)
	}
}

func (g *groupCounts) add(r *Request, kind requestKind) {
	if r.took >= hangingAfter {
		g.hanging++
	} else {
		g.durations[r.durationBucket()]++
	}
	g.addResult(kind)
}

func (g *groupCounts) addResult(kind requestKind) {
	switch kind {
	case kindFailed:
		g.failed++
	case kindAbandoned:
		g.abandoned++
	case kindClientError:
		g.clientErrors++
	case kindRedirect:
		g.redirects++
	}
}

// addLateResult counts the result of a request that was counted before.
func (c *RequestCounter) addLateResult(a *assignment, kind requestKind) {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts := c.countsOf(a.countedLabel).ofVariant(a.variant)
	if a.compared() {
		counts.groups[a.group].addResult(kind)
	}
	if a.keyless {
		counts.keyless[a.group].addResult(kind)
	}
}

// addOther counts requests that are in no group of the label.
func (c *RequestCounter) addOther(label *countedLabel, requests uint32, failed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts := c.countsOf(label)
	counts.otherRequests += requests
	if failed {
		counts.otherFailed++
	}
}

// countsOf returns the counts of a label, creating them if necessary. The caller holds c.mu.
func (c *RequestCounter) countsOf(label *countedLabel) *labelCounts {
	if c.counts == nil {
		c.counts, c.since = map[*countedLabel]*labelCounts{}, time.Now()
	}
	counts := c.counts[label]
	if counts == nil {
		counts = &labelCounts{}
		c.counts[label] = counts
	}
	return counts
}

// ofVariant returns the counts of a variant, creating them if necessary.
func (l *labelCounts) ofVariant(variant string) *variantCounts {
	for _, counts := range l.variants {
		if counts.variant == variant {
			return counts
		}
	}
	counts := &variantCounts{variant: variant}
	l.variants = append(l.variants, counts)
	return counts
}

// Take returns the counts since its last call, in no order. It drops them if they are too old, as in a process that was frozen.
func (c *RequestCounter) Take(application string) (entries []*hoistv1.RequestCounts) {
	for _, r := range c.overdueRequests() {
		r.countWhileRunning()
	}
	c.mu.Lock()
	taken, since := c.counts, c.since
	c.counts = nil
	c.mu.Unlock()
	if time.Since(since) > maxCountsAge {
		return nil
	}
	for label, counts := range taken {
		if len(counts.variants) == 0 {
			counts.ofVariant(label.candidate) // the other requests need an entry
		}
		for _, v := range counts.variants {
			entries = append(entries, &hoistv1.RequestCounts{
				Application: application, Flag: label.flag, Label: label.label, Variant: v.variant, Classified: true,
				Groups: encodeGroups(&v.groups), Keyless: encodeGroups(&v.keyless), WithoutKey: v.withoutKey,
			})
		}
		last := entries[len(entries)-1]
		last.OtherRequests, last.OtherFailed = counts.otherRequests, counts.otherFailed
	}
	return entries
}

func encodeGroups(groups *[RequestGroups]groupCounts) (encoded []*hoistv1.RequestGroup) {
	for i, g := range groups {
		if g == (groupCounts{}) {
			continue
		}
		used := DurationBuckets
		for used > 0 && g.durations[used-1] == 0 {
			used--
		}
		encoded = append(encoded, &hoistv1.RequestGroup{
			Group: uint32(i), Durations: slices.Clone(g.durations[:used]), Hanging: g.hanging, Failed: g.failed,
			ClientErrors: g.clientErrors, Redirects: g.redirects, Abandoned: g.abandoned,
		})
	}
	return encoded
}
