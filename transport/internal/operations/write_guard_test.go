package operations_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/guardrule"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// guardProbingPlans returns a fixed result for each test of a guard's metrics.
type guardProbingPlans struct {
	parsedPlans
	err    error
	probes int
}

const guardProbeWarning = "metric errors has no data"

func (p *guardProbingPlans) ProbeGuard(context.Context, string, *model.Guard) ([]string, error) {
	p.probes++
	return []string{guardProbeWarning}, p.err
}

// newGuardedFixture returns a fixture whose environments dev and staging have a default template for guards.
func newGuardedFixture(t *testing.T) (*fixture, *guardProbingPlans) {
	plans := &guardProbingPlans{}
	f := newFixture(t, func(cfg *operations.Config) { cfg.Plans = plans })
	for _, scope := range []model.Scope{dev, staging} {
		f.apply(fsm.PutTemplate{Scope: scope, Template: decodeTemplateJSON(t, globalMetricTemplate("standard", true))})
	}
	return f, plans
}

func guardedWrite() *writeOptions { return &writeOptions{Guard: "15m"} }

func (f *fixture) setDefaultGuard(scope model.Scope) {
	f.apply(fsm.SetPolicy{Scope: scope, Policy: model.Policy{Guard: new(model.Duration(900_000))}})
}

func TestGuardedWrite_TestsMetricsAndStartsGuard(t *testing.T) {
	t.Parallel()
	f, plans := newGuardedFixture(t)
	dryRun := f.mustPut(dev, booleanFlag(t, "pay"), &writeOptions{Guard: "15m", DryRun: true})
	require.Equal(t, []string{guardProbeWarning}, dryRun.GetWarnings())
	require.Empty(t, dryRun.GetGuardId())
	require.Equal(t, "15m0s", dryRun.GetGuardDuration())
	require.Empty(t, f.mustPut(dev, booleanFlag(t, "pay"), &writeOptions{DryRun: true}).GetGuardDuration())

	receipt := f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite())
	require.Equal(t, []string{guardProbeWarning}, receipt.GetWarnings())
	require.Equal(t, 2, plans.probes)
	guard, err := operations.FindGuard(f.state(), f.admin, receipt.GetGuardId())
	require.NoError(t, err)
	require.Equal(t, 15*time.Minute, guard.GetUntil().AsTime().Sub(guard.GetStartedAt().AsTime()))

	f.setDefaultGuard(dev)
	require.NotEmpty(t, f.mustPut(dev, booleanFlag(t, "search")).GetGuardId())
	require.Empty(t, f.mustPut(dev, booleanFlag(t, "cart"), &writeOptions{Guard: "off"}).GetGuardId())
	require.Equal(t, 2, plans.probes, "a default guard is not tested")
}

// baselineProbingPlans also returns the measurement of its test as a baseline.
type baselineProbingPlans struct {
	guardProbingPlans
	baseline model.Measurement
}

func (p *baselineProbingPlans) ProbeBaselines(
	context.Context, *fsm.State, *fsm.Environment, *model.Guard,
) (map[string]model.Measurement, []string, error) {
	return map[string]model.Measurement{"errors": p.baseline}, nil, nil
}

func TestGuardedWrite_StoresTestOfMetricsAsBaseline(t *testing.T) {
	t.Parallel()
	plans := &baselineProbingPlans{baseline: model.Measurement{At: time.Now().UnixMilli(), Verdict: model.VerdictSuccessful, Value: "0.01"}}
	f := newFixture(t, func(cfg *operations.Config) { cfg.Plans = plans })
	f.apply(fsm.PutTemplate{Scope: dev, Template: decodeTemplateJSON(t, globalMetricTemplate("standard", true))})
	baselineOf := func(receipt *hoistv1.Receipt) string {
		_, g, ok := f.state().Guard(dev.Tenant, receipt.GetGuardId())
		require.True(t, ok)
		require.NotNil(t, g.Metrics[0].Before)
		return g.Metrics[0].Before.Value
	}
	require.Equal(t, "0.01", baselineOf(f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite())))

	opened := f.mustPut(dev, booleanFlag(t, "cart"), &writeOptions{ChangeTitle: "launch", Guard: "15m"})
	require.Equal(t, []string{guardProbeWarning}, opened.GetWarnings(), "opening a request tests the metrics, and takes no baseline")
	plans.baseline.Value = "0.02"
	require.Equal(t, "0.02", baselineOf(f.moveChange(f.admin, opened.GetChangeId(), fsm.ChangeActionApply)))
}

