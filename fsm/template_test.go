package fsm_test

import (
	"bytes"
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// planTemplate returns a template with a manual hold, one background metric and one argument.
func planTemplate(t testing.TB, key string, isDefault bool) *model.PlanTemplate {
	p := planForFWithMetricFromStep(t, 0, stepsWithManualHold)
	p.Name, p.Flag, p.Target, p.Analysis.Args = "", "", model.PlanTarget{}, map[string]string{"service": "shop"}
	return &model.PlanTemplate{Key: key, Default: isDefault, Plan: p}
}

func putTemplateCommand(t testing.TB, key string, isDefault bool) fsm.PutTemplate {
	return fsm.PutTemplate{Scope: dev, Template: planTemplate(t, key, isDefault)}
}

func startFromTemplateCommand(t testing.TB, flag string) fsm.StartRollout {
	return fsm.StartRollout{
		Scope: dev, Template: "standard", Plan: planTemplate(t, "standard", true).PlanFor(flag, "", model.PlanTarget{Variant: "on"}),
	}
}

// nodeWithFlagFAndTemplatePolicy returns a node with the flag f, the template standard and the policy rollouts=templates.
func nodeWithFlagFAndTemplatePolicy(t *testing.T, protected bool) *node {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	n.mustApply(putTemplateCommand(t, "standard", true))
	n.mustApply(fsm.SetPolicy{
		Scope: dev, Policy: model.Policy{Protected: &protected, RequiredApprovals: new(2), Rollouts: new(model.RolloutsTemplates)},
	})
	return n
}

// addSampleTemplates is the part of the sample log with templates and the rollout of a config.
func addSampleTemplates(n *node) {
	n.mustApply(putTemplateCommand(n.t, "first", true))
	n.mustApply(putTemplateCommand(n.t, "standard", true))
	n.mustApply(fsm.DeleteTemplate{Scope: dev, Key: "first"})
	n.putFlags(`{"key":"sample.timeout","kind":"config","type":"number","value":30}`)
	n.mustApply(fsm.StartRollout{
		Scope: dev, Template: "standard", Plan: planTemplate(n.t, "", false).PlanFor("sample.timeout", "", valueTarget(n.t, "45")),
	})
}

func TestTemplate_OneDefaultSurvivesASnapshot(t *testing.T) {
	n := newNode(t)
	_, err := n.devEnv().ResolveTemplate("")
	require.ErrorContains(t, err, "dev has no default template")
	n.mustApply(putTemplateCommand(t, "slow", true))
	n.mustApply(putTemplateCommand(t, "fast", true))
	require.False(t, n.mustApply(putTemplateCommand(t, "fast", true)).Changed)

	loaded := fsm.NewStore()
	require.NoError(t, loaded.Load(bytes.NewReader(n.saveSnapshot())))
	env, _ := loaded.State().Environment(dev.Tenant, dev.Environment)
	require.Equal(t, []*model.PlanTemplate{planTemplate(t, "fast", true), planTemplate(t, "slow", false)}, env.Templates())
	_, err = env.ResolveTemplate("fsat")
	require.ErrorContains(t, err, `template "fsat" not found in dev; name one of: fast, slow`)
	require.NotContains(t, string(env.Templates()[0].Record()), `"flag"`)
}

func TestTemplate_RejectsFieldsOfASingleRollout(t *testing.T) {
	p := planForFWithMetricFromStep(t, 0, `[{"setWeight":10}]`)
	p.Environment, p.Controls = "dev", "rule:beta"
	var fields []string
	for _, problem := range (&model.PlanTemplate{Key: "k", Plan: p}).Check() {
		fields = append(fields, problem.Field)
	}
	require.Equal(t, []string{
		"/plan/name", "/plan/environment", "/plan/flag", "/plan/controls", "/plan/target/variant", "/plan/steps/0",
	}, fields)
}

func TestTemplatePolicy_OnlyTheUnchangedPlanStartsDirectly(t *testing.T) {
	n := nodeWithFlagFAndTemplatePolicy(t, true)
	for name, change := range map[string]func(*fsm.StartRollout){
		"no template":      func(c *fsm.StartRollout) { c.Template = "" },
		"unknown template": func(c *fsm.StartRollout) { c.Template = "other" },
		"argument":         func(c *fsm.StartRollout) { c.Plan.Analysis.Args["service"] = "idle" },
		"attribute":        func(c *fsm.StartRollout) { c.Plan.Target.By = "absent" },
		"steps":            func(c *fsm.StartRollout) { c.Plan.Steps = c.Plan.Steps[2:] },
		"name":             func(c *fsm.StartRollout) { c.Plan.Name = "other" },
	} {
		c := startFromTemplateCommand(t, "f")
		change(&c)
		require.Contains(t, n.requireRejected(model.KindProtected, c).Detail, "only from a template", name)
	}
	dryRun := startFromTemplateCommand(t, "f")
	dryRun.Plan.Analysis.DryRun = []string{"errors"}
	require.Contains(t, n.requireRejected(model.KindProtected, dryRun).Detail, "without analysis")
	require.Equal(t, "standard", n.rollout(model.RolloutID("f", n.mustApply(startFromTemplateCommand(t, "f")).Revision)).Template)
}

func TestTemplatePolicy_ActionsMustFollowThePlan(t *testing.T) {
	n := nodeWithFlagFAndTemplatePolicy(t, true)
	id := model.RolloutID("f", n.mustApply(startFromTemplateCommand(t, "f")).Revision)
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.requireRejected(model.KindProtected, rolloutTransition(id, model.RolloutActionSkip))
	n.requireRejected(model.KindProtected, rolloutTransition(id, model.RolloutActionPromoteFull))
	n.transitionRollout(id, model.RolloutActionPromote) // the manual hold
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.requireRejected(model.KindProtected, rolloutTransition(id, model.RolloutActionPromote)) // the timed hold
	n.transitionRollout(id, model.RolloutActionPause)
	n.transitionRollout(id, model.RolloutActionResume)
	n.transitionRollout(id, model.RolloutActionAbort)
	n.transitionRollout(id, model.RolloutActionRetry)
	n.transitionRollout(id, model.RolloutActionAbort)

	stricter := putTemplateCommand(t, "standard", true)
	stricter.Template.Plan.Analysis.Background.Metrics[0].FailureCondition = "result > 0.01"
	n.applyViaApprovedRequest(stricter)
	n.requireRejected(model.KindProtected, rolloutTransition(id, model.RolloutActionRetry))
}

func TestTemplatePolicy_ApprovalIgnoresTemplates(t *testing.T) {
	n := nodeWithFlagFAndTemplatePolicy(t, true)
	n.protectDevWithTwoLaunchApprovals()
	n.requireRejected(model.KindProtected, startFromTemplateCommand(t, "f"))
}

func TestTemplatePolicy_EditsNeedApprovalEvenWithoutProtection(t *testing.T) {
	n := nodeWithFlagFAndTemplatePolicy(t, false)
	put, remove := putTemplateCommand(t, "weak", false), fsm.DeleteTemplate{Scope: dev, Key: "standard"}
	for _, c := range []fsm.Command{put, remove, fsm.Batch{Scope: dev, Commands: []fsm.Command{put}}} {
		n.requireRejected(model.KindProtected, c)
	}
	n.applyViaApprovedRequest(put, remove)
	require.Equal(t, []*model.PlanTemplate{put.Template}, n.devEnv().Templates())
}

func TestTemplate_EmergencyWriteCannotEditIt(t *testing.T) {
	n := nodeWithFlagFAndTemplatePolicy(t, true)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Rollouts: new(model.RolloutsDirect)}})
	for _, c := range []fsm.Command{putTemplateCommand(t, "weak", false), fsm.DeleteTemplate{Scope: dev, Key: "standard"}} {
		p := n.proposalFromAnn(c)
		p.Comment = "incident"
		require.Contains(t, n.requireProposalRejected(model.KindProtected, p).Detail, "can only reduce exposure")
	}
}

