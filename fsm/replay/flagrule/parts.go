package flagrule

import (
	"slices"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// Parts returns the encoded parts of a flag that a write can change independently, by name.
func Parts(f *evaluator.Flag) map[string]string {
	parts := map[string]string{}
	for name, part := range map[string]any{
		"enabled": f.Enabled, "archived": f.Archived, "clientVisible": f.ClientVisible, "value": f.Value, "off": f.Off,
		"prerequisites": f.Prerequisites, "default": f.Default,
	} {
		parts[name] = string(model.MustEncode(part))
	}
	for _, r := range f.WithoutDisabledRules().Rules {
		r.Description = ""
		parts["rule/"+r.ID] = string(model.MustEncode(r))
	}
	for _, v := range f.Variants {
		parts["variant/"+v.Key] = string(model.MustEncode(v))
	}
	return parts
}

// Fields returns the JSON of each field and of each rule of a flag, without bucket ranges.
func Fields(f *evaluator.Flag) map[string]string {
	rest, fields := *WithoutRanges(f), map[string]string{}
	for _, rule := range rest.Rules {
		fields[model.TargetRule+rule.ID] = string((&evaluator.Flag{Rules: []evaluator.Rule{rule}}).Canonical())
	}
	rest.Rules = nil
	var object map[string]jsontext.Value
	if err := json.Unmarshal(rest.Canonical(), &object); err != nil {
		panic("flagrule: a canonical definition does not decode: " + err.Error())
	}
	for name, value := range object {
		fields[name] = string(value)
	}
	return fields
}

// WithoutRanges returns a copy of the flag whose splits have no bucket ranges, like a hand-written definition.
func WithoutRanges(f *evaluator.Flag) *evaluator.Flag {
	open := func(s *evaluator.Split) *evaluator.Split {
		if s == nil {
			return nil
		}
		opened := *s
		opened.Ranges = nil
		return &opened
	}
	out := *f
	out.Rules = slices.Clone(f.Rules)
	for i := range out.Rules {
		out.Rules[i].Then.Split = open(out.Rules[i].Then.Split)
	}
	if f.Default != nil {
		serve := *f.Default
		serve.Split = open(serve.Split)
		out.Default = &serve
	}
	return &out
}
