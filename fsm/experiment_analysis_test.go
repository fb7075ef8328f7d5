package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestRecordOutcomes_BoundsAndSavesTheBreakdown(t *testing.T) {
	n, _ := nodeWithOutcomeRolloutOfF(t)
	n.putFlags(flagServingOff("analysed"))
	plan := model.ExperimentPlan{
		Key: "analysed", Flag: "analysed", Metric: "scraped", PlannedUsers: 100, PlannedEnd: true,
		Covariate: "spend", Breakdown: []string{"city"},
		Arms: []model.ExperimentArm{{Variant: "off", Weight: 50_000}, {Variant: "on", Weight: 50_000}},
	}
	n.mustApply(fsm.PutMetric{Scope: dev, Metric: &model.OutcomeMetric{Key: "scraped", Kind: model.OutcomeRate, Good: model.GoodUp,
		Prometheus: model.Counters{Address: "http://prometheus:9090", Events: "sum by (v) (a)", Total: "sum by (v) (b)"}}})
	require.ErrorContains(t, n.applyAsSystem(fsm.PutExperiment{Scope: dev, Plan: &plan}), "Prometheus counters have no user attributes")
	plan.Metric = "errors"
	n.mustApply(fsm.PutExperiment{Scope: dev, Plan: &plan})
	n.mustApply(fsm.TransitionExperiment{Scope: dev, Key: plan.Key, Action: model.ExperimentStart})

	one := []model.OutcomeCount{{Users: 1, Covariate: model.CovariateSums{Users: 1, Sum: 0.1}}, {Users: 1}}
	record := func(seq uint64, arms []model.OutcomeCount) error {
		return n.applyAsSystem(fsm.RecordOutcomes{
			Scope: dev, Experiment: plan.Key, Round: 1,
			Blocks: []model.OutcomeBlock{{Metric: "errors", Seq: seq, Arms: one, Final: seq >= 5,
				Breakdown: []model.BreakdownGroup{
					{BreakdownKey: model.BreakdownKey{Attribute: "city", Value: fmt.Sprint(seq)}, Arms: arms},
				}}},
		})
	}
	require.ErrorContains(t, record(1, one[:1]), "expected a count for each variant")
	for seq := range uint64(30) {
		require.NoError(t, record(seq+1, one))
	}
	restored := fsm.NewStore()
	require.NoError(t, restored.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), restored.State())
	env, _ := restored.State().Environment(dev.Tenant, dev.Environment)
	x, _ := env.Experiment(plan.Key)
	m := x.Metrics[0]
	require.EqualValues(t, 5, m.Final.Arms[0].Users, "only the first final block counts")
	require.Len(t, m.Breakdown, model.MaxBreakdownValues+1)
	require.True(t, m.Breakdown[model.MaxBreakdownValues].Other)
	require.EqualValues(t, 10, m.Breakdown[model.MaxBreakdownValues].Arms[1].Users)
}