func TestTemplate_ChangeRequestConflictsWithALaterEdit(t *testing.T) {
	n := nodeWithFlagFAndTemplatePolicy(t, true)
	first, second := putTemplateCommand(t, "standard", true), putTemplateCommand(t, "standard", true)
	first.Template.Description, second.Template.Description = "first", "second"
	id := n.openApprovedRequest(first)
	n.applyViaApprovedRequest(second)
	require.Equal(t, "change.moved",
		n.requireRejected(model.KindConflict, changeTransition(dev, id, fsm.ChangeActionApply)).Problems[0].Code)
}

func TestTemplatePolicy_LocksOutcomeMetrics(t *testing.T) {
	n := nodeWithFlagFAndTemplatePolicy(t, true)
	put := putTemplateCommand(t, "outcomes", false)
	put.Template.Plan.Analysis.Background.Metrics = []model.Metric{
		{Name: "errors", Interval: 1000, Outcomes: &model.Outcomes{Metric: "errors"}},
	}
	open := fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{put}}
	require.Equal(t, "template.metric", n.requireRejected(model.KindInvalid, open).Problems[0].Code)

	n.mustApply(putRateMetricCommand("errors"))
	weaker := putRateMetricCommand("errors")
	weaker.Metric.Event = "never-sent"
	id := n.openApprovedRequest(put)
	require.Contains(t, n.requireRejected(model.KindConflict, weaker).Detail, id)
	n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApply))
	require.Contains(t, n.requireRejected(model.KindConflict, weaker).Detail, `template "outcomes"`)

	n.mustApply(fsm.SetPolicy{Scope: dev, Reset: true})
	n.mustApply(weaker)
	n.requireRejected(model.KindConflict, fsm.DeleteMetric{Scope: dev, Key: "errors"})
}

