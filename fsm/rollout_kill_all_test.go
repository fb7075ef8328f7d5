package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestKillRollouts_KeepsUsersOffWhomRolloutOrExperimentTurnedOff(t *testing.T) {
	for version, percentOn := range map[int]float64{6: 100, fsm.StateVersion: 50} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			n := nodeOfVersion(t, version)
			id := n.startRollout(decodePlan(t,
				`{"name":"p","flag":"a","target":{"variant":"off"},"analysis":"none","steps":[{"setWeight":50},{"hold":"1m"}]}`))
			n.mustApply(putRateMetricCommand("sales"))
			n.mustApply(fsm.PutExperiment{Scope: dev, Plan: &model.ExperimentPlan{Key: "holdout", Flag: "b", Metric: "sales",
				Arms: []model.ExperimentArm{{Variant: "on", Weight: 50_000}, {Variant: "off", Weight: 50_000}}}})
			n.mustApply(fsm.TransitionExperiment{Scope: dev, Key: "holdout", Action: model.ExperimentStart})

			n.mustApply(fsm.KillRollouts{Scope: dev})
			require.InDelta(t, percentOn, n.percentServedOn("a"), 1.5)
			require.InDelta(t, percentOn, n.percentServedOn("b"), 1.5)
			require.Equal(t, version != 6, n.rollout(id).WaitsFor(model.ReasonManual), "the rollout must not advance")
			require.False(t, n.mustApply(fsm.KillRollouts{Scope: dev, Reason: "again"}).Changed)
			requireSameStateAfterReload(t, n)

			if version != 6 {
				n.transitionRollout(id, model.RolloutActionAbort)
				n.mustApply(fsm.TransitionExperiment{Scope: dev, Key: "holdout", Action: model.ExperimentPause})
			}
			require.InDelta(t, 200, n.percentServedOn("a")+n.percentServedOn("b"), 0, "an operator can still end both")
		})
	}
}

func TestKill_KeepsUsersOffWhomRolloutTurnedOff(t *testing.T) {
	const retirement = `{"name":"p","flag":"a","target":{"variant":"off"},"analysis":"none","steps":[{"setWeight":50},{"hold":"1m"}]}`
	for version, percentOn := range map[int]float64{6: 100, fsm.StateVersion: 50} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			n := nodeOfVersion(t, version)
			id := n.startRollout(decodePlan(t, retirement))
			n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
			require.Zero(t, n.percentServedOn("a"))
			requireSameStateAfterReload(t, n)

			n.mustApply(fsm.Unkill{Scope: dev, Key: "a"})
			require.InDelta(t, percentOn, n.percentServedOn("a"), 1.5)
			require.Equal(t, version != 6, n.rollout(id).WaitsFor(model.ReasonManual), "the rollout must not advance")
		})
	}
	t.Run("a failed guard of the unkill kills again", func(t *testing.T) {
		n := nodeWithGuardTemplateAndFlagsAB(t)
		n.startRollout(decodePlan(t, retirement))
		n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
		require.Equal(t, model.GuardReverted, n.failGuard(n.applyWithOneMinuteGuard(fsm.Unkill{Scope: dev, Key: "a"})).Status)
		require.Zero(t, n.percentServedOn("a"))
	})
	t.Run("an abort ends the rollout but not the kill", func(t *testing.T) {
		n := nodeOfVersion(t, fsm.StateVersion)
		id := n.startRollout(decodePlan(t, retirement))
		n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
		n.transitionRollout(id, model.RolloutActionAbort)
		require.Zero(t, n.percentServedOn("a"))
		n.mustApply(fsm.Unkill{Scope: dev, Key: "a"})
		require.InDelta(t, 100, n.percentServedOn("a"), 0)
	})
}

func TestKillRollouts_KeepsPreviewOfAbortedRolloutThatTurnsUsersOff(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.mustApply(putSegmentCommand(t, `{"key":"staff","include":["user-1"]}`))
	id := n.startRollout(decodePlan(t, `{"name":"p","flag":"a","target":{"variant":"off"},"analysis":"none","strategy":"blueGreen",
		"blueGreen":{"preview":{"segments":["staff"]},"previewOnAbort":"keep"}}`))
	n.transitionRollout(id, model.RolloutActionAbort)
	require.False(t, n.mustApply(fsm.KillRollouts{Scope: dev}).Changed)
	require.Equal(t, "off", n.variantOfA())
}
