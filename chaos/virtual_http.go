package chaos

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"
)

// inMemoryHTTP delivers HTTP requests to the APIs of a virtual world. It calls the handler directly and streams the response through a
// pipe. Both fail when the process stops.
type inMemoryHTTP struct{ world *Virtual }

var errConnectionRefused = errors.New("chaos: connection refused")

// Do implements connect.HTTPClient.
func (h inMemoryHTTP) Do(r *http.Request) (*http.Response, error) {
	node := r.URL.Host
	// A paused process accepts the connection but does not respond.
	if gate := h.world.cluster.Network.Gate(node); gate != nil {
		select {
		case <-gate:
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}
	l := h.world.process(node)
	if l == nil {
		pause(r.Context(), 10*time.Millisecond)
		return nil, errConnectionRefused
	}
	ctx, cancel := context.WithCancel(r.Context())
	reader, writer := io.Pipe()
	// Stopping the process cancels the request, and cancelling the request interrupts reads of the body.
	breaks := context.AfterFunc(l.ctx, cancel)
	unblocks := context.AfterFunc(ctx, func() { _ = writer.CloseWithError(io.ErrUnexpectedEOF) }) // cannot fail
	a := &reply{header: http.Header{}, begun: make(chan struct{}), body: writer}
	in := r.Clone(ctx)
	if in.Body == nil {
		in.Body = http.NoBody
	}
	h.world.running.Go(func() {
		defer cancel()
		defer unblocks()
		defer breaks()
		l.server.ServeHTTP(a, in)
		a.WriteHeader(http.StatusOK)
		_ = writer.Close() // cannot fail
		_ = in.Body.Close()
	})
	select {
	case <-a.begun:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return &http.Response{
		StatusCode:    a.status,
		Status:        http.StatusText(a.status),
		Header:        a.sent,
		Body:          &cancelOnClose{reader, cancel},
		Request:       r,
		Proto:         "HTTP/1.1",
		ProtoMajor:    1,
		ProtoMinor:    1,
		ContentLength: -1,
	}, nil
}

// reply is the server side of a response.
type reply struct {
	header http.Header
	begun  chan struct{} // closed when status and sent are set
	body   *io.PipeWriter
	once   sync.Once
	status int
	sent   http.Header // a copy, since the handler may still change header
}

func (r *reply) Header() http.Header { return r.header }

func (r *reply) WriteHeader(status int) {
	r.once.Do(func() {
		r.status, r.sent = status, r.header.Clone()
		close(r.begun)
	})
}

func (r *reply) Write(b []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	return r.body.Write(b)
}

// Flush implements http.Flusher. The pipe is unbuffered.
func (r *reply) Flush() { r.WriteHeader(http.StatusOK) }

// cancelOnClose cancels the request when the client closes the body.
type cancelOnClose struct {
	io.Reader
	cancel context.CancelFunc
}

func (c *cancelOnClose) Close() error {
	c.cancel()
	return c.Reader.(io.Closer).Close()
}
