package fsm_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

func TestExperiment_OnlyDraftCanBeReplacedOrDeleted(t *testing.T) {
	n, plan := nodeWithDraftColorExperiment(t), colorExperimentPlan()
	draft := n.colorExperiment()
	require.False(t, n.mustApply(fsm.PutExperiment{Scope: dev, Plan: plan}).Changed)
	require.False(t, n.mustApply(putRateMetricCommand("sales")).Changed)

	plan.Name = "Colours"
	n.mustApplyAsUser("bob", fsm.PutExperiment{Scope: dev, Plan: plan})
	require.Equal(t, []any{draft.By, draft.Created}, []any{n.colorExperiment().By, n.colorExperiment().Created})
	seq, _ := n.store.State().AuditHead()
	require.Equal(t, model.DigestOf(model.MustEncode(draft)).Hex(), n.store.State().Audit(seq-1, 1)[0].Before)

	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	require.Empty(t, n.colorExperiment().Ranges, "it is in no group")
	require.ErrorContains(t, n.requireRejected(model.KindState, fsm.DeleteExperiment{Scope: dev, Key: "colours"}), "only a draft")
	require.ErrorContains(t, n.requireRejected(model.KindState, fsm.PutExperiment{Scope: dev, Plan: plan}), "only a draft can be changed")
	n.requireInvalidField(fsm.TransitionExperiment{Scope: dev, Key: "colours", Action: model.ExperimentShip, Variant: "pink"},
		"/variant", "red, blue, green")
}

func TestExperiment_StartsOnlyOnServedFlag(t *testing.T) {
	for want, c := range map[string]fsm.Command{
		"unarchive it": fsm.SetArchived{Scope: dev, Key: "button", Archived: true},
		"--enable":     fsm.SetEnabled{Scope: dev, Key: "button"},
	} {
		n := nodeWithDraftColorExperiment(t)
		n.mustApply(c)
		require.ErrorContains(t, n.requireRejected(model.KindConflict, colorExperimentTransition(model.ExperimentStart)), want)
	}
	n, plan := nodeWithDraftColorExperiment(t), colorExperimentPlan()
	n.putFlags(configCWithTypeAndValue("number", "30", ""))
	plan.Flag = "c"
	n.requireInvalidField(fsm.PutExperiment{Scope: dev, Plan: plan}, "/flag", "a config has one value")
}

func TestExperiments_ExcludeEachOtherOnlyWithinGroup(t *testing.T) {
	n := nodeWithFourFlagsAndSalesMetric(t)
	for i, group := range []string{"shop", "search", "", ""} {
		put := putGroupExperimentWithPercent(i, model.All)
		if put.Plan.Group = group; group == "" {
			put.Plan.GroupShare, put.Plan.SplitBy = 0, fmt.Sprint("attribute-", i)
		}
		n.mustApply(put)
		n.mustApply(groupExperimentTransition(i, model.ExperimentStart))
	}
	for limit := 1; limit <= 4; limit++ {
		count := 0
		for range n.store.State().Experiments() {
			if count++; count == limit {
				break
			}
		}
		require.Equal(t, limit, count)
	}
}

func TestKillRollouts_PausesExperimentsInOrderOfTheirFlags(t *testing.T) {
	n := nodeWithFourFlagsAndSalesMetric(t)
	n.mustApply(fsm.Kill{Scope: dev, Key: "flag-0"})
	for i, key := range []string{"first", model.OwnerKill} {
		put := putGroupExperimentWithPercent(i+1, 50_000)
		put.Plan.Key = key
		n.mustApply(put)
		n.mustApply(fsm.TransitionExperiment{Scope: dev, Key: key, Action: model.ExperimentStart})
	}
	seq, _ := n.store.State().AuditHead()
	n.mustApply(fsm.KillRollouts{Scope: dev})
	var paused []string
	for _, event := range n.store.State().Audit(seq, 100) {
		if event.Verb == "experiment.pause" {
			paused = append(paused, event.Target)
		}
	}
	require.Equal(t, []string{"experiment/first", "experiment/kill"}, paused)
}

func TestEnvironment_HoldsUpTo1000MetricsAndOpenExperiments(t *testing.T) {
	n, plan := nodeWithDraftColorExperiment(t), colorExperimentPlan()
	for i := 2; i < 1000; i++ {
		n.mustApply(putRateMetricCommand(fmt.Sprint("metric-", i)))
	}
	n.requireInvalidField(putRateMetricCommand("another"), "", "1000 metrics")
	replacement := putRateMetricCommand("sales")
	replacement.Metric.Name = "Sales"
	require.True(t, n.mustApply(replacement).Changed)

	for i := 1; i < 1000; i++ {
		plan.Key = fmt.Sprint("experiment-", i)
		n.mustApply(fsm.PutExperiment{Scope: dev, Plan: plan})
	}
	plan.Key = "another"
	n.requireInvalidField(fsm.PutExperiment{Scope: dev, Plan: plan}, "", "1000 experiments")
}

