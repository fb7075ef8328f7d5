// Package renames recognizes variants that an edit gives a new key, so that their users keep their value.
package renames

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// Variants returns the new key of each renamed variant, by its old key. A variant is renamed if its key is removed and a new key has the
// same value. Variants with equal values are paired in their order, those in splits first. Either flag may be nil.
func Variants(old, edited *evaluator.Flag) (newKeys map[string]string) {
	if old == nil || edited == nil {
		return nil
	}
	added := missingFrom(old.Variants, edited)
	if len(added) == 0 {
		return nil
	}
	for _, removed := range missingFrom(edited.Variants, old) {
		at := slices.IndexFunc(added, func(v evaluator.Variant) bool {
			return v.Value == removed.Value || v.Value != nil && removed.Value != nil && v.Value.Equal(*removed.Value)
		})
		if at < 0 {
			continue
		}
		if newKeys == nil {
			newKeys = map[string]string{}
		}
		newKeys[removed.Key] = added[at].Key
		added = slices.Delete(added, at, at+1)
	}
	return newKeys
}

// missingFrom returns the variants of a flag whose keys list lacks. Those that a split serves come first.
func missingFrom(list []evaluator.Variant, f *evaluator.Flag) []evaluator.Variant {
	var inSplits, others []evaluator.Variant
	for _, v := range f.Variants {
		switch {
		case slices.ContainsFunc(list, func(other evaluator.Variant) bool { return other.Key == v.Key }):
		case isInSplit(f, v.Key):
			inSplits = append(inSplits, v)
		default:
			others = append(others, v)
		}
	}
	return append(inSplits, others...)
}

// isInSplit reports whether a split of the flag has a positive weight for a variant.
func isInSplit(f *evaluator.Flag, variant string) bool {
	has := func(s evaluator.Serve) bool {
		return s.Split != nil &&
			slices.ContainsFunc(s.Split.Weights, func(w evaluator.Weight) bool { return w.Variant == variant && w.Weight > 0 })
	}
	return f.Default != nil && has(*f.Default) || slices.ContainsFunc(f.Rules, func(r evaluator.Rule) bool { return has(r.Then) })
}

// InRanges returns old with the new keys of renamed variants in its bucket ranges, as the argument for edited.WithRanges. It returns old
// itself if no variant is renamed, and modifies neither flag.
func InRanges(old, edited *evaluator.Flag) *evaluator.Flag {
	newKeys := Variants(old, edited)
	if newKeys == nil {
		return old
	}
	rename := func(s evaluator.Serve) evaluator.Serve {
		if s.Split == nil {
			return s
		}
		split := *s.Split
		split.Ranges = slices.Clone(split.Ranges)
		for i, r := range split.Ranges {
			if key, ok := newKeys[r.Variant]; ok {
				split.Ranges[i].Variant = key
			}
		}
		s.Split = &split
		return s
	}
	renamed := *old
	renamed.Rules = slices.Clone(old.Rules)
	for i, r := range renamed.Rules {
		renamed.Rules[i].Then = rename(r.Then)
	}
	if old.Default != nil {
		renamed.Default = new(rename(*old.Default))
	}
	return &renamed
}
