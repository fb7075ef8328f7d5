package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

func TestRollouts_LongRolloutOutlastsItsEnd(t *testing.T) {
	for _, version := range []int{stateversion.RecentlyEndedRollouts - 1, stateversion.RecentlyEndedRollouts} {
		n := nodeOfVersion(t, version)
		n.putFlags(flagServingOff("f"), flagServingOff("long"))
		plan := planForFlagF(t, `[{"setWeight":10},{"hold":"1h"},{"setWeight":100},{"hold":"1h"}]`)
		longPlan := *plan
		longPlan.Flag = "long"
		long := n.startRollout(&longPlan)
		var short []string
		for i := range 1000 {
			short = append(short, n.startRollout(plan))
			n.transitionRollout(short[i], model.RolloutActionAbort)
		}
		n.transitionRollout(long, model.RolloutActionAbort)
		_, keepsLong := n.devEnv().Rollout(long)
		_, keepsFirstShort := n.devEnv().Rollout(short[0])
		require.Equal(t, version == stateversion.RecentlyEndedRollouts, keepsLong)
		require.Equal(t, !keepsLong, keepsFirstShort)
	}
}
