package flagrule

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// OtherVariants returns the sorted variants that a split serves to any context, apart from the given one.
func OtherVariants(split *evaluator.Split, variant string) []string {
	served := []string{split.Missing}
	for _, w := range split.Weights {
		if w.Weight > 0 {
			served = append(served, w.Variant)
		}
	}
	for _, r := range split.Ranges {
		served = append(served, r.Variant)
	}
	slices.Sort(served)
	return slices.DeleteFunc(slices.Compact(served), func(v string) bool { return v == "" || v == variant })
}

// SameSplit reports whether two stored splits are equal, apart from the order of their weights and the spelling of defaults. b may be nil.
func SameSplit(a, b *evaluator.Split) bool {
	settings := func(s *evaluator.Split) [4]string {
		return [...]string{cmp.Or(s.By, "targetingKey"), cmp.Or(s.Hash, evaluator.HashMurmur3), s.Salt, s.Missing}
	}
	return b != nil && settings(a) == settings(b) && slices.Equal(a.Ranges, b.Ranges) &&
		maps.Equal(WeightsOf(evaluator.Serve{Split: a}), WeightsOf(evaluator.Serve{Split: b}))
}