func TestGuardedWrite_WritesNothingIfGuardCannotRun(t *testing.T) {
	t.Parallel()
	f, plans := newGuardedFixture(t)
	for phrase, options := range map[string]*writeOptions{
		`invalid guard "soon"`:   {Guard: "soon"},
		`invalid guard "0s"`:     {Guard: "0s"},
		"needs a guard duration": {GuardTemplate: "standard"},
		"7d":                     {Guard: "8d"},
		"unknown":                {Guard: "15m", GuardTemplate: "unknown"},
	} {
		_, err := f.tryPut(dev, booleanFlag(t, "pay"), options)
		require.ErrorContains(t, err, phrase)
	}
	_, err := f.tryPut(dev, booleanFlag(t, "pay"), &writeOptions{Guard: "off", GuardTemplate: "standard"})
	requireProblemAt(t, err, "/guard", "needs a guard duration")
	require.Empty(t, f.node.proposals)

	_, err = f.Items.PutFlag(t.Context(), f.request(f.caller("reader", model.RoleViewer), guardedWrite()), dev, booleanFlag(t, "pay"))
	requireRejected(t, err, model.KindDenied, "")
	_, err = f.Environments.Order(t.Context(), f.request(f.admin, guardedWrite()), fsm.DefaultEnvironments())
	require.ErrorContains(t, err, "cannot be guarded")
	_, err = f.Templates.Delete(t.Context(), f.request(f.admin, guardedWrite()), dev, "standard")
	require.ErrorContains(t, err, "cannot be guarded")
	require.Zero(t, plans.probes)

	plans.err = model.Problems{{Field: "/metrics/errors", Code: "guard.metric", Message: "the query failed"}}
	_, err = f.tryPut(dev, booleanFlag(t, "pay"), guardedWrite())
	requireRejected(t, err, model.KindInvalid, "the guard cannot run, so nothing was written")
	requireProblemAt(t, err, "/metrics/errors", "the query failed")

	f.node.readIndex = func() error { return &model.Error{Kind: model.KindNoQuorum} }
	_, err = f.tryPut(dev, booleanFlag(t, "pay"), guardedWrite())
	requireRejected(t, err, model.KindNoQuorum, "")
	require.Empty(t, f.env(dev).Flags())
}

func TestGuardedWrite_NeedsSupportUnlessGuardIsOff(t *testing.T) {
	t.Parallel()
	f := newFixture(t) // its Plans cannot test metrics
	f.apply(fsm.PutTemplate{Scope: dev, Template: decodeTemplateJSON(t, globalMetricTemplate("standard", true))})
	_, err := f.tryPut(dev, booleanFlag(t, "pay"), guardedWrite())
	requireRejected(t, err, apierror.KindUnimplemented, "cannot guard writes")
	f.accepted(f.Environments.Create(t.Context(), f.request(f.admin, &writeOptions{Guard: "off"}), "qa", ""))

	f.setDefaultGuard(dev)
	f.putFlags(dev, booleanFlag(t, "pay"))
	f.apply(fsm.Kill{Scope: dev, Key: "pay", Reason: "incident"})
	unkilled, err := f.Items.Unkill(t.Context(), f.request(f.admin), dev, operations.Selection{Key: "pay"})
	require.NoError(t, err)
	require.NotEmpty(t, unkilled.GetReceipt().GetGuardId())
}

