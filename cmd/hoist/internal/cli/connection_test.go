package cli

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func startForwardingProxy(t *testing.T, node string) *httptest.Server {
	t.Helper()
	return startProxyDroppingNthResponse(t, node, "", 0) // requests are counted from 1
}

// startProxyDroppingNthResponse returns a proxy to node. It forwards the nth request whose path ends in path, and then breaks the
// connection instead of responding.
func startProxyDroppingNthResponse(t *testing.T, node, path string, nth int32) *httptest.Server {
	t.Helper()
	target, err := url.Parse(node)
	require.NoError(t, err)
	through := httputil.NewSingleHostReverseProxy(target)
	through.FlushInterval = -1 // flush streams immediately
	var asked atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path != "" && strings.HasSuffix(r.URL.Path, path) && asked.Add(1) == nth {
			through.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		through.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server
}

func TestWrite_AppliedOnceAfterBrokenConnection(t *testing.T) {
	server := startProxyDroppingNthResponse(t, startDevServer(t), "/Put", 1)
	require.Contains(t, mustRun(t, "flag", "create", "once", "--addr", server.URL), "flag once in dev created at revision")
	require.Equal(t, 2, strings.Count(mustRun(t, "flag", "history", "once"), "\n"), "a header and one version")
}

func TestRead_RetriesAndReportsBrokenConnection(t *testing.T) {
	server := startProxyDroppingNthResponse(t, startDevServer(t), "/List", 1)
	mustRun(t, "flag", "list", "--addr", server.URL)
	broken := startMockServer(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	mustFail(t, failure.ExitUnavailable, "broke before the response", "flag", "list", "--addr", broken)
}

func TestRolloutWatch_Reconnects(t *testing.T) {
	node := startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustRun(t, "rollout", "start", "-f", writeTempFile(t, "plan.yaml",
		`{name: beta, flag: beta, target: {variant: "on"}, steps: [{setWeight: 10}, {hold: {}}], analysis: none}`))
	id := strings.TrimSpace(mustRun(t, "rollout", "list", "-o", "name"))
	server := startForwardingProxy(t, node)
	a := &command.App{Stderr: io.Discard, Variables: hoisttest.Variables(t)}
	a.Target.Addr = server.URL
	n, err := a.Connect()
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	held := 0
	require.NoError(t, a.FollowRollout(ctx, n, id, false, func(r *hoistv1.Rollout) bool {
		if r.GetStep() == 0 {
			return true
		}
		if held++; held == 1 {
			server.CloseClientConnections() // the rollout waits for an operator, so the stream is idle
		}
		return held < 2
	}))
}

// Watch commands survive a server restart and print no duplicates.
func TestWatch_ReconnectsWithoutDuplicates(t *testing.T) {
	server := startForwardingProxy(t, startDevServer(t, shopExampleDir))
	values := startStreamingCommand(t, "eval", "--watch", "gift-cards", "--addr", server.URL)
	require.Contains(t, values(), "gift-cards\tfalse")
	flags := startStreamingCommand(t, "flag", "list", "--watch", "--addr", server.URL)
	for range 9 + 1 { // the flags and the segment
		require.Contains(t, flags(), "\tpresent\t")
	}
	server.CloseClientConnections()
	mustRun(t, "flag", "enable", "gift-cards")
	require.Contains(t, values(), "gift-cards\ttrue")
	require.Contains(t, flags(), "\tchanged\tflag\tgift-cards")
}

func TestAuditTail_Reconnects(t *testing.T) {
	// the first call fetches the head of the log
	server := startProxyDroppingNthResponse(t, startDevServer(t, shopExampleDir), "AuditService/List", 2)
	row, rows := make(chan string, 1), startStreamingCommand(t, "audit", "tail", "--addr", server.URL)
	go func() { row <- rows() }()
	for turn := 0; ; turn++ {
		mustRun(t, "flag", []string{"enable", "disable"}[turn%2], "gift-cards") // repeat until tail is polling
		select {
		case line := <-row:
			require.Contains(t, line, "gift-cards")
			return
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func TestWatch_FailsImmediatelyIfServerNeverResponded(t *testing.T) {
	isolateConfig(t)
	for _, command := range []string{"eval --watch", "flag list --watch", "rollout watch x", "rollout status x --wait", "audit tail"} {
		mustFail(t, failure.ExitUnavailable, "cannot reach a server at 127.0.0.1:1",
			append(strings.Fields(command), "--addr", "127.0.0.1:1")...)
	}
}

// The hint to start a server would mislead when it is the proxy that is down.
func TestConnection_ReportsUnreachableProxy(t *testing.T) {
	proxied := &http.Client{Transport: &http.Transport{
		Proxy:       http.ProxyURL(&url.URL{Scheme: "http", Host: "proxy.test"}),
		DialContext: func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("connection refused") },
	}}
	flags := connect.NewClient[hoistv1.GetFlagRequest, hoistv1.Flag](proxied, "http://flags.test/hoist.v1.FlagService/Get")
	_, err := flags.CallUnary(t.Context(), connect.NewRequest(&hoistv1.GetFlagRequest{}))
	err = failure.Unreachable("flags.test", err)
	told := (*failure.Error)(nil)
	require.ErrorAs(t, err, &told)
	require.Equal(t, "cannot reach the proxy for flags.test: connection refused", told.Message)
	require.Contains(t, told.Try, "NO_PROXY")
}
