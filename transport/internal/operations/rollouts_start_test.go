package operations_test

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/reasons"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// probingPlans returns one measurement for every query, and sends no request.
type probingPlans struct {
	parsedPlans
	measurement model.Measurement
	trial       *model.Rollout // of the last probe
	tenantErr   error
	missing     model.Problems // the result of CheckSeries
}

func (p *probingPlans) install(cfg *operations.Config) { cfg.Plans = p }

func (p *probingPlans) Probe(_ context.Context, _ string, r *model.Rollout, metrics []*model.Metric) []model.MetricMeasured {
	p.trial = r
	return slices.Repeat([]model.MetricMeasured{{Query: "up", Measurement: p.measurement}}, len(metrics))
}

func (p *probingPlans) CheckSeries(context.Context, string, *model.Rollout) model.Problems {
	return p.missing
}

func (p *probingPlans) Allows(string, *model.Plan) error { return p.tenantErr }

func (p *probingPlans) AllowsBudget(string, *model.Budget) error { return p.tenantErr }

func (p *probingPlans) CheckStart(context.Context, *fsm.State, fsm.Proposal, fsm.Command) error {
	return nil
}

func (p *probingPlans) MetricSources() []string { return []string{"main"} }

// measuredCheckoutPlan has the metric errors, which queries the source main.
var measuredCheckoutPlan = editedCheckoutPlan(`"none"`, `{"args":{"service":"shop"},"background":{"metrics":[{"name":"errors",
	"interval":"1m","scope":"global","successCondition":"result[0] < 1","prometheus":{"source":"main","query":"up"}}]}}`)

// standardRolloutTemplate returns the default template, with the steps and analysis of measuredCheckoutPlan.
func standardRolloutTemplate(t *testing.T) fsm.PutTemplate {
	plan, _, err := parsedPlans{}.Parse([]byte(measuredCheckoutPlan))
	require.NoError(t, err)
	return fsm.PutTemplate{Scope: dev,
		Template: &model.PlanTemplate{Key: "standard", Default: true, Plan: &model.Plan{Steps: plan.Steps, Analysis: plan.Analysis}}}
}

func TestRolloutStart_EnablesDisabledFlag(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		flag     *evaluator.Flag
		plan     string
		archived bool
		rejected string
	}{
		"disabled":            {flag: checkoutFlagWith(t, checkoutDisabled)},
		"already enabled":     {flag: checkoutFlagWith(t, `"enabled":true,"default":{"variant":"off"}`)},
		"missing":             {flag: booleanFlag(t, "other"), rejected: `no flag "checkout"`},
		"archived":            {flag: checkoutFlagWith(t, `"default":{"variant":"off"}`), archived: true, rejected: "archived"},
		"config":              {flag: decodeFlag(t, `{"key":"checkout","kind":"config","type":"string","value":"x"}`), rejected: "config"},
		"no off variant":      {flag: checkoutFlagWith(t, `"default":{"variant":"off"}`), rejected: "has no off variant"},
		"candidate is off":    {flag: checkoutFlagWith(t, `"off":"on","default":{"variant":"off"}`), rejected: "it is the off variant"},
		"missing environment": {flag: booleanFlag(t, "other"), plan: editedCheckoutPlan("dev", "missing"), rejected: "missing"},
		"rule": {flag: checkoutFlagWith(t, checkoutDisabled+checkoutStaffRule),
			plan: editedCheckoutPlan(`"target"`, `"controls":"rule:staff","target"`)},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.putFlags(dev, c.flag)
			if c.archived {
				f.apply(fsm.SetArchived{Scope: dev, Key: "checkout", Archived: true})
			}
			out, err := f.Rollouts.Start(t.Context(), f.request(f.admin),
				&hoistv1.StartRolloutRequest{Plan: cmp.Or(c.plan, checkoutPlan), Enable: true})
			if c.rejected != "" {
				require.ErrorContains(t, err, c.rejected)
				return
			}
			require.NoError(t, err)
			require.Equal(t, f.env(dev).LiveRollouts()[0].ID, out.GetRollout().GetId())
			record, _ := f.env(dev).Flag("checkout")
			require.True(t, record.Flag().Enabled)
			require.Equal(t, "off", record.Flag().Default.Variant)
			require.Equal(t, "off", out.GetRollout().GetStable())
		})
	}
}

