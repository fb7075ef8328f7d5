package fasthttp1

import (
	"bytes"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/transport/internal/pool"
)

// requestTime limits the wait for a connection's first request and for the rest of a started request. writeTime limits writing a response.
const (
	requestTime = 30 * time.Second
	writeTime   = time.Minute
)

// IdleTime is the keep-alive timeout. Load balancers reuse a connection for up to 10 minutes, and closing it earlier can race with a
// request and cause a 502. The effective timeout can be an eighth shorter (see extendDeadline).
const IdleTime = 12 * time.Minute

// The states of a connection.
const (
	idle   int32 = iota // between requests; Listener.Close may close it
	active              // serving a request
	closed
)

// conn is a connection that the fast path serves.
type conn struct {
	net.Conn
	*workspace
	listener *Listener
	state    atomic.Int32 // idle, active or closed; the goroutine that moves it out of idle owns the connection
	used     bool         // at least one request was served
	readBy   time.Time    // the current deadlines
	writeBy  time.Time
}

// workspace holds a connection's buffers. They are pooled, because long-lived streams need them only until they are handed to net/http.
type workspace struct {
	request  request
	response response
	data     []byte // bytes read but not yet served
}

func newWorkspace(l *Listener) *workspace {
	s := &workspace{data: make([]byte, 0, 2<<10)}
	s.response.header = make(http.Header, 8)
	s.request.http = (&http.Request{Method: http.MethodPost, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: make(http.Header, 8)}).WithContext(l.ctx)
	return s
}

// Poison implements pool.Buffers. It spares the bytes of pipelined requests that are not served yet.
func (w *workspace) Poison() {
	pool.Overwrite(w.data[len(w.data):cap(w.data)])
	for i := range w.request.values {
		w.request.values[i] = "#"
	}
	w.request.url.Path, w.request.url.RawQuery = "#", "#"
}

// maxWorkspace is the largest read buffer that is returned to the pool.
const maxWorkspace = 4 << 10

func (l *Listener) borrow(inner net.Conn) *workspace {
	s := l.workspaces.Get(func() *workspace { return newWorkspace(l) })
	s.request.http.RemoteAddr = inner.RemoteAddr().String()
	return s
}

func (l *Listener) release(s *workspace) {
	if cap(s.data) <= maxWorkspace && cap(s.response.body)+cap(s.response.out) <= 2*maxWorkspace {
		s.data = s.data[:0]
		l.workspaces.Put(s)
	}
}

// serve handles requests until the connection closes or a request is not eligible for the fast path. That request and all later ones on the
// connection go to net/http.
func (c *conn) serve() {
	c.workspace = c.listener.borrow(c.Conn)
	defer c.listener.release(c.workspace)
	timeout := requestTime
	for {
		v, size := c.next(timeout)
		if v == ineligible {
			c.handOver()
			return
		}
		if v != eligible || !c.handle(size) {
			_ = c.Close() // the client disconnected, or this was the last response
			return
		}
		timeout = IdleTime
	}
}

// next reads the next request. It returns needMore if the connection ended first.
func (c *conn) next(timeout time.Duration) (parseResult, int) {
	for c.skipNewlines(); len(c.data) == 0; c.skipNewlines() {
		if !c.awaitRequest(timeout) {
			return needMore, 0
		}
	}
	c.state.Store(active)
	for begun := false; ; begun = true {
		v, size := c.request.parse(c.data, &c.listener.cfg)
		if v != needMore {
			return v, size
		}
		if !begun { // one deadline covers the rest of the request, so trickling bytes do not extend it
			c.readBy = time.Now().Add(requestTime)
			_ = c.SetReadDeadline(c.readBy) // a closed connection fails on the next read
		}
		if !c.fill() {
			return needMore, 0
		}
	}
}

// skipNewlines drops line endings after the previous request's body. Some clients send them, and net/http also tolerates them after a POST.
func (c *conn) skipNewlines() {
	if c.used {
		c.data = c.data[:copy(c.data, bytes.TrimLeft(c.data, "\r\n"))]
	}
}

// awaitRequest waits in the idle state for the first bytes of a request.
func (c *conn) awaitRequest(timeout time.Duration) bool {
	c.state.Store(idle)
	select {
	case <-c.listener.closing:
		return false
	default:
	}
	extendDeadline(&c.readBy, timeout, c.SetReadDeadline)
	// Close may close an idle connection at any time. Only one side wins the state change, so a request is either served completely or not
	// started.
	return c.fill() && c.state.CompareAndSwap(idle, active)
}

// extendDeadline sets a deadline unless the current one is within an eighth of it, because setting one costs as much as parsing a request.
func extendDeadline(at *time.Time, timeout time.Duration, set func(time.Time) error) {
	const slack = 8
	now := time.Now()
	if left := at.Sub(now); left < timeout-timeout/slack || left > timeout {
		*at = now.Add(timeout)
		_ = set(*at) // a closed connection fails on its next use
	}
}

// fill appends available bytes to the buffer, blocking until some arrive.
func (c *conn) fill() bool {
	if len(c.data) == cap(c.data) {
		c.data = append(c.data, 0)[:len(c.data)]
	}
	n, err := c.Read(c.data[len(c.data):cap(c.data)])
	c.data = c.data[:len(c.data)+n]
	return n > 0 && err == nil
}

// handle serves the first request in the buffer and reports whether the connection stays open. A panic in the handler closes only this
// connection.
func (c *conn) handle(size int) (more bool) {
	defer func() {
		if caught := recover(); caught != nil {
			more = false
			if caught != http.ErrAbortHandler { //nolint:errorlint // net/http compares it the same way
				c.listener.cfg.Logger.Error("panic while serving", slog.String("path", c.request.url.Path), slog.Any("panic", caught))
			}
		}
	}()
	c.response.reset()
	defer c.response.finish()
	c.used = true
	c.listener.cfg.Handler.ServeHTTP(&c.response, c.request.http)
	last := len(c.response.header["Connection"]) > 0 // handlers set it only to "close"
	select {
	case <-c.listener.closing:
		last = true
	default:
	}
	extendDeadline(&c.writeBy, writeTime, c.SetWriteDeadline)
	err := c.response.send(c.Conn, &c.listener.clock, last)
	c.data = c.data[:copy(c.data, c.data[size:])]
	pool.Expire(c.workspace)
	return err == nil && !last
}

// handOver passes the connection and its buffered bytes to net/http. The bytes are copied, because the buffer returns to the pool.
func (c *conn) handOver() {
	_ = c.SetDeadline(time.Time{}) // a closed connection fails on the next read
	var passed net.Conn = &replay{Conn: c.Conn, data: bytes.Clone(c.data)}
	if bytes.HasPrefix(c.data, []byte(http2Preface)) {
		passed = coalesce(passed)
	}
	if !c.listener.handToAccept(passed, nil) {
		_ = c.Close() // the server is closing
	}
}

// replay is a connection that first returns the bytes already read from it.
type replay struct {
	net.Conn
	data []byte
}

func (r *replay) Read(p []byte) (int, error) {
	if len(r.data) == 0 {
		return r.Conn.Read(p)
	}
	n := copy(p, r.data)
	r.data = r.data[n:]
	if len(r.data) == 0 {
		r.data = nil // free the buffer, since streams are long-lived
	}
	return n, nil
}

// CloseWrite lets net/http finish a response to a partly read request without a TCP reset.
func (r *replay) CloseWrite() error {
	if half, ok := r.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
