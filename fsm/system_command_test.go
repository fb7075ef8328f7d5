package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

func TestLeaderEstablished_MustSupportTheActiveVersion(t *testing.T) {
	n := nodeOfVersion(t, 3)
	establish := func(low, high int) error {
		return n.applyAsSystem(fsm.LeaderEstablished{Term: 2, ServerID: "b", OldestVersion: low, NewestVersion: high})
	}
	require.ErrorContains(t, establish(1, 2), "server b knows state versions 1 to 2, but the cluster is at version 3")
	require.ErrorContains(t, establish(4, 5), "server b knows state versions 4 to 5, but the cluster is at version 3")
	require.Less(t, n.store.State().EstablishedTerm(), uint64(2))
	require.NoError(t, establish(3, 3))
	require.EqualValues(t, 2, n.store.State().EstablishedTerm())
	require.Equal(t, epoch, n.store.State().Epoch())
}

func TestLeaderEstablished_FirstLeaderNamesClusterAndEpoch(t *testing.T) {
	for _, leader := range []fsm.LeaderEstablished{{Epoch: epoch}, {ClusterID: clusterID}} {
		n := bootstrapNode(t, nil)
		leader.OldestVersion, leader.NewestVersion = fsm.OldestStateVersion, fsm.StateVersion
		require.ErrorContains(t, n.applyAsSystem(leader), "the first leader must name the cluster and the epoch")
		require.Empty(t, n.store.State().Epoch())
	}
}