func TestRolloutStart_ChecksPermissionBeforeRevealingAnything(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, checkoutFlagWith(t, `"default":{"variant":"off"}`))
	_, err := f.Rollouts.Start(t.Context(), f.request(f.caller("viewer", model.RoleViewer)), &hoistv1.StartRolloutRequest{Plan: "{"})
	requireRejected(t, err, model.KindDenied, "rollout.start")
	elsewhere := f.callerWithGrant(model.Grant{Owner: "editor", Role: model.RoleEditor, Environments: []string{"staging"}})
	_, err = f.Rollouts.Start(t.Context(), f.request(elsewhere), &hoistv1.StartRolloutRequest{Plan: checkoutPlan, Enable: true})
	requireRejected(t, err, model.KindDenied, "rollout.start")
	_, err = f.Rollouts.StartFromTemplate(t.Context(), f.request(elsewhere), dev, operations.TemplateStart{}, operations.StartOptions{})
	requireRejected(t, err, model.KindDenied, "rollout.start")
}

func TestRolloutStart_DependsOnServerSettings(t *testing.T) {
	t.Parallel()
	reserving := &probingPlans{tenantErr: operations.FieldProblem("/notify", "plan.notify", "reserved for another tenant")}
	for rejected, plans := range map[string]operations.Plans{"cannot start rollouts": nil, "reserved for another tenant": reserving} {
		f := newFixture(t, func(cfg *operations.Config) { cfg.Plans = plans })
		f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff))
		f.apply(standardRolloutTemplate(t))
		_, err := f.Rollouts.Start(t.Context(), f.request(f.admin), &hoistv1.StartRolloutRequest{Plan: checkoutPlan})
		require.ErrorContains(t, err, rejected)
		_, err = f.Rollouts.StartFromTemplate(t.Context(), f.request(f.admin), dev,
			operations.TemplateStart{Flag: "checkout", Variant: "on"}, operations.StartOptions{Enable: true})
		require.ErrorContains(t, err, rejected)
	}
	require.Equal(t, []string{"main"}, newFixture(t, reserving.install).Rollouts.MetricSources().GetNames())
}

func TestRolloutStart_RejectsMissingSeries(t *testing.T) {
	t.Parallel()
	plans := &probingPlans{missing: model.ProblemAt("/analysis", "plan.series", "no series has the label code")}
	f := newFixture(t, plans.install)
	f.putFlags(dev, checkoutFlagWith(t, checkoutDisabled))
	f.apply(standardRolloutTemplate(t))
	start := func() error {
		_, err := f.Rollouts.Start(t.Context(), f.request(f.admin),
			&hoistv1.StartRolloutRequest{Environment: dev.Environment, Plan: measuredCheckoutPlan, Enable: true})
		return err
	}
	require.ErrorContains(t, start(), "the label code")
	_, err := f.Rollouts.StartFromTemplate(t.Context(), f.request(f.admin), dev,
		operations.TemplateStart{Flag: "checkout", Variant: "on"}, operations.StartOptions{Enable: true})
	require.ErrorContains(t, err, "the label code")
	require.Empty(t, f.env(dev).LiveRollouts())

	plans.missing = nil
	require.NoError(t, start())
}

func TestRolloutStart_FromTemplate(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, checkoutFlagWith(t, checkoutDisabled))
	f.apply(standardRolloutTemplate(t))
	start := func(in operations.TemplateStart, enable bool, requestID string) (*hoistv1.StartRolloutResponse, error) {
		return f.Rollouts.StartFromTemplate(t.Context(), f.request(f.admin, &hoistv1.WriteOptions{RequestId: requestID}), dev, in,
			operations.StartOptions{Enable: enable})
	}
	for rejected, in := range map[string]operations.TemplateStart{
		"/flag":                     {Flag: "no key", Template: "fast"},
		`template "fast" not found`: {Flag: "checkout", Variant: "on", Template: "fast"},
		"omit those options":        {Flag: "checkout", NoAnalysis: true},
		"or the value of a config":  {Flag: "checkout", Variant: "on", Value: new(evaluator.String("x"))},
		"args has: service":         {Flag: "checkout", Variant: "on", Args: map[string]string{"region": "eu"}},
		"disabled":                  {Flag: "checkout"},
	} {
		_, err := start(in, false, "")
		require.ErrorContains(t, err, rejected)
	}
	in := operations.TemplateStart{Flag: "checkout", Variant: "on", Args: map[string]string{"service": "cart"}}
	out, err := start(in, true, "")
	require.NoError(t, err)
	running := f.env(dev).LiveRollouts()[0]
	require.Equal(t, running.ID, out.GetRollout().GetId())
	require.Equal(t, in.Args, running.Plan().Analysis.Args)

	// A repeated start changes nothing. Its retry returns the same rollout, even after that rollout has ended.
	for _, replayed := range []bool{false, true} {
		out, err = start(in, true, "repeat")
		require.NoError(t, err)
		require.False(t, out.GetReceipt().GetChanged())
		require.Equal(t, replayed, out.GetReceipt().GetReplayed())
		require.Equal(t, running.ID, out.GetRollout().GetId())
		f.apply(fsm.KillRollouts{Scope: dev, Reason: "incident"})
	}
}

