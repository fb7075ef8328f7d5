package main

import (
	"context"
	"net"
	"net/http"
	"os/signal"
	"syscall"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	hoist "github.com/hoistflags/hoist/transport/client"
)

func serveGRPC(flags *hoist.Client) {
	grpcServer := grpc.NewServer(grpc.ChainUnaryInterceptor(
		func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (response any, err error) {
			flags.CountGRPCCall(ctx, info.FullMethod, func(ctx context.Context) uint32 {
				response, err = handler(ctx, request)
				return uint32(status.Code(err))
			})
			return response, err
		}))
	registerCases(flags, grpcServer)
	stopping, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	context.AfterFunc(stopping, grpcServer.GracefulStop)
	listener, err := net.Listen("tcp", address)
	exitOnError(err)
	exitOnError(grpcServer.Serve(listener))
}

func serveGRPCOverHTTP(flags *hoist.Client) {
	grpcServer := grpc.NewServer()
	registerCases(flags, grpcServer)
	serveHTTP2(&http.Server{Handler: flags.Middleware(grpcServer)})
}

// registerCases registers the service as generated code would.
func registerCases(flags *hoist.Client, server *grpc.Server) {
	handle := func(ctx context.Context, m *message, send func() error) error {
		if code := runRPCCase(ctx, flags, m.GetValue(), send); code != 0 {
			return status.Error(codes.Code(code), "broken")
		}
		return ctx.Err()
	}
	unary := func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		m := &message{}
		exitOnError(decode(m))
		handler := func(ctx context.Context, _ any) (any, error) { return m, handle(ctx, m, nil) }
		if intercept == nil {
			return handler(ctx, m)
		}
		return intercept(ctx, m, &grpc.UnaryServerInfo{FullMethod: "/test.Cases/Unary"}, handler)
	}
	stream := func(_ any, out grpc.ServerStream) error {
		m := &message{}
		exitOnError(out.RecvMsg(m))
		return handle(out.Context(), m, func() error { return out.SendMsg(m) })
	}
	server.RegisterService(&grpc.ServiceDesc{
		ServiceName: "test.Cases",
		Methods:     []grpc.MethodDesc{{MethodName: "Unary", Handler: unary}},
		Streams:     []grpc.StreamDesc{{StreamName: "Stream", Handler: stream, ServerStreams: true}},
	}, nil)
}
