// Package renames recognizes variants that an edit gives a new key, so that their users keep their value.
package renames

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// Variants returns the new key of each renamed variant, by its old key. A variant is renamed if its key is removed and a new key has the
// same value. Variants with equal values are paired in their order. Either flag may be nil.
func Variants(old, edited *evaluator.Flag) (newKeys map[string]string) {
	if old == nil || edited == nil {
		return nil
	}
	added := missingFrom(old.Variants, edited.Variants)
	if len(added) == 0 {
		return nil
	}
	for _, removed := range missingFrom(edited.Variants, old.Variants) {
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

// missingFrom returns the variants whose keys list lacks.
func missingFrom(list, variants []evaluator.Variant) (missing []evaluator.Variant) {
	for _, v := range variants {
		if !slices.ContainsFunc(list, func(other evaluator.Variant) bool { return other.Key == v.Key }) {
			missing = append(missing, v)
		}
	}
	return missing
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
