package operations_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/builtinplan"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

func (f *fixture) startCheckout(in operations.TemplateStart, supersede bool) (*hoistv1.StartRolloutResponse, error) {
	in.Flag = "checkout"
	return f.Rollouts.StartFromTemplate(f.t.Context(), f.request(f.admin), dev, in, operations.StartOptions{Supersede: supersede})
}

func TestSupersede_ChangesOnlyWhatItNames(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff+`,"rules":[{"id":"eu","then":{"variant":"off"}}]`))
	plan, _, err := parsedPlans{}.Parse([]byte(measuredCheckoutPlan))
	require.NoError(t, err)
	plan.Name, plan.Controls, plan.Target.By = "own-name", "rule:eu", "account"
	plan.Steps = []model.Step{{SetWeight: new(model.All / 4)}, {Hold: &model.Hold{For: 7_200_000}}}
	f.apply(fsm.StartRollout{Scope: dev, Plan: plan})

	out, err := f.startCheckout(operations.TemplateStart{Steps: []model.Percent{model.All / 2, model.All}}, true)
	require.NoError(t, err)
	require.Len(t, f.env(dev).LiveRollouts(), 1)
	running := f.env(dev).LiveRollouts()[0]
	require.Equal(t, running.ID, out.GetRollout().GetId())
	want := *plan
	want.Steps = []model.Step{{SetWeight: new(model.All / 2)}, plan.Steps[1], {SetWeight: new(model.All)}, plan.Steps[1]}
	require.JSONEq(t, string(model.MustEncode(want)), string(model.MustEncode(running.Plan())))

	_, err = f.startCheckout(operations.TemplateStart{Allow: []string{"4xx"}}, true)
	require.ErrorContains(t, err, "no background metric `requests`")
	_, err = f.startCheckout(operations.TemplateStart{NoAnalysis: true, By: "team"}, true)
	require.NoError(t, err)
	running = f.env(dev).LiveRollouts()[0]
	require.True(t, running.Plan().Analysis.None)
	require.Equal(t, "team", running.BucketBy())

	f.apply(fsm.TransitionRollout{Scope: dev, ID: running.ID, Action: model.RolloutActionAbort})
	confirmed := f.request(f.admin)
	confirmed.Options = &hoistv1.WriteOptions{Confirmed: true}
	again := operations.TemplateStart{Flag: "checkout", NoAnalysis: true, Controls: "rule:eu"}
	_, err = f.Rollouts.StartFromTemplate(t.Context(), confirmed, dev, again, operations.StartOptions{})
	require.NoError(t, err)
	require.Equal(t, "team", f.env(dev).LiveRollouts()[0].BucketBy())
}

func TestSupersede_DropsNoApprovalStep(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff))
	plan, _, err := parsedPlans{}.Parse([]byte(checkoutPlan))
	require.NoError(t, err)
	plan.Steps = []model.Step{{SetWeight: new(model.All / 4)}, {Approval: &model.Approval{}}}
	f.apply(fsm.StartRollout{Scope: dev, Plan: plan})
	_, err = f.startCheckout(operations.TemplateStart{Steps: []model.Percent{model.All}}, true)
	require.ErrorContains(t, err, "give a plan file")
}

func TestSupersede_KeepsPageCheckUnlessItIsAllowed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff))
	plan := builtinplan.Options{Checks: builtinplan.RequestsAndPages}.Template().Plan
	plan.Name, plan.Flag, plan.Target.Variant = "own-name", "checkout", "on"
	f.apply(fsm.StartRollout{Scope: dev, Plan: plan})
	running := func() *model.Plan { return f.env(dev).LiveRollouts()[0].Plan() }
	change := func(allow ...string) []string {
		changed, err := operations.ChangedPlan(operations.TemplateStart{Allow: allow}, f.env(dev).LiveRollouts()[0], nil)
		require.NoError(t, err)
		f.apply(fsm.StartRollout{Scope: dev, Plan: changed, Supersede: true})
		return running().Analysis.Background.Metrics[0].Requests.Allowed()
	}

	require.Equal(t, []string{"4xx"}, change("4xx"))
	require.Len(t, running().Analysis.Background.Metrics, 2)
	require.Equal(t, []string{"4xx"}, change(builtinplan.PageErrors))
	require.Len(t, running().Analysis.Background.Metrics, 1)
}
