package operations

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/builtinplan"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/warnings"
	"github.com/hoistflags/hoist/transport/source"
)

var errNoPlans = &model.Error{Kind: apierror.KindUnimplemented, Op: "rollout.start", Detail: "this server cannot start rollouts"}

// Start starts a rollout from a plan. If the flag already serves the candidate, nothing starts and the receipt reports no change. The
// same holds if the plan is already running, and the response then has that rollout.
func (rollouts Rollouts) Start(ctx context.Context, req Request, r *hoistv1.StartRolloutRequest) (*hoistv1.StartRolloutResponse, error) {
	if rollouts.plans == nil {
		return nil, errNoPlans
	}
	// authorize first, because parsing a plan is expensive
	if err := req.Caller.MayAnywhere(auth.Permission{Verb: fsm.StartRollout{}.Verb()}); err != nil {
		return nil, err
	}
	plan, warnings, err := rollouts.plans.Parse([]byte(r.GetPlan()))
	if err != nil {
		return nil, err
	}
	c := fsm.StartRollout{Scope: req.Caller.Scope(cmp.Or(r.GetEnvironment(), plan.Environment)), Plan: plan, Supersede: r.GetSupersede()}
	if err := rollouts.checkTenant(c.Tenant, plan); err != nil {
		return nil, err
	}
	start := rolloutStart{StartRollout: c}
	// Even a fixed plan needs the current state, to find an abort or a pause.
	receipt, err := rollouts.write(ctx, req, computedCommand(func(state *fsm.State) (fsm.Command, error) {
		if r.GetEnable() {
			if _, err := start.enabling(state, req.Caller); err != nil {
				return nil, err
			}
		}
		return start.command(), rollouts.checkSeries(ctx, req, state, start)
	}))
	if err != nil {
		return nil, err
	}
	return rollouts.startResponse(ctx, req, start, plan.Name, warnings, receipt)
}

// rolloutStart is the start of a rollout, with the write that enables its flag first, if any.
type rolloutStart struct {
	fsm.StartRollout
	flagEnabling
}

// enabling returns the command that starts the rollout, and first enables the flag if it is disabled.
func (s *rolloutStart) enabling(state *fsm.State, caller auth.Caller) (fsm.Command, error) {
	const code = "rollout.enable"
	if err := caller.May(auth.Permission{Verb: s.Verb()}, s.Environment); err != nil { // errors reveal the flag
		return nil, err
	}
	env, err := source.FindEnvironment(state, s.Scope)
	if err != nil {
		return nil, err
	}
	s.flagEnabling, err = enableFlag(state, env, s.Plan.Flag, s.Plan.Controls, code)
	if err != nil {
		return nil, err
	}
	if s.enabled != nil && s.enabled.Off == s.Plan.Target.Variant {
		return nil, FieldProblem("/enable", code, "all users already get this variant, because it is the off variant; roll out another one")
	}
	return s.command(), nil
}

func (s rolloutStart) command() fsm.Command { return s.followedBy(s.Scope, s.StartRollout) }

// preview returns the rollout that the start would create if it had its approvals, or nil if it would fail or change nothing.
func (s rolloutStart) preview(state *fsm.State, env *fsm.Environment, actor model.Actor) *model.Rollout {
	return previewRollout(state, env, actor, s.command(), s.Plan)
}

// previewRollout is [rolloutStart.preview] for a command that starts the plan.
func previewRollout(state *fsm.State, env *fsm.Environment, actor model.Actor, cmd fsm.Command, plan *model.Plan) *model.Rollout {
	if fsm.Check(cmd) != nil {
		return nil
	}
	after, err := state.AfterCommands(env, actor, commandsOf(cmd))
	if err != nil {
		return nil
	}
	r, _ := after.Rollout(model.RolloutID(plan.Name, state.Index()+1))
	return r
}

// StartOptions are the options of a start from a template. See hoistv1.StartRolloutRequest.
type StartOptions struct{ Supersede, Enable bool }