func TestGuardedWrite_IgnoresGuardOfKill(t *testing.T) {
	t.Parallel()
	f, plans := newGuardedFixture(t)
	f.putFlags(dev, booleanFlag(t, "a"), booleanFlag(t, "b"), booleanFlag(t, "c"))
	for _, tc := range []struct {
		flags    operations.Selection
		guard    string
		warnings int
	}{
		{operations.Selection{Key: "a"}, "15m", 1},
		{operations.Selection{Keys: []string{"b"}}, "soon", 1},
		{operations.Selection{Key: "c"}, "off", 0},
	} {
		out, err := f.Items.Kill(t.Context(), f.request(f.admin, &writeOptions{Guard: tc.guard}), dev, tc.flags, "incident")
		require.NoError(t, err)
		require.Empty(t, out.GetReceipt().GetGuardId())
		requireLines(t, tc.warnings, out.GetReceipt().GetWarnings(), "the guard is ignored")
	}
	require.Zero(t, plans.probes)
}

func TestGuardedWrite_TestsStoredGuardWhenRequestIsApplied(t *testing.T) {
	t.Parallel()
	f, plans := newGuardedFixture(t)
	opened := f.mustPut(dev, booleanFlag(t, "pay"), &writeOptions{Guard: "15m", ChangeTitle: "launch"})
	require.Equal(t, []string{guardProbeWarning}, opened.GetWarnings())
	require.Empty(t, opened.GetGuardId())
	applied := f.moveChange(f.admin, opened.GetChangeId(), fsm.ChangeActionApply)
	require.NotEmpty(t, applied.GetGuardId())
	require.Equal(t, 2, plans.probes)
}

func TestGuardedWrite_WarnsOfWriteThatUsersCannotGet(t *testing.T) {
	t.Parallel()
	f, _ := newGuardedFixture(t)
	f.putFlags(dev, flagServing(t, "pay", "off"), flagServing(t, "cart", "off"))
	f.apply(fsm.Kill{Scope: dev, Key: "pay", Reason: "incident"})
	f.apply(fsm.Kill{Scope: dev, Key: "cart", Reason: "incident"})
	requireLines(t, 1, f.mustPut(dev, booleanFlag(t, "pay"), &writeOptions{Guard: "15m", DryRun: true}).GetWarnings(), "not measured: ")
	warnings := f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite()).GetWarnings()
	requireLines(t, 1, warnings, "not measured: ")
	requireLines(t, 0, warnings, guardProbeWarning)

	repeated := f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite())
	require.Len(t, repeated.GetEarlierGuardIds(), 1)
	require.Empty(t, repeated.GetWarnings())

	f.apply(fsm.Unkill{Scope: dev, Key: "pay"})
	repeated = f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite())
	requireLines(t, 1, repeated.GetWarnings(), "users get the write now: hoist guard measure")
	guard, err := operations.FindGuard(f.state(), f.admin, repeated.GetEarlierGuardIds()[0])
	require.NoError(t, err)
	require.Equal(t, string(model.GuardNotMeasured), guard.GetStatus())
	require.NotContains(t, guard.String(), "cannot get")

	partial := f.mustApplyFiles(dev, manifestOfFlags(booleanFlag(t, "cart"), booleanFlag(t, "search")), guardedWrite())
	requireLines(t, 1, partial.GetReceipt().GetWarnings(), "a part of the write is not measured")
	requireLines(t, 1, partial.GetReceipt().GetWarnings(), guardProbeWarning)
	require.Equal(t, "guard/"+partial.GetReceipt().GetGuardId(), partial.GetReceipt().GetWarningDetails()[1].GetObject())
}

