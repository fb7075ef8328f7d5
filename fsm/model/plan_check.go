package model

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/pattern"
)

// Limits of a plan.
const (
	maxPlanName = 80
	maxSteps    = 200
	maxRings    = 20
	maxUnit     = 16      // bytes of a metric's unit
	maxQuery    = 8 << 10 // bytes of a query or a condition
)

// MaxMetrics is how many metrics a plan has at most.
const MaxMetrics = 50

// planChecker collects the problems of a plan, each with the JSON pointer of its field.
type planChecker struct {
	plan     *Plan
	problems evaluator.Problems
	metrics  map[string]bool
}

// Check validates the plan in isolation. It does not inspect the flag or parse the conditions.
func (p *Plan) Check() evaluator.Problems {
	c := &planChecker{plan: p, metrics: map[string]bool{}}
	if p.Kind != "" && p.Kind != PlanKind {
		c.add("/kind", "plan.kind", "%q is not %s", p.Kind, PlanKind)
	}
	c.checkKey("/name", p.Name)
	if len(p.Name) > maxPlanName {
		c.add("/name", "plan.name", "at most 80 characters, because the name is the prefix of the rollout's id")
	}
	if p.Environment != "" {
		c.checkKey("/environment", p.Environment)
	}
	c.checkKey("/flag", p.Flag)
	if p.Target.Value == nil {
		c.checkKey("/target/variant", p.Target.Variant)
	} else if p.Target.Variant != "" {
		c.add("/target", "plan.both", "give a variant for a flag or a value for a config, not both")
	}
	if rule, ok := strings.CutPrefix(p.Controls, TargetRule); p.Controls != "" && p.Controls != TargetDefault && (!ok || !ValidKey(rule)) {
		c.add("/seat", "plan.seat", "invalid flag part %q: expected default or rule:ID", p.Controls)
	}
	c.oneOf("/onFailure", p.OnFailure, OnRollback, OnPause)
	c.oneOf("/onDeadline", p.OnDeadline, OnNone, OnPause, OnRollback)
	if p.RollbackWindow != nil && (p.RollbackWindow.Completions < 1 || p.RollbackWindow.Completions > 100) {
		c.add("/rollbackWindow/landings", "plan.window", "from 1 to 100 rollouts")
	}
	c.checkNotify()
	c.checkEarlyPromote()
	c.checkStrategy()
	c.checkRings()
	c.checkSteps()
	c.checkGates()
	c.checkAnalyses()
	return c.problems
}

func (c *planChecker) add(field, code, format string, args ...any) {
	c.problems = append(c.problems, problem(field, code, textf(format, args...))...)
}

func (c *planChecker) checkKey(field, key string) {
	c.problems = append(c.problems, CheckKey(field, key)...)
}

func (c *planChecker) oneOf(field, have string, words ...string) {
	if have != "" && !slices.Contains(words, have) {
		c.add(field, "plan.word", "%q is not one of %s", have, strings.Join(words, ", "))
	}
}

// checkStrategy checks that the plan has the fields of its strategy and none of another strategy.
func (c *planChecker) checkStrategy() {
	p := c.plan
	c.oneOf("/strategy", p.Strategy, StrategyCanary, StrategyRings, StrategyBlueGreen)
	blue := p.Strategy == StrategyBlueGreen
	switch {
	case blue && p.BlueGreen == nil:
		c.add("/blueGreen", "plan.required", "the strategy blueGreen needs blueGreen, with its stages")
	case !blue && p.BlueGreen != nil:
		c.add("/blueGreen", "plan.strategy", "blueGreen requires `strategy: blueGreen`")
	case blue && (len(p.Steps) > 0 || p.Generate != nil):
		c.add("/steps", "plan.strategy", "blueGreen generates its own steps; remove steps and generate")
	case !blue && len(p.Steps) > 0 && p.Generate != nil:
		c.add("/generate", "plan.both", "give steps or generate, not both")
	case !blue && len(p.Steps) == 0 && p.Generate == nil:
		c.add("/steps", "plan.required", "a plan needs steps, or generate")
	}
	if len(p.Rings) > 0 && p.Strategy != StrategyRings {
		c.add("/rings", "plan.strategy", "only a plan with `strategy: rings` has rings")
	}
	if len(p.Rings) == 0 && p.Strategy == StrategyRings {
		c.add("/rings", "plan.required", "the strategy rings needs rings")
	}
	if p.BlueGreen != nil {
		c.oneOf("/blueGreen/previewOnAbort", p.BlueGreen.PreviewOnAbort, PreviewRemove, PreviewKeep)
		c.checkSegments("/blueGreen/preview/segments", p.BlueGreen.Preview.Segments)
		if len(p.BlueGreen.Preview.Segments) == 0 && p.BlueGreen.PreviewOnAbort == PreviewKeep {
			c.add("/blueGreen/previewOnAbort", "plan.preview", "there is no preview to keep; name its segments")
		}
	}
	if p.Generate != nil {
		c.checkGenerator(p.Generate)
	}
}

