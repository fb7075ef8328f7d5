package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
)

// normalizeForComparison returns f as it would be stored over the stored flag, but with variants, weights and sets of values in the
// stored order wherever they differ in nothing else. Files can write the first two as maps, and evaluation depends on none of these orders.
//
// It is used only before a write is proposed. The log contains the flag as it was written.
func normalizeForComparison(f, stored *evaluator.Flag) *evaluator.Flag {
	return inStoredOrder(f.WithRanges(stored), stored)
}

// inStoredOrder is normalizeForComparison without filling in salts and ranges.
func inStoredOrder(f, stored *evaluator.Flag) *evaluator.Flag {
	f = merge.FlagInStoredOrder(f, stored)
	if isReordering(f.Variants, stored.Variants, func(a, b evaluator.Variant) bool { return a.Key == b.Key }) {
		reordered := *f
		reordered.Variants = make([]evaluator.Variant, len(f.Variants))
		for i, old := range stored.Variants {
			reordered.Variants[i] = f.Variants[slices.IndexFunc(f.Variants, func(v evaluator.Variant) bool { return v.Key == old.Key })]
		}
		f = &reordered
	}
	for _, rolloutTarget := range rolloutTargets(f) {
		serve, old := model.ServeAt(f, rolloutTarget), model.ServeAt(stored, rolloutTarget)
		if rolloutTarget == model.TargetEnabled || serve == nil || serve.Split == nil || old == nil || old.Split == nil {
			continue
		}
		if isReordering(serve.Split.Weights, old.Split.Weights, func(a, b evaluator.Weight) bool { return a == b }) {
			reordered, split := *serve, *serve.Split
			split.Weights, reordered.Split = old.Split.Weights, &split
			f = model.WithServe(f, rolloutTarget, reordered)
		}
	}
	return f
}

// isReordering reports whether list has the elements of stored in a different order. stored must not contain duplicates.
func isReordering[T any](list, stored []T, equal func(a, b T) bool) bool {
	if len(list) != len(stored) || slices.EqualFunc(list, stored, equal) {
		return false
	}
	for _, old := range stored {
		if !slices.ContainsFunc(list, func(element T) bool { return equal(element, old) }) {
			return false
		}
	}
	return true
}
