package client

import (
	"bufio"
	"io"
	"net"
	"net/http"
)

// Middleware counts failed and slow requests by variant, so that a rollout can compare its candidate with the stable variant. Handlers
// must evaluate through WithContext. A request has failed if its status is 5xx, if the handler panics, or after FailRequest. Its time runs
// until the response headers. While no rollout needs the counts, the middleware only calls next.
func (c *Client) Middleware(next http.Handler) http.Handler {
	c.reports.AnnounceRequestCounting()
	counts, live := c.reports.Requests(), c.evaluated
	if counts == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if counts.Needed(live) && requestOf(r.Context()) == nil {
			serveCounted(next, w, r)
		} else {
			next.ServeHTTP(w, r)
		}
	})
}

func serveCounted(next http.Handler, w http.ResponseWriter, r *http.Request) {
	observer := &responseObserver{ResponseWriter: w, running: requestContext{Context: r.Context()}}
	observer.running.request.Begin()
	inner, panicked := r.WithContext(&observer.running), true
	defer func() {
		observer.running.end(panicked)
		// Outer middleware reads the route from the original request, and the server deletes the temporary files of its form.
		r.Pattern, r.MultipartForm = inner.Pattern, inner.MultipartForm
	}()
	if r.ProtoMajor == 1 {
		next.ServeHTTP(http1Observer{observer}, inner)
	} else {
		next.ServeHTTP(http2Observer{observer}, inner)
	}
	panicked = false
}

// responseObserver records the time and status of a response. It has the optional methods of net/http's own writers, because frameworks
// find those with type assertions.
type responseObserver struct {
	http.ResponseWriter
	running   requestContext
	responded bool
}

func (o *responseObserver) recordStatus(status int) {
	if o.responded || status < http.StatusOK && status != http.StatusSwitchingProtocols {
		return
	}
	o.responded = true
	o.running.request.Respond()
	if status/100 == 5 {
		o.running.failUnlessAbandoned()
	}
}

// WriteHeader implements http.ResponseWriter.
func (o *responseObserver) WriteHeader(status int) {
	o.recordStatus(status)
	o.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (o *responseObserver) Write(data []byte) (int, error) {
	o.recordStatus(http.StatusOK)
	return o.ResponseWriter.Write(data)
}

// WriteString implements io.StringWriter.
func (o *responseObserver) WriteString(text string) (int, error) {
	o.recordStatus(http.StatusOK)
	return io.WriteString(o.ResponseWriter, text)
}

// Flush implements http.Flusher.
func (o *responseObserver) Flush() {
	_ = o.FlushError() // the interface cannot return the error
}

// FlushError is called by http.ResponseController.
func (o *responseObserver) FlushError() error {
	o.recordStatus(http.StatusOK)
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
	}
	return conn, buffers, err
}

// ReadFrom implements io.ReaderFrom, with which the server sends files without copying them.
func (o http1Observer) ReadFrom(source io.Reader) (int64, error) {
	if !o.responded { // the response starts with the first byte, and the source may fail before that
		return io.Copy(o.responseObserver, source)
	}
	return io.Copy(o.ResponseWriter, source)
}

type http2Observer struct{ *responseObserver }

// Push implements http.Pusher.
func (o http2Observer) Push(target string, options *http.PushOptions) error {
	if pusher, ok := o.ResponseWriter.(http.Pusher); ok {
		return pusher.Push(target, options)
	}
	return http.ErrNotSupported
}