func TestRecordOutcomes_RejectsImpossibleReportsOfExperiment(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	block := func(seq uint64, treatments int) model.OutcomeBlock {
		return model.OutcomeBlock{
			Metric: "sales", Seq: seq, Arms: []model.OutcomeCount{{Users: 1, Sum: math.MaxFloat64}, {}, {}},
			Evidence: make([]model.OutcomeEvidence, treatments),
		}
	}
	require.ErrorContains(t, n.recordColorExperimentOutcomes(block(1, 1)).Err, "evidence for each treatment")
	require.NoError(t, n.recordColorExperimentOutcomes(block(1, 2)).Err)
	require.ErrorContains(t, n.recordColorExperimentOutcomes(block(2, 2)).Err, "overflow")
	require.ErrorContains(t, n.applyAsSystem(fsm.RecordOutcomes{Scope: dev, Experiment: "unknown", Round: 1}), "experiment not found")
	for _, round := range []int{0, 2} {
		require.ErrorContains(t, n.applyAsSystem(fsm.RecordOutcomes{Scope: dev, Experiment: "colours", Round: round}), "it has 1 rounds")
	}
	intake := &model.Intake{Exposed: []int64{5, 3, 2}}
	require.NoError(t, n.applyAsSystem(fsm.RecordOutcomes{Scope: dev, Experiment: "colours", Round: 1, Intake: intake}))
	require.Equal(t, intake.Exposed, n.colorExperiment().Intake.Exposed)
}

func TestExperiment_DoesNotStartUnderSchedule(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	id := n.createSchedule(model.Schedule{Flag: "button", Action: model.ActionValue, Variant: "blue", Start: instantAfterMinutes(10)})
	n.advanceScheduleAtMinute(10, "button", id)
	require.ErrorContains(t, n.requireRejected(model.KindConflict, colorExperimentTransition(model.ExperimentStart)),
		"schedule "+id+` controls the default of flag "button"; delete it`)
}

func TestExperiment_StartDoesNotReplaceScheduledLaunch(t *testing.T) {
	start := devBatch(putFlagCommand(t, buttonServing(`{"variant":"red"}`, enabledField+`"off":"red",`)),
		colorExperimentTransition(model.ExperimentStart))
	launched := func(version int) *node {
		n := nodeOfVersion(t, version)
		n.putFlags(flagServingRed("button"))
		n.mustApply(putRateMetricCommand("sales"))
		n.mustApply(putRateMetricCommand("errors"))
		n.mustApply(fsm.PutExperiment{Scope: dev, Plan: colorExperimentPlan()})
		n.putFlags(buttonServing(`{"variant":"blue"}`, `"off":"red",`))
		id := n.createSchedule(model.Schedule{Flag: "button", Action: model.ActionEnable, Start: instantAfterMinutes(10)})
		n.advanceScheduleAtMinute(10, "button", id)
		return n
	}
	require.Contains(t, launched(fsm.StateVersion).requireRejected(model.KindConflict, start).Detail,
		`a schedule has enabled flag "button", so users do not get the control`)
	require.True(t, launched(stateversion.OffAsControl-1).mustApply(start).Changed, "older logs replay without this rule")
}

func TestPutExperiment_RejectsOffAsControlWhileScheduleDisablesFlag(t *testing.T) {
	n, plan := nodeWithDraftColorExperiment(t), colorExperimentPlan()
	n.putFlags(buttonServing(`{"variant":"blue"}`, enabledField+`"off":"red",`))
	id := n.createSchedule(model.Schedule{Flag: "button", Action: model.ActionDisable, Start: instantAfterMinutes(10)})
	n.advanceScheduleAtMinute(10, "button", id)
	plan.Key = "another"
	n.requireInvalidField(fsm.PutExperiment{Scope: dev, Plan: plan}, "/arms/0/variant", "a schedule keeps the flag disabled")
}

func TestExperiment_StartsInBatchThatCreatesItsFlagAgain(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "button"})
	n.mustApply(devBatch(putFlagCommand(t, flagServingRed("button")), colorExperimentTransition(model.ExperimentStart)))
	require.Equal(t, model.ExperimentRunning, n.colorExperiment().State)
}
