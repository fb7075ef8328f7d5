package reconnect

import (
	"context"
	"net/http"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// StaleAfter is the age above which a server's data is not current.
const StaleAfter = 5 * time.Second

// recheckAfter is the shortest time between two checks of one stream, and so the shortest life of a stream on a stale server.
const recheckAfter = 2 * time.Second

// The paces of evictions; see Evictor.ForStream.
const (
	movesPerSecond   = 2000 // one server accepts this many new streams
	returnsPerSecond = 100
)

// Evictor decides when a stale server ends a stream, so that its subscriber can find a current server. The server never rejects the stream
// instead: without a quorum, the subscribers' backoff would then delay the next kill. An Evictor is safe for concurrent use.
type Evictor struct {
	Age     func() time.Duration // of the server's data
	moves   Pacer                // of the streams that have seen the server current
	returns Pacer                // of all others
}

// ForStream returns the function that reports whether a stream that opens now must end. A true result counts towards a pace. The function
// is not safe for concurrent use.
//
// A stream that has seen the server current ends as fast as other servers can take its subscriber. Other streams end slowly, because
// without a quorum their subscribers return in a loop.
func (e *Evictor) ForStream() (shouldEvict func() bool) {
	openedAt, sawCurrent := time.Now(), e.Age() <= StaleAfter
	return func() bool {
		switch {
		case e.Age() <= StaleAfter:
			sawCurrent = true
			return false
		case sawCurrent:
			return e.moves.AllowAt(movesPerSecond)
		}
		return time.Since(openedAt) >= recheckAfter && e.returns.AllowAt(returnsPerSecond)
	}
}

// ShouldClose reports whether the connection of a stream that ends by itself must close. A true result counts towards the slow pace.
func (e *Evictor) ShouldClose() bool {
	return e.Age() > StaleAfter && e.returns.AllowAt(returnsPerSecond)
}

// NextCheck returns when to check a stream that has no heartbeat of its own.
func (e *Evictor) NextCheck() time.Time {
	return time.Now().Add(max(StaleAfter-e.Age()+time.Millisecond, recheckAfter))
}

// CloseWithStream makes the connection close when a long-lived stream ends. It must be called before the header is sent. Other requests
// share an HTTP/2 connection, so it is closed only if the server is stale already, which is when an evicted subscriber returns on it.
func (e *Evictor) CloseWithStream(response http.Header, protoMajor int) {
	if protoMajor == 1 || e.Age() > StaleAfter {
		After(model.KindBehind, response)
	}
}

// CloseWithCall is CloseWithStream for a Connect or gRPC call.
func (e *Evictor) CloseWithCall(ctx context.Context) {
	if call, ok := ctx.Value(exchangeKey{}).(exchange); ok {
		e.CloseWithStream(call.response, call.protoMajor)
	}
}
