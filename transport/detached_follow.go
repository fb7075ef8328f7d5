package transport

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"strconv"
	"sync"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/pool"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/stream"
)

// canDetach reports whether the stream may take its connection from net/http. Short streams leave it there for the next request. So does a
// Server that is the handler of another http.Server, whose owner expects to close all connections.
func (s *Server) canDetach(r *http.Request, follow *hoistv1.FollowRequest) bool {
	return r.ProtoMajor == 1 && r.ProtoMinor == 1 && r.Context().Value(http.ServerContextKey) == s.http &&
		!follow.GetPoll() && follow.GetRevision() != stream.HeadRevision
}

// detach lets net/http write the response header, and then continues the stream on the bare connection. An idle subscriber then has no
// goroutine and no buffers. Nothing reads the connection, so a client that has left is noticed when a progress mark fails, within 2 s.
//
// If detach returns false, the stream is still attached to its request.
func (s *fastSubscriber) detach() bool {
	if !s.server.detached.add() {
		return false
	}
	s.sent.Header().Set("Connection", "close")
	s.sent.WriteHeader(http.StatusOK)
	control := http.NewResponseController(s.sent.ResponseWriter)
	_ = control.Flush() // a failed connection fails the first frame too
	conn, _, err := control.Hijack()
	if err != nil {
		s.server.detached.open.Done()
		return false
	}
	d := &detachedSubscriber{fastSubscriber: s, conn: chunkedConn{Conn: conn}}
	d.out = limit.NewStreamWriter(&d.conn)
	d.out.Heartbeat, s.sent.ResponseWriter = true, d.out
	d.stopAbort = context.AfterFunc(s.server.detached.aborted, func() { _ = conn.Close() })
	d.ctx, d.unguard = s.server.auth.Streams.Guard(context.Background(), s.caller.Token)
	s.subscription.cursor.OnReady(d.ctx, d.resume)
	go d.resume()
	return true
}

// detachedSubscriber is a fast-path stream that owns its connection.
type detachedSubscriber struct {
	*fastSubscriber
	conn      chunkedConn
	out       *limit.Writer   // writes to conn
	ctx       context.Context // ends when the token is revoked or expires
	unguard   func()
	stopAbort func() bool
}

// resume sends frames until the cursor is parked or the stream ends.
func (d *detachedSubscriber) resume() {
	parked, err := d.sendReady()
	if parked {
		return
	}
	d.subscription.close()
	err = streamError(d.ctx, err)
	d.unguard()
	d.finish(d.ctx, err)
	d.out.End()
	d.conn.end()
	d.server.detached.open.Done()
	d.stopAbort()
	_ = d.conn.Close() // the client may have disconnected
}

// sendReady turns a panic into an error, because there is no handler that would recover it.
func (d *detachedSubscriber) sendReady() (parked bool, err error) {
	defer func() {
		if caught := recover(); caught != nil {
			err = &model.Error{Kind: model.KindInternal, Op: "follow", Detail: "internal error", Err: apierror.Panic(caught)}
		}
	}()
	return d.subscription.sendFrames(d.ctx, (*stream.Cursor).Poll, &d.sent)
}

// detachedStreams tracks the connections that http.Server.Shutdown no longer knows.
type detachedStreams struct {
	aborted context.Context // its end closes the connections
	abort   context.CancelFunc
	open    sync.WaitGroup

	mu     sync.Mutex // guards closed, and orders open.Add before open.Wait
	closed bool
}

// add counts a stream in open, unless the server has shut down.
func (s *detachedStreams) add() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.open.Add(1)
	}
	return !s.closed
}

// shutdown waits for the drained streams to end. When ctx ends, it closes their connections.
func (s *detachedStreams) shutdown(ctx context.Context) {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	ended := make(chan struct{})
	go func() { defer close(ended); s.open.Wait() }()
	select {
	case <-ended:
	case <-ctx.Done():
		s.abort()
	}
}

// chunkedConn is the http.ResponseWriter of a chunked HTTP/1.1 body whose header was sent. It has a buffer only from a write until the next
// flush. Large frames bypass the buffer, so a stalled subscriber holds no copy of them.
type chunkedConn struct {
	net.Conn
	buffer *bufio.Writer
	err    error // the first write error, after which the body is corrupt
}

type chunkBuffer struct{ *bufio.Writer }

// Poison does nothing, because no string points into the buffer.
func (chunkBuffer) Poison() {}

func newChunkBuffer() chunkBuffer { return chunkBuffer{bufio.NewWriterSize(nil, 4<<10)} }

var chunkBuffers pool.Pool[chunkBuffer]

// Header returns a header that is never sent.
func (c *chunkedConn) Header() http.Header { return http.Header{} }

// WriteHeader does nothing.
func (c *chunkedConn) WriteHeader(int) {}

// Write writes b as one chunk.
func (c *chunkedConn) Write(b []byte) (int, error) {
	if len(b) > 0 && c.err == nil { // an empty chunk would end the body
		c.writeChunk(b)
	}
	if c.err != nil {
		return 0, c.err
	}
	return len(b), nil
}

func (c *chunkedConn) writeChunk(b []byte) {
	if c.buffer == nil {
		c.buffer = chunkBuffers.Get(newChunkBuffer).Writer
		c.buffer.Reset(c.Conn)
	}
	// A bufio.Writer keeps its first error.
	_, _ = c.buffer.Write(append(strconv.AppendInt(c.buffer.AvailableBuffer(), int64(len(b)), 16), "\r\n"...))
	_, _ = c.buffer.Write(b)
	_, c.err = c.buffer.WriteString("\r\n")
}

// FlushError sends the buffered chunks and releases the buffer.
func (c *chunkedConn) FlushError() error {
	if c.buffer != nil {
		c.err = c.buffer.Flush()
		c.buffer.Reset(nil)
		chunkBuffers.Put(chunkBuffer{c.buffer})
		c.buffer = nil
	}
	return c.err
}

// end sends the last chunk.
func (c *chunkedConn) end() {
	if c.err == nil {
		c.writeChunk(nil)
	}
	_ = c.FlushError() // the client may have disconnected
}