func TestGuardedWrite_WarnsThatFailingMetricRevertsUnkill(t *testing.T) {
	t.Parallel()
	f, plans := newGuardedFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	f.setDefaultGuard(dev)
	unkill := func(options *writeOptions) []string {
		f.apply(fsm.Kill{Scope: dev, Key: "pay", Reason: "incident"})
		out, err := f.Items.Unkill(t.Context(), f.request(f.admin, options), dev, operations.Selection{Key: "pay"})
		require.NoError(t, err)
		return out.GetReceipt().GetWarnings()
	}
	requireLines(t, 1, unkill(&writeOptions{DryRun: true}), "to keep it, write with --guard off")
	requireLines(t, 1, unkill(nil), guardProbeWarning)
	plans.err = errors.New("the provider is down")
	requireLines(t, 1, unkill(nil), "could not be tested: the provider is down")
}

func TestGuardedWrite_WarnsIfNothingCanBeGuarded(t *testing.T) {
	t.Parallel()
	f, _ := newGuardedFixture(t)
	templates := &hoistv1.Manifest{StatesTemplates: true, Templates: [][]byte{[]byte(globalMetricTemplate("slow", false))}}
	requireLines(t, 1, f.mustApplyFiles(dev, templates, guardedWrite()).GetReceipt().GetWarnings(), "no guard was started")
}

func TestRepeatedWrite_ReportsEarlierGuard(t *testing.T) {
	t.Parallel()
	const running, ended = "of an earlier write is still running", "ended as CANCELLED"
	f, _ := newGuardedFixture(t)
	id := f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite()).GetGuardId()
	f.putFlags(dev, booleanFlag(t, "other"))
	check := func(receipt *hoistv1.Receipt, ids []string, warning string) {
		t.Helper()
		require.Equal(t, ids, receipt.GetEarlierGuardIds())
		require.Len(t, receipt.GetWarnings(), min(len(warning), 1))
		requireLines(t, min(len(warning), 1), receipt.GetWarnings(), warning)
	}
	repeat := func(options *writeOptions) *hoistv1.Receipt { return f.mustPut(dev, booleanFlag(t, "pay"), options) }
	check(repeat(&writeOptions{Guard: "15m", RequestId: "again"}), []string{id}, running)
	check(repeat(&writeOptions{Guard: "15m", RequestId: "again"}), []string{id}, running)
	check(repeat(nil), nil, running)
	check(f.mustPut(dev, booleanFlag(t, "other"), guardedWrite()), nil, "")
	check(f.accepted(f.Environments.Order(t.Context(), f.request(f.admin), fsm.DefaultEnvironments())), nil, "")

	thawed, err := f.Rollouts.Unfreeze(t.Context(), f.request(f.admin), &hoistv1.UnfreezeRequest{Of: "flag", Flag: "pay"})
	check(f.accepted(thawed.GetReceipt(), err), nil, "")

	f.apply(fsm.EndGuard{Scope: dev, ID: id, Cancel: true})
	check(repeat(guardedWrite()), []string{id}, ended)
	check(repeat(nil), nil, "")
	f.setDefaultGuard(dev)
	check(repeat(nil), []string{id}, ended)
	check(repeat(&writeOptions{Guard: "off"}), nil, "")

	f.apply(fsm.ResolveGuard{Scope: dev, ID: id, Accept: true})
	check(repeat(guardedWrite()), nil, "")
}

func TestRepeatedWrite_KillReportsNoEarlierGuard(t *testing.T) {
	t.Parallel()
	f, _ := newGuardedFixture(t)
	f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite())
	f.apply(fsm.Kill{Scope: dev, Key: "pay", Reason: "incident"})
	for _, flags := range []operations.Selection{{Key: "pay"}, {Keys: []string{"pay"}}} {
		out, err := f.Items.Kill(t.Context(), f.request(f.admin), dev, flags, "incident")
		require.NoError(t, err)
		requireLines(t, 0, out.GetReceipt().GetWarnings(), "guard")
	}
}

