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
	onlyPlaceholder := &hoistv1.WaitForDeliveryResponse{Confirmed: true, Counts: &hoistv1.ClientCounts{Silent: 1}}
	require.Equal(t, "no known client of dev can confirm a change", describeDelivery(onlyPlaceholder, "dev")[0])
}
