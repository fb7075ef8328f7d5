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
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/manifest"
	"github.com/hoistflags/hoist/transport/auth"
)

// These bound the memory of a comparison that runs for days.
const (
	maxBatch   = 1 << 20 // bytes
	maxWaiting = 32      // batches
	maxKept    = 1000    // disagreements, for JSON and YAML
)

// receiver takes batches of lines from running services. It tells them nothing about any flag, and stores nothing.
type receiver struct {
	*comparison
	token   string
	waiting chan struct{}
	turn    sync.Mutex // guards the comparison
}

// receive compares what is posted until ctx ends.
func (c *comparison) receive(ctx context.Context) error {
	r := &receiver{comparison: c, token: input.Variable("HOIST_COMPARE_TOKEN"), waiting: make(chan struct{}, maxWaiting)}
	if _, _, err := net.SplitHostPort(c.listen); err != nil {
		return failure.New("--listen 127.0.0.1:4780", "--listen: %v", err)
	}
	if r.token == "" && !auth.IsLoopback("http://"+c.listen) {
		return failure.New("listen on 127.0.0.1, or set HOIST_COMPARE_TOKEN to a secret that your services send", "others can reach %s", c.listen)
	}
	// A wrong address, token or environment shows now, and not with the first batch.
	if _, err := c.new(ctx, evaluator.NewContext(""), "probe"); err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", c.listen)
	if err != nil {
		return failure.New("another address for --listen", "%v", err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /answers", func(w http.ResponseWriter, request *http.Request) { r.post(ctx, w, request) })
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second, ReadTimeout: 30 * time.Second}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })() // what is still under way is dropped
	c.Talk("post answers to http://%s/answers; Ctrl-C ends and prints the sum", listener.Addr())
	if err := server.Serve(listener); ctx.Err() == nil {
		return err
	}
	r.turn.Lock()
	defer r.turn.Unlock()
	return c.sum()
}

func (r *receiver) admits(request *http.Request) bool {
	if r.token == "" {
		return auth.OwnPage(request)
	}
	return subtle.ConstantTimeCompare([]byte(request.Header.Get("Authorization")), []byte("Bearer "+r.token)) == 1
}

func (r *receiver) post(ctx context.Context, w http.ResponseWriter, request *http.Request) {
	if !r.admits(request) {
		w.Header().Set("WWW-Authenticate", "Bearer")
		http.Error(w, "send HOIST_COMPARE_TOKEN as a bearer token; without one, only localhost may post", http.StatusUnauthorized)
		return
	}
	if status, err := r.take(ctx, request.Body); err != nil {
		if ctx.Err() == nil && r.incomplete.Add(1) == 1 {
			r.Talk("warning: a batch is not compared whole: %v; further ones are only counted", err)
		}
		http.Error(w, err.Error(), status)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// take waits for the batch's turn. The status belongs to the error.
func (r *receiver) take(ctx context.Context, body io.Reader) (status int, err error) {
	select {
	case r.waiting <- struct{}{}:
		defer func() { <-r.waiting }()
	default:
		return http.StatusTooManyRequests, errors.New("answers come faster than they are compared; send a sample")
	}
	batch, err := io.ReadAll(io.LimitReader(body, maxBatch+1))
	if err != nil {
		return http.StatusBadRequest, err
	}
	if len(batch) > maxBatch {
		return http.StatusRequestEntityTooLarge, fmt.Errorf("a batch has at most %d MiB; send fewer lines at once", maxBatch>>20)
	}
	r.turn.Lock()
	defer r.turn.Unlock()
	return r.batch(ctx, manifest.Text(batch))
}

// batch goes on after a bad line and names the first: one odd context should not hide the answers around it.
func (r *receiver) batch(ctx context.Context, lines []byte) (status int, first error) {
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
		} else if err := r.line(ctx, number, l); err != nil {
			return http.StatusBadGateway, fmt.Errorf("line %d: %w", number, err)
		}
	}
	return http.StatusBadRequest, first
}
