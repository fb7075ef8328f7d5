package operations

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
	"github.com/hoistflags/hoist/internal/leader/builtinplan"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

// resolveTemplate returns the named or the default template, or else the built-in plan as a template without a key.
func (s TemplateStart) resolveTemplate(env *fsm.Environment, chooseChecks func() builtinplan.Checks) (*model.PlanTemplate, error) {
	if _, hasDefault := env.DefaultTemplate(); s.Template == "" && !hasDefault {
		return s.builtInPlan(chooseChecks())
	}
	t, err := env.ResolveTemplate(s.Template)
	if err == nil && (len(s.Steps) > 0 || s.Hold != nil || s.NoAnalysis || len(s.Allow) > 0) {
		return nil, FieldProblem("/template", "template.fixed", fmt.Sprintf(
			"template %s sets the steps, the waits and the analysis of this rollout; omit those options, or use a plan file", t.Key))
	}
	return t, err
}

// builtInPlan returns the plan of an environment without a default template.
func (s TemplateStart) builtInPlan(checks builtinplan.Checks) (*model.PlanTemplate, error) {
	options := builtinplan.Options{Steps: s.Steps, NoAnalysis: s.NoAnalysis, Allow: s.Allow, Checks: checks}
	if s.Hold != nil {
		if *s.Hold <= 0 {
			return nil, FieldProblem("/hold", "plan.hold", "expected a duration above 0, such as 5m")
		}
		options.Hold = *s.Hold
	}
	previous := model.Percent(0)
	for _, weight := range s.Steps {
		if weight <= previous || weight > model.All {
			return nil, FieldProblem("/steps", "plan.steps", "expected rising percentages above 0 and up to 100, such as 10,50,100")
		}
		previous = weight
	}
	if len(s.Steps) > 0 && previous != model.All {
		percentage := strings.TrimSuffix(previous.String(), "%")
		return nil, FieldProblem("/steps", "plan.steps", fmt.Sprintf(
			"a rollout ends with all users, so the last step must be 100; to stay at %s %%, use hoist flag set %s --split %s=%[1]s%%",
			percentage, s.Flag, cmp.Or(s.Variant, "on")))
	}
	if s.NoAnalysis && (len(s.Allow) > 0 || s.Analysis) {
		return nil, FieldProblem("/allow", "plan.requests", "a rollout without analysis compares no requests; omit one of the two options")
	}
	for _, name := range s.Allow {
		if !rolloutrule.CanAllow(name) && name != builtinplan.PageErrors {
			return nil, FieldProblem("/allow", "plan.requests",
				fmt.Sprintf("invalid difference %.64q: expected %s, %s", name, builtinplan.PageErrors, rolloutrule.AllowChoices))
		}
	}
	return options.Template(), nil
}

// onlyCandidate returns a flag's only variant besides its off variant.
func onlyCandidate(env *fsm.Environment, key string) (string, error) {
	record, ok := env.Flag(key)
	if !ok {
		return "", KeyNotFound("flag.get", model.ObjectFlag, key, env)
	}
	flag := record.Flag()
	var candidates []string
	for _, v := range flag.Variants {
		if v.Key != flag.Off {
			candidates = append(candidates, v.Key)
		}
	}
	switch len(candidates) {
	case 0:
		return "", FieldProblem("/variant", "rollout.target", variantOrValue)
	case 1:
		return candidates[0], nil
	}
	return "", FieldProblem("/variant", "rollout.target", "name the variant to roll out: "+strings.Join(candidates, ", "))
}

const variantOrValue = "give either the variant of a flag or the value of a config"

// middlewareLines has the line that makes an application count requests, by SDK.
var middlewareLines = []struct{ sdk, line string }{
	{"go", "`handler = flags.Middleware(handler)` in Go, with `flags.WithContext(r.Context())` in handlers"},
	{"java", "the servlet filter `new HoistFilter(flags)` in Java"},
	{"node", "`flags.countHttpRequests()` in Node"},
	{"python", "`flags.wsgi_middleware(app)` or `flags.asgi_middleware(app)` in Python, and `flags.count_request()` around a job"},
}

// describeUncounted returns the message for an environment in which no application counts requests, with the line to add.
func (rollouts Rollouts) describeUncounted(ctx context.Context, scope model.Scope, t flagTraffic) string {
	problem := "no connected application counts requests in " + scope.Environment
	if t.pages.areAlone {
		return problem + "; " + t.pages.advise()
	}
	var connected []clients.Client
	if rollouts.directory != nil {
		connected = rollouts.directory.Connected(ctx, scope).Clients
	}
	var all, used []string
	for _, m := range middlewareLines {
		all = append(all, m.line)
		if slices.ContainsFunc(connected, func(c clients.Client) bool { return c.SDK == m.sdk }) {
			used = append(used, m.line)
		}
	}
	text := problem + "; add " + cmp.Or(strings.Join(used, ", or "), strings.Join(all, ", or "))
	if t.pages.isVisible {
		text += "; " + t.pages.advise()
	}
	return text
}

// checkCounted rejects a start of the built-in plan that nothing would measure. A start that changes nothing, or that fails for another
// reason, keeps that result.
func (rollouts Rollouts) checkCounted(ctx context.Context, req Request, state *fsm.State, env *fsm.Environment, c rolloutStart) error {
	if requestCheckOf(c.Plan) == nil {
		return nil
	}
	if counting, _ := rollouts.countingApplications(ctx, c.Scope, c.Plan.Flag); len(counting) > 0 {
		return nil
	}
	if c.preview(state, env, req.Caller.Actor) == nil {
		return nil
	}
	detail := rollouts.describeUncounted(ctx, c.Scope, rollouts.readTraffic(ctx, env, c.Plan.Flag))
	return c.Target(model.ObjectFlag, c.Plan.Flag).Annotate(&model.Error{Kind: model.KindState, Op: c.Verb(),
		Detail: detail + "; to advance by time alone, use --no-analysis" + warnings.ChangeOptionIn(env)})
}
