package model

import (
	"fmt"

	"github.com/hoistflags/hoist/evaluator"
)

// ExpandedSteps returns the plan's expanded steps: the explicit steps, the generated ones, or those of the blue-green stages. A valid plan
// has at least one.
func (p *Plan) ExpandedSteps() []Step {
	switch {
	case p.BlueGreen != nil:
		return p.BlueGreen.expandSteps()
	case p.Generate != nil:
		return p.Generate.expandSteps()
	}
	return p.Steps
}

// expandSteps returns the generated steps. A wait follows each raise, including the last.
func (g *Generator) expandSteps() []Step {
	var out []Step
	last := Percent(0)
	gate := func(to Percent) {
		if g.Gates != nil && to > last {
			out = append(out, Step{Gates: g.Gates})
		}
		last = to
	}
	for _, w := range g.weights() {
		weight, hold := w, g.Hold
		gate(w)
		out = append(out, Step{SetWeight: &weight})
		if g.Delivery {
			out = append(out, deliveryStep())
		}
		out = append(out, Step{Hold: &hold})
	}
	gate(All) // the completion
	return out
}

// weights returns the generated weights. A computed progression is cut off after 100 weights.
//
//	linear, step 20, max 50           20 40 50
//	exponential, start 1, factor 2    1 2 4 8 16 32 64 100
//	fibonacci                         5 8 13 21 34 55 89 100
func (g *Generator) weights() []Percent {
	const limit = 100
	var out []Percent
	switch {
	case g.Linear != nil:
		top := g.Linear.Max
		if top == 0 {
			top = All
		}
		for w := g.Linear.Step; w > 0 && len(out) < limit; w += g.Linear.Step {
			out = append(out, min(w, top))
			if w >= top {
				break
			}
		}
	case g.Exponential != nil:
		factor := max(g.Exponential.Factor, 1)
		if g.Exponential.Factor == 0 {
			factor = 2
		}
		for w := g.Exponential.Start; w > 0 && len(out) < limit; w *= Percent(factor) {
			out = append(out, min(w, All))
			if w >= All {
				break
			}
		}
	case g.Fibonacci:
		for a, b := Percent(5000), Percent(8000); ; a, b = b, a+b {
			out = append(out, min(a, All))
			if a >= All {
				break
			}
		}
	default:
		out = g.List
	}
	return out
}

// expandSteps returns the blue-green stages as steps: preview, pre-analysis, wait, switch, post-analysis, and the wait during which the
// rollout can still be aborted. autoPromote is a wait after the pre-analysis, so its timer starts when that analysis succeeds.
func (b *BlueGreen) expandSteps() []Step {
	var out []Step
	if len(b.Preview.Segments) > 0 {
		out = append(out, Step{SetRing: RingPreview})
	}
	if b.PreAnalysis != nil {
		out = append(out, Step{Analysis: b.PreAnalysis})
	}
	if b.AutoPromote > 0 {
		out = append(out, Step{Hold: &Hold{For: b.AutoPromote}})
	} else {
		out = append(out, Step{Approval: &Approval{Count: 1}})
	}
	all := All
	out = append(out, Step{SetWeight: &all})
	if b.PostAnalysis != nil {
		out = append(out, Step{Analysis: b.PostAnalysis})
	}
	if b.WayBack > 0 {
		out = append(out, Step{Hold: &Hold{For: b.WayBack, FromRaise: true}})
	}
	return out
}

// RaisesAbove returns a problem for each raise of the plan that is larger than limit. It enforces Policy.MaxStep.
func (p *Plan) RaisesAbove(limit Percent) evaluator.Problems { return p.RaisesAboveFrom(0, limit) }

// RaisesAboveFrom is RaisesAbove for a rollout with an initial weight.
func (p *Plan) RaisesAboveFrom(initial, limit Percent) (problems evaluator.Problems) {
	if limit >= All {
		return nil
	}
	weight := initial
	add := func(at string, to Percent) {
		if to-weight > limit {
			problems = append(problems, problem(at, "policy.max-step",
				textf("this step raises from %s to %s at once, but the policy allows at most %s", weight, to, limit))...)
		}
		weight = max(to, initial)
	}
	steps := p.ExpandedSteps()
	for i := range steps {
		if w := steps[i].SetWeight; w != nil {
			add(fmt.Sprintf("/steps/%d/setWeight", i), *w)
		}
	}
	add("/steps", All) // completion
	return problems
}
