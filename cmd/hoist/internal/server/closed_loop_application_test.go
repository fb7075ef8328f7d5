package server

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/client"
)

// This file simulates the application of the closed-loop test and its monitoring. Only they know which variants are bad.

const (
	loopWindow     = 30 * time.Second // of the error ratio
	loopInterval   = 5 * time.Second  // between measurements
	loopErrorLimit = 0.05
)

// loopFlags are the flags that releases change. Each variant belongs to one release of one flag.
var loopFlags = [...]string{"checkout", "payments"}

// trafficSample is one second of traffic.
type trafficSample struct {
	at       time.Time
	served   [len(loopFlags)]string // to the last user; empty if the flag is not found
	requests map[string]int         // by variant
	errors   map[string]int
	partial  float64 // the further fraction of all requests that fail
	cutOff   bool    // the edge had no connection
	isSilent bool    // /scraped sees no request
}

// application evaluates the flags through the SDK, fails each request that gets a bad variant, and is the metric source.
type application struct {
	mu          sync.Mutex
	bad         map[string]bool    // by variant
	flaky       map[string]float64 // by variant: the fraction of all requests that fail while it is served
	outside     float64            // the fraction of all requests that fail whatever is served
	samples     []trafficSample
	outageUntil time.Time // of the metric source

	// The remaining fields concern the overlapping releases of teams.
	teamFlags  []string      // further flags, whose variants can be flaky
	scrape     time.Duration // the interval at which /scraped gets new samples
	requestGap int           // /scraped sees requests only in one of this many seconds
	hanging    string        // a variant with which no request completes
}

func (a *application) setBad(variant string, bad bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.bad[variant] = bad
}

func (a *application) isBad(variant string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.bad[variant]
}

// serveUsers records a sample of the requests of consecutive users.
func (a *application) serveUsers(sdk *client.Client, first, count int, cutOff bool) {
	s := trafficSample{at: time.Now(), requests: map[string]int{}, errors: map[string]int{}, cutOff: cutOff}
	for n := first; n < first+count; n++ {
		user := evaluator.NewContext(fmt.Sprint("user-", n))
		for i, flag := range loopFlags {
			variant := sdk.String(flag, "", user)
			s.served[i] = variant
			if s.requests[variant]++; a.isBad(variant) {
				s.errors[variant]++
				sdk.Track("error", user, 1)
			}
		}
		if n%50 == 49 { // an outcome metric has no data until its event has occurred
			sdk.Track("error", user, 1)
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	s.partial = a.outside
	for _, variant := range s.served {
		s.partial += a.flaky[variant]
	}
	s.isSilent = len(a.samples)%max(a.requestGap, 1) != 0
	for _, flag := range a.teamFlags {
		variant := sdk.String(flag, "", evaluator.NewContext("user"))
		s.partial, s.isSilent = s.partial+a.flaky[variant], s.isSilent || variant == a.hanging
	}
	a.samples = append(a.samples, s)
}

// samplesBetween returns the samples after from, up to and including to.
func (a *application) samplesBetween(from, to time.Time) []trafficSample {
	a.mu.Lock()
	defer a.mu.Unlock()
	after := func(at time.Time) int {
		i, _ := slices.BinarySearchFunc(a.samples, at.Add(1), func(s trafficSample, at time.Time) int { return s.at.Compare(at) })
		return i
	}
	return a.samples[after(from):max(after(from), after(to))]
}

// servedAt returns the variant of a flag in the newest sample at a time.
func (a *application) servedAt(flag int, at time.Time) string {
	samples := a.samplesBetween(time.Time{}, at)
	return samples[len(samples)-1].served[flag]
}

// hasErrorsBetween reports whether a request failed between two times.
func (a *application) hasErrorsBetween(from, to time.Time) bool {
	return slices.ContainsFunc(a.samplesBetween(from, to), func(s trafficSample) bool { return len(s.errors) > 0 || s.partial > 0 })
}

// errorRatio returns the ratio of failed requests in the window that ends at a time, for the variants with a prefix. It is 0 without any.
func (a *application) errorRatio(prefix string, at time.Time) float64 {
	return a.errorRatioBetween(prefix, at.Add(-loopWindow), at)
}

func (a *application) errorRatioBetween(prefix string, from, to time.Time) float64 {
	var errors, requests float64
	for _, s := range a.samplesBetween(from, to) {
		for variant, n := range s.requests {
			if strings.HasPrefix(variant, prefix) {
				errors, requests = errors+float64(s.errors[variant])+s.partial*float64(n), requests+float64(n)
			}
		}
	}
	return errors / max(requests, 1)
}

// scrapedRatio returns the error ratio of a window as JSON. Like a rate of Prometheus, it covers only the time between the first and the
// last scrape in its window, and is null if that time had no requests.
func (a *application) scrapedRatio(from, to time.Time) string {
	var errors, requests float64
	for _, s := range a.samplesBetween(from.Truncate(a.scrape).Add(a.scrape), to.Truncate(a.scrape)) {
		if !s.isSilent {
			errors, requests = errors+s.partial+backgroundErrors, requests+1
		}
	}
	if requests == 0 {
		return "null"
	}
	return fmt.Sprint(errors / requests)
}

// RoundTrip responds to metric queries. /ratio is the monitoring system, and /health is the application, which sheds load if it is bad.
func (a *application) RoundTrip(r *http.Request) (*http.Response, error) {
	a.mu.Lock()
	down := time.Now().Before(a.outageUntil)
	a.mu.Unlock()
	w, variant := httptest.NewRecorder(), r.URL.Query().Get("variant")
	from, fromErr := strconv.ParseInt(r.URL.Query().Get("from"), 10, 64)
	switch {
	case down:
		w.WriteHeader(http.StatusInternalServerError)
	case r.URL.Path == "/scraped" && fromErr == nil:
		fmt.Fprint(w, a.scrapedRatio(time.UnixMilli(from), time.Now()))
	case r.URL.Path == "/scraped": // a recording rule
		fmt.Fprint(w, a.scrapedRatio(time.Now().Add(-teamWindow), time.Now()))
	case r.URL.Path == "/ratio" && fromErr == nil:
		fmt.Fprint(w, a.errorRatioBetween(variant, time.UnixMilli(from), time.Now()))
	case r.URL.Path == "/ratio":
		fmt.Fprint(w, a.errorRatio(variant, time.Now()))
	case a.isBad(variant):
		w.Header().Set("Retry-After", "10")
		w.WriteHeader(http.StatusServiceUnavailable)
	default:
		fmt.Fprint(w, 0)
	}
	return w.Result(), nil
}

// runAlert notifies a trigger for as long as a flag's error ratio is too high. Like Alertmanager, it repeats an alert with the same start.
func (a *application) runAlert(ctx context.Context, api http.Handler, flag, token string, interval time.Duration) {
	var startsAt time.Time
	for sleepUnlessDone(ctx, interval) {
		if a.errorRatio(flag, time.Now()) <= loopErrorLimit {
			startsAt = time.Time{}
			continue
		}
		if startsAt.IsZero() {
			startsAt = time.Now()
		}
		r := httptest.NewRequest(http.MethodPost, "/api/v1/trigger", strings.NewReader(fmt.Sprintf(
			`{"alerts": [{"status": "firing", "fingerprint": %q, "startsAt": %q}]}`, flag, startsAt.Format(time.RFC3339))))
		r.Header.Set("Authorization", "Bearer "+token)
		api.ServeHTTP(httptest.NewRecorder(), r) // it is rejected while the flag is deleted
	}
}

// sleepUnlessDone reports whether the duration passed before the context ended.
func sleepUnlessDone(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
