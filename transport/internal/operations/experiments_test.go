package operations_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// fixedAnalyzer returns one verdict for every experiment, and may query no address.
type fixedAnalyzer struct{ verdict string }

func (a *fixedAnalyzer) Results(*model.Experiment, int64, bool) *hoistv1.ExperimentResults {
	return &hoistv1.ExperimentResults{Verdict: a.verdict, Words: "no result yet"}
}

func (*fixedAnalyzer) Reaches(_, _ string) error { return errors.New("this address is not allowed") }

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
	started, err := f.Experiments.Transition(t.Context(), f.request(f.admin),
		fsm.TransitionExperiment{Scope: dev, Key: "a", Action: model.ExperimentStart}, false)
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
	f.apply(fsm.TransitionExperiment{Scope: dev, Key: "a", Action: model.ExperimentStart})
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

func TestExperimentPut_WarnsIfUsersDoNotGetControl(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ flag, schedule, want string }{
		"enabled":                    {checkoutServingOn, "", ""},
		"control is the off variant": {`"off":"on","default":{"variant":"on"}`, "", ""},
		"disabled": {checkoutDisabled, "",
			"flag checkout is disabled, so users get off and not the control on; list off first, and start the experiment with --enable"},
		"no off variant": {`"default":{"variant":"on"}`, "",
			"flag checkout is disabled and has no off variant, so users get the default in your code; " +
				"if that equals the control, make the control the off variant and start with --enable: hoist flag set checkout --off on"},
		"disabled by a schedule": {checkoutServingOn, "DISABLE",
			"users do not get the control on while schedule ID keeps flag checkout disabled"},
		"enabled by a schedule": {checkoutDisabled, "ENABLE",
			"flag checkout is enabled only by schedule ID, so the experiment cannot start; " +
				"to keep serving the control regardless of the schedule: hoist flag enable checkout"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.putFlags(dev, checkoutFlagWith(t, c.flag))
			f.apply(salesMetricCommand())
			if c.schedule != "" {
				c.want = strings.Replace(c.want, "ID", runScheduleNow(f, operations.ScheduleRequest{Action: c.schedule}), 1)
			}
			put := func() *hoistv1.Receipt {
				req := f.request(f.admin, &writeOptions{RequestId: "draft"})
				return f.accepted(f.Experiments.Put(t.Context(), req, dev, salesExperimentPlan("checkout")))
			}
			requireWarning(t, c.want, put(), problem.OtherControl)
			require.Empty(t, put().GetWarnings(), "a retry")

			f.apply(fsm.DeleteExperiment{Scope: dev, Key: "checkout"})
			f.apply(fsm.DeleteFlag{Scope: dev, Key: "checkout"})
			require.True(t, put().GetReplayed(), "a retry after the flag was deleted")
		})
	}
}

func TestExperimentMove_EnablesFlagOnlyToStartDraft(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putButtonExperiment(dev)
	f.apply(fsm.SetEnabled{Scope: dev, Key: "button"})
	move := func(caller auth.Caller, key string, action model.ExperimentAction, enable bool) (*hoistv1.Receipt, error) {
		c := fsm.TransitionExperiment{Scope: dev, Key: key, Action: action, Reason: "planned\nlaunch"}
		return f.Experiments.Transition(t.Context(), f.request(caller), c, enable)
	}
	_, err := move(f.admin, "button", model.ExperimentStart, false)
	require.ErrorContains(t, err, "disabled")
	_, err = move(f.admin, "button", model.ExperimentPause, true)
	requireProblemAt(t, err, "/enable", "only the action start enables the flag")
	_, err = move(f.admin, "unknown", model.ExperimentStart, true)
	requireRejected(t, err, model.KindNotFound, "unknown")
	require.False(t, f.storedFlag(dev, "button").Enabled)

	started := f.accepted(move(f.admin, "button", model.ExperimentStart, true))
	require.True(t, f.storedFlag(dev, "button").Enabled)
	requireWarning(t, "line breaks or unprintable characters in the reason were replaced", started, problem.TextChanged)

	f.accepted(move(f.admin, "button", model.ExperimentPause, false))
	x, _ := f.env(dev).Experiment("button")
	require.Equal(t, model.ExperimentPaused, x.State)

	runScheduleNow(f, operations.ScheduleRequest{Flag: "button", Action: "DISABLE"})
	_, err = move(f.admin, "button", model.ExperimentStart, true)
	requireRejected(t, err, model.KindState, "it is PAUSED")
}

func TestExperimentMove_ExplainsFlagThatOnlyScheduleEnables(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, checkoutFlagWith(t, checkoutDisabled))
	f.apply(salesMetricCommand())
	f.apply(fsm.PutExperiment{Scope: dev, Plan: salesExperimentPlan("checkout")})
	id := runScheduleNow(f, operations.ScheduleRequest{Action: "ENABLE"})
	start := fsm.TransitionExperiment{Scope: dev, Key: "checkout", Action: model.ExperimentStart}
	_, err := f.Experiments.Transition(t.Context(), f.request(f.admin), start, false)
	requireRejected(t, err, model.KindConflict,
		"flag checkout is enabled only by schedule "+id+"; to keep what users get, first run: hoist flag enable checkout -e dev")

	for _, enable := range []bool{false, true} {
		_, err = f.Experiments.Transition(t.Context(), f.request(f.editorOf("staging")), start, enable)
		requireRejected(t, err, model.KindDenied, start.Verb())
	}
}
