package fsm_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// requireInvalidField applies a command that must fail validation, and asserts the field and a phrase of its first problem.
func (n *node) requireInvalidField(c fsm.Command, field, phrase string) {
	n.t.Helper()
	e := n.requireRejected(model.KindInvalid, c)
	require.NotEmpty(n.t, e.Problems, e.Error())
	require.Equal(n.t, field, e.Problems[0].Field, e.Error())
	require.ErrorContains(n.t, e, phrase)
}

func TestDeliveryCommands_NameInvalidField(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	plan := planForFlagF(t, stepsWithManualHold)
	plan.Environment = "staging"
	n.requireInvalidField(fsm.StartRollout{Scope: dev, Plan: plan}, "/environment", "the plan is for staging, not for dev")
	n.requireInvalidField(fsm.StartRollout{Scope: dev}, "/plan", "required")
	n.requireInvalidField(fsm.PutExperiment{Scope: dev}, "/plan", "required")
	n.requireInvalidField(fsm.PutRoute{Scope: dev}, "/plan", "required")
	n.requireInvalidField(fsm.PutMetric{Scope: dev}, "/metric", "required")
	n.requireInvalidField(fsm.PutSchedule{Scope: dev}, "/schedule", "required")
	require.ErrorContains(t, fsm.Check(fsm.TransitionExperiment{Scope: dev, Key: "x", Action: "stop"}), `/move: invalid action "stop"`)
	require.ErrorContains(t, fsm.Check(fsm.TransitionRollout{Scope: dev, ID: "x", Action: "stop"}), `/move: invalid rollout action "stop"`)
	n.requireInvalidField(fsm.TransitionRollout{Scope: dev, ID: "x", Action: model.RolloutActionSkip}, "/reason", "give a reason")
	n.requireInvalidField(fsm.Freeze{Scope: dev, Flag: "f", Reason: "incident"}, "/flag", "only a flag freeze")
	n.requireInvalidField(fsm.Freeze{Scope: dev}, "/reason", "required")
	n.requireInvalidField(fsm.Freeze{Scope: dev, Kind: "budget", Reason: "incident"}, "/kind", "invalid freeze kind")
	require.NoError(t, n.store.State().CheckSupported(fsm.StartRollout{}), "validation reports the missing plan")
	require.NoError(t, n.store.State().CheckSupported(fsm.PutSchedule{}))
	plan.Environment = "dev"
	n.startRollout(plan)
}

func TestEvaluateGates_NeedsTermAndRevision(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFWithGates(t, `{"name":"hours","window":{"days":["mon"]}}`))
	proposal := func(rollout string) *fsm.Proposal {
		p := n.controllerProposal(id, model.RolloutActionAdvance, "")
		p.Command = n.encode(fsm.EvaluateGates{Scope: dev, ID: rollout, Observed: []model.GateObservation{{Name: "hours", Open: true}}})
		return p
	}
	withoutTerm, withoutRevision, unknown := proposal(id), proposal(id), proposal("unknown")
	withoutTerm.ControllerTerm, withoutRevision.ExpectedRevision, unknown.ExpectedRevision = 0, nil, new(n.devEnv().Revision())
	for _, p := range []*fsm.Proposal{withoutTerm, withoutRevision} {
		require.ErrorContains(t, n.requireProposalRejected(model.KindInvalid, p), "the controller's term and the rollout's revision")
	}
	out := n.apply(unknown)
	require.NoError(t, out.Err)
	require.False(t, out.Receipt.Changed)
	require.NoError(t, n.apply(proposal(id)).Err)
	require.True(t, n.rollout(id).Gates.Open())
}

func TestMeasured_NeedsTermAndSkipsUnknownRollouts(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFWithMetricFromStep(t, 0, stepsWithManualHold))
	metrics := []model.MetricMeasured{{Run: 1, Measurement: model.Measurement{Verdict: model.VerdictSuccessful}}}
	c := fsm.Measured{Rollouts: []fsm.RolloutMeasured{
		{Scope: model.Scope{Tenant: dev.Tenant, Environment: "deleted"}, ID: id, Metrics: metrics},
		{Scope: dev, ID: "unknown", Metrics: metrics},
		{Scope: dev, ID: id, Metrics: metrics},
	}}
	require.ErrorContains(t, n.applyAsSystem(c), "must include the controller's term")
	require.NoError(t, n.applyAsController(c))
	require.Equal(t, 1, n.rollout(id).Runs[0].Metrics[0].Successful)
}

func TestLoad_RejectsDamagedDeliveryRecords(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.putFlags(flagServingOff("f"), flagServingOff("a"))
	n.mustApply(fsm.PutRoute{Scope: dev, Plan: shopRoutePlan()})
	n.mustApply(launchCommand(7))
	require.NoError(t, n.applyAsSystem(fsm.RecordOutcomes{Scope: dev, Accepted: []string{"purchase"}}))
	plan, _, _ := n.rollout(n.startRollout(planForFlagF(t, stepsWithManualHold))).Encode()
	saved := n.saveSnapshot()
	require.NoError(t, fsm.NewStore().Load(withChecksum(saved)))
	for name, c := range map[string]struct{ intact, damaged, want string }{
		"metric":                {`"good":"up"`, `"gold":"up"`, "invalid metric record"},
		"experiment":            {`"guardrails"`, `"guardrailz"`, "invalid experiment record"},
		"accepted events":       {`["purchase"]`, `{"purchase"]`, "accepted events"},
		"route":                 {`"targets"`, `"targetz"`, "invalid route record"},
		"plan":                  {`"steps"`, `"stepz"`, "decode rollout plan"},
		"length of a plan":      {string(model.AppendBytes(nil, plan)), "\xff\x7f" + string(plan), "unexpected fields"},
		"progress":              {`"reached":1`, `"reachez":1`, "invalid schedule progress"},
		"progress past the end": {`"reached":1`, `"reached":3`, `invalid schedule of flag "a"`},
		"flag of a schedule":    {`{"flag":"a","variant"`, `{"flag":"f","variant"`, `invalid schedule of flag "a"`},
		"weight of a level":     {`"weight":100000},{"at"`, `"weight":900000},{"at"`, `invalid schedule of flag "a"`},
	} {
		damaged := bytes.ReplaceAll(saved, []byte(c.intact), []byte(c.damaged))
		assert.ErrorContains(t, fsm.NewStore().Load(withChecksum(damaged)), c.want, name)
	}
}
