// This file is a minimal HTTP load generator. It sends prebuilt requests and parses as little of each response as possible, because it
// shares the machine with the server and net/http's client would use more CPU than the server under test.

package bench

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"strconv"
	"sync"
	"time"

	"golang.org/x/net/http2/hpack"

	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
)

// target is a server under test. requests returns the encoded requests that a client cycles through.
type target struct {
	name       string
	addr       string
	tls        *tls.Config         // nil for plain HTTP
	grpc       []hpack.HeaderField // if set, the requests are gRPC messages with these headers
	status     int                 // expected status; 0 means 200
	isBaseline bool                // this target is the baseline
	requests   func(client int) [][]byte
}

// roundResult is the result of one round against one target.
type roundResult struct {
	perSecond float64
	latency   timing.Quantiles
	times     []time.Duration // all latencies, for the histogram
}

// rawPost encodes an HTTP/1.1 POST request.
func rawPost(path, contentType string, body []byte) []byte {
	return rawPostWithHeader("", path, contentType, body)
}

// rawPostWithHeader is rawPost with extra header lines, each ending in CRLF.
func rawPostWithHeader(header, path, contentType string, body []byte) []byte {
	return fmt.Appendf(nil, "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: %s\r\n%sContent-Length: %d\r\n\r\n%s",
		path, contentType, header, len(body), body)
}

func (t target) dial(ctx context.Context) (net.Conn, error) {
	var dialer net.Dialer
	if t.tls == nil {
		return dialer.DialContext(ctx, "tcp", t.addr)
	}
	secure := tls.Dialer{NetDialer: &dialer, Config: t.tls}
	if t.grpc != nil {
		secure.Config = t.tls.Clone()
		secure.Config.NextProtos = []string{"h2"}
	}
	return secure.DialContext(ctx, "tcp", t.addr)
}

// exchange sends one request and copies the response's body.
type exchange func(request []byte, body io.Writer) (etag string, err error)

// exchangeOn returns the target's protocol on a new connection.
func (t target) exchangeOn(connection net.Conn) (exchange, error) {
	if t.grpc != nil {
		c, err := newGRPCConn(connection, t.grpc)
		return func(request []byte, body io.Writer) (string, error) { return "", c.call(request, body) }, err
	}
	reader := bufio.NewReaderSize(connection, 32<<10)
	return func(request []byte, body io.Writer) (string, error) {
		if _, err := connection.Write(request); err != nil {
			return "", err
		}
		return t.readResponse(reader, body)
	}, nil
}

// runLoad keeps one request in flight on each connection for the given duration. With a rate, each connection sends on a fixed schedule
// instead, and latency counts from the scheduled time. This avoids coordinated omission when the server stalls.
func (t target) runLoad(ctx context.Context, clients int, length time.Duration, rate int) (roundResult, error) {
	connections := make([]net.Conn, clients)
	for i := range connections {
		connection, err := t.dial(ctx)
		if err != nil {
			return roundResult{}, err
		}
		defer func() { _ = connection.Close() }() // all responses have been read
		connections[i] = connection
	}
	var all sync.WaitGroup
	times, errs := make([][]time.Duration, clients), make([]error, clients)
	start := time.Now()
	pace := &requestSchedule{start: start, end: start.Add(length)}
	if rate > 0 {
		pace.interval = time.Duration(clients) * time.Second / time.Duration(rate)
	}
	for i, connection := range connections {
		all.Go(func() {
			clientSchedule := *pace
			clientSchedule.start = start.Add(clientSchedule.interval * time.Duration(i) / time.Duration(clients)) // stagger the clients
			times[i], errs[i] = t.runClient(ctx, connection, t.requests(i), &clientSchedule)
		})
	}
	all.Wait()
	elapsed := time.Since(start)
	for _, err := range errs {
		if err != nil { // the other clients usually report the same error
			return roundResult{}, err
		}
	}
	b := roundResult{}
	for _, list := range times {
		b.times = append(b.times, list...)
	}
	b.perSecond, b.latency = float64(len(b.times))/elapsed.Seconds(), timing.QuantilesOf(b.times)
	return b, ctx.Err()
}

// requestSchedule is the request schedule of one connection.
type requestSchedule struct {
	start, end time.Time
	interval   time.Duration // 0 sends each request right after the previous response
}

