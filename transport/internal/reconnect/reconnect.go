// Package reconnect makes a client open a new connection after an error that another server may not have. A TCP load balancer chooses a
// server for each connection, so a retry on the same connection would reach the same server.
package reconnect

import (
	"context"
	"net/http"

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

type headerKey struct{}

// WithResponse returns a request whose context has the header of its response, for AfterCall.
func WithResponse(r *http.Request, response http.Header) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), headerKey{}, response))
}

// AfterCall is After for a unary Connect or gRPC call. The metadata of its error would not do, because gRPC sends that as trailers.
func AfterCall(ctx context.Context, kind model.Kind) {
	if response, ok := ctx.Value(headerKey{}).(http.Header); ok {
		After(kind, response)
	}
}
