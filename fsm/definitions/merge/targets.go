package merge

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// Individual targets are stored as one rule per variant. They are merged by user, so those rules appear and disappear with their users.

// The ID prefix and the attribute of a rule that holds individual targets.
const (
	TargetRulePrefix = "targets-"
	TargetAttribute  = "targetingKey"
)

// isPlainTargetList reports whether a list of targets is enabled and holds nothing but string keys, so that a merge by user loses nothing.
func isPlainTargetList(r evaluator.Rule) bool {
	if !r.IsTargetList() || r.Description != "" || r.Disabled {
		return false
	}
	clause := r.If[0]
	plain := evaluator.Clause{Attribute: TargetAttribute, Operator: evaluator.OpIn, Values: clause.Values, Coerce: clause.Coerce}
	return reflect.DeepEqual(clause, plain) &&
		!slices.ContainsFunc(clause.Values, func(v evaluator.Value) bool { return v.Kind() != evaluator.KindString })
}

// markOrdinaryRules adds the IDs of the rules that are not merged by user. That includes a list of targets that repeats the variant or a
// user of an earlier list.
func markOrdinaryRules(rules []evaluator.Rule, isOrdinary map[string]bool) {
	variants, users := map[string]bool{}, map[string]bool{}
	for _, r := range rules {
		if !isPlainTargetList(r) || r.Then.Label != "" || variants[r.Then.Variant] ||
			slices.ContainsFunc(r.If[0].Values, func(v evaluator.Value) bool { return users[v.AsString()] }) {
			isOrdinary[r.ID] = true
			continue
		}
		variants[r.Then.Variant] = true
		for _, v := range r.If[0].Values {
			users[v.AsString()] = true
		}
	}
}

// mergeTargets merges the targets of one variant. Either rule may be nil. It returns nil if no user is left.
func mergeTargets(c comparison, own, stored *evaluator.Rule) *evaluator.Rule {
	r := *cmp.Or(stored, own)
	ownClause, storedClause, clause := targetClause(own), targetClause(stored), r.If[0]
	clause.Values = mergeSet(c, ownClause.Values, storedClause.Values, func(v evaluator.Value) string { return TargetPath(v.AsString()) })
	if len(clause.Values) == 0 {
		return nil
	}
	// Clients set coerce if a key looks like a number, so the keys of either side may need it.
	isEdited := func(v evaluator.Value) bool { return c.edited[TargetPath(v.AsString())] }
	clause.Coerce = storedClause.Coerce || ownClause.Coerce && slices.ContainsFunc(ownClause.Values, isEdited)
	clause.Coerce = pick(c, coercePath(r.Then.Variant), ownClause.Coerce, clause.Coerce)
	r.If = []evaluator.Clause{clause}
	return &r
}

// coercePath is the path of the option coerce of a variant's targets. It is a part only if nothing else in the list has changed.
func coercePath(variant string) string { return "coerce/" + variant }

func targetClause(r *evaluator.Rule) evaluator.Clause {
	if r == nil {
		return evaluator.Clause{}
	}
	return r.If[0]
}