// due waits until request number turn is due and returns that time. It returns false when the round is over.
func (s *requestSchedule) due(sequence int) (time.Time, bool) {
	if s.interval == 0 {
		now := time.Now()
		return now, sequence == 0 || now.Before(s.end) // a client that starts late still measures one request
	}
	at := s.start.Add(s.interval * time.Duration(sequence))
	if !at.Before(s.end) {
		return at, false
	}
	if wait := time.Until(at); wait > 0 {
		time.Sleep(wait)
		// Go timers fire up to a millisecond late on an idle machine. That delay is the client's and exceeds the response time, so exclude
		// it.
		at = at.Add(min(time.Since(at), time.Millisecond))
	}
	return at, true
}

// runClient sends requests sequentially over one connection. With a rate, latency counts from the scheduled time, not from the send.
func (t target) runClient(ctx context.Context, connection net.Conn, requests [][]byte, p *requestSchedule) ([]time.Duration, error) {
	send, err := t.exchangeOn(connection)
	if err != nil {
		return nil, err
	}
	var times []time.Duration
	for sequence := 0; ctx.Err() == nil; sequence++ {
		start, ok := p.due(sequence)
		if !ok {
			break
		}
		if _, err := send(requests[sequence%len(requests)], io.Discard); err != nil {
			return nil, err
		}
		times = append(times, time.Since(start))
	}
	return times, nil
}

// targetResponse is a response body and its ETag, if any.
type targetResponse struct {
	body []byte
	etag string
}

// sendOnce sends a single request.
func (t target) sendOnce(ctx context.Context) (targetResponse, error) {
	connection, err := t.dial(ctx)
	if err != nil {
		return targetResponse{}, err
	}
	defer func() { _ = connection.Close() }() // the response has been read
	send, err := t.exchangeOn(connection)
	if err != nil {
		return targetResponse{}, err
	}
	var body bytes.Buffer
	etag, err := send(t.requests(0)[0], &body)
	return targetResponse{body.Bytes(), etag}, err
}

// readResponse reads one complete HTTP/1.1 response, so that the connection can be reused. For an unexpected status it returns an error
// that includes the start of the body.
func (t target) readResponse(r *bufio.Reader, body io.Writer) (etag string, err error) {
	status, err := r.ReadSlice('\n')
	if err != nil {
		return "", err
	}
	code, line := 0, ""
	if len(status) > 12 {
		code, _ = strconv.Atoi(string(status[9:12])) // an invalid status yields 0, which is never expected
	}
	expected := code == t.status || code == http.StatusOK && t.status == 0
	if !expected {
		line = string(bytes.TrimSpace(status[:min(len(status), 60)]))
	}
	length, chunked, etag, err := readHeader(r)
	switch {
	case err != nil:
		return "", err
	case !expected:
		var text bytes.Buffer
		_, _ = io.CopyN(&text, r, min(max(length, 0), 300)) // best effort: the status is enough
		return "", fmt.Errorf("the server responded with %s: %s", line, text.String())
	case code == http.StatusNotModified:
		return etag, nil
	case chunked:
		if _, err := io.Copy(body, httputil.NewChunkedReader(r)); err != nil {
			return "", err
		}
		_, err = r.Discard(len("\r\n")) // the CRLF after the last chunk; trailers are not supported
		return etag, err
	case length < 0:
		return "", errors.New("the response has neither Content-Length nor chunked encoding")
	case body == io.Discard:
		_, err = r.Discard(int(length))
		return etag, err
	}
	_, err = io.CopyN(body, r, length)
	return etag, err
}

// readHeader reads up to the blank line. length is -1 if there is no Content-Length.
func readHeader(r *bufio.Reader) (length int64, chunked bool, etag string, err error) {
	for length = -1; ; {
		line, err := r.ReadSlice('\n')
		if err != nil {
			return 0, false, "", err
		}
		if line = bytes.TrimSpace(line); len(line) == 0 {
			return length, chunked, etag, nil
		}
		name, value, _ := bytes.Cut(line, []byte(":"))
		switch value = bytes.TrimSpace(value); {
		case bytes.EqualFold(name, []byte("Content-Length")):
			if length, err = strconv.ParseInt(string(value), 10, 64); err != nil {
				return 0, false, "", err
			}
		case bytes.EqualFold(name, []byte("Transfer-Encoding")):
			chunked = bytes.EqualFold(value, []byte("chunked"))
		case bytes.EqualFold(name, []byte("ETag")):
			etag = string(value)
		}
	}
}