func TestRepeatedWrite_LimitsGuardWarnings(t *testing.T) {
	t.Parallel()
	f, _ := newGuardedFixture(t)
	var flags []*evaluator.Flag
	var ids []string
	for i := range 6 {
		flags = append(flags, booleanFlag(t, fmt.Sprint("flag", i)))
		ids = append(ids, f.mustPut(dev, flags[i], guardedWrite()).GetGuardId())
	}
	receipt := f.mustApplyFiles(dev, manifestOfFlags(flags...), guardedWrite()).GetReceipt()
	require.Equal(t, ids, receipt.GetEarlierGuardIds())
	requireLines(t, 5, receipt.GetWarnings(), "is still running")
	requireLines(t, 1, receipt.GetWarnings(), "1 more guards of earlier writes have not passed; to list them: hoist guard list")
	requireLines(t, 0, receipt.GetWarnings(), "no guard was started")
	requireLines(t, 0, f.mustApplyFiles(dev, manifestOfFlags(flags[:5]...), guardedWrite()).GetReceipt().GetWarnings(), "more guards")
}

func TestRepeatedWrite_PruneReportsGuardOfDeletion(t *testing.T) {
	t.Parallel()
	f, _ := newGuardedFixture(t)
	prune := func(prune bool) *hoistv1.Receipt {
		out, err := f.Manifests.Apply(t.Context(), f.request(f.admin, guardedWrite()),
			&hoistv1.ApplyRequest{Manifest: manifestOfFlags(booleanFlag(t, "beta")), Prune: prune, OverwriteDrift: true})
		require.NoError(t, err)
		return out.GetReceipt()
	}
	f.putFlags(dev, booleanFlag(t, "beta"))
	f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("beta", "user-1")}) // it has the key of a flag that stays
	id := prune(true).GetGuardId()
	require.Equal(t, []string{id}, prune(true).GetEarlierGuardIds())
	require.Empty(t, prune(false).GetEarlierGuardIds())

	f.apply(fsm.EndGuard{Scope: dev, ID: id, Cancel: true})
	require.Equal(t, []string{id}, prune(true).GetEarlierGuardIds())
	f.putFlags(dev, booleanFlag(t, "later"))
	f.apply(fsm.DeleteFlag{Scope: dev, Key: "later"})
	require.Empty(t, prune(true).GetEarlierGuardIds())
}

func TestRepeatedWrite_ManifestReportsGuardOfSegment(t *testing.T) {
	t.Parallel()
	f, _ := newGuardedFixture(t)
	beta := segmentOfKeys("beta", "user-1")
	id := f.accepted(f.Items.PutSegment(t.Context(), f.request(f.admin, guardedWrite()), dev, beta)).GetGuardId()
	out := f.mustApplyFiles(dev, &hoistv1.Manifest{Segments: [][]byte{beta.Canonical()}}, guardedWrite())
	require.Equal(t, []string{id}, out.GetReceipt().GetEarlierGuardIds())
}

func TestRepeatedWrite_AppliedRequestReportsGuardsOfItsItems(t *testing.T) {
	t.Parallel()
	for name, r := range map[string]*hoistv1.CreatePromotionRequest{
		"whole environment": {PromotionType: "FULL"},
		"listed flags":      {PromotionType: "SELECTIVE", FlagIds: []string{"pay"}},
		"pattern":           {PromotionType: "PATTERN", KeyPatterns: []string{"p*"}},
		"change request":    nil,
	} {
		t.Run(name, func(t *testing.T) {
			f, _ := newGuardedFixture(t)
			f.apply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(0)}})
			f.putFlags(dev, booleanFlag(t, "pay"), booleanFlag(t, "search"))
			want := []string{f.mustPut(staging, booleanFlag(t, "pay"), guardedWrite()).GetGuardId()}
			other := f.mustPut(staging, booleanFlag(t, "search"), guardedWrite()).GetGuardId()
			if r.GetPromotionType() == "FULL" {
				want = append(want, other)
			}
			id := f.openChangeOf(staging, fsm.PutFlag{Scope: staging, Flag: booleanFlag(t, "pay")})
			if r != nil {
				r.SourceEnvironment, r.TargetEnvironment, r.Validate = "dev", "staging", true
				_, view, err := f.Changes.OpenPromotion(t.Context(), f.request(f.admin), r)
				require.NoError(t, err)
				id = view.Change.ID
			}
			require.Equal(t, want, f.moveChange(f.admin, id, fsm.ChangeActionApply, guardedWrite()).GetEarlierGuardIds())
		})
	}
}

