package transport_test

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// asyncResponse is the response or the error of an asynchronous request.
type asyncResponse struct {
	status int
	body   string
	err    error
}

// sendAsync sends a request in the background and returns a channel for its reply.
func sendAsync(web *http.Client, method, path, body string) <-chan asyncResponse {
	out := make(chan asyncResponse, 1)
	go func() {
		r, err := http.NewRequest(method, "http://node"+path, strings.NewReader(body))
		if err != nil {
			out <- asyncResponse{err: err}
			return
		}
		r.Header.Set("Content-Type", "application/json")
		res, err := web.Do(r)
		if err != nil {
			out <- asyncResponse{err: err}
			return
		}
		text, err := io.ReadAll(res.Body)
		out <- asyncResponse{res.StatusCode, string(text), errors.Join(err, res.Body.Close())}
	}()
	return out
}

// pollResponse returns the reply if it has arrived.
func pollResponse(c <-chan asyncResponse) (asyncResponse, bool) {
	synctest.Wait()
	select {
	case r := <-c:
		return r, true
	default:
		return asyncResponse{}, false
	}
}

func TestListener_HoldsReadsAndRejectsWritesBeforeOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		listener := apitest.NewPipeListener()
		port := transport.Listen(listener, transport.ListenerConfig{})
		carrier := &http.Transport{DialContext: listener.Dial}
		web := &http.Client{Transport: carrier}

		held := map[string]<-chan asyncResponse{
			"an evaluation on the fast path": sendAsync(web, http.MethodPost,
				"/ofrep/v1/evaluate/flags/ready", `{"context":{"targetingKey":"u"}}`),
			"all flags": sendAsync(web, http.MethodPost,
				"/ofrep/v1/evaluate/flags", `{"context":{"targetingKey":"u"}}`),
			"an evaluation by Connect": sendAsync(web, http.MethodPost, hoistv1connect.EvaluationServiceEvaluateProcedure,
				`{"environment":"dev","key":"ready"}`),
			"a read": sendAsync(web, http.MethodPost,
				hoistv1connect.FlagServiceListProcedure, `{"environment":"dev"}`),
			"a read by REST": sendAsync(web, http.MethodGet, "/api/v1/config/feature-flags?environment=dev", ""),
		}
		flags := hoistv1connect.NewFlagServiceClient(web, "http://node")
		_, err := flags.Kill(t.Context(), &hoistv1.KillRequest{Environment: "dev", Key: "ready"})
		require.Equal(t, connect.CodeUnavailable, connect.CodeOf(err))
		require.ErrorContains(t, err, "nothing was written")
		r, ok := pollResponse(sendAsync(web, http.MethodDelete, "/api/v1/config/feature-flags/ready?environment=dev", ""))
		require.True(t, ok)
		require.Equal(t, http.StatusServiceUnavailable, r.status)
		require.Equal(t, string(apierror.KindNotReady), apitest.JSONField(t, r.body, "code"))
		for probe, want := range map[string]int{"/healthz": 200, "/readyz": 503} {
			r, ok := pollResponse(sendAsync(web, http.MethodGet, probe, ""))
			require.True(t, ok, probe)
			require.Equal(t, want, r.status, probe)
		}
		for name, c := range held {
			_, ok := pollResponse(c)
			require.False(t, ok, "%s waits", name)
		}

		n := apitest.NewNode(t)
		n.PutFlagJSON(
			t,
			`{"key":"ready","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"default":{"variant":"on"}}`,
		)
		server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoAuth: true})
		require.NoError(t, err)
		served := port.Open(server)
		for name, c := range held {
			r, ok := pollResponse(c)
			require.True(t, ok, name)
			require.NoError(t, r.err, name)
			require.Equal(t, http.StatusOK, r.status, "%s: %s", name, r.body)
		}
		_, err = flags.Kill(t.Context(), &hoistv1.KillRequest{Environment: "dev", Key: "ready"})
		require.NoError(t, err, "the listener stays open")
		carrier.CloseIdleConnections()
		require.NoError(t, server.Close())
		require.NoError(t, <-served)
	})
}

func TestListener_CloseAbortsWaitingRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		listener := apitest.NewPipeListener()
		port := transport.Listen(listener, transport.ListenerConfig{})
		web := &http.Client{Transport: &http.Transport{DialContext: listener.Dial, DisableKeepAlives: true}}
		plain := sendAsync(web, http.MethodPost, "/ofrep/v1/evaluate/flags/f", `{}`)
		other := sendAsync(web, http.MethodGet, "/api/v1/config/feature-flags", "")
		synctest.Wait()
		require.NoError(t, port.Close())
		require.Error(t, (<-plain).err, "nothing is better than an empty answer")
		require.Error(t, (<-other).err)
	})
}

// A proxy keeps connections open and does not retry a request that it has already sent.
func TestServer_CloseFinishesInFlightRequests(t *testing.T) {
	evaluation := "POST /ofrep/v1/evaluate/flags/banner HTTP/1.1\r\nHost: node\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}"
	for name, c := range map[string]struct {
		request string
		off     bool
	}{
		"on the fast path": {request: evaluation}, "elsewhere": {request: "GET /healthz HTTP/1.1\r\nHost: node\r\n\r\n"},
		"without the fast path": {request: evaluation, off: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := apitest.NewGoldenNode(t)
				server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoAuth: true, NoFastPath: c.off})
				require.NoError(t, err)
				listener := apitest.NewPipeListener()
				served := make(chan error, 2)
				go func() { served <- server.Serve(listener) }()
				conn, err := listener.Dial(t.Context(), "", "")
				require.NoError(t, err)
				in := bufio.NewReader(conn)
				for _, closing := range []bool{false, true} {
					if closing {
						go func() { served <- server.Close() }()
						synctest.Wait()
					}
					_, err = io.WriteString(conn, c.request)
					require.NoError(t, err)
					res, err := http.ReadResponse(in, nil)
					require.NoError(t, err)
					_, err = io.Copy(io.Discard, res.Body)
					require.NoError(t, err)
					require.Equal(t, http.StatusOK, res.StatusCode)
					require.Equal(t, closing, res.Close, "the client is told to come back on another connection")
				}
				_, err = listener.Dial(t.Context(), "", "")
				require.ErrorIs(t, err, net.ErrClosed)
				require.NoError(t, <-served)
				require.NoError(t, <-served)
			})
		})
	}
}

// The listener classifies procedures by their verbs. This test cross-checks that against the procedure names.
func TestListener_ClassifiesEveryProcedure(t *testing.T) {
	n := apitest.NewNode(t)
	_, server := apitest.StartServer(t, n)
	names := []string{
		"List", "ListMetrics", "ListMetricSources", "Get", "GetBudget", "History", "Stale", "Diff",
		"Export", "Status", "Members", "Compare", "Drift", "Verify",
		"Evaluate", "EvaluateAll", "Explain", "Preview", "Watch", "Follow", "Self", "Record", "ListClients", "Wait",
		"EvaluateAt", "Changes", "DiffRevert", "Health", "Plan", "Merge",
	}
	count := 0
	for pattern, verb := range server.Verbs() {
		if strings.HasPrefix(pattern, "/hoist.v1.") {
			count++
			require.Equal(t, slices.Contains(names, path.Base(pattern)), fsm.Reads(verb), pattern)
		}
	}
	require.Greater(t, count, 50)
}
