package fsm

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/splits"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// This file fills in the options that a written split omits. It runs before the write is proposed, so the log has the result, and approvers
// and policies see it. See "Raises" in DESIGN.md.

// HasIncompleteSplit reports whether [Environment.CompleteSplits] may change a flag.
func HasIncompleteSplit(f *evaluator.Flag) bool {
	return slices.ContainsFunc(servingTargets(f), func(target string) bool {
		split := splitAt(f, target)
		return split != nil && (split.Salt == "" || len(split.Ranges) == 0)
	})
}

// CompleteSplits returns f with the users, the attribute and the `missing` that its splits inherit. It does not modify f.
//
// copiesMissing is set for a client that edits the percentages in a copy of the stored flag. An unchanged `missing` is then not its choice.
func (e *Environment) CompleteSplits(f *evaluator.Flag, copiesMissing bool) *evaluator.Flag {
	return e.completeSplits(f, nil, copiesMissing)
}

// completeSplits returns the flags of some files with what their splits inherit.
func (m *filesMerger) completeSplits(e *Environment, flags []*evaluator.Flag) []*evaluator.Flag {
	completed := slices.Clone(flags)
	for i, f := range flags {
		if !HasIncompleteSplit(f) {
			continue
		}
		var base *evaluator.Flag
		h := e.historyOf(model.ObjectFlag, f.Key)
		if definition, _ := m.baseOf(h, fileRecordOf(h.versions)); definition != nil && !m.Force {
			base = mustDecodeFlag(definition)
		}
		completed[i] = e.completeSplits(f, base, false)
	}
	return completed
}

// completeSplits is CompleteSplits for a flag in files. base is its last applied version, or nil. A split that has not been edited since
// then gets the options of base, so that it does not look like an edit.
func (e *Environment) completeSplits(f, base *evaluator.Flag, copiesMissing bool) *evaluator.Flag {
	var stored *evaluator.Flag
	if record, exists := e.Flag(f.Key); exists {
		stored = record.Flag()
	}
	for _, target := range servingTargets(f) {
		serve := *model.ServeAt(f, target)
		if serve.Split == nil {
			continue
		}
		split := *serve.Split
		if base != nil && splits.SameWeights(&split, splitAt(base, target)) {
			splits.InheritOptions(&split, splitAt(base, target))
		} else {
			e.inheritUsers(&split, stored, target)
			if target == model.TargetDefault {
				split.Missing = e.keylessVariant(&split, f.Off, stored, copiesMissing)
			}
		}
		serve.Split = &split
		f = model.WithServe(f, target, serve)
	}
	return f
}

// inheritUsers completes the bucketing of a split that names no salt. stored may be nil.
func (e *Environment) inheritUsers(split *evaluator.Split, stored *evaluator.Flag, target string) {
	if split.Salt != "" || stored == nil {
		return
	}
	if predecessor := predecessorSplit(stored, e.Overrides(stored.Key), target); predecessor != nil {
		splits.InheritBucketing(split, predecessor) // apply adds the salt and the ranges, which may change before a request runs
		return
	}
	former, _ := e.formerSplit(stored.Key, target)
	if former == nil {
		return
	}
	splits.InheritBucketing(split, former)
	if len(split.Ranges) > 0 || len(former.Ranges) == 0 || !flagrule.CanContinue(split, former) || !hasValidWeights(split) {
		return
	}
	ranges := evaluator.Reallocate(former.Ranges, split.Weights)
	if former.Salt != defaultSaltOf(stored.Key, target) || !slices.Equal(ranges, evaluator.Reallocate(nil, split.Weights)) {
		split.Salt, split.Ranges = former.Salt, ranges
	}
}

// hasValidWeights reports whether ranges can be allocated. Validation rejects any other split later, and names the field.
func hasValidWeights(split *evaluator.Split) bool {
	weights, sum := flagrule.WeightsOf(evaluator.Serve{Split: split}), 0
	for _, w := range split.Weights {
		if w.Weight < 0 || w.Weight > int(model.All) {
			return false
		}
		sum += w.Weight
	}
	return sum == int(model.All) && len(weights) == len(split.Weights)
}

// keylessVariant returns the `missing` of a split that is written to a flag's default. Callers without a key gain a feature only at 100 %,
// and lose it with any cut. stored may be nil.
func (e *Environment) keylessVariant(split *evaluator.Split, off string, stored *evaluator.Flag, copiesMissing bool) string {
	var before evaluator.Serve
	isRouted := false
	if stored != nil && stored.Default != nil {
		before = e.servedDefault(stored)
		isRouted = slices.ContainsFunc(e.Routes(), func(r *model.Route) bool { return r.Flag == stored.Key })
	}
	was, is := splits.ServedWeights(before), splits.ServedWeights(evaluator.Serve{Split: split})
	current := keylessVariantOf(before)
	isEdited := before.Split == nil || !maps.Equal(was, is)
	switch {
	case len(is) == 0:
		return split.Missing
	case copiesMissing && isEdited && (split.Missing == "" || split.Missing == current):
	case copiesMissing || split.Missing != "" || len(split.Ranges) > 0 && before.Split != nil:
		return split.Missing
	case !isEdited:
		return current
	}
	if current != "" && model.Killed(e.Overrides(stored.Key)) {
		current = off // ending the kill gives the feature back only to the new percentage
	}
	largest := slices.MaxFunc(split.Weights, func(a, b evaluator.Weight) int { return cmp.Compare(a.Weight, b.Weight) }).Variant
	switch {
	case current == "" && (len(is) > 1 || largest == off):
		return "" // they get the default in the code, as before
	case len(is) == 1 || is[current] == 0 && is[off] == 0:
		return largest
	case is[off] > 0 && (is[current] == 0 || is[current] < was[current] && !isRouted): // the stable backend of a route keeps them
		return off
	case is[current] < was[current] && !model.Killed(e.Overrides(stored.Key)) && e.hasEffects(stored.Key): // a cut of an override
		return keylessVariantOf(*stored.Default)
	}
	return current
}

// keylessVariantOf returns what a serve gives to callers without a key, or "" for the default in their code.
func keylessVariantOf(serve evaluator.Serve) string {
	if serve.Split != nil {
		return serve.Split.Missing
	}
	return serve.Variant
}

// servedDefault returns what a flag's default serves, without a kill. For a disabled flag that has no split, that is its off variant.
func (e *Environment) servedDefault(f *evaluator.Flag) evaluator.Serve {
	overrides := slices.DeleteFunc(slices.Clone(e.Overrides(f.Key)), ownedBy(model.OwnerKill))
	served := model.Effective(f, overrides)
	if !served.Enabled && f.Default.Split == nil {
		return evaluator.Serve{Variant: f.Off}
	}
	return *served.Default
}