func TestGuards_CancelMeasureAndAccept(t *testing.T) {
	t.Parallel()
	f, _ := newGuardedFixture(t)
	id := f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite()).GetGuardId()
	f.mustPut(dev, booleanFlag(t, "search"), guardedWrite())

	cancelled, err := f.Guards.Cancel(t.Context(), f.request(f.admin), id)
	require.NoError(t, err)
	require.Equal(t, "CANCELLED", cancelled.GetGuard().GetStatus())
	for status, count := range map[string]int{"": 2, "cancelled": 1, "RUNNING": 1, "PASSED": 0} {
		list, err := f.Guards.List(f.state(), dev, status, operations.Page{})
		require.NoError(t, err)
		require.Len(t, list.GetGuards(), count, status)
	}
	measured, err := f.Guards.Measure(t.Context(), f.request(f.admin, &writeOptions{DryRun: true}), id)
	require.NoError(t, err)
	require.Empty(t, measured.GetReceipt().GetGuardId())
	measured, err = f.Guards.Measure(t.Context(), f.request(f.admin), id)
	require.NoError(t, err)
	require.Equal(t, id, measured.GetReceipt().GetGuardId())
	require.Equal(t, "RUNNING", measured.GetGuard().GetStatus())
	accepted, err := f.Guards.Accept(t.Context(), f.request(f.admin), id)
	require.NoError(t, err)
	require.Equal(t, "ACCEPTED", accepted.GetGuard().GetStatus())

	_, err = f.Guards.Cancel(t.Context(), f.request(f.admin), id)
	requireRejected(t, err, model.KindState, "already ended")
	_, err = f.Guards.Measure(t.Context(), f.request(f.admin), "999")
	requireRejected(t, err, model.KindNotFound, "guard not found in tenant")
	_, err = f.Guards.Accept(t.Context(), f.request(f.editorOf("staging")), id)
	requireRejected(t, err, model.KindDenied, "")
	_, err = operations.FindGuard(f.state(), f.editorOf("staging"), id)
	requireRejected(t, err, model.KindDenied, "")
	_, err = f.Guards.List(f.state(), dev, "finished", operations.Page{})
	requireRejected(t, err, model.KindMalformed, "expected one of")
	_, err = f.Guards.List(f.state(), missingScope, "", operations.Page{})
	requireRejected(t, err, model.KindNotFound, "missing")
}

func TestRepeatedWrite_ReportsNoGuardIfRequestNoLongerApplies(t *testing.T) {
	t.Parallel()
	f, _ := newGuardedFixture(t)
	f.putFlags(dev, booleanFlag(t, "cart"))
	cart := flagRef(dev, "cart")
	cart.Kind = evaluator.KindFlag
	enable := func() *hoistv1.Receipt {
		return f.accepted(f.Items.SetEnabled(t.Context(), f.request(f.admin, &writeOptions{RequestId: "enable"}), cart, new(true)))
	}
	require.False(t, enable().GetChanged())
	f.apply(fsm.DeleteFlag{Scope: dev, Key: "cart"})
	require.NotEmpty(t, f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite()).GetGuardId())
	retry := enable()
	require.True(t, retry.GetReplayed())
	require.Empty(t, retry.GetEarlierGuardIds())
	require.Empty(t, retry.GetWarnings())
}

func (f *fixture) failGuard(t *testing.T, id string) {
	t.Helper()
	f.measureGuard(id, model.Measurement{Verdict: model.VerdictFailed, Value: "[0.5]"})
	f.endGuard(id)
}

