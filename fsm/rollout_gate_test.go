package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// planForFWithGates is a plan for the flag f that begins with these gates.
func planForFWithGates(t testing.TB, gates string) *model.Plan {
	return planForFlagF(t, `[{"gates":[`+gates+`]},{"setWeight":50},{"hold":"1h"}]`)
}

// evaluateGates proposes a gate evaluation as the controller does, and returns the verdicts.
func (n *node) evaluateGates(id string, observed ...model.GateObservation) model.GateVerdicts {
	p := n.controllerProposal(id, model.RolloutActionAdvance, "")
	p.Command = n.encode(fsm.EvaluateGates{Scope: dev, ID: id, Observed: observed})
	require.NoError(n.t, n.apply(p).Err)
	return n.rollout(id).Gates
}

func (n *node) approveRolloutAs(actor model.Actor, id string) error {
	return n.apply(n.proposalFrom(actor, fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionApprove})).Err
}

func TestGate_NeedsTwoOfThreeApprovals(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	approver := model.Grant{Role: model.RoleApprover}
	bob, cy, di, eve := n.createToken("bob", approver), n.createToken("cy", approver),
		n.createToken("di", approver), n.createToken("eve", approver)
	id := n.startRollout(planForFWithGates(t, `{"name":"sign-off","approval":{"count":2,"of":["Bob","cy","di"]}}`))
	require.True(t, n.rollout(id).NeedsHuman())
	require.ErrorContains(t, n.approveRolloutAs(eve, id),
		"no gate of this step accepts your approval; gate sign-off: 0 of 2 approvals; ask Bob, cy, di")
	require.NoError(t, n.approveRolloutAs(bob, id))
	require.ErrorContains(t, n.approveRolloutAs(bob, id), "you have approved it already")
	require.Equal(t, "1 of 2 approvals; ask cy, di", n.evaluateGates(id, model.GateObservation{Name: "sign-off", Open: true})[0].Why,
		"no observation opens it")
	require.NoError(t, n.approveRolloutAs(cy, id))
	require.Equal(t, "approved by bob, cy", n.rollout(id).Gates[0].Why)

	n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: cy.Token})
	require.ErrorContains(t, n.apply(n.controllerProposal(id, model.RolloutActionAdvance, "")).Err,
		"gates not open: sign-off", "the move was on its way")
	n.evaluateGates(id)
	require.NoError(t, n.approveRolloutAs(di, id))
	n.transitionAsController(id, model.RolloutActionAdvance)
	require.EqualValues(t, 50_000, n.rollout(id).Weight)
	require.Empty(t, n.rollout(id).Gates)
}

func TestGate_UsesCurrentPolicy(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFWithGates(t, `{"name":"rules","policy":{}}`))
	require.True(t, n.rollout(id).Gates.Open())
	n.mustApply(fsm.SetPolicy{
		Scope: dev, Policy: model.Policy{RequiredApprovals: new(1), Approvers: &[]string{"sre"}, MaxStep: new(20_000)},
	})
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
	require.Equal(t, "frozen: incident; the raise from 0% to 50% is larger than the 20% that are allowed; 0 of 1 approvals; ask group sre",
		n.evaluateGates(id)[0].Why)
	n.mustApply(fsm.Unfreeze{Scope: dev})
	require.ErrorContains(t, n.approveRolloutAs(n.createToken("eve", model.Grant{Role: model.RoleApprover}), id), "accepts your approval")
	require.NoError(t, n.approveRolloutAs(n.createToken("bob", model.Grant{Role: model.RoleApprover, Groups: []string{"sre"}}), id))
	require.Equal(t, model.ReasonGate, n.rollout(id).Reason)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: new(50_000)}})
	require.True(t, n.evaluateGates(id).Open())
}

