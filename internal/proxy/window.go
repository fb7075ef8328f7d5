package proxy

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// countWindow is the time span of reported counts. Over a whole step, hours of successes would hide a version that starts failing late.
const countWindow = time.Minute

// window turns the totals of a proxy into the recent counts of one split.
type window struct {
	line      string              // text form of the split
	targets   []string            // targets of the split
	countedAt time.Time           // when the proxy's totals were last read
	samples   []sample            // oldest first
	traffic   *model.RouteTraffic // the last reported counts
}

// sample holds the totals of a route's targets at one time.
type sample struct {
	at     time.Time
	totals []Count // in the order of the targets
}

// add records new totals, and returns the counts since the oldest retained sample.
func (w *window) add(now time.Time, totals map[string]Count) []model.RouteCount {
	newest, counts := sample{at: now}, []model.RouteCount{}
	for _, target := range w.targets {
		newest.totals, counts = append(newest.totals, totals[target]), append(counts, model.RouteCount{Target: target})
	}
	w.samples = append(w.samples, newest)
	for now.Sub(w.samples[0].at) > countWindow {
		w.samples = w.samples[1:]
	}
	for t := range counts {
		var errors int64 // signed: a proxy may derive it from counters that it does not update at the same time
		for i, s := range w.samples[1:] {
			before, total := w.samples[i].totals[t], s.totals[t]
			if total.Requests < before.Requests { // the proxy was restarted
				before = Count{}
			}
			counts[t].Requests += total.Requests - before.Requests
			errors += int64(total.Errors) - int64(before.Errors)
		}
		counts[t].Errors = min(uint64(max(errors, 0)), counts[t].Requests)
	}
	return counts
}

// problem reports requests that are probably missing from the counts that add returned, or "". Such counts can fail a metric, but not
// pass it.
func (w *window) problem(counts []model.RouteCount, state State) string {
	var problems []string
	for t, count := range counts {
		i := slices.IndexFunc(state.Shares, func(s model.RouteShare) bool { return s.Target == count.Target })
		if n := w.backlog(t, count.Requests); n > 0 {
			problems = append(problems, fmt.Sprintf("the backlog of %s grew by %d requests; does it hang?", count.Target, n))
		} else if state.Undercounts && i >= 0 && w.silent(t, state.Shares[i].Share) {
			problems = append(problems, "no requests reach "+count.Target+"; does it have a healthy host?")
		}
	}
	return sanitize(strings.Join(problems, " "))
}

// A backlog is significant above both limits. That of a healthy target levels off, so it falls below the percentage as requests end.
const (
	toleratedBacklog        = 2
	toleratedBacklogPercent = 2 // of the requests that ended
)

// backlog returns the growth of the pending requests of target t over the window if it is significant, and otherwise 0. Requests that hang
// only become errors at a timeout, which may be longer than a hold.
func (w *window) backlog(t int, ended uint64) uint64 {
	first, last := w.samples[0].totals[t].Pending, w.samples[len(w.samples)-1].totals[t].Pending
	if last <= first+max(toleratedBacklog, ended*toleratedBacklogPercent/100) {
		return 0
	}
	return last - first
}

// minMissedRequests is the expected number of requests from which receiving none is significant. Its probability is about one in a billion.
const minMissedRequests = 21

// reportGap is the longest time without a load report that is normal. Clients report every second.
const reportGap = 3 * time.Second

// silent reports whether the count of target t has stopped although requests were expected, either from its percentage of the traffic or
// from its own earlier rate. At 100 percent only the latter applies.
func (w *window) silent(t int, share model.Percent) bool {
	first, last := w.samples[0], w.samples[len(w.samples)-1]
	stopped := w.samples[slices.IndexFunc(w.samples, func(s sample) bool { return s.totals[t].Requests == last.totals[t].Requests })]
	others := 0.0
	for i, total := range last.totals {
		others += float64(total.Requests) - float64(stopped.totals[i].Requests)
	}
	if share < model.All && others*float64(share) >= minMissedRequests*float64(model.All) {
		return true
	}
	active, idle := stopped.at.Sub(first.at), last.at.Sub(stopped.at)
	earlier := float64(stopped.totals[t].Requests) - float64(first.totals[t].Requests)
	return idle >= reportGap && active > 0 && earlier*idle.Seconds() >= minMissedRequests*active.Seconds()
}