// checkGenerator checks that exactly one progression is set, and that computed weights increase.
func (c *planChecker) checkGenerator(g *Generator) {
	rules := 0
	for _, set := range []bool{g.Linear != nil, g.Exponential != nil, g.Fibonacci, len(g.List) > 0} {
		if set {
			rules++
		}
	}
	switch {
	case rules != 1:
		c.add("/generate", "plan.generator", "name exactly one of linear, exponential, fibonacci and list")
	case g.Linear != nil && (g.Linear.Step < 1000 || g.Linear.Max > All):
		c.add("/generate/linear/step", "plan.generator", "a step is at least 1 percent")
	case g.Exponential != nil && (g.Exponential.Start < 1 || g.Exponential.Factor < 0 || g.Exponential.Factor == 1):
		c.add("/generate/exponential", "plan.generator", "exponential needs a start above 0 and a factor of 2 or more")
	}
}

// checkEarlyPromote checks that the background analysis can finish, because only its success ends a wait early.
func (c *planChecker) checkEarlyPromote() {
	if !c.plan.EarlyPromote {
		return
	}
	b := c.plan.Analysis.Background
	if b == nil {
		c.add("/earlyPromote", "plan.early", "there is no analysis.background whose success could end a wait early")
		return
	}
	for i, m := range b.metricsWithDefaults() {
		if !c.plan.DryRun(m.Name) && m.ConsecutiveSuccessLimit == 0 && m.Total() == 0 {
			c.add(fmt.Sprintf("/analysis/background/metrics/%d", i), "plan.early",
				"earlyPromote needs metrics that can finish: set consecutiveSuccessLimit or count")
		}
	}
	if !c.plan.Repeats() {
		c.add("/analysis/background/repeat", "plan.early", "earlyPromote needs a run for every weight")
	}
}

// checkNotify validates the receiver names. Their addresses are part of the servers' configuration.
func (c *planChecker) checkNotify() {
	if len(c.plan.Notify) > maxNotify {
		c.add("/notify", "plan.size", "at most %d receivers", maxNotify)
		return // the duplicate check below is quadratic
	}
	for i, text := range c.plan.Notify {
		at := fmt.Sprintf("/notify/%d", i)
		name, ok := strings.CutPrefix(text, NotifyWebhook)
		switch {
		case !ok:
			c.add(at, "plan.notify", "invalid receiver %q: expected webhook:NAME", text)
		case slices.Contains(c.plan.Notify[:i], text):
			c.add(at, "plan.duplicate", "%q is named twice", text)
		default:
			c.checkKey(at, name)
		}
	}
}

func (c *planChecker) checkSegments(field string, keys []string) {
	for i, key := range keys {
		c.checkKey(fmt.Sprintf("%s/%d", field, i), key)
	}
}

func (c *planChecker) checkRings() {
	if len(c.plan.Rings) > maxRings {
		c.add("/rings", "plan.size", "at most %d rings", maxRings)
		return
	}
	seen := map[string]bool{}
	for i, r := range c.plan.Rings {
		at := fmt.Sprintf("/rings/%d", i)
		c.checkKey(at+"/name", r.Name)
		if seen[r.Name] {
			c.add(at+"/name", "plan.duplicate", "two rings are called %q", r.Name)
		}
		seen[r.Name] = true
		if len(r.Segments) == 0 {
			c.add(at+"/segments", "plan.required", "a ring needs at least one segment")
		}
		c.checkSegments(at+"/segments", r.Segments)
	}
}

