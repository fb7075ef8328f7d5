package clustercmd

import (
	"context"
	"fmt"
	"net/http/httptest"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

func TestDoctor_ReportsServerThatWasNeverSeen(t *testing.T) {
	e := &diagnosis{}
	e.checkMember(&hoistv1.Member{Id: "5e1f", Role: "voter", Health: "unknown"}, true)
	require.Equal(t, []cluster.Finding{{Severity: cluster.SeverityProblem, What: "5e1f (voter) was not seen since this server started",
		Fix: "start it; if it never returns: hoist cluster remove 5e1f"}}, e.findings)
	e.checkMember(&hoistv1.Member{Id: "5e1f", Role: "voter", Health: "unknown"}, false)
	require.Contains(t, e.findings[1].Fix, "hoist help cluster recover", "a removal needs a quorum")
	require.Equal(t, "5e1f", membersView([]*hoistv1.Member{{Id: "5e1f"}}).Rows[0][0])
}

func TestDoctor_ReportsUnknownClientsOnce(t *testing.T) {
	e := &diagnosis{}
	var gaps []string
	for i, environment := range []string{"dev", "staging", "production"} {
		gaps = append(gaps, e.assessClients(environment, &hoistv1.ListClientsResponse{
			Counts:  &hoistv1.ClientCounts{Silent: 1},
			Clients: []*hoistv1.Client{{Name: "unknown clients of server node-1", State: "silent", Reason: "the server restarted"}},
			Partial: []string{fmt.Sprintf("server node-2 restarted, and is complete again in %ds", 9+i)},
		})...)
	}
	e.reportClientGaps(gaps)
	require.Equal(t, "the lists of clients are partial: server node-2 restarted, and is complete again in 10s; "+
		"unknown clients of server node-1: the server restarted\n", findingsText(e.findings))
}

// Three servers advertise the same loopback address, which reaches only one of them from here.
func TestDoctor_DistinguishesServersWithSameLoopbackAddress(t *testing.T) {
	t.Parallel()
	here := &hoistv1.ClusterStatusResponse{NodeId: "1", NodeName: "node-1", Version: "v1.0.0", Applied: 7, DomainHash: "current"}
	server := httptest.NewServer(connect.NewUnaryHandlerSimple(hoistv1connect.ClusterServiceStatusProcedure,
		func(context.Context, *hoistv1.ClusterStatusRequest) (*hoistv1.ClusterStatusResponse, error) {
			return here, nil
		}))
	t.Cleanup(server.Close)
	n, err := remote.Dial(remote.Target{Addr: server.URL, Timeout: time.Minute})
	require.NoError(t, err)
	address := server.Listener.Addr().String()
	for name, c := range map[string]struct {
		other *hoistv1.Member
		finds string
	}{
		"another state at the same revision": {
			&hoistv1.Member{Applied: here.GetApplied(), DomainHash: "other", Version: here.GetVersion()}, "the states differ at revision",
		},
		"a state that is old": {
			&hoistv1.Member{Applied: 1, DomainHash: "old", AgeMs: time.Minute.Milliseconds(), Version: here.GetVersion()},
			"node-2 is stale: it last heard from the leader 1m ago",
		},
		"no data": {
			&hoistv1.Member{DomainHash: "empty", AgeMs: time.Minute.Milliseconds(), Version: here.GetVersion()}, "node-2 has no data yet",
		},
		"another release": {&hoistv1.Member{Applied: 1, DomainHash: "old", Version: "v0.1.0"}, "2 releases are running"},
	} {
		t.Run(name, func(t *testing.T) {
			c.other.Id, c.other.Name, c.other.Health, c.other.ApiAddr = "2", "node-2", "alive", address
			e := &diagnosis{}
			e.compareServers(t.Context(), n, &hoistv1.ClusterStatusResponse{
				Members: []*hoistv1.Member{{Id: here.GetNodeId(), Name: "node-1", Health: "alive", ApiAddr: address}, c.other},
			})
			require.Contains(t, findingsText(e.findings), c.finds)
			require.NotContains(t, findingsText(e.findings), "cannot be reached", "it is unreachable from another machine")
		})
	}
	e := &diagnosis{}
	e.compareServers(t.Context(), n, &hoistv1.ClusterStatusResponse{Members: []*hoistv1.Member{
		{Id: "2", Name: "node-2", Health: "suspect", ApiAddr: address, Applied: 1, DomainHash: "old", AgeMs: time.Minute.Milliseconds()}}})
	require.Empty(t, e.findings, "one that is silent is not compared")
	_, err = dialLeader(t.Context(), remote.ClusterView{Node: n, Status: here}, &hoistv1.Member{Id: "2", Name: "node-2", ApiAddr: address})
	require.ErrorContains(t, err, "the leader node-2 cannot be reached from here")
}

func findingsText(all []cluster.Finding) (text string) {
	for _, f := range all {
		text += f.What + "\n"
	}
	return text
}

func TestDoctor_ReportsWrongClusterTime(t *testing.T) {
	d := &diagnosis{}
	d.checkClusterTime(&hoistv1.ClusterStatusResponse{ClusterTimeOffsetMs: 2000})
	d.checkClusterTime(&hoistv1.ClusterStatusResponse{ClusterTimeOffsetMs: 60_000})
	require.Equal(t, "the cluster's time is 1m ahead of the servers' clocks, so scheduled work runs early\n", findingsText(d.findings))
}