// TemplateStart selects a template and what to roll out with it.
type TemplateStart struct {
	// Key of the plan template. Default: the environment's default template, or the built-in plan if it has none.
	Template string `json:"template,omitempty"`
	Flag     string `json:"flag"` // Key of the flag or config.
	// For a flag: the variant to roll out. Default: its only variant besides its off variant.
	Variant string           `json:"variant,omitempty"`
	Value   *evaluator.Value `json:"value,omitzero"` // For a config: the value to roll out.
	// Part of the flag that the rollout changes: `rule:ID` for the rule with that ID, or `default` for what the flag serves when no rule
	// matches. Default: `default`. It is required if only a rule serves the variant to a percentage of its users.
	Controls string `json:"controls,omitempty"`
	// Context attribute whose value is hashed to assign a user to a variant. It replaces the template's `target.by`.
	By string `json:"by,omitempty"`
	// Values, by name, that replace those in the template's `analysis.args` for this rollout.
	Args map[string]string `json:"args,omitempty"`
	// For the built-in plan: its percentages, of which the last is 100. Default: 10, 25, 50 and 100.
	Steps []model.Percent `json:"steps,omitempty"`
	// For the built-in plan: how long the rollout waits at each percentage. Default: 5m.
	Hold *model.Duration `json:"hold,omitzero"`
	// For the built-in plan: advance by time alone, without metrics.
	NoAnalysis bool `json:"noAnalysis,omitzero"`
	// For the built-in plan: the differences that the release intends, of `4xx`, `redirects`, `abandoned`, `slow` and `other`.
	// `page-errors` omits the check of the pages' errors.
	Allow []string `json:"allow,omitempty"`
	// When a rollout is superseded: check the metric `requests` with exactly `allow`, even if that is empty.
	Analysis bool `json:"analysis,omitzero"`
}

// StartFromTemplate builds the plan from the stored template. The state machine decides whether the template's approval covers that plan.
func (rollouts Rollouts) StartFromTemplate(
	ctx context.Context, req Request, scope model.Scope, in TemplateStart, opts StartOptions,
) (*hoistv1.StartRolloutResponse, error) {
	// errors reveal the templates
	if err := req.Caller.May(auth.Permission{Verb: fsm.StartRollout{}.Verb()}, scope.Environment); err != nil {
		return nil, err
	}
	if problems := model.CheckKey("/flag", in.Flag); len(problems) > 0 {
		return nil, problems
	}
	c, warnings := rolloutStart{StartRollout: fsm.StartRollout{Scope: scope, Supersede: opts.Supersede}}, []string(nil)
	receipt, err := rollouts.write(ctx, req, computedCommand(func(state *fsm.State) (fsm.Command, error) {
		env, err := source.FindEnvironment(state, scope)
		if err != nil {
			return nil, err
		}
		chooseChecks := func() builtinplan.Checks { return rollouts.chooseChecks(ctx, env, in, opts) }
		c.Plan, c.Template, err = in.resolvePlan(env, opts.Supersede, chooseChecks)
		if err != nil {
			return nil, err
		}
		warnings, err = rollouts.checkPlan(scope.Tenant, c.Plan) // the server's settings may have changed since the template was written
		if err == nil && opts.Enable {
			_, err = c.enabling(state, req.Caller)
		}
		if err == nil && c.Template == "" {
			err = rollouts.checkCounted(ctx, req, state, env, c)
		}
		if err == nil {
			err = rollouts.checkSeries(ctx, req, state, c)
		}
		return c.command(), err
	}))
	if err != nil {
		return nil, err
	}
	return rollouts.startResponse(ctx, req, c, rollouts.startedPlanName(c, in.Flag, receipt), warnings, receipt)
}

// startedPlanName returns the name of the plan that a start from a template has used. A superseded plan passes its name on.
func (rollouts Rollouts) startedPlanName(c rolloutStart, flag string, receipt *hoistv1.Receipt) string {
	if env, ok := rollouts.store.State().Environment(c.Tenant, c.Environment); ok && receipt.GetReplayed() {
		for _, r := range env.Rollouts() {
			if r.Flag == flag && r.Created == receipt.GetRevision() {
				return r.Plan().Name
			}
		}
	}
	return cmp.Or(c.Plan, &model.Plan{Name: model.TemplatePlanName(flag)}).Name
}

// resolvePlan returns the plan of the start, and the key of the template that it comes from, if any.
func (s TemplateStart) resolvePlan(
	env *fsm.Environment, supersedes bool, chooseChecks func() builtinplan.Checks,
) (p *model.Plan, template string, err error) {
	if s.Variant != "" && s.Value != nil {
		return nil, "", FieldProblem("/variant", "rollout.target", variantOrValue)
	}
	if supersedes {
		if r, err := s.supersededRollout(env); err != nil {
			return nil, "", err
		} else if r != nil {
			p, err = s.changedPlan(r, chooseChecks)
			return p, r.Template, err
		}
	}
	t, err := s.resolveTemplate(env, chooseChecks)
	if err != nil {
		return nil, "", err
	}
	if p, err = s.plan(env, t); err != nil {
		return nil, "", err
	}
	return p, t.Key, nil
}