// measureGuard records a measurement for a guard in dev.
func (f *fixture) measureGuard(id string, m model.Measurement) {
	f.t.Helper()
	measured := fsm.RolloutMeasured{Scope: dev, ID: id, Metrics: []model.MetricMeasured{{Measurement: m}}}
	f.applyAsController(fsm.Measured{Guards: []fsm.RolloutMeasured{measured}})
}

// endGuard ends a guard in dev with the verdict that follows from its measurements.
func (f *fixture) endGuard(id string) {
	f.t.Helper()
	env, g, _ := f.state().Guard(dev.Tenant, id)
	v := guardrule.Judge(env, g, f.state().Now()).Verdict
	f.applyAsController(fsm.EndGuard{Scope: dev, ID: id, Verdict: v})
}

func TestRepeatedWrite_ReportsFailureThatIsServedAgain(t *testing.T) {
	t.Parallel()
	f, _ := newGuardedFixture(t)
	put := func(options *writeOptions) *hoistv1.Receipt { return f.mustPut(dev, booleanFlag(t, "pay"), options) }
	id := put(guardedWrite()).GetGuardId()
	f.failGuard(t, id)
	put(nil)
	require.Empty(t, put(nil).GetWarnings())
	repeated := put(guardedWrite())
	require.Equal(t, []string{id}, repeated.GetEarlierGuardIds())
	requireLines(t, 1, repeated.GetWarnings(), "flag pay serves again what failed guard "+id)
	requireLines(t, 1, repeated.GetWarnings(), "hoist guard accept "+id)

	f.apply(fsm.ResolveGuard{Scope: dev, ID: id, Accept: true})
	require.Empty(t, put(guardedWrite()).GetEarlierGuardIds())
}

func TestMitigation_WarnsOfObjectThatIsFailingAndLive(t *testing.T) {
	t.Parallel()
	f, _ := newGuardedFixture(t)
	id := f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite()).GetGuardId()
	pay, cart, dependent := booleanFlag(t, "pay"), booleanFlag(t, "cart"), booleanFlag(t, "dependent")
	dependent.Prerequisites = []evaluator.Prerequisite{{Flag: "pay", Variants: []string{"on"}}} // it prevents the revert
	f.putFlags(dev, cart, dependent)
	f.failGuard(t, id)
	f.setDefaultGuard(dev)

	cart.Enabled = false
	receipt := f.mustApplyFiles(dev, manifestOfFlags(pay, cart), nil).GetReceipt()
	requireLines(t, 1, receipt.GetWarnings(), "failing and still live")
	require.Empty(t, receipt.GetEarlierGuardIds(), "the mitigation itself has succeeded")
	pay.Enabled = false
	requireLines(t, 0, f.mustPut(dev, pay).GetWarnings(), "failing and still live")
}

func TestWrite_WarnsFirstOfWhatHasFailedBefore(t *testing.T) {
	t.Parallel()
	f, _ := newGuardedFixture(t)
	id := f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite()).GetGuardId()
	f.failGuard(t, id)

	for _, options := range []*writeOptions{{DryRun: true}, {ChangeTitle: "again"}, {}} {
		first := f.mustPut(dev, booleanFlag(t, "pay"), options).GetWarningDetails()[0]
		require.Equal(t, "failed-before", first.GetCode())
		require.Regexp(t, "^flag pay serves again what failed guard "+id+" at .*: errors was 0.5", first.GetMessage())
	}
	require.Empty(t, f.mustPut(dev, booleanFlag(t, "other")).GetWarnings())
}

