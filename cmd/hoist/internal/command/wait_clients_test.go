package command

import (
	"testing"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestDescribeDelivery_Summary(t *testing.T) {
	for want, counts := range map[string]*hoistv1.ClientCounts{
		"no client of dev is known":                       {},
		"no client of dev can confirm a change (2 known)": {Unconfirmed: 2},
		"served by 0 of 3 clients of dev":                 {Lagging: 1, Unconfirmed: 2},
	} {
		require.Equal(t, want, describeDelivery(&hoistv1.WaitForDeliveryResponse{Counts: counts}, "dev")[0])
	}
}

func TestDescribeConfirmation_CountsNoPlaceholderAndNamesOnlyRunningClients(t *testing.T) {
	got := &hoistv1.WaitForDeliveryResponse{Counts: &hoistv1.ClientCounts{Current: 8}}
	require.Equal(t, []string{"served by all 8 reporting clients of dev"}, describeConfirmation(got, "dev", "hoist clients"))

	got.Counts.Silent, got.Clients = 3, []*hoistv1.Client{
		{Name: "unknown clients of server n1", State: "silent"},
		{Name: "crashed", State: "silent", Protocol: "sync"},
		{Name: "suspended", State: "silent", Protocol: "sync", Connections: 1, Reason: "at revision 3", HeardMs: 120_000},
	}
	require.Equal(t, []string{
		"served by all 8 reporting clients of dev",
		"other clients: 2 silent, any that only a lost server knew; see hoist clients",
		"silent: suspended (at revision 3, last heard 2m ago)",
	}, describeConfirmation(got, "dev", "hoist clients"))
	require.Equal(t, "served by 8 of 10 clients of dev", describeDelivery(got, "dev")[0])
}
