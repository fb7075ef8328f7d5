package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func blockWithSeqUntilAndVerdicts(seq uint64, until int64, verdicts ...model.OutcomeVerdict) []model.OutcomeBlock {
	return []model.OutcomeBlock{
		{
			Metric: "errors", Seq: seq, Until: until, Arms: []model.OutcomeCount{{Users: 90, Events: 1}, {Users: 10, Events: 9}},
			Verdicts: verdicts,
		},
	}
}

func (n *node) applyAsSystem(c fsm.Command) error {
	return n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(c)}).Err
}

func TestRecordOutcomes_StoresTheTotalsOfTheFirstVerdict(t *testing.T) {
	n, id := nodeWithOutcomeRolloutOfF(t)
	worse := model.OutcomeVerdict{Arm: 1, Worse: true}
	record := func(seq uint64, verdicts ...model.OutcomeVerdict) error {
		n.now += 10
		return n.applyAsSystem(
			fsm.RecordOutcomes{Scope: dev, Rollout: id, Attempt: 1, Blocks: blockWithSeqUntilAndVerdicts(seq, n.now, verdicts...)})
	}
	require.NoError(t, record(1))
	n.transitionRollout(id, model.RolloutActionPromote)
	n.transitionRollout(id, model.RolloutActionPromote)
	require.ErrorContains(t, record(2, model.OutcomeVerdict{Arm: 2}), "expected the index of a treatment")
	require.NoError(t, record(2, worse))
	decidedAt := n.rollout(id).Compared[0].Until
	require.NoError(t, record(3, worse))
	one := blockWithSeqUntilAndVerdicts(0, 0)[0].Arms
	require.Equal(t, []model.OutcomeDecision{{OutcomeVerdict: worse, Until: decidedAt, Arms: one, Strata: [][]model.OutcomeCount{one}}},
		n.rollout(id).Compared[0].Decisions)

	restored := fsm.NewStore()
	require.NoError(t, restored.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), restored.State())

	n.transitionRollout(id, model.RolloutActionAbort)
	n.transitionRollout(id, model.RolloutActionRetry)
	require.Empty(t, n.rollout(id).Compared[0].Decisions)
	require.Empty(t, n.rollout(id).Compared[0].Strata)
}

func TestRecordOutcomes_AcceptedEvents(t *testing.T) {
	n, id := nodeWithOutcomeRolloutOfF(t)
	accept := func(names ...string) error { return n.applyAsSystem(fsm.RecordOutcomes{Scope: dev, Accepted: names}) }
	require.NoError(t, accept("purchase"))
	require.False(t, n.rollout(id).Compared[0].Accepted)
	require.NoError(t, accept("purchase", "error"))
	require.True(t, n.rollout(id).Compared[0].Accepted)
	require.ErrorContains(t, accept(""), "expected event names")

	var many []string
	for i := range 1999 {
		many = append(many, fmt.Sprint("event-", i))
	}
	require.NoError(t, accept(many...))
	restored := fsm.NewStore()
	require.NoError(t, restored.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), restored.State())
	env, _ := restored.State().Environment(dev.Tenant, dev.Environment)
	require.True(t, env.AcceptedEvent("error"))
	require.False(t, env.AcceptedEvent("purchase"), "the list was full, and no metric counts it")

	n.transitionRollout(id, model.RolloutActionAbort)
	n.transitionRollout(id, model.RolloutActionRetry)
	require.NoError(t, n.recordErrors(id, errorsBlock{attempt: 2, seq: 1, until: n.now + 1000, users: []int64{9, 1}, worse: 5}))
	require.True(t, n.rollout(id).Compared[0].Accepted, "in the next attempt")
}

// addSampleDecision has a rollout with a latched verdict, an accepted event and an experiment with a planned size.
func addSampleDecision(n *node) {
	n.putFlags(flagServingOff("decided"))
	n.mustApply(fsm.PutExperiment{
		Scope: dev, Plan: &model.ExperimentPlan{Key: "sized", Flag: "decided", Metric: "errors", PlannedUsers: 5000,
			Arms: []model.ExperimentArm{{Variant: "off", Weight: 50_000}, {Variant: "on", Weight: 50_000}}},
	})
	p := decodePlan(n.t, outcomePlanJSON)
	p.Flag, p.Name = "decided", "decided"
	id := n.startRollout(p)
	require.NoError(n.t, n.applyAsSystem(fsm.RecordOutcomes{Scope: dev, Accepted: []string{"error"}}))
	n.now += 10
	require.NoError(n.t, n.applyAsSystem(fsm.RecordOutcomes{
		Scope: dev, Rollout: id, Attempt: 1, Blocks: blockWithSeqUntilAndVerdicts(1, n.now, model.OutcomeVerdict{Arm: 1, Worse: true}),
		Intake: &model.Intake{Exposed: []int64{90, 10}, Outcomes: []model.OutcomeIntake{{Matched: 10, Unmatched: 1}},
			Rejected: []model.Rejection{{Reason: "unknown_event", Events: 2, Event: "eror", Nearest: "error", Distance: 1}}},
	}))
}
