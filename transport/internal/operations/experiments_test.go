package operations_test

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// fixedAnalyzer returns one verdict for every experiment, and may query no address.
type fixedAnalyzer struct{ verdict string }

func (a *fixedAnalyzer) Results(*model.Experiment, int64, bool) *hoistv1.ExperimentResults {
	return &hoistv1.ExperimentResults{Verdict: a.verdict, Words: "no result yet"}
}

func (*fixedAnalyzer) Reaches(string) error { return errors.New("this address is not allowed") }

func (*fixedAnalyzer) Plan(context.Context, *hoistv1.PlanExperimentRequest) (*hoistv1.PlanExperimentResponse, error) {
	return &hoistv1.PlanExperimentResponse{}, nil
}

func salesMetricCommand() fsm.PutMetric {
	return fsm.PutMetric{Scope: dev,
		Metric: &model.OutcomeMetric{Key: "sales", Kind: model.OutcomeRate, Event: "purchase", Good: model.GoodUp, Window: 60_000}}
}

// salesExperimentPlan returns an experiment that has the key of its flag, whose default must be on.
func salesExperimentPlan(flag string) *model.ExperimentPlan {
	return &model.ExperimentPlan{Key: flag, Flag: flag, Metric: "sales",
		Arms: []model.ExperimentArm{{Variant: "on", Weight: 50_000}, {Variant: "off", Weight: 50_000}}}
}

func TestExperiments_AfterAndList(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "a"), booleanFlag(t, "b"))
	f.apply(salesMetricCommand())
	f.apply(fsm.PutExperiment{Scope: dev, Plan: salesExperimentPlan("b")})
	put, err := f.Experiments.Put(t.Context(), f.request(f.admin), dev, salesExperimentPlan("a"))
	require.NoError(t, err)
	started, err := f.Experiments.Move(t.Context(), f.request(f.admin),
		fsm.TransitionExperiment{Scope: dev, Key: "a", Move: model.ExperimentStart}, false)
	require.NoError(t, err)
	after := func(scope model.Scope, receipt *hoistv1.Receipt) *model.Experiment {
		_, _, x := f.Experiments.After(scope, "a", receipt)
		return x
	}
	require.Equal(t, model.ExperimentRunning, after(dev, started).State)
	require.Nil(t, after(dev, put), "changed again")
	require.Nil(t, after(f.admin.Scope("deleted"), started))
	require.Nil(t, after(dev, &hoistv1.Receipt{ObjectRevision: started.GetObjectRevision(), DryRun: true}))
	require.Nil(t, after(dev, &hoistv1.Receipt{ObjectRevision: started.GetObjectRevision(), ChangeId: "c1"}))

	for filter, want := range map[[2]string][]string{{}: {"a", "b"}, {"b", ""}: {"b"}, {"", "RUNNING"}: {"a"}, {"b", "running"}: nil} {
		list, err := operations.ListExperiments(f.env(dev), filter[0], filter[1])
		require.NoError(t, err)
		var keys []string
		for _, x := range list {
			keys = append(keys, x.Key)
		}
		require.ElementsMatch(t, want, keys, filter)
	}
	_, err = operations.FindExperiment(f.env(dev), "c")
	requireRejected(t, err, model.KindNotFound, "has no such experiment")
}

func TestExperiments_ResultsReportThatNoUserCanEnter(t *testing.T) {
	t.Parallel()
	analyzer := &fixedAnalyzer{verdict: "early"}
	f := newFixture(t, func(cfg *operations.Config) { cfg.Analyzer = analyzer })
	f.putFlags(dev, booleanFlag(t, "a"))
	f.apply(salesMetricCommand())
	f.apply(fsm.PutExperiment{Scope: dev, Plan: salesExperimentPlan("a")})
	results := func(server *fixture) *hoistv1.ExperimentResults {
		x, err := operations.FindExperiment(f.env(dev), "a")
		require.NoError(t, err)
		return server.Experiments.Results(f.state(), f.env(dev), x, false)
	}
	require.Equal(t, "no result yet", results(f).GetWords(), "a draft")
	f.apply(fsm.TransitionExperiment{Scope: dev, Key: "a", Move: model.ExperimentStart})
	require.Empty(t, results(f).GetNotes())

	hidden := booleanFlag(t, "a")
	hidden.Rules = []evaluator.Rule{{ID: "all", Then: evaluator.Serve{Variant: "on"}}}
	f.putFlags(dev, hidden)
	require.Regexp(t, "^no result yet; no users can enter the experiment: ", results(f).GetWords())
	analyzer.verdict = "nobody"
	require.Regexp(t, "^no users can enter the experiment: ", results(f).GetWords())
	require.Equal(t, []string{results(f).GetWords()}, results(f).GetNotes())
	require.Nil(t, results(newFixture(t)), "a server without an analyzer")
}

func TestExperiments_AnalyzerChecksAddressesAndPlans(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(cfg *operations.Config) { cfg.Analyzer = &fixedAnalyzer{} })
	_, err := f.Experiments.PutMetric(t.Context(), f.request(f.admin), dev, salesMetricCommand().Metric)
	require.NoError(t, err)
	_, err = f.Experiments.PutMetric(t.Context(), f.request(f.admin), dev, &model.OutcomeMetric{
		Key: "errors", Kind: model.OutcomeRate, Good: model.GoodUp,
		Prometheus: model.Counters{Address: "http://prometheus.example.com", Events: "sum by (v) (a)", Total: "sum by (v) (b)"}})
	requireRejected(t, err, model.KindInvalid, "this address is not allowed")

	_, err = f.Experiments.Plan(t.Context(), &hoistv1.PlanExperimentRequest{})
	require.NoError(t, err)
	_, err = newFixture(t).Experiments.Plan(t.Context(), &hoistv1.PlanExperimentRequest{})
	requireRejected(t, err, model.KindIllegal, "does not analyze experiments")
}
