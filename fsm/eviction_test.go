package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// requireOldestEndedEvicted checks that an environment retains 1,000 ended objects, and an open object that is older than all of them.
// addEnded creates and ends an object, and returns its ID.
func requireOldestEndedEvicted(t *testing.T, n *node, open string, addEnded func(i int) string, exists func(id string) bool) {
	t.Helper()
	var ended []string
	for i := range 1000 {
		ended = append(ended, addEnded(i))
	}
	require.True(t, exists(ended[0]), "1,000 ended objects are retained")
	newest := addEnded(1000)
	require.False(t, exists(ended[0]), "the oldest ended object is evicted")
	for _, id := range []string{open, ended[1], newest} {
		require.True(t, exists(id), id)
	}
	requireSameStateAfterReload(t, n)
}

func TestGuard_EvictsOldestEnded_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("ends 1,001 guards")
	}
	n := nodeWithGuardTemplateAndFlagsAB(t)
	running := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
	requireOldestEndedEvicted(t, n, running, func(i int) string {
		id := n.applyWithOneMinuteGuard(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: fmt.Sprint("s", i)}})
		n.mustApply(fsm.EndGuard{Scope: dev, ID: id, Cancel: true})
		return id
	}, func(id string) bool {
		_, ok := n.devEnv().Guard(id)
		return ok
	})
}

func TestRollout_EvictsOldestEnded_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("ends 1,001 rollouts")
	}
	n := newNode(t)
	n.putFlags(flagServingOff("f"), flagServingOff("other"))
	const steps = `[{"setWeight":10},{"hold":{}}]`
	plan, other := planForFlagF(t, steps), planForFlagF(t, steps)
	other.Name, other.Flag = "other", "other"
	var retry string
	requireOldestEndedEvicted(t, n, n.startRollout(other), func(i int) string {
		id := n.startRollout(plan)
		n.transitionRollout(id, model.RolloutActionAbort)
		if i == 0 {
			retry = n.openChangeAsUser("ann", dev, changeRequestCommand(rolloutTransition(id, model.RolloutActionRetry)))
		}
		return id
	}, func(id string) bool {
		_, ok := n.devEnv().Rollout(id)
		return ok
	})
	n.mustApply(fsm.ResumeChange{Scope: dev, ID: retry, Stop: n.store.State().Index()}) // the later aborts have held it
	require.Contains(t, n.requireRejected(model.KindNotFound, changeTransition(dev, retry, fsm.ChangeActionApply)).Detail,
		"rollout not found")
}

func TestExperiment_EvictsOldestArchived_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("archives 1,001 experiments")
	}
	n := nodeWithDraftColorExperiment(t)
	requireOldestEndedEvicted(t, n, n.colorExperiment().Key, func(i int) string {
		plan := colorExperimentPlan()
		plan.Key = fmt.Sprint("x", i)
		n.mustApply(fsm.PutExperiment{Scope: dev, Plan: plan})
		for _, action := range []model.ExperimentAction{model.ExperimentStart, model.ExperimentKeep, model.ExperimentArchive} {
			n.mustApply(fsm.TransitionExperiment{Scope: dev, Key: plan.Key, Action: action})
		}
		return plan.Key
	}, func(key string) bool {
		_, ok := n.devEnv().Experiment(key)
		return ok
	})
}
