package fsm_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestEnvironmentViewRollout_NeedsAnOverrideOfARollout(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFlagF(t, `[{"setWeight":10},{"hold":{}}]`))
	view := n.devEnv().EffectAt(n.index()).After
	_, found := view.Rollout(model.Override{Owner: "rollout/" + id})
	require.True(t, found)
	_, found = view.Rollout(model.Override{Owner: "experiment/" + id})
	require.False(t, found, "an experiment may have the same key")
}

func TestEnvironmentView_PreviewAudienceIsADependency(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	n.mustApply(putSegmentCommand(t, segmentJSON("s")))
	dependents := func() []string { return slices.Collect(n.devEnv().EffectAt(n.index()).Dependents("segment/s")) }
	id := n.startRollout(decodePlan(t, `{"name":"p","flag":"f","target":{"variant":"on"},"strategy":"blueGreen","analysis":"none",
		"blueGreen":{"preview":{"segments":["s"]},"previewOnAbort":"keep"}}`))
	require.Equal(t, []string{"f"}, dependents())
	n.transitionRollout(id, model.RolloutActionAbort)
	require.Equal(t, []string{"f"}, dependents(), "the preview outlives the rollout")
	n.transitionRollout(id, model.RolloutActionDismiss)
	require.Empty(t, dependents())
}

func TestEnvironmentViewReferences_AreThoseOfItsRevision(t *testing.T) {
	n := newNode(t)
	n.mustApply(putSegmentCommand(t, segmentJSON("old")))
	n.mustApply(putSegmentCommand(t, segmentJSON("new")))
	n.putFlags(flagServingOffToSegments("f", "old"), flagServingOffToSegments("f", "new"))
	w := n.devEnv().EffectAt(n.index())
	require.Equal(t, []string{"segment/old"}, w.Before.References("f"))
	require.Equal(t, []string{"segment/new"}, w.After.References("f"))
}
