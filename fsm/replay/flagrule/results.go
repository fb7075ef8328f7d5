package flagrule

import (
	"maps"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// Comparison reports whether two definitions of a flag are equivalent. A flag that does not exist is nil.
type Comparison func(a, b *evaluator.Flag) bool

// SameResults reports whether two definitions of a flag differ only in parts that no evaluation reads.
func SameResults(a, b *evaluator.Flag) bool { return sameParts(a, b, EvaluatedParts) }

// SameAssignedResults is SameResults, except that it ignores the value of a variant that only a split's `missing` serves. That is enough
// for the dependents of a flag, which see only the keys of its variants.
func SameAssignedResults(a, b *evaluator.Flag) bool {
	return sameParts(a, b, func(f *evaluator.Flag) *evaluator.Flag { return partsServing(f, model.ServedBy) })
}

// SameWeightedResults is SameAssignedResults without the variants whose weight is 0.
func SameWeightedResults(a, b *evaluator.Flag) bool {
	weighted := func(s evaluator.Serve) []string {
		weights := WeightsOf(s)
		return slices.DeleteFunc(model.ServedBy(s), func(variant string) bool { return weights[variant] == 0 })
	}
	return sameParts(a, b, func(f *evaluator.Flag) *evaluator.Flag { return partsServing(f, weighted) })
}

func sameParts(a, b *evaluator.Flag, parts func(*evaluator.Flag) *evaluator.Flag) bool {
	if a == nil || b == nil {
		return a == b
	}
	return slices.Equal(parts(a).Canonical(), parts(b).Canonical())
}

// EvaluatedParts returns a copy of a flag without its descriptive fields, disabled rules and unused variants, and without its targeting if
// it is disabled.
func EvaluatedParts(f *evaluator.Flag) *evaluator.Flag {
	return partsServing(f, func(s evaluator.Serve) []string {
		if s.Split == nil {
			return model.ServedBy(s)
		}
		return append(model.ServedBy(s), s.Split.Missing)
	})
}

// partsServing implements EvaluatedParts. served returns the variants that a rule or the default uses.
func partsServing(f *evaluator.Flag, served func(evaluator.Serve) []string) *evaluator.Flag {
	out := *f
	out.Name, out.Description, out.Owner, out.Tags, out.Annotations, out.Schema, out.Temporary, out.Expires =
		"", "", "", nil, nil, nil, false, ""
	out.Rules = slices.Clone(f.WithoutDisabledRules().Rules)
	if !f.Enabled {
		out.Prerequisites, out.Rules, out.Default, out.Until = nil, nil, nil, nil
	}
	used := []string{f.Off}
	if out.Default != nil {
		used = append(used, served(*out.Default)...)
	}
	for i := range out.Rules {
		out.Rules[i].Description, used = "", append(used, served(out.Rules[i].Then)...)
	}
	out.Variants = slices.DeleteFunc(slices.Clone(f.Variants), func(v evaluator.Variant) bool { return !slices.Contains(used, v.Key) })
	return &out
}

// NormalizeResults returns the evaluated parts of a flag with values in place of variant keys. It omits rule IDs, metadata and the
// assignment of users to the weights of a split, which can differ when the same file is applied again.
func NormalizeResults(f *evaluator.Flag) *evaluator.Flag {
	out, values := EvaluatedParts(WithoutRedundantRules(f)), map[string]string{}
	out.Until = nil // a failed definition is the same with another end date
	for _, v := range f.Variants {
		values[v.Key] = string(model.MustEncode(v.Value))
	}
	normalize := func(s evaluator.Serve) evaluator.Serve {
		weights, split := map[string]int{}, &evaluator.Split{}
		if s.Split != nil {
			split.Missing = values[s.Split.Missing]
		}
		for variant, weight := range WeightsOf(s) {
			weights[values[variant]] += weight
		}
		for _, value := range slices.Sorted(maps.Keys(weights)) {
			if weights[value] > 0 {
				split.Weights = append(split.Weights, evaluator.Weight{Variant: value, Weight: weights[value]})
			}
		}
		return evaluator.Serve{Split: split}
	}
	if out.Default != nil {
		out.Default = new(normalize(*out.Default))
	}
	for i, r := range out.Rules {
		out.Rules[i] = evaluator.Rule{If: r.If, Then: normalize(r.Then)}
	}
	out.Off, out.Variants, out.Metadata = values[f.Off], nil, nil
	if out.Enabled && len(out.Prerequisites) == 0 {
		out.Off = "" // no user gets it
	}
	return out
}