func TestRolloutStart_OmitsRolloutThatDidNotStart(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff))
	out, err := f.Rollouts.Start(t.Context(), f.request(f.admin, &hoistv1.WriteOptions{ChangeTitle: "Launch"}),
		&hoistv1.StartRolloutRequest{Plan: checkoutPlan})
	require.NoError(t, err)
	require.NotEmpty(t, out.GetReceipt().GetChangeId())
	require.Nil(t, out.GetRollout())

	f.apply(fsm.TransitionRollout{Scope: dev, ID: startCheckoutRollout(f), Action: model.RolloutActionPromoteFull, Reason: "done"})
	require.Empty(t, startRolloutFromPlan(f, f.admin, checkoutPlan), "the flag serves the candidate")
}

func dryRunRolloutStart(f *fixture, plan string, enable bool, changeTitle string) *hoistv1.StartRolloutResponse {
	f.t.Helper()
	out, err := f.Rollouts.Start(f.t.Context(), f.request(f.admin, &hoistv1.WriteOptions{DryRun: true, ChangeTitle: changeTitle}),
		&hoistv1.StartRolloutRequest{Plan: plan, Enable: enable})
	require.NoError(f.t, err)
	_, planWarnings, _ := parsedPlans{}.Parse([]byte(plan))
	out.Warnings = out.GetWarnings()[len(planWarnings):]
	return out
}

func TestRolloutDryRun_WarnsAboutQueriesThatDoNotPass(t *testing.T) {
	t.Parallel()
	plans := &probingPlans{}
	f := newFixture(t, plans.install)
	f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff))
	for warning, m := range map[string]model.Measurement{
		"": {Verdict: model.VerdictSuccessful},
		"metric errors may check the wrong value: " + reasons.PathIgnored: {
			Verdict: model.VerdictSuccessful, Detail: reasons.PathIgnored},
		"metric errors does not pass now: its value is 7":                      {Verdict: model.VerdictFailed, Value: "7"},
		"metric errors cannot be measured (a dry run waits at most 5s): reset": {Verdict: model.VerdictError, Detail: "reset"},
		"metric errors has no data: empty; check the query's names and labels, and that it selects enough traffic": {
			Verdict: model.VerdictNoData, Detail: "empty"},
	} {
		plans.measurement = m
		out := dryRunRolloutStart(f, measuredCheckoutPlan, false, "")
		require.Equal(t, warning, probeWarningsOf(t, out))
		require.Equal(t, string(m.Verdict), out.GetProbes()[0].GetVerdict())
	}
	require.Equal(t, "off", plans.trial.Stable)
	require.EqualValues(t, 10_000, plans.trial.Weight)

	plans.measurement = model.Measurement{Verdict: model.VerdictSuccessful}
	f.apply(salesMetricCommand())
	out := dryRunRolloutStart(f, `{"name":"launch","environment":"dev","flag":"checkout","target":{"variant":"on"},
		"generate":{"list":[10,50,100],"hold":"1h","gates":[{"name":"ready","web":{"source":"main"}},{"name":"open","approval":{}}]},
		"analysis":{"background":{"metrics":[{"name":"sales","interval":"1m","outcomes":{"metric":"sales"}}]}}}`, false, "")
	require.Equal(t, "metric sales was not measured: hoist counts it only while the rollout runs", probeWarningsOf(t, out))
	require.Len(t, out.GetProbes(), 1)
	require.Equal(t, "gate ready", out.GetProbes()[0].GetName())

	f = newFixture(t)
	f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff))
	require.Empty(t, dryRunRolloutStart(f, measuredCheckoutPlan, false, "").GetProbes(), "a server that cannot run queries")
}

func TestRolloutDryRun_ChecksQueryWithStableVariant(t *testing.T) {
	t.Parallel()
	plans := &probingPlans{}
	f := newFixture(t, plans.install)
	f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff))
	plan := editedCheckoutPlan(`"none"`, `{"background":{"metrics":[{"name":"errors","interval":"1m","failureCondition":"result[0] > 0.05",
		"prometheus":{"source":"main","query":"(errors{variant='{{args.cohort}}'} or vector(0)) / requests"}}]}}`)
	for stable, warning := range map[string]string{
		"[0.01]": "^$", "": "check the query", "[0]": "is exactly 0", "[0.5]": "already fails for the stable variant: its value is 0.5",
	} {
		plans.measurement = model.Measurement{Verdict: model.VerdictNoData, Stable: stable, StableUnhealthy: stable == "[0.5]"}
		require.Regexp(t, warning, probeWarningsOf(t, dryRunRolloutStart(f, plan, false, "")))
	}
}