// startResponse completes the response to a successful start of the named plan. c has no plan if a start from a template was replayed.
func (rollouts Rollouts) startResponse(
	ctx context.Context, req Request, c rolloutStart, name string, planWarnings []string, receipt *hoistv1.Receipt,
) (*hoistv1.StartRolloutResponse, error) {
	out := &hoistv1.StartRolloutResponse{Warnings: planWarnings, Receipt: receipt}
	state := rollouts.store.State()
	env, ok := state.Environment(c.Tenant, c.Environment)
	if !ok { // it was deleted since
		return out, nil
	}
	var planned *model.Rollout
	var err error
	switch id := model.RolloutID(name, receipt.GetRevision()); {
	case !receipt.GetChanged() && receipt.GetChangeId() == "":
		if r := runningRollout(env, c.Plan, name, receipt.GetRevision()); r != nil {
			out.Rollout, err = rollouts.Get(c.Scope, r.ID)
		}
		out.Warnings = append(out.Warnings, warnings.OfScheduledDisable(env, c.Plan)...)
	case !receipt.GetDryRun() && receipt.GetChangeId() == "":
		out.Rollout, err = rollouts.rolloutAfter(c.Scope, id, receipt)
		planned, _ = env.Rollout(id)
	case c.Plan != nil:
		planned = c.preview(state, env, req.Caller.Actor)
	}
	if planned != nil && c.Plan != nil {
		out.Warnings = append(out.Warnings, warnings.OfLateRollbacks(env, c.Plan)...)
		rollouts.addOverview(ctx, env, c, planned, out)
	}
	if receipt.GetDryRun() && receipt.GetChanged() {
		rollouts.addProbes(ctx, req, c, planned, out)
	}
	return out, err
}

// runningRollout returns the rollout that made a start at a revision a no-op, or nil. It may have ended since. plan is nil for the replay
// of a start from a template.
func runningRollout(env *fsm.Environment, plan *model.Plan, name string, revision uint64) *model.Rollout {
	for _, r := range env.Rollouts() {
		samePlan := r.Plan().Name == name && (plan == nil || bytes.Equal(planJSON(r.Plan()), planJSON(plan)))
		if samePlan && r.Created <= revision && (r.Phase.Live() || r.Revision > revision) {
			return r
		}
	}
	return nil
}

// plan returns the template's plan with the request's changes.
func (s TemplateStart) plan(env *fsm.Environment, t *model.PlanTemplate) (*model.Plan, error) {
	switch {
	case t.Key == "" && len(s.Args) > 0:
		return nil, FieldProblem("/args", "template.argument", "the built-in plan has no arguments; name a template")
	case s.Variant == "" && s.Value == nil:
		variant, err := onlyCandidate(env, s.Flag)
		if err != nil {
			return nil, err
		}
		s.Variant = variant
	}
	p := t.PlanFor(s.Flag, s.Controls, model.PlanTarget{Variant: s.Variant, Value: s.Value, By: s.By})
	return p, setArguments(p, "template "+t.Key, s.Args)
}

// setArguments replaces arguments in a plan that has its own map of them. source names the plan in an error.
func setArguments(p *model.Plan, source string, args map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(args)) {
		if _, ok := p.Analysis.Args[name]; !ok {
			return FieldProblem("/args", "template.argument",
				fmt.Sprintf("%s has no argument %.64q; its analysis.args has: %s",
					source, name, cmp.Or(strings.Join(slices.Sorted(maps.Keys(p.Analysis.Args)), ", "), "none")))
		}
		p.Analysis.Args[name] = args[name]
	}
	return nil
}

// checkPlan validates a decoded plan as Plans.Parse validates a document, and returns its warnings.
func (wr *writer) checkPlan(tenant string, plan *model.Plan) ([]string, error) {
	if wr.plans == nil {
		return nil, errNoPlans
	}
	_, warnings, err := wr.plans.Parse(planJSON(plan))
	if err != nil {
		return nil, err
	}
	return warnings, wr.checkTenant(tenant, plan)
}

// checkTenant rejects a plan that names something which the server's settings reserve for other tenants.
func (wr *writer) checkTenant(tenant string, plan *model.Plan) error {
	if p, ok := wr.plans.(tenantPlans); ok {
		return p.Allows(tenant, plan)
	}
	return nil
}
