package model

import (
	"cmp"
	"maps"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/evaluator"
)

// PlanTemplate is a named rollout plan of an environment that any flag or config can use. A stored template is immutable.
type PlanTemplate struct {
	// Identifies the template, and is unique in the environment.
	Key         string `json:"key"`
	Description string `json:"description,omitempty"` // What the template is for.
	// If true, a rollout that is started without naming a template uses this template. An environment has at most one default template.
	Default bool `json:"default,omitzero"`
	// A rollout plan without name, environment, flag, controls, target.variant and target.value.
	Plan *Plan `json:"plan"`
}

// Limits of a template.
const (
	maxTemplateDescription = 1 << 10
	maxTemplateBytes       = 256 << 10
)

// PlanFor returns the template's plan for one rollout. place is the controlled part of the flag, or "" for the default. An empty target.By
// keeps the template's. The result shares its steps and metrics with the template, so callers may only replace its fields.
func (t *PlanTemplate) PlanFor(flag, place string, target PlanTarget) *Plan {
	p := *t.Plan
	target.By = cmp.Or(target.By, p.Target.By)
	p.Name, p.Flag, p.Controls, p.Target = TemplatePlanName(flag), flag, place, target
	p.Analysis.Args = maps.Clone(p.Analysis.Args)
	return &p
}

// TemplatePlanName returns the name of the plan that a template yields for a flag.
func TemplatePlanName(flag string) string { return flag[:min(len(flag), maxPlanName)] }

// Example returns the template's plan for a placeholder flag, so that the checks of plans apply to it.
func (t *PlanTemplate) Example() *Plan {
	return t.PlanFor("example", "", PlanTarget{Variant: ConfigCandidate})
}

// Yields reports whether p is the template's plan, unchanged except for what it rolls out. Other arguments or another bucketing attribute
// make it a different plan, because they can point the metrics at other users than those who get the candidate.
func (t *PlanTemplate) Yields(p *Plan) bool {
	want := t.PlanFor(p.Flag, p.Controls, PlanTarget{Variant: p.Target.Variant, Value: p.Target.Value})
	return slices.Equal(MustEncode(want), MustEncode(p))
}

// Check validates the template in isolation. Like Plan.Check, it does not parse conditions.
func (t *PlanTemplate) Check() evaluator.Problems {
	problems := append(CheckKey("/key", t.Key), CheckText("/description", t.Description, maxTemplateDescription)...)
	p := t.Plan
	if p == nil {
		return append(problems, problem("/plan", "template.required", "a template needs a plan")...)
	}
	for _, field := range []struct {
		path string
		set  bool
	}{
		{"/name", p.Name != ""}, {"/environment", p.Environment != ""}, {"/flag", p.Flag != ""}, {"/controls", p.Controls != ""},
		{"/target/variant", p.Target.Variant != ""}, {"/target/value", p.Target.Value != nil},
	} {
		if field.set {
			problems = append(problems,
				problem("/plan"+field.path, "template.field", "each rollout sets this field; remove it from the template")...)
		}
	}
	for _, found := range t.Example().Check() {
		found.Field = "/plan" + found.Field
		problems = append(problems, found)
	}
	if len(problems) == 0 && len(t.Record()) > maxTemplateBytes {
		return problem("/plan", "template.size", textf("a template is at most %d KiB of JSON", maxTemplateBytes>>10))
	}
	return problems
}

// Record returns the canonical JSON of the template.
func (t *PlanTemplate) Record() []byte { return MustEncode(t) }

// MarshalJSON encodes the template without the empty plan fields that each rollout sets.
func (t PlanTemplate) MarshalJSON() ([]byte, error) {
	type planFields struct {
		Name   string     `json:"name,omitempty"`
		Flag   string     `json:"flag,omitempty"`
		Target PlanTarget `json:"target,omitzero"`
		*Plan
	}
	type templateFields PlanTemplate // without this method
	out := struct {
		templateFields
		Plan *planFields `json:"plan"`
	}{templateFields: templateFields(t)}
	if p := t.Plan; p != nil {
		out.Plan = &planFields{Name: p.Name, Flag: p.Flag, Target: p.Target, Plan: p}
	}
	return json.Marshal(out, json.Deterministic(true))
}

// UsesMetric reports whether the plan compares the outcomes of the experiment metric with the given key.
func (p *Plan) UsesMetric(key string) bool {
	return slices.ContainsFunc(p.Metrics(), func(m *Metric) bool { return m.Outcomes != nil && m.Outcomes.Metric == key })
}
