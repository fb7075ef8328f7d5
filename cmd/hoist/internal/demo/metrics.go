package demo

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"regexp"
	"sync"
	"time"
)

// shopMetrics simulates the monitoring of the shop. It records requests by flag, variant and outcome, and serves the one query that
// the plans use through the Prometheus HTTP API, so that the demo needs no Prometheus server. The error ratio covers the last few seconds.
type shopMetrics struct {
	listener     net.Listener
	server       *http.Server
	queryPattern *regexp.Regexp           // matches the supported query
	breaksAt     time.Time                // when the candidate of brokenFlag begins to fail; set before the first request
	mu           sync.Mutex               // guards the fields below
	requests     map[cohort][]shopRequest // oldest first
	firstBad     map[string]time.Time     // time of the candidate's first failure, by flag
}

// cohort identifies the users who receive one variant of a flag.
type cohort struct{ flag, variant string }

type shopRequest struct {
	at     time.Time
	failed bool
}

// An error ratio covers the requests of ratioWindow, extended back until it has minSample. On a busy machine the window alone holds only a
// few: they may all succeed on the broken candidate, and a single error would roll back the healthy one.
const (
	ratioWindow = 3 * time.Second
	minSample   = 60
)

func startShopMetrics() (*shopMetrics, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("starting the demo's metrics endpoint: %w", err)
	}
	m := &shopMetrics{listener: listener, requests: map[cohort][]shopRequest{}, firstBad: map[string]time.Time{},
		queryPattern: regexp.MustCompile(`^shop_error_ratio\{flag="([^"]+)",variant="([^"]+)"\}$`)}
	mux := http.NewServeMux()
	mux.HandleFunc("/api/v1/query", m.query)
	m.server = &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	go func() { _ = m.server.Serve(listener) }() // returns after close
	return m, nil
}

func (m *shopMetrics) close() error { return m.server.Close() }

func (m *shopMetrics) address() string { return "http://" + m.listener.Addr().String() }

// The fractions of requests that fail.
const (
	normalErrorRate = 0.002
	brokenErrorRate = 0.3
)

// serveRequest simulates the request of a user who received a variant, and reports whether it failed.
func (m *shopMetrics) serveRequest(flag, variant string) (failed bool) {
	rate := normalErrorRate
	if flag == brokenFlag && variant == "on" {
		if rate = brokenErrorRate; time.Now().Before(m.breaksAt) {
			rate = 0 // the first failure marks the start of the incident
		}
	}
	failed = rand.Float64() < rate
	m.recordRequest(flag, variant, failed)
	return failed
}

// recordRequest records one simulated request.
func (m *shopMetrics) recordRequest(flag, variant string, failed bool) {
	key, now := cohort{flag, variant}, time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, known := m.firstBad[flag]; failed && !known && variant == "on" {
		m.firstBad[flag] = now
	}
	m.requests[key] = sampleAt(append(m.requests[key], shopRequest{now, failed}), now)
}

// sampleAt drops the requests that an error ratio no longer covers.
func sampleAt(requests []shopRequest, now time.Time) []shopRequest {
	for len(requests) > minSample && now.Sub(requests[0].at) > ratioWindow {
		requests = requests[1:]
	}
	return requests
}

// ratio returns the fraction of failed requests, and false if there are too few requests or no recent one.
func (m *shopMetrics) ratio(flag, variant string) (float64, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	sample := sampleAt(m.requests[cohort{flag, variant}], now)
	if len(sample) < minSample || now.Sub(sample[len(sample)-1].at) > ratioWindow {
		return 0, false
	}
	failed := 0
	for _, r := range sample {
		if r.failed {
			failed++
		}
	}
	return float64(failed) / float64(len(sample)), true
}

// query responds like Prometheus, with a vector of one sample or an empty vector.
func (m *shopMetrics) query(w http.ResponseWriter, r *http.Request) {
	match := m.queryPattern.FindStringSubmatch(r.FormValue("query"))
	w.Header().Set("Content-Type", "application/json")
	if match == nil {
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprint(w,
			`{"status":"error","errorType":"bad_data","error":"the demo supports only shop_error_ratio{flag=…,variant=…}"}`)
		return
	}
	type sample struct {
		Metric map[string]string `json:"metric"`
		Value  [2]any            `json:"value"`
	}
	samples := []sample{}
	if share, ok := m.ratio(match[1], match[2]); ok {
		samples = append(samples, sample{map[string]string{"flag": match[1], "variant": match[2]},
			[2]any{float64(time.Now().UnixMilli()) / 1000, fmt.Sprintf("%.6f", share)}})
	}
	// fails only if the client has disconnected
	_ = json.NewEncoder(w).Encode(map[string]any{"status": "success", "data": map[string]any{"resultType": "vector", "result": samples}})
}
