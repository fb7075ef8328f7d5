package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

func TestServerEvents_AreChosenAtTheStartAndKept(t *testing.T) {
	n := nodeOfVersion(t, stateversion.ServerEvents-1)
	n.putFlags(flagServingOff("f"), flagServingOff("early"), flagServingOff("late"))
	n.mustApply(fsm.PutMetric{
		Scope:  dev,
		Metric: &model.OutcomeMetric{Key: "errors", Kind: model.OutcomeRate, Event: "error", Good: model.GoodDown, Window: 60_000},
	})
	startExperiment := func(flag string) {
		n.mustApply(fsm.PutExperiment{Scope: dev, Plan: &model.ExperimentPlan{Key: flag, Flag: flag, Metric: "errors",
			Arms: []model.ExperimentArm{{Variant: "off", Weight: model.All / 2}, {Variant: "on", Weight: model.All / 2}}}})
		n.mustApply(fsm.TransitionExperiment{Scope: dev, Key: flag, Action: model.ExperimentStart})
	}
	isServersOnly := func(experiment string) bool {
		x, _ := n.devEnv().Experiment(experiment)
		return x.Metrics[0].ServersOnly
	}
	startExperiment("early")
	early := n.startRollout(decodePlan(t, outcomePlanJSON))
	require.False(t, n.rollout(early).Compared[0].ServersOnly)
	n.transitionRollout(early, model.RolloutActionAbort)

	require.NoError(t, n.applyAsSystem(fsm.RaiseVersion{Version: stateversion.ServerEvents}))
	n.mustApply(fsm.TransitionExperiment{Scope: dev, Key: "early", Action: model.ExperimentPause})
	n.mustApply(fsm.TransitionExperiment{Scope: dev, Key: "early", Action: model.ExperimentResume})
	require.False(t, isServersOnly("early"))
	startExperiment("late")
	require.True(t, isServersOnly("late"))

	late := n.startRollout(decodePlan(t, outcomePlanJSON))
	n.transitionRollout(late, model.RolloutActionAbort)
	n.transitionRollout(late, model.RolloutActionRetry)
	require.True(t, n.rollout(late).Compared[0].ServersOnly)
}
