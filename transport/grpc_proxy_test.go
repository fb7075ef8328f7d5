package transport_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hoistflags/hoist/internal/system/freeport"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// grpcProxy describes how to run a proxy that forwards gRPC from several ports to one upstream each.
type grpcProxy struct {
	program string
	config  string // FORWARDS stands for one copy of forward per upstream
	forward string // with the port of the proxy and the port of the upstream
	args    string
}

var grpcProxies = []grpcProxy{
	{
		program: "nginx",
		args:    "-p . -c proxy.yaml -e stderr",
		config: `daemon off; master_process off; pid nginx.pid; events {}
http { access_log off; client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
FORWARDS }`,
		forward: "server { listen 127.0.0.1:%s http2; location / { grpc_pass grpc://127.0.0.1:%s; } }\n",
	},
	{
		program: "haproxy",
		args:    "-db -f proxy.yaml",
		config:  "global\n maxconn 100\ndefaults\n mode http\n timeout connect 1m\n timeout client 1m\n timeout server 1m\nFORWARDS",
		forward: "listen port%[1]s\n bind 127.0.0.1:%[1]s proto h2\n server hoist 127.0.0.1:%[2]s proto h2\n",
	},
	{
		program: "envoy",
		args:    "-c proxy.yaml --disable-hot-restart --concurrency 1 -l warn",
		config:  "static_resources:\n  listeners:\nFORWARDS  clusters:\nCLUSTERS",
		forward: `  - address: {socket_address: {address: 127.0.0.1, port_value: %[1]s}}
    filter_chains:
    - filters:
      - name: http
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          stat_prefix: grpc
          route_config: {virtual_hosts: [{name: all, domains: ["*"], routes: [{match: {prefix: /}, route: {cluster: port%[2]s}}]}]}
          http_filters: [{name: router, typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router}}]
`,
	},
}

const envoyCluster = `  - name: port%[1]s
    load_assignment:
      cluster_name: port%[1]s
      endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: %[1]s}}}}]}]
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        explicit_http_config: {http2_protocol_options: {}}
`

// start runs the proxy until the test ends, and returns its address for each of the upstreams.
func (p grpcProxy) start(t *testing.T, upstreams map[string]string) map[string]string {
	if _, err := exec.LookPath(p.program); err != nil {
		t.Skipf("%s is not on the PATH; CONTRIBUTING.md says how to get it", p.program)
	}
	addresses, forwards, clusters := map[string]string{}, "", ""
	for name, upstream := range upstreams {
		free, err := freeport.Addresses(1)
		require.NoError(t, err)
		addresses[name] = free[0]
		_, port, _ := strings.Cut(free[0], ":")
		_, upstreamPort, _ := strings.Cut(upstream, ":")
		forwards += fmt.Sprintf(p.forward, port, upstreamPort)
		clusters += fmt.Sprintf(envoyCluster, upstreamPort)
	}
	process := exec.Command(p.program, strings.Fields(p.args)...)
	process.Dir = t.TempDir()
	config := strings.NewReplacer("FORWARDS", forwards, "CLUSTERS", clusters).Replace(p.config)
	require.NoError(t, os.WriteFile(filepath.Join(process.Dir, "proxy.yaml"), []byte(config), 0o600))
	var output strings.Builder
	process.Stdout, process.Stderr = &output, &output
	require.NoError(t, process.Start())
	t.Cleanup(func() {
		_ = process.Process.Kill() // it may have exited
		_ = process.Wait()         // the exit status is known
		if t.Failed() {
			t.Log(output.String())
		}
	})
	return addresses
}

// serveOnLoopback serves on a loopback port until the test ends, and returns the address.
func serveOnLoopback(t *testing.T, server *transport.Server) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	t.Cleanup(func() { require.NoError(t, errors.Join(server.Close(), <-served)) })
	return listener.Addr().String()
}

// startRejectingServers returns the addresses of servers in each of the states in which they reject calls.
func startRejectingServers(t *testing.T, n *apitest.Node) map[string]string {
	core := func(cfg transport.Config) string {
		server, err := transport.NewCore(cfg)
		require.NoError(t, err)
		return serveOnLoopback(t, server)
	}
	lagging := &apitest.CatchingUpNode{Node: n, Ended: make(chan error)}
	lagging.Lagging.Store(true)
	addresses := map[string]string{
		"server":      core(transport.Config{Store: n.Store, Node: n}),
		"open server": core(transport.Config{Store: n.Store, Node: n, NoAuth: true}),
		"catching up": core(transport.Config{Store: n.Store, Node: neverCaughtUpNode{lagging}, NoAuth: true}),
	}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	starting := transport.Listen(listener, transport.ListenerConfig{})
	t.Cleanup(func() { require.NoError(t, starting.Close()) })
	addresses["starting"] = listener.Addr().String()

	replica, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{"http://" + addresses["open server"]}, Environment: "dev"})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, replica.Close()) })
	require.NoError(t, replica.Ready(t.Context()))
	edge, err := transport.NewEdge(transport.EdgeConfig{
		Followed: []transport.Followed{{Environment: "dev", Replica: replica}}, NoAuth: true,
	})
	require.NoError(t, err)
	addresses["edge"] = serveOnLoopback(t, edge)
	return addresses
}

// neverCaughtUpNode is a node whose catch-up times out immediately.
type neverCaughtUpNode struct{ *apitest.CatchingUpNode }

func (neverCaughtUpNode) CaughtUp(context.Context) error { return errors.New("not yet") }

