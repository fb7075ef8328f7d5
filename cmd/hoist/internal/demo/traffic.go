package demo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
)

const (
	nextServerAfter = 200 * time.Millisecond // how long an evaluation waits for one server before it also tries the next
	slowEvaluation  = 2 * time.Second        // a slower evaluation is reported, but does not fail: a busy machine can stall all processes

	// evaluationDeadline is how long to wait for a response from any server before an evaluation counts as failed.
	evaluationDeadline = 10 * time.Second
)

// traffic evaluates flags over OFREP at a fixed rate, like a real application: it keeps connections to all servers and fails over to the
// next.
type traffic struct {
	children []*processes.Server
	client   *http.Client
	rate     int
	workers  int
	timeout  time.Duration // evaluationDeadline, except in tests

	done     atomic.Int64 // completed evaluations, including failures
	failed   atomic.Int64
	slow     atomic.Int64
	backward atomic.Int64
	perNode  []atomic.Int64

	mu    sync.Mutex
	first string // error of the first failure
}

func newTraffic(children []*processes.Server, rate int) *traffic {
	return &traffic{
		children: children, rate: rate, workers: min(32, max(1, rate/20)), timeout: evaluationDeadline,
		perNode: make([]atomic.Int64, len(children)),
		client: &http.Client{Transport: &http.Transport{
			DialContext:         (&net.Dialer{Timeout: time.Second}).DialContext,
			MaxIdleConnsPerHost: 64,
		}},
	}
}

// evaluationRequest is one of the requests that the load cycles through.
type evaluationRequest struct {
	key  string
	body []byte
}

func shopRequests() []evaluationRequest {
	var all []evaluationRequest
	for user := range 50 {
		body := fmt.Sprintf(
			`{"context":{"targetingKey":"user-%d","plan":"%s","country":"%s","app_version":"3.%d.0","screen_width":%d,"shop_id":"shop-%d"}}`,
			user,
			[]string{"free", "pro", "team"}[user%3],
			[]string{"DE", "FR", "US", "PL"}[user%4],
			user%5,
			800+100*(user%10),
			user%20,
		)
		for _, key := range []string{"new-checkout", "banner-text", "buy-button", "search-page", "supplier-limit", "checkout.timeout"} {
			all = append(all, evaluationRequest{key, []byte(body)})
		}
	}
	return all
}

// run evaluates until ctx ends. Workers follow a fixed schedule and catch up after a delay, so the average rate is maintained.
func (t *traffic) run(ctx context.Context) {
	var workers sync.WaitGroup
	requests := shopRequests()
	interval := time.Duration(t.workers) * time.Second / time.Duration(t.rate)
	for w := range t.workers {
		workers.Go(func() {
			next := time.Now().Add(interval * time.Duration(w) / time.Duration(t.workers))
			for i := w; ; i += t.workers {
				if !timing.SleepUntil(ctx, next) {
					return
				}
				t.evaluate(ctx, requests[i%len(requests)], i)
				next = next.Add(interval)
			}
		})
	}
	workers.Wait()
	t.client.CloseIdleConnections()
}

// evaluate performs one evaluation. It counts a failure if no server responds within the deadline.
func (t *traffic) evaluate(ctx context.Context, q evaluationRequest, turn int) {
	start := time.Now()
	index, err := t.evaluateOnAny(ctx, q, turn)
	if err == nil {
		if time.Since(start) > slowEvaluation {
			t.slow.Add(1)
		}
		t.done.Add(1)
		t.perNode[index].Add(1)
		return
	}
	if ctx.Err() != nil {
		return // the demo has ended, so this is not a failure
	}
	t.done.Add(1)
	t.failed.Add(1)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.first == "" {
		t.first = fmt.Sprintf("flag %s at %s: %v", q.key, time.Now().Format(time.TimeOnly), err)
	}
}

// evaluateOnAny returns the index of the first server that responds. It adds a request to the next server when one has failed, or has been
// silent for nextServerAfter. A slow request is not cancelled, because on a busy machine every server is slow.
func (t *traffic) evaluateOnAny(ctx context.Context, q evaluationRequest, turn int) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	type outcome struct {
		index int
		err   error
	}
	outcomes := make(chan outcome, len(t.children)) // each server has at most one pending request
	pending := make([]bool, len(t.children))
	lastErr := errors.New("all requests timed out")
	for attempt := 0; ; attempt++ {
		if index := (turn + attempt) % len(t.children); !pending[index] {
			pending[index] = true
			go func() { outcomes <- outcome{index, t.evaluateOn(ctx, index, q)} }()
		}
		select {
		case o := <-outcomes:
			if o.err == nil {
				return o.index, nil
			}
			pending[o.index] = false
			if ctx.Err() == nil { // prefer an earlier error to the less informative timeout
				lastErr = o.err
			}
			if attempt >= len(t.children)-1 {
				timing.SleepUntil(ctx, time.Now().Add(10*time.Millisecond))
			}
		case <-time.After(nextServerAfter):
		case <-ctx.Done():
			return 0, fmt.Errorf("no server evaluated it within %s: %w", t.timeout, lastErr)
		}
	}
}

// evaluateOn evaluates on one server and checks that its revision never decreases.
func (t *traffic) evaluateOn(ctx context.Context, index int, q evaluationRequest) error {
	c := t.children[index]
	// Read these before sending. Responses to other workers may overtake this one, so only revisions seen earlier are a lower bound.
	restarts, before := c.Lives.Load(), c.Highest.Load()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.Node.Base+"/ofrep/v1/evaluate/flags/"+q.key, bytes.NewReader(q.body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	if c.EvaluationToken != "" {
		request.Header.Set("Authorization", "Bearer "+c.EvaluationToken)
	}
	response, err := t.client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // read-only body
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s returned HTTP %d", c.Name, response.StatusCode)
	}
	revision, err := strconv.ParseUint(response.Header.Get("Hoist-Revision"), 10, 64)
	if err != nil {
		return fmt.Errorf("%s sent no revision: %w", c.Name, err)
	}
	if c.Lives.Load() != restarts {
		return nil // the server restarted meanwhile, so the revisions are not comparable
	}
	if revision < before {
		t.backward.Add(1)
	}
	storeMax(&c.Highest, revision)
	return nil
}

// storeMax atomically sets v to the maximum of v and to.
func storeMax(v *atomic.Uint64, to uint64) {
	for now := v.Load(); now < to && !v.CompareAndSwap(now, to); now = v.Load() {
	}
}
