package operations

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/pageerrors"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/builtinplan"
)

// This file builds the plan of a start that continues an earlier rollout of the same candidate.

// continues reports whether a rollout has the flag, and the candidate and the rule as far as the start names them.
func (s TemplateStart) continues(r *model.Rollout) bool {
	target := r.Plan().Target
	return r.Flag == s.Flag && cmp.Or(s.Controls, r.Controls) == r.Controls &&
		(s.Variant == "" && s.Value == nil || target.Equal(model.PlanTarget{Variant: s.Variant, Value: s.Value}))
}

// supersededRollout returns the live rollout whose plan a start with --supersede begins from, or nil.
func (s TemplateStart) supersededRollout(env *fsm.Environment) (*model.Rollout, error) {
	found := slices.DeleteFunc(env.LiveRollouts(), func(r *model.Rollout) bool { return !r.Phase.Live() || !s.continues(r) })
	if s.Template != "" || len(found) == 0 {
		return nil, nil
	}
	if at := slices.IndexFunc(found, func(r *model.Rollout) bool { return r.Controls == model.TargetDefault }); at >= 0 {
		return found[at], nil
	}
	if len(found) > 1 {
		return nil, FieldProblem("/controls", "rollout.controls",
			fmt.Sprintf("the flag has rollouts of %s and of %s; name one with --controls", found[0].Controls, found[1].Controls))
	}
	return found[0], nil
}

// changedPlan returns the plan of a running rollout with what the start names.
func (s TemplateStart) changedPlan(r *model.Rollout, chooseChecks func() builtinplan.Checks) (*model.Plan, error) {
	builtIn, err := s.builtInPlan(builtinplan.OnlyRequests) // it validates the options
	if err != nil {
		return nil, err
	}
	p := *r.Plan()
	p.Target.By, p.Analysis.Args = cmp.Or(s.By, p.Target.By), maps.Clone(p.Analysis.Args)
	if err := setArguments(&p, "the running plan", s.Args); err != nil {
		return nil, err
	}
	if len(s.Steps) > 0 || s.Hold != nil {
		p.Steps, err = s.changedSteps(r)
		if err != nil {
			return nil, err
		}
		p.Generate = nil
	}
	namesAnalysis := len(s.Allow) > 0 || s.Analysis
	switch {
	case s.NoAnalysis || namesAnalysis && p.Analysis.None:
		if builtIn, err = s.builtInPlan(chooseChecks()); err != nil {
			return nil, err
		}
		p.Analysis, p.ProgressDeadline, p.OnDeadline = builtIn.Plan.Analysis, builtIn.Plan.ProgressDeadline, builtIn.Plan.OnDeadline
	case namesAnalysis:
		background := *cmp.Or(p.Analysis.Background, &model.Background{})
		background.Metrics, err = s.changedMetrics(background.Metrics, builtIn.Plan.Analysis.Background.Metrics[0])
		if err != nil {
			return nil, err
		}
		p.Analysis.Background = &background
	}
	return &p, nil
}

// changedMetrics returns the background metrics of a running rollout with what the start allows. builtIn is the metric `requests` that a
// new rollout would have.
func (s TemplateStart) changedMetrics(running []model.Metric, builtIn model.Metric) ([]model.Metric, error) {
	isPageCheck := func(m model.Metric) bool { return pageerrors.Is(&m) }
	metrics, hasPageCheck := slices.Clone(running), slices.ContainsFunc(running, isPageCheck)
	if hasPageCheck && slices.Contains(s.Allow, builtinplan.PageErrors) {
		if metrics = slices.DeleteFunc(metrics, isPageCheck); len(metrics) == 0 {
			return []model.Metric{builtIn}, nil
		}
	}
	at := slices.IndexFunc(metrics, func(m model.Metric) bool { return m.Requests != nil })
	switch {
	case builtIn.Requests.Allow == nil && (!s.Analysis || at < 0 && hasPageCheck): // the start names nothing about requests
		return metrics, nil
	case at < 0:
		return nil, FieldProblem("/allow", "plan.requests",
			"the running plan has no background metric `requests`; to change its metrics, give a plan file or a template")
	}
	requests := *metrics[at].Requests
	requests.Allow, metrics[at].Requests = builtIn.Requests.Allow, &requests
	return metrics, nil
}

// changedSteps returns the steps of a running rollout with the named percentages and hold. It drops no approval, gate or analysis step.
func (s TemplateStart) changedSteps(r *model.Rollout) (steps []model.Step, err error) {
	var holds []model.Duration
	for _, step := range r.Plan().ExpandedSteps() {
		isTimed := step.Hold != nil && !step.Hold.Forever()
		if r.Plan().BlueGreen != nil || !isTimed && step.SetWeight == nil && len(s.Steps) > 0 {
			return nil, FieldProblem("/steps", "plan.steps",
				"the running plan has other steps than percentages and timed waits; to change them, give a plan file or a template")
		}
		if isTimed {
			step.Hold = &model.Hold{For: *cmp.Or(s.Hold, &step.Hold.For)}
			holds = append(holds, step.Hold.For)
		}
		steps = append(steps, step)
	}
	if len(s.Steps) == 0 && len(holds) == 0 {
		return nil, FieldProblem("/hold", "plan.hold", "the running plan has no timed wait; give --steps too, or a plan file")
	}
	if len(s.Steps) == 0 {
		return steps, nil
	}
	if s.Hold == nil {
		if holds = slices.Compact(holds); len(holds) != 1 {
			return nil, FieldProblem("/hold", "plan.hold", "the running plan has no single duration for its waits; give --hold too")
		}
		s.Hold = &holds[0]
	}
	builtIn, err := s.builtInPlan(builtinplan.OnlyRequests)
	if err != nil {
		return nil, err
	}
	return builtIn.Plan.Steps, nil
}
