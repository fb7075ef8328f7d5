package imports

import (
	"bytes"
	"cmp"
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/format/charset"
	"github.com/hoistflags/hoist/transport/auth"
)

// These bound the memory of a comparison that runs for days.
const (
	maxBatch   = 1 << 20 // bytes
	maxWaiting = 32      // batches
	maxKept    = 1000    // disagreements, for JSON and YAML
)

// receiver accepts batches of lines from running services. It reveals nothing about flags and stores nothing.
type receiver struct {
	*comparison
	token   string
	waiting chan struct{}
	mu      sync.Mutex // guards the comparison
}

// receive compares posted batches until ctx ends.
func (c *comparison) receive(ctx context.Context) error {
	r := &receiver{comparison: c, token: c.Variables.Get("HOIST_COMPARE_TOKEN"), waiting: make(chan struct{}, maxWaiting)}
	if _, _, err := net.SplitHostPort(c.listen); err != nil {
		return failure.New("--listen 127.0.0.1:4780", "--listen: %v", err)
	}
	if r.token == "" && !auth.IsLoopback("http://"+c.listen) {
		return failure.New("listen on 127.0.0.1, or set HOIST_COMPARE_TOKEN to a secret that your services send",
			"%s is reachable from other machines", c.listen)
	}
	// Fail now on a wrong address, token or environment, instead of on the first batch.
	if _, err := c.new(ctx, evaluator.NewContext(""), "probe"); err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", c.listen)
	if err != nil {
		return failure.New("another address for --listen", "%v", err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /answers", func(w http.ResponseWriter, request *http.Request) { r.handlePost(ctx, w, request) })
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second, ReadTimeout: 30 * time.Second}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })() // drops requests in flight
	c.Notef("post results to http://%s/answers; press Ctrl-C to stop and print the summary", listener.Addr())
	if err := server.Serve(listener); ctx.Err() == nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return c.printSummary()
}

func (r *receiver) authorized(request *http.Request) bool {
	if r.token == "" {
		return auth.IsLoopbackRequest(request)
	}
	return subtle.ConstantTimeCompare([]byte(request.Header.Get("Authorization")), []byte("Bearer "+r.token)) == 1
}

func (r *receiver) handlePost(ctx context.Context, w http.ResponseWriter, request *http.Request) {
	if !r.authorized(request) {
		w.Header().Set("WWW-Authenticate", "Bearer")
		http.Error(w, "send HOIST_COMPARE_TOKEN as a bearer token; without one, only localhost may post", http.StatusUnauthorized)
		return
	}
	if status, err := r.enqueueBatch(ctx, request.Body); err != nil {
		if ctx.Err() == nil && r.incomplete.Add(1) == 1 {
			r.Notef("warning: a batch was only partly compared: %v; further ones are only counted", err)
		}
		http.Error(w, err.Error(), status)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// enqueueBatch waits for the batch's turn and compares it. status is meaningful only if err is not nil.
func (r *receiver) enqueueBatch(ctx context.Context, body io.Reader) (status int, err error) {
	select {
	case r.waiting <- struct{}{}:
		defer func() { <-r.waiting }()
	default:
		return http.StatusTooManyRequests, errors.New("results arrive faster than they can be compared; send a sample")
	}
	batch, err := io.ReadAll(io.LimitReader(body, maxBatch+1))
	if err != nil {
		return http.StatusBadRequest, err
	}
	if len(batch) > maxBatch {
		return http.StatusRequestEntityTooLarge, fmt.Errorf("a batch is limited to %d MiB; send fewer lines at once", maxBatch>>20)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.compareBatch(ctx, charset.Decode(batch))
}

// compareBatch continues after an invalid line and returns the first error, so that one bad context does not hide the other results.
func (r *receiver) compareBatch(ctx context.Context, lines []byte) (status int, first error) {
	number := 0
	for text := range bytes.Lines(lines) {
		if ctx.Err() != nil {
			return http.StatusServiceUnavailable, errors.New("the comparison has ended")
		}
		if number, text = number+1, bytes.TrimSpace(text); len(text) == 0 {
			continue
		}
		if l, err := r.parse(text); err != nil {
			first = cmp.Or(first, fmt.Errorf("line %d: %w", number, err))
		} else if err := r.compareLine(ctx, number, l); err != nil {
			return http.StatusBadGateway, fmt.Errorf("line %d: %w", number, err)
		}
	}
	return http.StatusBadRequest, first
}
