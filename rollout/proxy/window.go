package proxy

import (
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// countOver is how far counts reach back. Over a whole step, a version that breaks late would hide behind its good hours.
const countOver = time.Minute

// window turns the totals of a proxy into the recent counts of one split.
type window struct {
	line    string              // of the split
	targets []string            // likewise
	counted time.Time           // when the proxy was asked last
	samples []sample            // oldest first
	traffic *model.RouteTraffic // as it was reported last
}

// sample is the totals of a route's targets at one time.
type sample struct {
	at     time.Time
	totals []Count // in the order of the targets
}

// add takes new totals, and returns the counts since the oldest sample that is kept.
func (w *window) add(now time.Time, totals map[string]Count) []model.RouteCount {
	newest, counts := sample{at: now}, []model.RouteCount{}
	for _, target := range w.targets {
		newest.totals, counts = append(newest.totals, totals[target]), append(counts, model.RouteCount{Target: target})
	}
	w.samples = append(w.samples, newest)
	for now.Sub(w.samples[0].at) > countOver {
		w.samples = w.samples[1:]
	}
	for i, s := range w.samples[1:] {
		for t, total := range s.totals {
			before := w.samples[i].totals[t]
			if total.Requests < before.Requests || total.Errors < before.Errors { // the proxy was restarted
				before = Count{}
			}
			counts[t].Requests += total.Requests - before.Requests
			counts[t].Errors += total.Errors - before.Errors
		}
	}
	return counts
}

// surelyMissed is how many requests a target has to miss before chance is ruled out. Chance does it once in a billion times.
const surelyMissed = 21

// silent names a target whose count stands still, although the others got so many requests that its share is overdue; empty: there is none.
func (w *window) silent(shares []model.RouteShare) string {
	newest := w.samples[len(w.samples)-1].totals
	for _, s := range shares {
		t := slices.Index(w.targets, s.Target)
		if t < 0 {
			continue
		}
		since := slices.IndexFunc(w.samples, func(old sample) bool { return old.totals[t] == newest[t] })
		others := 0.0
		for i, total := range newest {
			others += float64(total.Requests) - float64(w.samples[since].totals[i].Requests)
		}
		if s.Share < model.All && others*float64(s.Share) >= surelyMissed*float64(model.All) {
			return s.Target
		}
	}
	return ""
}
