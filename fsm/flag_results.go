package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/replay/stateversion"
)

// This file compares definitions of a flag by the parts that evaluations read.

// flagComparison reports whether two definitions of a flag are equivalent. A flag that does not exist is nil.
type flagComparison func(a, b *evaluator.Flag) bool

// sameResults reports whether two definitions of a flag differ only in parts that no evaluation reads.
func sameResults(a, b *evaluator.Flag) bool { return sameParts(a, b, evaluatedParts) }

// sameAssignedResults is sameResults, except that it ignores the value of a variant that only a split's `missing` serves. That is enough
// for the dependents of a flag, which see only the keys of its variants.
func sameAssignedResults(a, b *evaluator.Flag) bool {
	return sameParts(a, b, func(f *evaluator.Flag) *evaluator.Flag { return partsServing(f, model.ServedBy) })
}

// sameWeightedResults is sameAssignedResults without the variants whose weight is 0.
func sameWeightedResults(a, b *evaluator.Flag) bool {
	weighted := func(s evaluator.Serve) []string {
		weights := weightsOf(s)
		return slices.DeleteFunc(model.ServedBy(s), func(variant string) bool { return weights[variant] == 0 })
	}
	return sameParts(a, b, func(f *evaluator.Flag) *evaluator.Flag { return partsServing(f, weighted) })
}

// guardComparison returns the comparison for a guard that started in a state version.
func guardComparison(version int) flagComparison {
	if version < stateversion.GuardMarks {
		return sameAssignedResults
	}
	return sameResults
}

func sameParts(a, b *evaluator.Flag, parts func(*evaluator.Flag) *evaluator.Flag) bool {
	if a == nil || b == nil {
		return a == b
	}
	return slices.Equal(parts(a).Canonical(), parts(b).Canonical())
}

// evaluatedParts returns a copy of a flag without its descriptive fields, disabled rules and unused variants, and without its targeting if
// it is disabled.
func evaluatedParts(f *evaluator.Flag) *evaluator.Flag {
	return partsServing(f, func(s evaluator.Serve) []string {
		if s.Split == nil {
			return model.ServedBy(s)
		}
		return append(model.ServedBy(s), s.Split.Missing)
	})
}

// partsServing implements evaluatedParts. served returns the variants that a rule or the default uses.
func partsServing(f *evaluator.Flag, served func(evaluator.Serve) []string) *evaluator.Flag {
	out := *f
	out.Name, out.Description, out.Owner, out.Tags, out.Annotations, out.Schema, out.Temporary, out.Expires =
		"", "", "", nil, nil, nil, false, ""
	if out.Rules = slices.Clone(f.WithoutDisabledRules().Rules); !f.Enabled {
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
