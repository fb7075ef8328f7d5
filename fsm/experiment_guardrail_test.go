package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestPauseOnGuardrail_PausesOncePerVerdictDespiteFreeze(t *testing.T) {
	n, plan := nodeWithDraftColorExperiment(t), colorExperimentPlan()
	plan.PauseOnGuardrail = true
	n.mustApply(fsm.PutExperiment{Scope: dev, Plan: plan})
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	provenWorse := func(seq uint64, arm int) model.ExperimentState {
		require.NoError(t, n.recordColorExperimentOutcomes(model.OutcomeBlock{
			Metric: "errors", Seq: seq, Arms: make([]model.OutcomeCount, 3), Verdicts: []model.OutcomeVerdict{{Arm: arm, Worse: true}},
		}).Err)
		return n.colorExperiment().State
	}
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
	require.Equal(t, model.ExperimentPaused, provenWorse(1, 1))
	require.Equal(t, `guardrail "errors" is significantly worse with "blue"`, n.colorExperiment().Why)
	for user, variant := range n.buttonVariantsByUser() {
		require.Equal(t, "red", variant, user)
	}
	n.mustApply(fsm.Unfreeze{Scope: dev})
	n.mustApply(colorExperimentTransition(model.ExperimentResume))
	require.Equal(t, model.ExperimentRunning, provenWorse(2, 1))
	require.Equal(t, model.ExperimentPaused, provenWorse(3, 2), "another treatment")
}

func TestPauseOnGuardrail_NeedsGuardrail(t *testing.T) {
	plan := colorExperimentPlan()
	plan.PauseOnGuardrail = true
	plan.Guardrails = nil
	require.ErrorContains(t, plan.Check(), "no guardrail")
}

func TestPauseOnGuardrail_AuditsFailuresOfPausedExperiment(t *testing.T) {
	n, plan := nodeWithDraftColorExperiment(t), colorExperimentPlan()
	plan.PauseOnGuardrail, plan.Guardrails = true, []string{"errors", "crashes"}
	n.mustApply(putRateMetricCommand("crashes"))
	n.mustApply(fsm.PutExperiment{Scope: dev, Plan: plan})
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	n.mustApply(colorExperimentTransition(model.ExperimentPause))
	seq, _ := n.store.State().AuditHead()
	arms, worse := make([]model.OutcomeCount, 3), []model.OutcomeVerdict{{Arm: 1, Worse: true}, {Arm: 2, Worse: true}}
	require.NoError(t, n.recordColorExperimentOutcomes(model.OutcomeBlock{Metric: "errors", Seq: 1, Arms: arms, Verdicts: worse},
		model.OutcomeBlock{Metric: "crashes", Seq: 1, Arms: arms, Verdicts: worse[:1]}).Err)
	events := n.store.State().Audit(seq, 10)
	require.Len(t, events, 1)
	require.Equal(t, "experiment.guardrail-failed", events[0].Verb)
	require.Contains(t, events[0].Reason, `with "green"; and 1 more`)
}
