package clustertest_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// Scripts write as soon as a new cluster has a leader, and must not get an error that asks for an upgrade.
func TestBootstrap_ActivatesNewestVersionBeforeFirstWrite(t *testing.T) {
	for _, seed := range proptest.Seeds(t, 40) {
		synctest.Test(t, func(t *testing.T) {
			leader := clustertest.Start(t, clustertest.Options{Seed: seed}).WaitLeader()
			require.Equal(t, fsm.StateVersion, leader.Store().State().ClusterVersion(), "seed %d", seed)
		})
	}
}
