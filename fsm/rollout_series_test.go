package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestRolloutSeries_IsBoundedAndKeepsEveryFailure(t *testing.T) {
	const measurements = 1500
	for _, failEvery := range []int{500, 3} {
		n := newNode(t)
		n.putFlags(flagServingOff("f"))
		plan := planForFWithMetricFromStep(t, 0, `[{"setWeight":10},{"hold":"48h"}]`)
		plan.Analysis.Background.Metrics[0].FailureLimit = measurements / 2
		id, start := n.startRollout(plan), n.now
		for i := range measurements {
			verdict := model.VerdictSuccessful
			if n.now += 60_000; i%failEvery == 1 {
				verdict = model.VerdictFailed
			}
			n.recordVerdicts(id, verdict)
		}
		n.transitionAsController(id, model.RolloutActionRollback)
		n.requireSnapshotLoads()

		series, failures := n.rollout(id).Series[0], measurements/failEvery
		for want, list := range map[int]model.SeriesPoints{failures: series.Failures, measurements - failures: series.Others} {
			total := 0
			for _, p := range list.Points {
				total += p.Count
			}
			require.Equal(t, want, total)
			require.LessOrEqual(t, len(list.Points), 100)
			require.GreaterOrEqual(t, len(list.Points), min(want, 50))
			require.Less(t, list.Points[0].At, start+180_000)
		}
		others := series.Others
		require.Greater(t, others.Points[len(others.Points)-1].At, n.now-2*others.Period)

		n.transitionRollout(id, model.RolloutActionRetry)
		require.Empty(t, n.rollout(id).Series)
	}
}