func TestGate_WaitsForAnotherRollout(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"), flagServingOff("api"))
	id := n.startRollout(
		planForFWithGates(t, `{"name":"half","rollout":{"flag":"api","weight":50}},{"name":"all","rollout":{"flag":"api","variant":"on"}}`))
	p, other := planForFWithMetricFromStep(t, 0, `[{"setWeight":10},{"hold":{}},{"setWeight":50},{"hold":{}}]`), ""
	p.Flag = "api"
	moves := func(list ...model.RolloutAction) func() {
		return func() {
			for _, m := range list {
				n.transitionRollout(other, m)
			}
		}
	}
	const both = "gates not open: half, all"
	for _, c := range []struct {
		happens        func()
		closed, reason string
	}{
		{moves(), both, `flag "api" in dev has no rollout yet`},
		{func() { other = n.startRollout(p) }, both, "is at 10%; it takes 50%"},
		{moves(model.RolloutActionPromote, model.RolloutActionPromote, model.RolloutActionPromote), "gates not open: all", "is at 50%"},
		{moves(model.RolloutActionPause), both, "is paused: manual"},
		{moves(model.RolloutActionResume), "gates not open: all", "is at 50%"},
		{func() { n.recordVerdicts(other, model.VerdictFailed) }, both, "does not succeed"},
		{moves(model.RolloutActionAbort), both, "is aborted"},
		{moves(model.RolloutActionRetry, model.RolloutActionPromoteFull), "every gate is open", "is completed"},
		{func() { n.putFlags(flagServingOff("api")) }, both, `no longer serves "on"`},
		{func() { n.mustApply(fsm.Kill{Scope: dev, Key: "api", Reason: "broken"}) }, both, "is killed"},
	} {
		c.happens()
		gates := n.evaluateGates(id)
		require.Contains(t, gates[0].Why, c.reason)
		require.Equal(t, c.closed, gates.String(), c.reason)
	}
	n.transitionRollout(id, model.RolloutActionPromote)
	history := n.rollout(id).History()
	require.True(t, history[len(history)-1].Override)
}

// A weight counts as reached only after the proxies have applied it.
func TestGate_WaitsForProxiesOfAnotherRollout(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"), flagServingOff("api"))
	n.mustApply(fsm.PutRoute{Scope: dev, Plan: &model.RoutePlan{Key: "api", Flag: "api", User: "X-User",
		Targets: []model.RouteTarget{{Variant: "off", Target: "v1"}, {Variant: "on", Target: "v2"}}}})
	id := n.startRollout(planForFWithGates(t, `{"name":"half","rollout":{"flag":"api","weight":50}}`))
	p := planForFlagF(t, `[{"setWeight":50},{"hold":"1h"}]`)
	p.Flag = "api"
	other := n.startRollout(p)
	require.Equal(t, "rollout "+other+" waits until its proxies have taken 50%", n.evaluateGates(id)[0].Why)
	n.transitionAsController(other, model.RolloutActionAdvance)
	require.True(t, n.evaluateGates(id).Open())
}

func TestStartRollout_RejectsUnsatisfiableGate(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"), flagServingOff("api"))
	bob := n.createToken("bob", model.Grant{Role: model.RoleEditor, Environments: []string{"dev"}})
	start := func(gate string) fsm.Command {
		return fsm.StartRollout{Scope: dev, Plan: planForFWithGates(t, `{"name":"g",`+gate+`}`)}
	}
	for gate, want := range map[string]string{
		`"rollout":{"flag":"apy"}`:                  `there is no flag "apy" in "dev"`,
		`"rollout":{"flag":"f"}`:                    "would wait for itself",
		`"rollout":{"flag":"api","variant":"blue"}`: `has no variant "blue"`,
		`"approval":{"count":2,"of":["bob","cy"]}`:  "too few approvers for 2 approvals",
	} {
		require.Contains(t, n.requireProposalRejected(model.KindInvalid, n.proposalFrom(bob, start(gate))).Problems[0].Message, want)
	}
	n.requireProposalRejected(model.KindDenied, n.proposalFrom(bob, start(`"rollout":{"flag":"f","environment":"staging"}`)))
}

// addSampleGates has a rollout that waits at gates.
func addSampleGates(n *node) {
	n.putFlags(flagServingOff("gated"))
	p := planForFWithGates(
		n.t,
		`{"name":"hours","window":{"days":["mon"]}},{"name":"rules","policy":{}},{"name":"other","rollout":{"flag":"compared","weight":10}}`,
	)
	p.Flag, p.Name = "gated", "gated"
	n.evaluateGates(n.startRollout(p), model.GateObservation{Name: "hours", Why: "opens on Monday"})
}

func TestGate_ClosesWhenOtherFlagIsDisabled(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"), flagServingOff("api"))
	id := n.startRollout(planForFWithGates(t, `{"name":"api","rollout":{"flag":"api","variant":"on"}}`))
	other := planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`)
	other.Flag = "api"
	n.transitionRollout(n.startRollout(other), model.RolloutActionPromoteFull)
	require.Equal(t, "every gate is open", n.evaluateGates(id).String())
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "api"})
	gates := n.evaluateGates(id)
	require.Equal(t, "gates not open: api", gates.String())
	require.Contains(t, gates[0].Why, "is switched off")
}
