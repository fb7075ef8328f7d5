package clustertest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestTransfer_ToUnhealthyServerHoldsUpNoWrite(t *testing.T) {
	for name, fault := range map[string]func(*clustertest.Cluster, *clustertest.Member){
		"stopped": (*clustertest.Cluster).Stop,
		"cut off": (*clustertest.Cluster).Isolate,
		"slow":    func(_ *clustertest.Cluster, m *clustertest.Member) { m.Disk.Slow(1800 * time.Millisecond) },
	} {
		t.Run(name, func(t *testing.T) {
			withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
				others := otherMembers(c, leader)
				fault(c, others[0])
				for i := range 4 {
					_, err := leader.Node().Propose(contextWithTimeout(t, 100*time.Millisecond), putFlagProposal(t, fmt.Sprint("f", i)))
					require.NoError(t, err)
					err = leader.Node().Transfer(t.Context(), others[0].Name)
					require.Equal(t, model.KindInvalid, errorKind(err))
					require.ErrorContains(t, err, others[0].Name)
				}
				require.NoError(t, leader.Node().Transfer(t.Context(), ""))
				c.Wait("the healthy successor", 5*time.Second, func() bool { return isLeader(others[1]) })
				others[0].Disk.Slow(time.Millisecond)
			})
		})
	}
}

func TestRemove_RejectedRightAfterCrashOfAnotherVoter(t *testing.T) {
	withAutoProfile(t, 3, func(t *testing.T, c *clustertest.Cluster, leader *clustertest.Member) {
		others := otherMembers(c, leader)
		c.Crash(others[0])
		require.ErrorContains(t, leader.Node().Remove(t.Context(), others[1].Name, false), "without "+others[1].Name+" (a voter)")
	})
}
