package cli

import (
	"context"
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
