package flagrule

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// SameAttribute reports whether two values of the field `by` name the same attribute.
func SameAttribute(a, b string) bool { return cmp.Or(a, "targetingKey") == cmp.Or(b, "targetingKey") }

// CanContinue reports whether a split hashes users like an earlier split, once it has inherited a missing salt. earlier may be nil.
func CanContinue(split, earlier *evaluator.Split) bool {
	return earlier != nil && SameAttribute(split.By, earlier.By) && cmp.Or(split.Salt, earlier.Salt) == earlier.Salt &&
		cmp.Or(split.Hash, evaluator.HashMurmur3) == cmp.Or(earlier.Hash, evaluator.HashMurmur3)
}

// OtherServedVariants is OtherVariants for a serve, which need not be a split.
func OtherServedVariants(serve evaluator.Serve, variant string) []string {
	if serve.Split != nil {
		return OtherVariants(serve.Split, variant)
	}
	return slices.DeleteFunc([]string{serve.Variant}, func(v string) bool { return v == variant })
}
