package client

import (
	"bufio"
	"cmp"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/transport/internal/counter"
)

// Middleware counts requests by variant, status and duration, so that a rollout can compare its candidate with the stable variant. Make it
// the outermost handler, and evaluate through WithContext. A request has failed if its status or the equivalent of its gRPC status is 5xx,
// if the handler panics, or after FailRequest. It is abandoned if its context ends or its write deadline passes before the response is
// sent. Its time runs until the response headers. While no rollout needs the counts, next gets the original request and writer.
func (c *Client) Middleware(next http.Handler) http.Handler {
	c = c.orEmpty()
	c.reports.AnnounceRequestCounting()
	counts := c.reports.Requests()
	if counts == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !counts.Needed() {
			counts.BeginUnobserved()
			defer counts.EndUnobserved()
			next.ServeHTTP(w, r)
		} else if outer := requestOf(r.Context()); outer != nil {
			outer.AddCounter(counts)
			next.ServeHTTP(w, r)
		} else {
			serveCounted(counts, next, w, r)
		}
	})
}

func serveCounted(counts *counter.RequestCounter, next http.Handler, w http.ResponseWriter, r *http.Request) {
	observer := &responseObserver{ResponseWriter: w, running: requestContext{Context: r.Context()}, grpc: isGRPC(r)}
	observer.running.request.Begin(counts, r.Method, r.URL.Path)
	inner, panicked := r.WithContext(&observer.running), true
	defer func() {
		observer.recordEnd(panicked)
		observer.running.request.End(routeOf(inner))
		// Outer middleware reads the route from the original request, and the server deletes the temporary files of its form.
		r.Pattern, r.Form, r.PostForm, r.MultipartForm = inner.Pattern, inner.Form, inner.PostForm, inner.MultipartForm
	}()
	if r.ProtoMajor == 1 {
		next.ServeHTTP(http1Observer{observer}, inner)
	} else {
		next.ServeHTTP(http2Observer{observer}, inner)
	}
	panicked = false
}

// routeOf returns the path of the pattern that r has matched. It returns "" for a prefix, which usually leads to another router.
func routeOf(r *http.Request) string {
	if start := strings.IndexByte(r.Pattern, '/'); start >= 0 && !strings.HasSuffix(r.Pattern, "/") {
		return r.Pattern[start:]
	}
	return ""
}

// minSentBytes is the length of a body below which net/http sends nothing until the handler flushes or returns.
const minSentBytes = 512

// responseObserver records the time and status of a response. It has the optional methods of net/http's own writers, because frameworks
// find those with type assertions.
type responseObserver struct {
	http.ResponseWriter
	running       requestContext
	writeDeadline atomic.Pointer[time.Time] // nil: the server's WriteTimeout applies
	written       int
	grpc          bool
	responded     bool // the status is set
	assumedOK     bool // the handler has returned without a status; Echo then writes the status of the handler's error
	sent          bool // the headers may have left the server's buffer
}

func (o *responseObserver) recordStatus(status int) {
	if o.responded || status < http.StatusOK && status != http.StatusSwitchingProtocols {
		return
	}
	o.responded = true
	if o.grpc && status == http.StatusOK {
		status = cmp.Or(readGRPCStatus(o.Header()), status)
	}
	if o.assumedOK {
		o.running.request.CorrectStatus(status)
	} else {
		o.running.respond(status)
	}
}

func (o *responseObserver) recordWrite(length int) {
	o.recordStatus(http.StatusOK)
	o.written += length
	if o.written >= minSentBytes {
		o.recordSending()
	}
}

// recordSending decides, on its first call, whether the response can still reach the caller.
func (o *responseObserver) recordSending() {
	if o.sent {
		return
	}
	o.sent = true
	if o.running.Err() != nil || o.missedWriteDeadline() {
		o.running.request.Abandon()
	}
}

func (o *responseObserver) missedWriteDeadline() bool {
	if deadline := o.writeDeadline.Load(); deadline != nil {
		return !deadline.IsZero() && time.Until(*deadline) < 0
	}
	server, _ := o.running.Context.Value(http.ServerContextKey).(*http.Server)
	return server != nil && server.WriteTimeout > 0 && o.running.request.Elapsed() > server.WriteTimeout
}

func (o *responseObserver) recordEnd(panicked bool) {
	switch {
	case o.running.canceled(): // the request is abandoned, or its caller has left a stream
	case panicked:
		o.running.request.Fail()
	case !o.responded:
		o.recordStatus(http.StatusOK)
		o.responded, o.assumedOK = false, true
	case o.grpc:
		if status := readGRPCStatus(o.Header()); status > http.StatusOK {
			o.running.respond(status)
		}
	}
	o.recordSending()
}

// SetWriteDeadline is called by http.ResponseController.
func (o *responseObserver) SetWriteDeadline(deadline time.Time) error {
	err := http.NewResponseController(o.ResponseWriter).SetWriteDeadline(deadline)
	if err == nil {
		o.writeDeadline.Store(&deadline)
	}
	return err
}

// WriteHeader implements http.ResponseWriter.
func (o *responseObserver) WriteHeader(status int) {
	o.recordStatus(status)
	o.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (o *responseObserver) Write(data []byte) (int, error) {
	o.recordWrite(len(data))
	return o.ResponseWriter.Write(data)
}

// WriteString implements io.StringWriter.
func (o *responseObserver) WriteString(text string) (int, error) {
	o.recordWrite(len(text))
	return io.WriteString(o.ResponseWriter, text)
}

// Flush implements http.Flusher.
func (o *responseObserver) Flush() {
	_ = o.FlushError() // the interface cannot return the error
}

// FlushError is called by http.ResponseController.
func (o *responseObserver) FlushError() error {
	o.recordStatus(http.StatusOK)
	o.recordSending()
	return http.NewResponseController(o.ResponseWriter).Flush()
}

// CloseNotify implements the deprecated http.CloseNotifier, which Gin requires for streams.
func (o *responseObserver) CloseNotify() <-chan bool {
	if notifier, ok := o.ResponseWriter.(interface{ CloseNotify() <-chan bool }); ok {
		return notifier.CloseNotify()
	}
	return nil
}

// Unwrap is called by http.ResponseController.
func (o *responseObserver) Unwrap() http.ResponseWriter { return o.ResponseWriter }

type http1Observer struct{ *responseObserver }

// Hijack implements http.Hijacker.
func (o http1Observer) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffers, err := http.NewResponseController(o.ResponseWriter).Hijack()
	if err == nil {
		o.recordStatus(http.StatusSwitchingProtocols)
		o.recordSending()
	}
	return conn, buffers, err
}

// ReadFrom implements io.ReaderFrom, with which the server sends files without copying them.
func (o http1Observer) ReadFrom(source io.Reader) (int64, error) {
	if !o.responded { // the response starts with the first byte, and the source may fail before that
		return io.Copy(o.ResponseWriter, observedSource{source, o.responseObserver})
	}
	o.recordSending()
	return io.Copy(o.ResponseWriter, source)
}

// observedSource records what the server reads for a response as written.
type observedSource struct {
	source   io.Reader
	observer *responseObserver
}

// Read implements io.Reader.
func (s observedSource) Read(data []byte) (int, error) {
	n, err := s.source.Read(data)
	if n > 0 {
		s.observer.recordWrite(n)
	}
	return n, err
}

type http2Observer struct{ *responseObserver }

// Push implements http.Pusher.
func (o http2Observer) Push(target string, options *http.PushOptions) error {
	if pusher, ok := o.ResponseWriter.(http.Pusher); ok {
		return pusher.Push(target, options)
	}
	return http.ErrNotSupported
}
