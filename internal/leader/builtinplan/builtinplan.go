// Package builtinplan defines the rollout plan of an environment without a default template.
package builtinplan

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
	"github.com/hoistflags/hoist/internal/format/shellword"
)

const (
	defaultHold        = model.Duration(5 * time.Minute / time.Millisecond)
	progressDeadline   = model.Duration(time.Hour / time.Millisecond) // for a service with little traffic to reach the minimum of requests
	pageErrorsInterval = model.Duration(10 * time.Second / time.Millisecond)
)

var defaultSteps = []model.Percent{model.All / 10, model.All / 4, model.All / 2, model.All}

// Options are the settings of the built-in plan. Zero values select the defaults.
type Options struct {
	Steps      []model.Percent
	Hold       model.Duration
	NoAnalysis bool
	Allow      []string // the differences in requests, and PageErrors, which the plan does not store
	Checks     Checks
}

// PageErrors is the name of the plan's metric of page errors, and the item of "allow" that omits it.
const PageErrors = "page-errors"

// Checks selects the metrics of a plan with analysis.
type Checks int

// The selections.
const (
	OnlyRequests Checks = iota
	OnlyPages
	RequestsAndPages
)

// Template returns the plan as a template without a key. It does not validate the options.
func (o Options) Template() *model.PlanTemplate {
	if len(o.Steps) == 0 {
		o.Steps = defaultSteps
	}
	p := &model.Plan{Analysis: model.Analysis{None: o.NoAnalysis}}
	for _, weight := range o.Steps {
		p.Steps = append(p.Steps, model.Step{SetWeight: &weight}, model.Step{Hold: &model.Hold{For: cmp.Or(o.Hold, defaultHold)}})
	}
	if !o.NoAnalysis {
		p.Analysis.Background = &model.Background{Metrics: o.metrics()}
		p.ProgressDeadline, p.OnDeadline = progressDeadline, model.OnPause
	}
	return &model.PlanTemplate{Plan: p}
}

func (o Options) metrics() (metrics []model.Metric) {
	if o.Checks != OnlyPages {
		requests := &model.Requests{}
		allow := slices.Compact(slices.Sorted(slices.Values(o.Allow))) // in a fixed order, so that a repeated start has the same plan
		if allow = slices.DeleteFunc(allow, func(name string) bool { return name == PageErrors }); len(allow) > 0 {
			requests.Allow = &allow
		}
		metrics = append(metrics, model.Metric{Name: "requests", Requests: requests})
	}
	if o.Checks != OnlyRequests {
		metrics = append(metrics,
			model.Metric{Name: PageErrors, Interval: pageErrorsInterval, Outcomes: &model.Outcomes{Metric: rolloutrule.PageErrorsKey}})
	}
	return metrics
}

// OptionsOf returns the options that yield the plan of a rollout, and false if it does not have the built-in plan.
func OptionsOf(r *model.Rollout) (o Options, ok bool) {
	p := r.Plan()
	o.NoAnalysis = p.Analysis.None
	for _, step := range p.Steps {
		if step.SetWeight != nil {
			o.Steps = append(o.Steps, *step.SetWeight)
		} else if step.Hold != nil {
			o.Hold = step.Hold.For
		}
	}
	if p.UsesMetric(rolloutrule.PageErrorsKey) {
		o.Checks = OnlyPages
	}
	for _, m := range p.Metrics() {
		if m.Requests != nil {
			o.Allow = slices.Clone(m.Requests.Allowed())
			if o.Checks == OnlyPages {
				o.Checks = RequestsAndPages
			}
		}
	}
	t := o.Template()
	t.Plan.Target.By = p.Target.By
	return o, r.Template == "" && t.Yields(p)
}

// StartCommand returns the command that rolls out the target of a rollout again, with these options.
func (o Options) StartCommand(r *model.Rollout, environment string) string {
	words, target := []string{"hoist rollout start", r.Flag}, r.Plan().Target
	addIf := func(isNeeded bool, option, value string) {
		if isNeeded {
			words = append(words, option, shellword.Quote(value))
		}
	}
	switch v := target.Value; {
	case v == nil:
		addIf(true, "--variant", target.Variant)
	case v.Kind() == evaluator.KindString:
		addIf(true, "--value", v.AsString())
	default:
		addIf(true, "--value", string(v.AppendJSON(nil)))
	}
	var steps []string
	for _, weight := range o.Steps {
		steps = append(steps, strings.TrimSuffix(weight.String(), "%"))
	}
	if len(steps) > 0 && !slices.Contains(o.Steps, model.All) { // the completion of a plan gives 100 % without a step
		steps = append(steps, "100")
	}
	addIf(r.Plan().Controls != "", "--controls", r.Controls)
	addIf(target.By != "", "--by", target.By)
	addIf(len(steps) > 0 && !slices.Equal(o.Steps, defaultSteps), "--steps", strings.Join(steps, ","))
	addIf(o.Hold != defaultHold, "--hold", o.Hold.String())
	addIf(len(o.Allow) > 0, "--allow", strings.Join(o.Allow, ","))
	if o.NoAnalysis {
		words = append(words, "--no-analysis")
	}
	addIf(r.ApprovedBy > 0, "--change", "Roll out "+r.Flag)
	return strings.Join(append(words, "-e", environment), " ")
}
