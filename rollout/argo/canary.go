package argo

import (
	"cmp"

	"github.com/hoistflags/hoist/fsm/model"
)

// shortestHold separates steps that Argo runs back to back. A plan must wait after each weight increase.
const shortestHold = model.Duration(1000)

// canary converts the steps and the background analysis.
func (c *converter) canary(p *model.Plan, f field) {
	f.checkFields([]string{"steps", "analysis"}, []string{"maxSurge", "maxUnavailable", "canaryService", "stableService", "canaryMetadata",
		"stableMetadata", "antiAffinity", "scaleDownDelaySeconds", "abortScaleDownDelaySeconds", "dynamicStableScale",
		"minPodsPerReplicaSet", "scaleDownDelayRevisionLimit", "trafficRouting", "pingPong", "replicaProgressThreshold"})
	total := c.trafficRouting(f.get("trafficRouting"))
	steps, startingStep := c.steps(f.get("steps"), total, c.number(f.get("analysis").get("startingStep"), nil))
	p.Steps = steps
	if a := f.get("analysis"); len(a.keys()) > 0 {
		metrics := c.analysis(a, "startingStep")
		p.Analysis.Background = &model.Background{StartingStep: startingStep, Metrics: metrics}
		for _, m := range metrics {
			if m.Count > 0 {
				c.note("metric %s has a count: its run restarts at each weight increase (repeat: perWeight)", m.Name)
			}
		}
	}
}

// trafficRouting returns the weight that means all traffic. The rest of trafficRouting is dropped, so it also reports the settings there
// that select users.
func (c *converter) trafficRouting(f field) (total int) {
	for _, name := range []string{"additionalIngressAnnotations", "canaryIngressAnnotations"} {
		if annotations := f.get("nginx").get(name); len(annotations.keys()) > 0 {
			c.note("%s can send users to the canary by header or cookie; the plan does not, so add a ring for them", annotations.path)
		}
	}
	given := f.get("maxTrafficWeight")
	if given.text() == "" {
		return 100
	}
	if total = c.number(given, nil); total <= 0 {
		given.reject("invalid total weight %q: use a positive number", given.text())
		return 100
	}
	if total != 100 {
		c.note("%s is %d, so weights were converted to percentages of %d", given.path, total, total)
	}
	return total
}

// steps converts the steps of a canary, and returns the index in the result at which Argo's step number startingStep begins.
func (c *converter) steps(list field, total, startingStep int) (steps []model.Step, start int) {
	var weight model.Percent
	raised := false // the weight increased and no step has waited since
	for i, s := range list.items() {
		s.checkFields([]string{"setWeight", "pause", "analysis"}, []string{"setCanaryScale"})
		for _, step := range c.convertStep(s, total) {
			raises := step.SetWeight != nil && *step.SetWeight > weight
			if raises && raised {
				steps = append(steps, model.Step{Hold: &model.Hold{For: shortestHold}})
				c.note("a wait of 1s was added before %s: a plan waits between two weight increases", s.path)
			}
			weight, raised = *cmp.Or(step.SetWeight, &weight), raises || raised && step.SetWeight != nil
			steps = append(steps, step)
		}
		if i < startingStep {
			start = len(steps)
		}
	}
	// Argo promotes fully right after the last step, and so does a plan.
	for len(steps) > 0 && steps[len(steps)-1].SetWeight != nil {
		steps = steps[:len(steps)-1]
		c.note("the final setWeight was left out: a plan serves the variant to all users after its last step")
	}
	if len(steps) == 0 {
		steps = []model.Step{{SetWeight: new(model.All)}, {Hold: &model.Hold{For: shortestHold}}}
		c.note("the canary has no step that waits, so the plan serves the variant to all users at once")
	}
	if start >= len(steps) {
		start = len(steps) - 1
		c.note("the background analysis now starts at the last step, because its startingStep is after it")
	}
	return steps, start
}

// convertStep converts one step. The result is empty for a step that only concerns pods.
//
//	Argo                            plan
//	setWeight: 20                   setWeight: 20
//	pause: {duration: 10m}          hold: 10m
//	pause: {}                       hold: {}, which an operator ends
//	analysis: {templates: […]}      analysis: {metrics: […]}
func (c *converter) convertStep(s field, total int) (out []model.Step) {
	if given := s.get("setWeight"); given.exists() {
		out = append(out, model.Step{SetWeight: new(c.weight(given, total))})
	}
	if pause := s.get("pause"); pause.exists() {
		pause.checkFields([]string{"duration"}, nil)
		given := pause.get("duration")
		hold := &model.Hold{For: c.parseDuration(given, nil)}
		if given.text() != "" && hold.For == 0 { // a `hold` step without a duration waits for an operator
			hold.For = shortestHold
			c.note("%s is %s and became a wait of 1s: two setWeight steps need a wait between them", given.path, given.text())
		}
		out = append(out, model.Step{Hold: hold})
	}
	if analysis := s.get("analysis"); analysis.exists() {
		out = append(out, model.Step{Analysis: &model.StepAnalysis{Metrics: c.analysis(analysis)}})
	}
	if len(s.keys()) == 0 {
		s.reject("the step is empty; remove it, or fill it in")
	}
	return out
}

// weight converts a weight out of total to a percentage. It rounds down, so that a step never reaches more users than in Argo.
func (c *converter) weight(f field, total int) model.Percent {
	n := c.number(f, nil)
	if n < 0 || n > total {
		f.reject("invalid weight %d: use 0 to %d", n, total)
		return 0
	}
	scaled := int64(n) * int64(model.All)
	percent := model.Percent(scaled / int64(total))
	if percent == 0 && n > 0 {
		f.reject("%d of %d is below 0.001 %%, the smallest weight of a plan; raise it", n, total)
	} else if scaled%int64(total) != 0 {
		c.note("%s was rounded down to three decimals", f.path)
	}
	return percent
}