// checkSteps validates each step, and that a waiting step follows each raise. Generated steps have no path of their own, so their problems
// are reported at /generate.
func (c *planChecker) checkSteps() {
	p := c.plan
	steps, base := p.Steps, "/steps"
	if p.Generate != nil {
		steps, base = p.Generate.expandSteps(), "/generate"
	}
	if len(steps) > maxSteps {
		c.add("/steps", "plan.size", "at most %d steps", maxSteps)
		return
	}
	at := func(i int) string {
		if p.Generate != nil {
			return base
		}
		return fmt.Sprintf("%s/%d", base, i)
	}
	// raised is the index of the last raise that no waiting step has followed yet, or -1. Without a wait between two raises, the effect of
	// the first could not be observed.
	weight, raised := Percent(0), -1
	for i := range steps {
		s := &steps[i]
		if !c.checkStep(at(i), s) {
			continue
		}
		raises := s.SetRing != "" || s.SetWeight != nil && *s.SetWeight > weight
		if s.SetWeight != nil {
			weight = *s.SetWeight
		}
		switch {
		case raises && raised >= 0:
			c.add(at(i), "plan.raise",
				"this step raises again without a wait after step %d; insert a `hold`, `approval` or `analysis` step between them", raised)
		case raises:
			raised = i
		case s.SetWeight == nil && (s.Gates == nil || s.Gates.hasApprovalGate()):
			raised = -1 // a step that waits
		}
	}
	if raised >= 0 {
		c.add(at(raised), "plan.raise", "nothing follows this raise: add a `hold`, `approval` or `analysis` step after it")
	}
}

// checkStep validates one step. It returns false if the step does not have exactly one field, so its order cannot be validated.
func (c *planChecker) checkStep(at string, s *Step) bool {
	set := 0
	for _, one := range []bool{s.SetWeight != nil, s.SetRing != "", s.Hold != nil, s.Approval != nil, s.Analysis != nil, s.Gates != nil} {
		if one {
			set++
		}
	}
	if set != 1 {
		c.add(at, "plan.step", "a step is exactly one of setWeight, setRing, hold, approval, analysis and gates")
		return false
	}
	if s.SetRing != "" && !slices.ContainsFunc(c.plan.Rings, func(r PlanRing) bool { return r.Name == s.SetRing }) {
		c.add(at+"/setRing", "plan.ring", "ring %q not found", s.SetRing)
	}
	if s.Approval != nil && (s.Approval.Count < 0 || s.Approval.Count > 20) {
		c.add(at+"/approval/count", "plan.approval", "expected 1 to 20 approvers")
	}
	return true
}

// checkAnalyses validates the metrics of every analysis. A plan without metrics must declare `analysis: none`, so that they are not omitted
// by accident.
func (c *planChecker) checkAnalyses() {
	p := c.plan
	for i := range p.Steps {
		if a := p.Steps[i].Analysis; a != nil {
			c.checkMetrics(fmt.Sprintf("/steps/%d/analysis/metrics", i), a.Metrics)
		}
	}
	if b := p.BlueGreen; b != nil && b.PreAnalysis != nil {
		c.checkMetrics("/blueGreen/preAnalysis/metrics", b.PreAnalysis.Metrics)
	}
	if b := p.BlueGreen; b != nil && b.PostAnalysis != nil {
		c.checkMetrics("/blueGreen/postAnalysis/metrics", b.PostAnalysis.Metrics)
	}
	if b := p.Analysis.Background; b != nil {
		c.oneOf("/analysis/background/repeat", b.Repeat, RepeatPerWeight, RepeatOnce)
		if b.StartingStep < 0 || b.StartingStep >= max(1, len(p.ExpandedSteps())) {
			c.add("/analysis/background/startingStep", "plan.step",
				"step %d does not exist: they count from 0 to %d", b.StartingStep, len(p.ExpandedSteps())-1)
		}
		c.checkMetrics("/analysis/background/metrics", b.metricsWithDefaults())
	}
	metrics := p.Metrics()
	if len(metrics) > MaxMetrics {
		c.add("/analysis", "plan.size", "at most %d metrics", MaxMetrics)
	}
	switch {
	case len(metrics) == 0 && !p.Analysis.None:
		c.add(
			"/analysis",
			"plan.gates",
			"the plan has no metrics: give it an analysis, or write `analysis: none` to advance on time alone",
		)
	case len(metrics) > 0 && p.Analysis.None:
		c.add("/analysis", "plan.gates", "the plan has `analysis: none`, but its steps have an analysis; remove `analysis: none`")
	}
	// Matching is expensive, so it is done once for all patterns; one matching pattern is enough.
	reports := slices.ContainsFunc(metrics, func(m *Metric) bool { return p.DryRun(m.Name) })
	for i, text := range p.Analysis.DryRun {
		at := fmt.Sprintf("/analysis/dryRun/%d", i)
		if _, err := pattern.Parse(text); err != nil {
			c.add(at, "plan.pattern", "invalid pattern %q: %v", text, err)
		} else if !reports {
			c.add(at, "plan.pattern", "%q matches no metric", text)
		}
	}
}

const maxNotify = 10 // receivers of one plan
