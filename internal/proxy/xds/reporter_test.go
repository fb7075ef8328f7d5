package xds

import (
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	loadv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"github.com/envoyproxy/go-control-plane/pkg/resource/v3"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/proxy"
)

func envoyNode(minor uint32) *corev3.Node {
	version := &corev3.BuildVersion{Version: &typev3.SemanticVersion{MajorNumber: 1, MinorNumber: minor}}
	return &corev3.Node{UserAgentName: "envoy", UserAgentVersionType: &corev3.Node_UserAgentBuildVersion{UserAgentBuildVersion: version}}
}

func TestLoad_CountsRequestsWithoutResult(t *testing.T) {
	type report struct{ issued, success, errors, inProgress uint64 } // the zero value has no locality
	for name, c := range map[string]struct {
		node    *corev3.Node
		reports []report
		want    proxy.Count
	}{
		"clients give up":        {envoyNode(40), []report{{10, 5, 0, 5}, {}, {}}, proxy.Count{Requests: 10, Errors: 5}},
		"still waiting":          {envoyNode(40), []report{{10, 5, 0, 5}, {10, 5, 0, 10}}, proxy.Count{Requests: 10, Pending: 10}},
		"slow":                   {envoyNode(40), []report{{5, 0, 0, 5}, {0, 0, 0, 5}, {0, 5, 0, 0}, {}}, proxy.Count{Requests: 5}},
		"streaming responses":    {envoyNode(40), []report{{5, 5, 0, 5}, {0, 0, 0, 5}, {}, {}}, proxy.Count{Requests: 5}},
		"result in next report":  {envoyNode(40), []report{{5, 4, 0, 0}, {5, 6, 0, 0}, {}}, proxy.Count{Requests: 10}},
		"rejected, then hanging": {envoyNode(40), []report{{0, 0, 50, 0}, {5, 0, 0, 0}, {}}, proxy.Count{Requests: 55, Errors: 55}},
		"result lost by Envoy":   {envoyNode(34), []report{{5, 4, 0, 1}, {}, {}}, proxy.Count{Requests: 4}},
		"lossy, steady traffic":  {envoyNode(34), []report{{4, 2, 0, 0}, {2, 2, 0, 0}}, proxy.Count{Requests: 6, Errors: 2}},
		"gRPC calls in progress": {&corev3.Node{UserAgentName: "gRPC Go"}, []report{{0, 5, 1, 7}},
			proxy.Count{Requests: 6, Errors: 1, Pending: 7}},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLoad(&topology{targets: map[string][]address{"v2": nil}})
			client := l.join(c.node)
			for _, r := range c.reports {
				cluster := &endpointv3.ClusterStats{ClusterName: "v2"}
				if r != (report{}) {
					cluster.UpstreamLocalityStats = []*endpointv3.UpstreamLocalityStats{{TotalIssuedRequests: r.issued,
						TotalSuccessfulRequests: r.success, TotalErrorRequests: r.errors, TotalRequestsInProgress: r.inProgress}}
				}
				l.add(client, &loadv3.LoadStatsRequest{ClusterStats: []*endpointv3.ClusterStats{cluster}})
			}
			totals, err := l.Count(t.Context())
			require.NoError(t, err)
			require.Equal(t, c.want, totals["v2"])

			l.join(c.node)
			l.leave(client)
			totals, err = l.Count(t.Context())
			require.NoError(t, err)
			require.Zero(t, totals["v2"].Pending, "the client has disconnected")
		})
	}
}

func TestClients_EnvoyUndercounts(t *testing.T) {
	split, err := proxy.ParseLine("shop", "1|one|X-User||v1|0,v1")
	require.NoError(t, err)
	cs := newClients()
	cs.streams[1] = &client{dialect: envoy, routes: []string{"shop"}, acknowledged: map[string]string{"shop": split.Line()}}
	require.True(t, cs.state(split, &topology{}).Undercounts, "its load reports omit the requests that find no healthy host")
}

func TestClients_ReportsStickinessOnlyWithGeneratedListener(t *testing.T) {
	split, err := proxy.ParseLine("shop", "1|one|X-User||v1|0,v1")
	require.NoError(t, err)
	cs := newClients()
	cs.streams[1] = &client{dialect: envoy, routes: []string{"shop"}, acknowledged: map[string]string{"shop": split.Line()}}
	require.Equal(t, model.KeepsUsers, cs.state(split, &topology{listeners: map[string]address{"shop": {}}}).Stickiness)
	state := cs.state(split, &topology{})
	require.Empty(t, state.Stickiness)
	require.Contains(t, state.Note, "only if Envoy's own listener has a Lua filter")
}

func TestClients_ReportsRejectedSplit(t *testing.T) {
	split, err := proxy.ParseLine("shop", "1|one|X-User||v1|0,v1")
	require.NoError(t, err)
	routes, err := anypb.New(routeConfiguration(split, nil))
	require.NoError(t, err)
	cs := newClients()
	respond := func(nonce string, rejection *status.Status) error {
		r := &discoveryv3.DiscoveryRequest{Node: envoyNode(40), TypeUrl: resource.RouteType, ResourceNames: []string{"shop"}}
		require.NoError(t, cs.onRequest(t.Context(), 1, r))
		cs.callbacks().OnStreamResponse(t.Context(), 1, r, &discoveryv3.DiscoveryResponse{
			TypeUrl: r.GetTypeUrl(), Nonce: nonce, Resources: []*anypb.Any{routes},
		})
		r.ResponseNonce, r.ErrorDetail = nonce, rejection.Proto()
		require.NoError(t, cs.onRequest(t.Context(), 1, r))
		return cs.state(split, &topology{}).Problem
	}
	require.ErrorContains(t, respond("1", status.New(codes.InvalidArgument, "unknown cluster")),
		"rejected the configuration (NACK): unknown cluster")
	require.NoError(t, respond("2", nil))
}
