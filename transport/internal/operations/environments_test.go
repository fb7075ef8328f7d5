package operations_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/wire"
)

func TestSetPolicy_RejectsUnexpectedPolicy(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	governance, _ := f.state().Governance(dev.Tenant, dev.Environment)
	set := func(scope model.Scope) (*hoistv1.Receipt, error) {
		policy := model.Policy{MaxStep: new(50_000)}
		return f.Environments.SetPolicy(t.Context(), f.request(f.admin), scope, policy, false, wire.EncodeGovernance(governance))
	}
	f.accepted(set(dev))
	_, err := set(dev)
	requireRejected(t, err, model.KindConflict, "the policy was changed meanwhile")
	_, err = set(missingScope)
	requireRejected(t, err, model.KindNotFound, "missing")
}

func TestSetPolicy_WarnsOfApproverScopeThatMatchesNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putSharedSegment(dev)
	set := func(term string) []string {
		policy := model.Policy{Approvers: &[]string{"team"}, ApproverScopes: &map[string]model.Selector{"team": {term}}}
		return f.accepted(f.Environments.SetPolicy(t.Context(), f.request(f.admin), dev, policy, false, nil)).GetWarnings()
	}
	require.Empty(t, set("owner:payments"))
	requireLines(t, 1, set("owner:Payments"), `matches no flag or segment in dev; did you mean "owner:payments"?`)
}

func TestEnvironmentAfter_OmitsEnvironmentThatChangedSinceFirstAttempt(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	qa := model.Scope{Tenant: fsm.DefaultTenant, Environment: "qa"}
	check := func(known bool) {
		t.Helper()
		receipt := f.accepted(f.Environments.Create(t.Context(), f.request(f.admin, &writeOptions{RequestId: "create"}), "qa", ""))
		_, env := f.EnvironmentAfter(qa, receipt)
		_, all := f.EnvironmentsAfter(f.admin, receipt)
		require.Equal(t, [2]bool{known, known}, [2]bool{env != nil, all != nil})
	}
	check(true)
	check(true)
	f.putFlags(qa, booleanFlag(t, "pay"))
	check(false)

	deleted := f.accepted(f.Environments.Delete(t.Context(), f.request(f.admin), "qa"))
	require.EqualValues(t, 1, deleted.GetEffect().GetFlagCount())
	_, env := f.EnvironmentAfter(qa, deleted)
	require.Nil(t, env)
}

func TestSetBudget_ComparesExpectedDefinition(t *testing.T) {
	t.Parallel()
	const budget = `{objective: 0.999, address: "http://prometheus.example", bad: "errors[{{window}}]", total: "requests[{{window}}]"}`
	f := newFixture(t)
	set := func(environment, document string, expected *hoistv1.Budget) (*hoistv1.SetBudgetResponse, error) {
		r := &hoistv1.SetBudgetRequest{Environment: environment, Budget: document, Expected: expected}
		return f.Rollouts.SetBudget(t.Context(), f.request(f.admin), r)
	}
	stored, err := set("dev", budget, &hoistv1.Budget{})
	require.NoError(t, err)
	require.Equal(t, 0.999, stored.GetBudget().GetObjective())
	_, err = set("dev", "", &hoistv1.Budget{})
	requireRejected(t, err, model.KindConflict, "the error budget was changed meanwhile")
	_, err = set("missing", "", &hoistv1.Budget{})
	requireRejected(t, err, model.KindNotFound, "missing")
	_, err = set("dev", "unknown: 1", nil)
	require.ErrorContains(t, err, "unknown")

	stored.Budget.Tier = "the status is not compared"
	removed, err := set("dev", " ", stored.GetBudget())
	require.NoError(t, err)
	require.Nil(t, removed.GetBudget())
	for range 2 {
		_, err = set("dev", budget, nil)
		require.NoError(t, err, "a write without an expected budget is unconditional")
	}

	f = newFixture(t, func(cfg *operations.Config) { cfg.Plans = nil })
	_, err = set("dev", budget, nil)
	requireRejected(t, err, apierror.KindUnimplemented, "does not support error budgets")
}

func TestFreeze_ReturnsFreezeOfRequestedScope(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	for _, r := range []*hoistv1.FreezeRequest{{Reason: "incident"}, {Reason: "audit", Of: "flag", Flag: "pay", For: "1h"}} {
		out, err := f.Rollouts.Freeze(t.Context(), f.request(f.admin), r)
		require.NoError(t, err)
		require.Equal(t, r.GetReason(), out.GetFreeze().GetReason())
	}
	out, err := f.Rollouts.Unfreeze(t.Context(), f.request(f.admin), &hoistv1.UnfreezeRequest{Of: "flag", Flag: "pay"})
	require.NoError(t, err)
	require.Equal(t, "incident", out.GetFreeze().GetReason(), "the wider freeze still applies")
	_, err = f.Rollouts.Freeze(t.Context(), f.request(f.admin), &hoistv1.FreezeRequest{Reason: "incident", For: "a while"})
	requireProblemAt(t, err, "/for", "")
}
