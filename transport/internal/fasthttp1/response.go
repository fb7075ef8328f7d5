package fasthttp1

import (
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// maxInlineBody is the largest body that is copied after the header. A larger body is sent with a vectored write.
const maxInlineBody = 2 << 10

// maxKeptBody is the largest buffer that a connection keeps for its next response.
const maxKeptBody = 16 << 10

// response is a connection's reusable, fully buffered response. It is sent after the handler returns.
type response struct {
	header http.Header
	status int // 0: not set yet
	body   []byte
	out    []byte    // the head, followed by a short body
	pieces [2][]byte // out and a long body for a vectored write; a field to avoid an allocation

	own  []byte // the response's own buffer while body is borrowed
	done func() // returns the borrowed body; nil if there is none
}

// Header returns the header to be sent.
func (r *response) Header() http.Header { return r.header }

// WriteHeader sets the status. Only the first call has an effect.
func (r *response) WriteHeader(status int) {
	if r.status == 0 {
		r.status = status
	}
}

// Write adds to the body.
func (r *response) Write(b []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	r.body = append(r.body, b...)
	return len(b), nil
}

// Borrow sets the whole body without copying it. done is called when the response no longer needs body.
func (r *response) Borrow(body []byte, done func()) {
	r.WriteHeader(http.StatusOK)
	r.own, r.body, r.done = r.body, body, done
}

// finish returns a borrowed body. It also drops a large buffer, which an idle connection would keep.
func (r *response) finish() {
	if r.done != nil {
		r.done()
		r.body, r.own, r.done = r.own, nil, nil
	}
	r.pieces = [2][]byte{}
	if cap(r.body) > maxKeptBody {
		r.body = nil
	}
}

func (r *response) reset() {
	clear(r.header)
	r.status, r.body = 0, r.body[:0]
}

// send writes the response with one system call, because extra packets cost more than copying a short body.
func (r *response) send(to net.Conn, clock *clock, last bool) error {
	if r.status == 0 {
		r.status = http.StatusOK
	}
	r.out = r.appendHead(r.out[:0], clock, last)
	if len(r.body) <= maxInlineBody {
		r.out = append(r.out, r.body...)
		_, err := to.Write(r.out)
		return err
	}
	r.pieces = [2][]byte{r.out, r.body}
	both := net.Buffers(r.pieces[:])
	_, err := both.WriteTo(to)
	return err
}

// appendHead appends the status line and header. It generates Content-Length, Date and Connection itself and ignores the handler's values.
func (r *response) appendHead(b []byte, clock *clock, last bool) []byte {
	b = append(b, "HTTP/1.1 "...)
	b = strconv.AppendInt(b, int64(r.status), 10)
	b = append(b, ' ')
	b = append(b, http.StatusText(r.status)...)
	b = append(b, "\r\nDate: "...)
	b = append(b, clock.date()...)
	if r.status != http.StatusNotModified && r.status != http.StatusNoContent {
		b = append(b, "\r\nContent-Length: "...)
		b = strconv.AppendInt(b, int64(len(r.body)), 10)
	} else {
		r.body = r.body[:0] // these statuses have no body
	}
	if last {
		b = append(b, "\r\nConnection: close"...)
	}
	for name, values := range r.header {
		if name == "Content-Length" || name == "Date" || name == "Connection" {
			continue // written above
		}
		for _, value := range values {
			b = append(b, "\r\n"...)
			b = append(b, name...)
			b = append(b, ": "...)
			if strings.ContainsAny(value, "\r\n") { // prevent header injection
				value = strings.NewReplacer("\r", " ", "\n", " ").Replace(value)
			}
			b = append(b, value...)
		}
	}
	return append(b, "\r\n\r\n"...)
}

// clock caches the Date header value for one second, for all connections.
type clock struct{ now atomic.Pointer[instant] }

type instant struct {
	second int64
	text   string
}

func (c *clock) date() string {
	now := time.Now()
	if i := c.now.Load(); i != nil && i.second == now.Unix() {
		return i.text
	}
	i := &instant{now.Unix(), now.UTC().Format(http.TimeFormat)}
	c.now.Store(i)
	return i.text
}