func TestGRPCErrors_KeepTheirStatusBehindProxies(t *testing.T) {
	t.Parallel()
	n := apitest.NewGoldenNode(t)
	token := n.CreateToken(t, "backend", apitest.ServerGrant())
	upstreams := startRejectingServers(t, n)
	const evaluate, kill = hoistv1connect.EvaluationServiceEvaluateProcedure, hoistv1connect.FlagServiceKillProcedure
	evaluation, killRequest := &hoistv1.EvaluateRequest{Key: "none"}, &hoistv1.KillRequest{Key: "banner"}
	bearer := func(token string) []string { return []string{"authorization", "Bearer " + token} }
	cases := []struct {
		name, upstream, procedure string
		request                   proto.Message
		metadata                  []string
		code                      codes.Code
		kind                      string
	}{
		{"error of a handler", "server", evaluate, evaluation, bearer(token), codes.NotFound, "FLAG_NOT_FOUND"},
		{"missing token", "server", evaluate, evaluation, nil, codes.Unauthenticated, "AUTH_REQUIRED"},
		{"invalid token", "server", evaluate, evaluation, bearer("wrong"), codes.Unauthenticated, "AUTH_MALFORMED"},
		{"missing token for a stream", "server", hoistv1connect.SyncServiceFollowProcedure,
			&hoistv1.FollowRequest{}, nil, codes.Unauthenticated, "AUTH_REQUIRED"},
		{"missing token for a large request", "server", kill, &hoistv1.KillRequest{Reason: strings.Repeat("r", 200<<10)},
			nil, codes.Unauthenticated, "AUTH_REQUIRED"},
		{"missing permission", "server", kill, killRequest, bearer(token), codes.PermissionDenied, "PERM_DENIED"},
		{"unknown service", "server", "/hoist.v1.NoService/Get", evaluation, bearer(token), codes.Unimplemented, "UNIMPLEMENTED"},
		{"foreign web page", "open server", kill, killRequest, []string{"origin", "https://other.test"},
			codes.PermissionDenied, "PERM_DENIED"},
		{"write during startup", "starting", kill, killRequest, nil, codes.Unavailable, "NOT_READY"},
		{"read during catch-up", "catching up", evaluate, evaluation, nil, codes.Unavailable, "NOT_READY"},
		{"write on an edge", "edge", kill, killRequest, nil, codes.Unimplemented, "UNIMPLEMENTED"},
	}
	check := func(t *testing.T, addresses map[string]string) {
		for _, c := range cases {
			t.Run(c.name, func(t *testing.T) {
				conn, err := grpc.NewClient(addresses[c.upstream],
					grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy(),
					grpc.WithConnectParams(grpc.ConnectParams{
						MinConnectTimeout: time.Minute,
						Backoff:           backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 1, MaxDelay: time.Second},
					}))
				require.NoError(t, err)
				defer conn.Close()
				ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(t.Context(), c.metadata...), time.Minute)
				defer cancel()
				for range 20 { // the response races with the end of the request
					got := status.Convert(conn.Invoke(ctx, c.procedure, c.request, &emptypb.Empty{}, grpc.WaitForReady(true)))
					require.Equal(t, c.code.String(), got.Code().String(), got.Message())
					require.NotEmpty(t, got.Message())
					require.Len(t, got.Details(), 1, got.Message())
					require.Equal(t, c.kind, got.Details()[0].(*hoistv1.ErrorInfo).GetCode())
				}
			})
		}
	}
	t.Run("direct", func(t *testing.T) { check(t, upstreams) })
	for _, proxy := range grpcProxies {
		t.Run(proxy.program, func(t *testing.T) {
			t.Parallel()
			check(t, proxy.start(t, upstreams))
		})
	}
}

// HAProxy resets the stream of a client whose request the server did not read, and the client then loses the status.
func TestReject_ReadsGRPCRequestBeforeResponding(t *testing.T) {
	t.Parallel()
	n := apitest.NewGoldenNode(t)
	server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Close()) })
	reject := func(body io.Reader) {
		r := httptest.NewRequest(http.MethodPost, hoistv1connect.FlagServiceKillProcedure, body)
		r.ProtoMajor = 2
		r.Header.Set("Content-Type", "application/grpc")
		w := httptest.NewRecorder()
		server.ServeHTTP(w, r)
		require.Equal(t, fmt.Sprint(int(codes.Unauthenticated)), w.Header().Get("Grpc-Status"))
	}
	large, huge := strings.NewReader(strings.Repeat("x", 900<<10)), strings.NewReader(strings.Repeat("x", 5<<20))
	reject(large)
	require.Zero(t, large.Len())
	reject(huge)
	require.Equal(t, 1<<20, huge.Len(), "a caller without a token cannot make the server read without limit")
	synctest.Test(t, func(*testing.T) {
		openStream, _ := io.Pipe()
		reject(openStream)
	})
}

func TestReject_SendsProblemsToRESTCallers(t *testing.T) {
	t.Parallel()
	upstreams := startRejectingServers(t, apitest.NewGoldenNode(t))
	const flags = "/api/v1/config/feature-flags"
	apitest.RequireHTTPError(t, apitest.Post(t, "http://"+upstreams["starting"]+flags, apitest.CheckoutFlagJSON),
		http.StatusServiceUnavailable, "NOT_READY")
	apitest.RequireHTTPError(t, apitest.Do(t, http.MethodGet, "http://"+upstreams["catching up"]+flags, ""),
		http.StatusServiceUnavailable, "NOT_READY")
}
