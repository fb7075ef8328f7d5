package transport_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// After a server restart, a subscriber with a position gets a delta that includes earlier deletions.
func TestFollow_RestartDoesNotForceSnapshot(t *testing.T) {
	old := apitest.NewGoldenNode(t)
	start := old.Store.State().Index()
	old.Write(t, fsm.SetEnabled{Scope: apitest.DevScope, Key: "theme", Enabled: false})
	old.Write(t, fsm.DeleteFlag{Scope: apitest.DevScope, Key: "legacy"})
	middle := old.Store.State().Index()
	n := old.RestartedCopy(t)
	web, _ := apitest.StartServer(t, n)
	newest := n.Write(t, fsm.SetEnabled{Scope: apitest.DevScope, Key: "banner", Enabled: false}).Revision
	first := func(revision uint64) *hoistv1.FollowResponse {
		f := openFollowStream(t, web.Client(), web.URL, &hoistv1.FollowRequest{Epoch: apitest.Epoch, Revision: revision})
		defer f.close()
		return f.nextFrame()
	}
	d := first(middle).GetDifference()
	require.Equal(t, middle, d.GetFrom())
	require.Equal(t, newest, d.GetTo())
	require.Len(t, d.GetUpserts(), 1)
	require.Empty(t, d.GetRemovals())

	d = first(start).GetDifference()
	require.Len(t, d.GetUpserts(), 2)
	require.Len(t, d.GetRemovals(), 1)
	require.Equal(t, "legacy", d.GetRemovals()[0].GetKey(), "it was told to a server that is gone")
	require.Equal(t, newest, first(newest).GetProgress().GetRevision(), "nothing to tell")
}
