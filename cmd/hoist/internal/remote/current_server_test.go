package remote

import (
	"context"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// serveStatuses responds with the statuses in turn, as a load balancer would, and returns its URL.
func serveStatuses(t *testing.T, statuses ...*hoistv1.ClusterStatusResponse) string {
	var requests atomic.Int32
	web := httptest.NewServer(connect.NewUnaryHandlerSimple(hoistv1connect.ClusterServiceStatusProcedure,
		func(context.Context, *hoistv1.ClusterStatusRequest) (*hoistv1.ClusterStatusResponse, error) {
			return statuses[int(requests.Add(1)-1)%len(statuses)], nil
		}))
	t.Cleanup(web.Close)
	return web.URL
}

func TestFindCurrentServer_PrefersServerOfSameClusterWithLeader(t *testing.T) {
	current := &hoistv1.ClusterStatusResponse{ClusterId: "a", NodeId: "current", Leader: "current"}
	foreign := &hoistv1.ClusterStatusResponse{ClusterId: "b", NodeId: "foreign", Leader: "foreign"}
	cutOff := func(ageMs int64, member string) *hoistv1.ClusterStatusResponse {
		return &hoistv1.ClusterStatusResponse{
			ClusterId: "a", NodeId: "cut off", Position: &hoistv1.Position{AgeMs: ageMs}, Members: []*hoistv1.Member{{ApiAddr: member}},
		}
	}
	for name, c := range map[string]struct {
		addr, want string
		warnings   int
	}{
		"member":                       {serveStatuses(t, cutOff(9000, serveStatuses(t, current))), "current", 0},
		"load balancer, not yet stale": {serveStatuses(t, cutOff(2000, ""), current), "current", 0},
		"list, not yet stale":          {serveStatuses(t, cutOff(2000, "")) + "," + serveStatuses(t, current), "current", 0},
		"another cluster":              {serveStatuses(t, cutOff(9000, serveStatuses(t, foreign))), "cut off", 1},
	} {
		warnings := 0
		n, err := Dial(Target{Addr: c.addr, OnStale: func(string, time.Duration) { warnings++ }})
		require.NoError(t, err)
		view, err := n.FindCurrentServer(t.Context())
		require.NoError(t, err)
		require.Equal(t, c.want, view.Status.GetNodeId(), name)
		require.Equal(t, c.want == "current", view.Bypassed != nil, name)
		require.Equal(t, c.warnings, warnings, name)
	}
}

func TestAlternativeAddresses_KeepTLS(t *testing.T) {
	n, err := Dial(Target{Addr: "https://a,https://b"})
	require.NoError(t, err)
	status := &hoistv1.ClusterStatusResponse{Members: []*hoistv1.Member{{ApiAddr: "c:7700"}, {ApiAddr: "https://d"}}}
	require.Equal(t, []string{"https://a", "https://b", "https://d"}, alternativeAddresses(ClusterView{Node: n, Status: status}))
}
