package rolloutcmd

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestRolloutWait_ReportsPendingProxy(t *testing.T) {
	waiting := &hoistv1.Rollout{Id: "shop-7", Phase: "progressing", Proxies: "web-1 of route shop: HAProxy has no backend v2"}
	require.ErrorContains(t, rolloutExitError(waiting, "", false), "waits for proxies: web-1 of route shop")
}

func TestRolloutWait_DescribesStop(t *testing.T) {
	for want, r := range map[string]*hoistv1.Rollout{
		"the rollout was aborted by ann":        {Phase: "aborted", Summary: "Aborted by ann."},
		"the rollout was aborted":               {Phase: "aborted"},
		"the rollout was rolled back: it broke": {Phase: "rolled_back", Summary: "it broke."},
	} {
		r.EndedAt = timestamppb.Now()
		require.Equal(t, want, failure.From(rolloutExitError(r, "", false)).Message)
	}
}
