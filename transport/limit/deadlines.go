package limit

import (
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"time"
)

// A deadline for the whole request would fail clients on slow links, so each read and write has its own, and a request continues while it
// makes progress. Evaluations are small and keep the server's deadlines.
const (
	ReadTimeout   = 30 * time.Second // for the next bytes of a body
	WriteTimeout  = 60 * time.Second // for the next part of a response
	writePart     = 64 << 10
	WriteDeadline = 10 * time.Second // for each write of a stream
	slowestBody   = 1 << 10          // minimum bytes per second; a slower client only ties up a connection
)

// Writer is a ResponseWriter that gives each part of a response its own deadline.
type Writer struct {
	http.ResponseWriter
	control *http.ResponseController
	timeout time.Duration // for each part of the response
	by      time.Time     // the current deadline
	Begun   bool          // the response has started
	Failed  atomic.Bool
	// Heartbeat specifies that a stream writes every few seconds. Its deadline then stays set between writes, which is cheaper.
	Heartbeat bool
	stream    bool
	// Response, if not nil, is told when sending begins.
	Response *Response
}

// WithDeadlines wraps a request and its response with deadlines that advance as the client makes progress. It does not modify r.
func WithDeadlines(w http.ResponseWriter, r *http.Request) (*Writer, *http.Request) {
	now := time.Now()
	p := &Writer{ResponseWriter: w, control: http.NewResponseController(w), timeout: WriteTimeout, by: now.Add(WriteTimeout)}
	body := &timedBody{ReadCloser: r.Body, control: p.control, startedAt: now, by: now.Add(ReadTimeout), http1: r.ProtoMajor == 1}
	if r.Body == nil || r.Body == http.NoBody {
		body.end()
		return p, r
	}
	paced := *r
	paced.Body = body
	return p, &paced
}

// NewStreamWriter returns a Writer for a stream, with no overall deadline and 10 s for each write.
func NewStreamWriter(w http.ResponseWriter) *Writer {
	p, ok := w.(*Writer)
	if !ok {
		p = &Writer{ResponseWriter: w, control: http.NewResponseController(w)}
	}
	p.timeout, p.by, p.stream = WriteDeadline, time.Time{}, true
	// A writer without deadline support, such as a test recorder, still works.
	_ = p.control.SetReadDeadline(time.Time{})
	_ = p.control.SetWriteDeadline(time.Time{})
	return p
}

// extend renews the write deadline at most once per second, because setting it is a large part of the cost of sending a frame.
func (w *Writer) extend() {
	w.Begun = true
	if now := time.Now(); w.by.Sub(now) < w.timeout-time.Second {
		w.by = now.Add(w.timeout)
		_ = w.control.SetWriteDeadline(w.by)
	}
}

// WriteHeader renews the deadline and writes the status.
func (w *Writer) WriteHeader(status int) {
	w.extend()
	w.ResponseWriter.WriteHeader(status)
}

// Write writes b in parts, renewing the deadline for each.
func (w *Writer) Write(b []byte) (written int, err error) {
	w.Response.BeginSending()
	for first := true; err == nil && (first || len(b) > 0); first = false {
		part := b[:min(len(b), writePart)]
		w.extend()
		var n int
		n, err = w.ResponseWriter.Write(part)
		written, b = written+n, b[len(part):]
	}
	if err != nil {
		w.Failed.Store(true)
	}
	return written, err
}

// Flush sends buffered data and sets Failed on error.
func (w *Writer) Flush() { _ = w.FlushError() }

// FlushError is Flush with its error, which http.ResponseController prefers.
func (w *Writer) FlushError() error {
	w.extend()
	err := w.control.Flush()
	if err != nil {
		w.Failed.Store(true)
	} else if w.stream && !w.Heartbeat {
		// HTTP/2 resets a stream at its deadline, even if no write is pending.
		w.by = time.Time{}
		_ = w.control.SetWriteDeadline(w.by)
	}
	return err
}

// End renews the deadline for the final bytes that net/http writes after the handler returns. On an idle stream, the previous deadline has
// long expired.
func (w *Writer) End() { _ = w.control.SetWriteDeadline(time.Now().Add(WriteDeadline)) }

// Unwrap lets http.ResponseController reach the connection.
func (w *Writer) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// timedBody is a request body whose read deadline advances while data arrives.
type timedBody struct {
	io.ReadCloser
	control   *http.ResponseController
	startedAt time.Time // when reading began
	by        time.Time // the current deadline
	read      int64
	http1     bool // HTTP/1.1: the request has the connection to itself
}

// Read renews the deadline once half of it is used, unless the client is below the minimum rate.
func (b *timedBody) Read(to []byte) (int, error) {
	now := time.Now()
	// Each KiB received postpones due by a second. A slower client reaches due and gets no further extension.
	due := b.startedAt.Add(ReadTimeout + time.Duration(b.read/slowestBody)*time.Second)
	if b.by.Sub(now) < ReadTimeout/2 && now.Before(due) {
		b.by = now.Add(ReadTimeout)
		_ = b.control.SetReadDeadline(b.by)
	}
	n, err := b.ReadCloser.Read(to)
	b.read += int64(n)
	if errors.Is(err, io.EOF) {
		b.end()
	}
	return n, err
}

// end clears the read deadline after the last byte. net/http keeps reading to detect a disconnect, and would mistake a timeout for one.
func (b *timedBody) end() {
	if b.http1 {
		_ = b.control.SetReadDeadline(time.Time{})
	}
}
