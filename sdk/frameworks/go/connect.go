package main

import (
	"context"
	"errors"
	"net/http"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/wrapperspb"

	hoist "github.com/hoistflags/hoist/transport/client"
)

// message holds the name of a case.
type message = wrapperspb.StringValue

func serveConnect(flags *hoist.Client) {
	handle := func(ctx context.Context, m *message, send func() error) error {
		if code := runRPCCase(ctx, flags, m.GetValue(), send); code != 0 {
			return connect.NewError(code, errors.New("broken"))
		}
		return ctx.Err()
	}
	unary := func(ctx context.Context, m *message) (*message, error) { return m, handle(ctx, m, nil) }
	stream := func(ctx context.Context, m *message, out *connect.ServerStream[message]) error {
		return handle(ctx, m, func() error { return out.Send(m) })
	}
	mux := http.NewServeMux()
	mux.Handle("/test.Cases/Unary", connect.NewUnaryHandlerSimple("/test.Cases/Unary", unary))
	mux.Handle("/test.Cases/Stream", connect.NewServerStreamHandlerSimple("/test.Cases/Stream", stream))
	serveHTTP2(&http.Server{Handler: flags.Middleware(mux)})
}

// runRPCCase returns the gRPC status code of a case. send sends a message of a stream.
func runRPCCase(ctx context.Context, flags *hoist.Client, name string, send func() error) connect.Code {
	flags.WithContext(ctx).Bool(name, false, visitor)
	switch name {
	case "not-found":
		return connect.CodeNotFound
	case "error":
		return connect.CodeInternal
	case "exception":
		panic("broken")
	case "caller-timeout":
		waitAtGate(ctx, name)
	case "server-timeout":
		return connect.CodeDeadlineExceeded
	case "stream", "stream-left":
		exitOnError(send())
		waitAtGate(ctx, name)
	case "stream-error":
		exitOnError(send())
		return connect.CodeInternal
	}
	return 0
}

func serveHTTP2(server *http.Server) {
	server.Protocols = &http.Protocols{}
	server.Protocols.SetUnencryptedHTTP2(true)
	serveUntilSignal(server)
}
