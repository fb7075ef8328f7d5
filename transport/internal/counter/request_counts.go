package counter

import (
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"time"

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
	noGroup      = -1
)

// RequestCounter counts the requests of one application by rollout and variant. It is safe for concurrent use. The zero value is ready to
// use.
type RequestCounter struct {
	splits   atomic.Pointer[splitIndex]
	indexing sync.Mutex // held while splits is rebuilt

	mu      sync.Mutex // guards the fields below
	counts  map[requestKey]*requestCounts
	since   time.Time             // of the oldest count
	running map[*Request]struct{} // requests that have a variant and are not counted yet; a timer for each would cost more
}

type requestKey struct{ flag, label, variant string }

type requestCounts struct {
	groups     [RequestGroups]groupCounts
	withoutKey uint32
}

type groupCounts struct {
	durations       [DurationBuckets]uint32
	hanging, failed uint32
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
func (c *RequestCounter) addRequest(r *Request, a *assignment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.running, r)
	counts := c.countsOf(a.requestKey)
	if a.group == noGroup {
		counts.withoutKey++
		return
	}
	g := &counts.groups[a.group]
	if r.took >= hangingAfter {
		g.hanging++
	} else {
		g.durations[bits.Len64(uint64(max(r.took-1, 0)/firstBucket))]++
	}
	if r.failed {
		g.failed++
	}
}

// addFailure counts the failure of a request that was counted before.
func (c *RequestCounter) addFailure(a *assignment) {
	if a.group == noGroup {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.countsOf(a.requestKey).groups[a.group].failed++
}

// countsOf returns the counts of a key, creating them if necessary. The caller holds c.mu.
func (c *RequestCounter) countsOf(key requestKey) *requestCounts {
	if c.counts == nil {
		c.counts, c.since = map[requestKey]*requestCounts{}, time.Now()
	}
	counts := c.counts[key]
	if counts == nil {
		counts = &requestCounts{}
		c.counts[key] = counts
	}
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
	for key, counts := range taken {
		entry := &hoistv1.RequestCounts{
			Application: application, Flag: key.flag, Label: key.label, Variant: key.variant, WithoutKey: counts.withoutKey,
		}
		for i, g := range counts.groups {
			if g == (groupCounts{}) {
				continue
			}
			used := DurationBuckets
			for used > 0 && g.durations[used-1] == 0 {
				used--
			}
			entry.Groups = append(entry.Groups, &hoistv1.RequestGroup{
				Group: uint32(i), Durations: slices.Clone(g.durations[:used]), Hanging: g.hanging, Failed: g.failed,
			})
		}
		entries = append(entries, entry)
	}
	return entries
}