func TestPartialAbort_DoesNotWarnOfEarlierFailure(t *testing.T) {
	t.Parallel()
	f, _ := newGuardedFixture(t)
	f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff))
	f.failGuard(t, f.mustPut(dev, checkoutFlagWith(t, checkoutServingOn), guardedWrite()).GetGuardId())
	started, err := f.Rollouts.Start(t.Context(), f.request(f.admin), &hoistv1.StartRolloutRequest{Plan: checkoutPlan})
	require.NoError(t, err)
	require.NotEmpty(t, warningsWithCode(started.GetReceipt(), problem.FailedBefore))
	lowered, err := f.Rollouts.Transition(t.Context(), f.request(f.admin),
		&hoistv1.MoveRolloutRequest{Environment: "dev", Id: started.GetRollout().GetId(), Move: operations.MovePartialAbort, To: 5})
	require.NoError(t, err)
	require.Empty(t, warningsWithCode(lowered.GetReceipt(), problem.FailedBefore))
}

func TestGuardedWrite_IsUnverifiedIfItRepeatsFailureBehindKill(t *testing.T) {
	t.Parallel()
	f, _ := newGuardedFixture(t)
	f.putFlags(dev, flagServing(t, "pay", "off"))
	f.failGuard(t, f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite()).GetGuardId())
	f.apply(fsm.Kill{Scope: dev, Key: "pay", Reason: "incident"})
	receipt := f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite())
	requireWarning(t, "", receipt, problem.NotMeasured)
	requireLines(t, 1, warningsWithCode(receipt, problem.Guard), "flag pay repeats what has failed before")
}

func TestRepeatedWrite_ReportsOnlyGuardThatMeasuresFailureAgain(t *testing.T) {
	t.Parallel()
	f, _ := newGuardedFixture(t)
	put := func() *hoistv1.Receipt { return f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite()) }
	f.failGuard(t, put().GetGuardId())
	second := put().GetGuardId()
	require.Equal(t, []string{second}, put().GetEarlierGuardIds())
}

func TestFindGuard_ReportsThatFailingWriteHasChangedSince(t *testing.T) {
	t.Parallel()
	const note = "That was when the guard ended; what it guarded has been changed since."
	f, _ := newGuardedFixture(t)
	id := f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite()).GetGuardId()
	f.putFlags(dev, flagWithPrerequisite(t, "dependent", "pay")) // it prevents the revert
	f.failGuard(t, id)
	summary := func() string {
		guard, err := operations.FindGuard(f.state(), f.admin, id)
		require.NoError(t, err)
		return guard.GetSummary()
	}
	require.NotContains(t, summary(), note)
	f.apply(fsm.Kill{Scope: dev, Key: "pay", Reason: "incident"})
	require.Contains(t, summary(), note)
}

func TestRepeatedWrite_OmitsGuardsThatLaterMeasurementsVerify(t *testing.T) {
	t.Parallel()
	f, _ := newGuardedFixture(t)
	earlierGuards := func(key string) []string {
		return f.mustPut(dev, booleanFlag(t, key), guardedWrite()).GetEarlierGuardIds()
	}
	cancelled := f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite()).GetGuardId()
	_, running, _ := f.state().Guard(dev.Tenant, cancelled)
	f.applyAsController(fsm.Measured{Observations: []fsm.GuardObservation{
		{Scope: dev, ID: cancelled, Revision: running.Exposure.Revision, Delivery: model.GuardDelivered}}})
	f.apply(fsm.EndGuard{Scope: dev, ID: cancelled, Cancel: true})
	passed := f.mustPut(dev, booleanFlag(t, "cart"), guardedWrite()).GetGuardId()
	require.Equal(t, []string{cancelled}, earlierGuards("pay"))

	for _, g, _ := f.state().Guard(dev.Tenant, passed); f.state().Now() < g.Until; {
		f.node.now = time.UnixMilli(f.state().Now()).Add(10 * time.Second)
		f.measureGuard(passed, model.Measurement{Verdict: model.VerdictSuccessful, Value: "[0]"})
	}
	f.endGuard(passed)
	_, g, _ := f.state().Guard(dev.Tenant, passed)
	require.Equal(t, model.GuardPassed, g.Status)
	require.Empty(t, earlierGuards("cart"))
	require.Empty(t, earlierGuards("pay"))
}
