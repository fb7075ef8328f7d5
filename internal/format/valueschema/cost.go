package valueschema

import (
	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/hoistflags/hoist/evaluator"
)

// The library cannot be interrupted, and a small schema can need exponential time. Each validation is therefore preceded by an estimate,
// which follows every subschema that may apply and stops when the budget is spent. A step is roughly 10 ns.
const (
	maxSteps      = 20_000_000
	schemaSteps   = 100 // to apply one subschema to one value
	compareSteps  = 100 // to compare one JSON value with another; the library parses numbers as fractions
	regexSteps    = 400 // per byte of a value that must itself be a regular expression
	maxSubschemas = 2000
)

// countSubschemas returns an upper bound of the subschemas in v. Compiling takes quadratic time in their number.
func countSubschemas(v evaluator.Value) (n int) {
	if v.Kind() == evaluator.KindObject || v.Kind() == evaluator.KindBool {
		n++
	}
	for _, m := range v.Fields() {
		n += countSubschemas(m.Value)
	}
	for _, e := range v.Elems() {
		n += countSubschemas(e)
	}
	return n
}

// affordable reports whether validating the value is within the budget. The schema must have passed checkKeywords.
func affordable(schema *jsonschema.Schema, value evaluator.Value) bool {
	b := budget{left: maxSteps}
	b.charge(schema, value, 0)
	return b.left >= 0
}

type budget struct{ left int }

// charge subtracts the cost of applying s to v. depth is the number of enclosing subschemas, which the library walks for each error and to
// detect cycles.
func (b *budget) charge(s *jsonschema.Schema, v evaluator.Value, depth int) {
	b.left -= schemaSteps + depth + ownSteps(s, v)
	if b.left < 0 {
		return
	}
	b.chargeAll(inPlace(s), v, depth)
	for _, m := range v.Fields() {
		if b.left < 0 {
			return
		}
		named, known := s.Properties[m.Name]
		if known {
			b.charge(named, m.Value, depth+1)
		} else {
			b.chargeAll(schemas(s.AdditionalProperties, s.UnevaluatedProperties), m.Value, depth)
		}
		b.chargeAll(schemas(s.PropertyNames), evaluator.String(m.Name), depth)
		for name, inner := range s.PatternProperties {
			b.left -= matchSteps(name, m.Name)
			if b.left >= 0 && name.MatchString(m.Name) {
				b.charge(inner, m.Value, depth+1)
			}
		}
	}
	if len(v.Elems()) == 0 {
		return
	}
	positional, every := s.PrefixItems, schemas(s.Contains, s.AdditionalItems, s.Items2020, s.UnevaluatedItems)
	if tuple, ok := s.Items.([]*jsonschema.Schema); ok {
		positional = tuple
	} else {
		every = append(every, schemas(s.Items)...)
	}
	for i, item := range v.Elems() {
		if i < len(positional) {
			b.charge(positional[i], item, depth+1)
		}
		b.chargeAll(every, item, depth)
	}
}

func (b *budget) chargeAll(list []*jsonschema.Schema, v evaluator.Value, depth int) {
	for _, s := range list {
		if b.left >= 0 {
			b.charge(s, v, depth+1)
		}
	}
}

// ownSteps returns the cost of the keywords of s that have no subschema.
func ownSteps(s *jsonschema.Schema, v evaluator.Value) int {
	text := v.AsString()
	names := len(v.Fields()) + len(v.Elems()) + len(s.Required) + len(s.Dependencies)
	for _, required := range s.DependentRequired {
		names += 1 + len(required)
	}
	for _, dependency := range s.Dependencies {
		required, _ := dependency.([]string)
		names += len(required)
	}
	steps := 10*names + len(text) + matchSteps(s.Pattern, text)
	if s.Format != nil && s.Format.Name == "regex" {
		steps += regexSteps * len(text)
	}
	comparisons := 0
	if s.Const != nil {
		comparisons++
	}
	if s.Enum != nil {
		comparisons += len(s.Enum.Values)
	}
	if s.UniqueItems {
		comparisons += min(len(v.Elems()), 10) // the library compares up to 20 items in pairs, and hashes longer lists
	}
	switch {
	case comparisons == 0:
		return steps
	case v.Kind() == evaluator.KindString:
		return steps + comparisons
	}
	return steps + comparisons*compareSteps*countNodes(v)
}

func matchSteps(re jsonschema.Regexp, text string) int {
	p, _ := re.(compiledPattern)
	return p.instructions * (len(text) + 1)
}

func countNodes(v evaluator.Value) int {
	n := 1
	for _, m := range v.Fields() {
		n += countNodes(m.Value)
	}
	for _, e := range v.Elems() {
		n += countNodes(e)
	}
	return n
}
