package rejection

import (
	"errors"
	"maps"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/hoistflags/hoist/internal/notify"
	"github.com/hoistflags/hoist/internal/system/outbound"
)

const (
	maxAnnounced = time.Hour // limit of a delay that a source requests

	// Without an announced delay, the delay doubles with each consecutive rejection.
	minBackoff = 5 * time.Second
	maxBackoff = 5 * time.Minute
)

// Backoff is an http.RoundTripper that sends no request to an endpoint while it is throttling. An endpoint is a URL without its query.
// The throttling response, and every request until its delay has passed, fail with the same *notify.RetryAfterError. It is safe for
// concurrent use.
type Backoff struct {
	next    http.RoundTripper
	service bool // see NewServiceBackoff

	mu      sync.Mutex
	periods map[string]period // by endpoint
}

// period is the latest throttling period of an endpoint.
type period struct {
	busy  *notify.RetryAfterError
	until time.Time
}

// NewBackoff returns a Backoff that sends its requests through next, or through a default transport if next is nil.
func NewBackoff(next http.RoundTripper) *Backoff {
	if next == nil {
		next = outbound.NewTransport(&http.Transport{})
	}
	return &Backoff{next: next, periods: map[string]period{}}
}

// NewServiceBackoff returns a Backoff for URLs that may belong to the service under release, whose rejections are evidence of its health.
// Only status 429 begins a delay, and only for the same query. That response itself fails with an ordinary error.
func NewServiceBackoff(next http.RoundTripper) *Backoff {
	b := NewBackoff(next)
	b.service = true
	return b
}

// RoundTrip implements http.RoundTripper.
func (b *Backoff) RoundTrip(r *http.Request) (*http.Response, error) {
	endpoint := r.URL.Scheme + "://" + r.URL.Host + r.URL.Path
	if b.service {
		endpoint += "?" + r.URL.RawQuery
	}
	b.mu.Lock()
	last := b.periods[endpoint]
	b.mu.Unlock()
	if time.Now().Before(last.until) {
		if r.Body != nil { // a RoundTripper must close the request body, even on errors
			return nil, errors.Join(last.busy, r.Body.Close())
		}
		return nil, last.busy
	}
	response, err := b.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	delay, throttled := announcedDelay(response)
	if !throttled || b.service && response.StatusCode != http.StatusTooManyRequests {
		b.mu.Lock()
		defer b.mu.Unlock()
		if b.periods[endpoint] == last { // a concurrent request may have begun a new period
			delete(b.periods, endpoint)
		}
		return response, nil
	}
	busy := &notify.RetryAfterError{For: min(delay, maxAnnounced), Err: Status(response)}
	if delay <= 0 {
		busy.For = minBackoff
		if last.busy != nil {
			busy.For = min(max(2*last.busy.For, minBackoff), maxBackoff)
		}
	}
	b.begin(endpoint, busy)
	if b.service {
		return nil, errors.Join(busy.Err, response.Body.Close())
	}
	return nil, errors.Join(busy, response.Body.Close())
}

// begin starts a throttling period, and forgets those that ended long ago.
func (b *Backoff) begin(endpoint string, busy *notify.RetryAfterError) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.periods, func(_ string, p period) bool { return time.Since(p.until) > maxAnnounced })
	if until := time.Now().Add(busy.For); until.After(b.periods[endpoint].until) {
		b.periods[endpoint] = period{busy, until}
	}
}

// announcedDelay reports whether a response throttles the client, and returns the delay that it requests, if any.
func announcedDelay(r *http.Response) (delay time.Duration, throttled bool) {
	delay = outbound.RetryAfter(r.Header)
	if r.StatusCode != http.StatusTooManyRequests {
		return delay, r.StatusCode == http.StatusServiceUnavailable && delay > 0
	}
	if reset, err := strconv.ParseUint(r.Header.Get("X-RateLimit-Reset"), 10, 32); delay <= 0 && err == nil {
		const firstUnixTime = 1_000_000_000 // Datadog sends seconds, and others a Unix time
		if delay = time.Duration(reset) * time.Second; reset >= firstUnixTime {
			delay = time.Until(time.Unix(int64(reset), 0))
		}
	}
	return delay, true
}
