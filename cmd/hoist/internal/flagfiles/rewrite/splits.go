// This file decides which salts and ranges a file needs, so that it assigns users as the environment does even in an empty environment.

package rewrite

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/splits"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/manifest"
)

// splitsOf returns the splits of a flag by rollout target.
func splitsOf(f *evaluator.Flag) map[string]*evaluator.Split {
	byTarget := map[string]*evaluator.Split{}
	if f.Default != nil && f.Default.Split != nil {
		byTarget[model.TargetDefault] = f.Default.Split
	}
	for _, r := range f.Rules {
		if r.Then.Split != nil {
			byTarget[model.TargetRule+r.ID] = r.Then.Split
		}
	}
	return byTarget
}

// inheritSplits returns f with the options that its splits inherit from those of stored.
func inheritSplits(f, stored *evaluator.Flag) *evaluator.Flag {
	earlier := splitsOf(stored)
	for target, written := range splitsOf(f) {
		if splits.SameWeights(written, earlier[target]) {
			serve := *model.ServeAt(f, target)
			serve.Split = new(*written)
			splits.InheritOptions(serve.Split, earlier[target])
			f = model.WithServe(f, target, serve)
		}
	}
	return f.WithRanges(stored)
}

// assignsLike reports whether the item, applied to an empty environment, gives each user of a split the variant that stored does.
func (it item) assignsLike(stored item) bool {
	if it.list != "flags" {
		return true
	}
	own := splitsOf(it.content.Flags[0].WithRanges(nil))
	for target, split := range splitsOf(stored.content.Flags[0]) {
		if s := own[target]; s == nil || s.Salt != split.Salt || !slices.Equal(joinRanges(s.Ranges), joinRanges(split.Ranges)) {
			return false
		}
	}
	return true
}

// joinRanges returns ranges by position, with the neighbours of one variant joined.
func joinRanges(ranges []evaluator.Range) (joined []evaluator.Range) {
	for _, r := range slices.SortedFunc(slices.Values(ranges), func(a, b evaluator.Range) int { return cmp.Compare(a.From, b.From) }) {
		if last := len(joined) - 1; last >= 0 && joined[last].Variant == r.Variant {
			joined[last].To = r.To
		} else {
			joined = append(joined, evaluator.Range{Variant: r.Variant, From: r.From, To: r.To})
		}
	}
	return joined
}

// asUpdateOf returns a stored item as it replaces the written one, which may be the zero item. Its weights are in the order that the file
// will have, and it has ranges only where that order does not imply them.
func (it item) asUpdateOf(written item) item {
	if it.list != "flags" {
		return it
	}
	f := it.content.Flags[0]
	var inFile map[string]*evaluator.Split
	if written.list == it.list {
		inFile = splitsOf(written.content.Flags[0])
	}
	for target, stored := range splitsOf(f) {
		serve, old := *model.ServeAt(f, target), inFile[target]
		serve.Split = new(*stored)
		if old != nil {
			serve.Split.Weights = weightsInOrderOf(withSortedWeights(serve).Split.Weights, old.Weights)
		} else {
			serve.Split.Weights = model.ServeAt(manifest.WithSortedWeights(f), target).Split.Weights
		}
		isListed := old != nil && slices.Equal(old.Ranges, stored.Ranges)
		if !isListed && slices.Equal(joinRanges(evaluator.Reallocate(nil, serve.Split.Weights)), joinRanges(stored.Ranges)) {
			serve.Split.Ranges = nil
		}
		if target == model.TargetDefault && serve.Split.Ranges == nil && isImplied(stored, old) {
			serve.Split.Missing = ""
		}
		f = model.WithServe(f, target, serve)
	}
	it.content.Flags = []*evaluator.Flag{f}
	return it
}

// isImplied reports whether a file can omit the `missing` of a stored split, because that variant has 100 %. If the file named it, callers
// without a key would keep the variant after a cut. written is the split in the file, or nil.
func isImplied(stored, written *evaluator.Split) bool {
	return splits.ServedWeights(evaluator.Serve{Split: stored})[stored.Missing] == int(model.All) &&
		(written == nil || written.Missing == "")
}

// weightsInOrderOf returns weights in the order of the written ones. If they have a new variant, it keeps them sorted, as the short form
// does.
func weightsInOrderOf(sorted, written []evaluator.Weight) []evaluator.Weight {
	position := func(w evaluator.Weight) int {
		return slices.IndexFunc(written, func(old evaluator.Weight) bool { return old.Variant == w.Variant })
	}
	if !slices.ContainsFunc(sorted, func(w evaluator.Weight) bool { return position(w) < 0 }) {
		slices.SortFunc(sorted, func(a, b evaluator.Weight) int { return position(a) - position(b) })
	}
	return sorted
}