func TestRolloutStart_WarnsOfRollbackAfterFirstHold(t *testing.T) {
	t.Parallel()
	const counted = `"outcomes":{"metric":"sales"}`
	const queried = `"failureLimit":3,"scope":"global","failureCondition":"result[0] > 1","prometheus":{"source":"main","query":"errors"}`
	for _, c := range []struct{ hold, metric, want string }{
		{"20s", counted, "at least 1m0s .* first step waits 20s: .*--window"}, {"5m", counted, ""},
		{"20s", queried, "at least 30s .*failureLimit"}, {"5m", queried, ""},
	} {
		f := newFixture(t)
		f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff))
		f.apply(salesMetricCommand())
		plan := `{"name":"launch","environment":"dev","flag":"checkout","target":{"variant":"on"},"generate":{"list":[10,100],"hold":"` +
			c.hold + `"},"analysis":{"background":{"metrics":[{"name":"m","interval":"10s",` + c.metric + `}]}}}`
		for _, dryRun := range []bool{true, false} {
			request := f.request(f.admin, &hoistv1.WriteOptions{DryRun: dryRun})
			out, err := f.Rollouts.Start(t.Context(), request, &hoistv1.StartRolloutRequest{Plan: plan})
			require.NoError(t, err)
			warnings := strings.Join(out.GetWarnings(), "\n")
			require.Equal(t, c.want != "", strings.Contains(warnings, "to roll back"), warnings)
			require.Regexp(t, c.want, warnings)
		}
	}
}

func TestRolloutDryRun_QueriesOnlyForCallerWhoCouldStart(t *testing.T) {
	t.Parallel()
	countedOnly := editedCheckoutPlan(`"none"`,
		`{"background":{"metrics":[{"name":"sales","interval":"1m","outcomes":{"metric":"sales"}}]}}`)
	ownAddress := strings.Replace(measuredCheckoutPlan, `"source":"main"`, `"address":"http://prometheus.example.com"`, 1)
	for name, c := range map[string]struct {
		flag, rollouts, plan string
		probed, warned       bool
	}{
		"direct start":                  {checkoutServingOff, model.RolloutsDirect, ownAddress, true, false},
		"start needs approval":          {checkoutServingOff, model.RolloutsApproval, measuredCheckoutPlan, false, true},
		"no queries":                    {checkoutServingOff, model.RolloutsApproval, countedOnly, false, false},
		"only enabling needs approval":  {checkoutDisabled, model.RolloutsDirect, measuredCheckoutPlan, true, false},
		"enabling, with an own address": {checkoutDisabled, model.RolloutsDirect, ownAddress, false, true},
		"both need approval":            {checkoutDisabled, model.RolloutsApproval, measuredCheckoutPlan, false, true},
		"target already served": {`"enabled":true,"off":"off","default":{"variant":"on"}`,
			model.RolloutsDirect, ownAddress, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			plans := &probingPlans{measurement: model.Measurement{Verdict: model.VerdictSuccessful}}
			f := newFixture(t, plans.install)
			f.putFlags(dev, checkoutFlagWith(t, c.flag))
			f.apply(salesMetricCommand())
			f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true), RequiredApprovals: new(1), Rollouts: &c.rollouts}})
			out := dryRunRolloutStart(f, c.plan, true, "Launch")
			require.Equal(t, c.warned, strings.Contains(strings.Join(out.GetWarnings(), ""), "no query was run"), out.GetWarnings())
			if require.Equal(t, c.probed, plans.trial != nil); c.probed {
				require.Equal(t, "off", plans.trial.Stable)
			}
		})
	}
}

func TestRolloutStart_WarnsIfScheduleHidesServedTarget(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "checkout"))
	id := runScheduleNow(f, operations.ScheduleRequest{Action: "DISABLE"})
	out, err := f.Rollouts.Start(t.Context(), f.request(f.admin), &hoistv1.StartRolloutRequest{Plan: checkoutPlan})
	require.NoError(t, err)
	require.False(t, out.GetReceipt().GetChanged())
	require.Contains(t, out.GetWarnings(), "users do not get the target while schedule "+id+" keeps the flag disabled")
}

func TestRolloutStart_RejectsMissingEnvironment(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	_, err := f.Rollouts.Start(t.Context(), f.request(f.admin), &hoistv1.StartRolloutRequest{Plan: editedCheckoutPlan("dev", "missing")})
	requireRejected(t, err, model.KindNotFound, "missing")
}

// probeWarningsOf returns the warnings that follow the one about the unused flag.
func probeWarningsOf(t *testing.T, out *hoistv1.StartRolloutResponse) string {
	require.Contains(t, out.GetWarnings()[0], "no application has evaluated")
	return strings.Join(out.GetWarnings()[1:], "\n")
}
