package cli

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// The first server sends one result, and then keeps the stream open without sending the kill.
func TestWatch_LeavesServerThatMissesKill(t *testing.T) {
	t.Parallel()
	for name, health := range map[string]http.HandlerFunc{
		"hangs":    func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"is stale": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			healthy := startDevServer(t)
			mustRun(t, "flag", "create", "beta", "--default", "on", "--enabled")
			var failing atomic.Bool
			mux := http.NewServeMux()
			mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
				if failing.Load() {
					health(w, r)
				}
			})
			const watch = hoistv1connect.EvaluationServiceWatchProcedure
			mux.Handle(watch, connect.NewServerStreamHandlerSimple(watch,
				func(ctx context.Context, _ *hoistv1.WatchRequest, out *connect.ServerStream[hoistv1.WatchResponse]) error {
					err := out.Send(&hoistv1.WatchResponse{Reset_: true, Evaluations: []*hoistv1.Evaluation{{Key: "beta", Variant: "on"}}})
					<-ctx.Done()
					return err
				}))
			first := httptest.NewServer(mux)
			t.Cleanup(first.Close)

			next := startStreamingCommand(t, "eval", "beta", "--watch", "--addr", first.URL+","+healthy)
			require.Contains(t, next(), "\ton\t")
			mustRun(t, "flag", "kill", "beta")
			failing.Store(true)
			require.Contains(t, next(), "beta\tfalse\toff")
		})
	}
}

// One address leads to a stale server for the first stream, and to current servers for everything else.
func TestWatch_LeavesStaleServerBehindOneAddress(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	var streams atomic.Int32
	mux := http.NewServeMux()
	mux.HandleFunc("/", func(http.ResponseWriter, *http.Request) {})
	const watch = hoistv1connect.EvaluationServiceWatchProcedure
	mux.Handle(watch, connect.NewServerStreamHandlerSimple(watch,
		func(ctx context.Context, _ *hoistv1.WatchRequest, out *connect.ServerStream[hoistv1.WatchResponse]) error {
			variant, position := "off", &hoistv1.Position{}
			if streams.Add(1) == 1 {
				variant, position.AgeMs = "on", 15_000
			}
			err := errors.Join(
				out.Send(&hoistv1.WatchResponse{Reset_: true, Evaluations: []*hoistv1.Evaluation{{Key: "beta", Variant: variant}}}),
				out.Send(&hoistv1.WatchResponse{Position: position}))
			<-ctx.Done()
			return err
		}))
	balancer := httptest.NewServer(mux)
	t.Cleanup(balancer.Close)

	next := startStreamingCommand(t, "eval", "beta", "--watch", "--addr", balancer.URL)
	require.Contains(t, next(), "\ton\t")
	require.Contains(t, next(), "\toff\t")
}
