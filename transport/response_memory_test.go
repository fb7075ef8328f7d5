package transport_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
	"github.com/hoistflags/hoist/transport/limit"
)

// startServerWithMemoryLimit starts the server "a" with a config of 40 kB.
func (f *fleet) startServerWithMemoryLimit() *limit.Memory {
	f.node.PutFlagJSON(f.t,
		fmt.Sprintf(`{"key":"prices","kind":"config","type":"object","value":{"text":%q}}`, strings.Repeat("x", 40_000)))
	previous := debug.SetMemoryLimit(8 << 30)
	memory := limit.NewMemory()
	debug.SetMemoryLimit(previous)
	server, err := transport.NewCore(transport.Config{Store: f.node.Store, Node: f.node, NoAuth: true, Memory: memory})
	require.NoError(f.t, err)
	f.stopAtCleanup(f.network.serveAs(f.t, "a", server))
	return memory
}

// takeAllResponseMemory fails unless all earlier responses have released their memory.
func takeAllResponseMemory(t *testing.T, memory *limit.Memory) (release func()) {
	all := memory.NewResponse()
	require.NoError(t, all.Reserve(t.Context(), limit.Cost{Building: memory.Budget(), Sending: memory.Budget()}))
	return all.Release
}

func TestServer_LargeResponsesWaitForMemory(t *testing.T) {
	const emptyMessage = "\x00\x00\x00\x00\x02{}"
	for name, c := range map[string]struct{ method, path, body string }{
		"OFREP bulk":   {"POST", "/ofrep/v1/evaluate/flags", "{}"},
		"OFREP single": {"POST", "/ofrep/v1/evaluate/flags/prices", "{}"},
		"EvaluateAll":  {"POST", hoistv1connect.EvaluationServiceEvaluateAllProcedure, "{}"},
		"Evaluate":     {"POST", hoistv1connect.EvaluationServiceEvaluateProcedure, `{"key":"prices"}`},
		"Explain":      {"POST", hoistv1connect.EvaluationServiceExplainProcedure, `{"key":"prices"}`},
		"Watch":        {"POST", hoistv1connect.EvaluationServiceWatchProcedure, emptyMessage},
		"flagd bulk":   {"POST", "/flagd.evaluation.v1.Service/ResolveAll", "{}"},
		"flagd single": {"POST", "/flagd.evaluation.v1.Service/ResolveObject", `{"flagKey":"prices"}`},
		"flagd fetch":  {"POST", "/flagd.sync.v1.FlagSyncService/FetchAllFlags", "{}"},
		"flagd sync":   {"POST", "/flagd.sync.v1.FlagSyncService/SyncFlags", emptyMessage},
		"Unleash":      {"GET", "/api/client/features", ""},
		"List":         {"POST", hoistv1connect.FlagServiceListProcedure, "{}"},
		"Get":          {"POST", hoistv1connect.FlagServiceGetProcedure, `{"key":"prices"}`},
		"REST list":    {"GET", "/api/v1/config/configs", ""},
	} {
		t.Run(name, func(t *testing.T) {
			withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
				memory := f.startServerWithMemoryLimit()
				release := takeAllResponseMemory(t, memory)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				request, err := http.NewRequestWithContext(ctx, c.method, "http://a"+c.path, strings.NewReader(c.body))
				require.NoError(t, err)
				request.Header.Set("Content-Type", "application/json")
				if c.body == emptyMessage {
					request.Header.Set("Content-Type", "application/connect+json")
					request.Header.Set("Accept-Encoding", "identity")
				}
				var received atomic.Int64
				go func() {
					if response, err := f.network.httpClient.Do(request); assert.NoError(t, err) {
						defer response.Body.Close()
						n, _ := io.CopyN(io.Discard, response.Body, 40_000)
						received.Store(n)
						_, _ = io.Copy(io.Discard, response.Body) // a stream stays open
					}
				}()
				synctest.Wait()
				require.Zero(t, received.Load())
				release()
				synctest.Wait()
				require.EqualValues(t, 40_000, received.Load())
				takeAllResponseMemory(t, memory)
			})
		})
	}
}

func TestServer_KillsDoNotWaitForResponseMemory(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		memory := f.startServerWithMemoryLimit()
		watch, err := hoistv1connect.NewEvaluationServiceClient(f.network.httpClient, "http://a").
			Watch(t.Context(), &hoistv1.WatchRequest{})
		require.NoError(t, err)
		defer watch.Close()
		require.True(t, watch.Receive())
		takeAllResponseMemory(t, memory)
		f.node.Write(t, fsm.Kill{Scope: apitest.DevScope, Key: "checkout"})
		require.True(t, watch.Receive())
		require.Equal(t, "checkout", watch.Msg().GetEvaluations()[0].GetKey())
		response, err := f.network.httpClient.Post("http://a/ofrep/v1/evaluate/flags/checkout",
			"application/json", strings.NewReader("{}"))
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, http.StatusOK, response.StatusCode)
	})
}