func TestDiff_Templates(t *testing.T) {
	n := newNode(t)
	n.mustApply(putTemplateCommand(t, "old", true))
	n.mustApply(putTemplateCommand(t, "same", false))
	require.Empty(t, fsm.Diff(dev, n.devEnv(), fsm.Content{}, true), "files without a templates list leave them alone")

	edited := planTemplate(t, "same", true)
	edited.Plan.Steps[3].Hold.For = 60_000
	files := fsm.Content{StatesTemplates: true, Templates: []*model.PlanTemplate{edited}}
	require.Len(t, fsm.Diff(dev, n.devEnv(), files, false), 1)
	commands := fsm.Diff(dev, n.devEnv(), files, true)
	require.Equal(t, []fsm.Command{fsm.DeleteTemplate{Scope: dev, Key: "old"}, fsm.PutTemplate{Scope: dev, Template: edited}}, commands)
	require.Equal(t, []string{"default (none) → true", `plan/steps/3/hold "1h0m0s" → "1m0s"`, "replaces old as the default"},
		fsm.DiffCommand(n.devEnv(), commands[1], math.MaxUint64).Lines)
	n.mustApply(fsm.Batch{Scope: dev, Since: n.devEnv().Revision(), Files: true, Commands: commands})
	require.Empty(t, fsm.Diff(dev, n.devEnv(), files, true))
}

func TestPutTemplate_NeedsATemplate(t *testing.T) {
	require.ErrorContains(t, fsm.Check(fsm.PutTemplate{Scope: dev}), "a template is required")
}

func TestPutTemplate_LimitsTemplatesPerEnvironment(t *testing.T) {
	n := newNode(t)
	for i := range 100 {
		n.mustApply(putTemplateCommand(t, fmt.Sprint("t", i), false))
	}
	require.Contains(t, n.requireRejected(model.KindInvalid, putTemplateCommand(t, "more", false)).Detail, "holds 100 templates")
	require.True(t, n.mustApply(putTemplateCommand(t, "t0", true)).Changed)
}

func TestDeleteTemplate_RejectsUnknownKey(t *testing.T) {
	require.Contains(t, newNode(t).requireRejected(model.KindNotFound, fsm.DeleteTemplate{Scope: dev, Key: "a"}).Detail,
		"template not found")
}

func TestDiff_CreatesTheFirstDefaultTemplate(t *testing.T) {
	n, put := newNode(t), putTemplateCommand(t, "standard", true)
	require.Equal(t, []fsm.Command{put}, fsm.Diff(dev, n.devEnv(), fsm.Content{Templates: []*model.PlanTemplate{put.Template}}, false))
	require.Equal(t, []string{"becomes the default"}, fsm.DiffCommand(n.devEnv(), put, math.MaxUint64).Lines)
}
