// Package reconnect makes a client open a new connection after an error that another server may not have. A TCP load balancer chooses a
// server for each connection, so a retry on the same connection would reach the same server.
package reconnect

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// kindNotReady is apierror.KindNotReady, whose package imports this one.
const kindNotReady model.Kind = "NOT_READY"

// After closes the connection of a response if its error shows that this server cannot reach the leader, or lags behind it. For
// HTTP/2, net/http sends GOAWAY instead of the header, and lets the other streams finish.
func After(kind model.Kind, response http.Header) {
	switch kind {
	case model.KindNotLeader, model.KindNoQuorum, model.KindUnknownOutcome, model.KindBehind, kindNotReady:
		response.Set("Connection", "close")
	}
}

// cutOffAfter is how long a server may be without contact to its leader or upstream before it ends the streams that have no
// Evictor. It is also how long it keeps each such stream, which limits the reconnections while no server is current.
const cutOffAfter = time.Minute

// WhileCutOff returns a function that reports whether a stream that opens now must end, so that its client can find a current server.
// age returns the age of the server's state. If the server is already cut off, the connection closes with the stream.
func WhileCutOff(response http.Header, age func() time.Duration) (mustEnd func() bool) {
	keepUntil := time.Now()
	if age() > cutOffAfter {
		After(model.KindBehind, response)
		keepUntil = keepUntil.Add(cutOffAfter)
	}
	return func() bool { return age() > cutOffAfter && !time.Now().Before(keepUntil) }
}

// closesPerSecond limits the handshakes that a Pacer causes. Without a quorum, every closed connection returns to a stale server.
const closesPerSecond = 200

// Pacer limits how many working connections a server closes. It is safe for concurrent use. The zero value is ready to use.
type Pacer struct {
	mu       sync.Mutex
	nextFree time.Time // when the closes so far are paid for; up to a second ahead, which allows a burst
}

// Allow reports whether another connection may be closed now.
func (p *Pacer) Allow() bool { return p.AllowAt(closesPerSecond) }

// AllowAt is Allow for another rate.
func (p *Pacer) AllowAt(perSecond int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.nextFree.Before(now) {
		p.nextFree = now
	}
	if p.nextFree.Sub(now) >= time.Second {
		return false
	}
	p.nextFree = p.nextFree.Add(time.Second / time.Duration(perSecond))
	return true
}

type exchangeKey struct{}

// exchange is what a Connect handler needs of its HTTP request and response.
type exchange struct {
	response   http.Header
	protoMajor int
}

// WithResponse returns a request whose context has the header of its response, for AfterCall and Evictor.CloseWithCall.
func WithResponse(r *http.Request, response http.Header) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), exchangeKey{}, exchange{response, r.ProtoMajor}))
}

// AfterCall is After for a Connect or gRPC call. The metadata of its error would not do, because gRPC sends that as trailers.
func AfterCall(ctx context.Context, kind model.Kind) {
	if call, ok := ctx.Value(exchangeKey{}).(exchange); ok {
		After(kind, call.response)
	}
}
