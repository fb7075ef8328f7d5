package merge

import (
	"fmt"
	"slices"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/evaluator"
)

// This file handles the lists whose order has no meaning: the keys of segments, and the values of "in" clauses, which include targets.

// FlagInStoredOrder returns f with each "in" clause in the order of the stored flag, if it has the same values there. Writing the result is
// no change if f differs only in such orders. stored may be nil.
func FlagInStoredOrder(f, stored *evaluator.Flag) *evaluator.Flag {
	if stored == nil {
		return f
	}
	ordered := *f
	ordered.Rules = slices.Clone(f.Rules)
	for i, r := range f.Rules {
		if old := findRule(stored.Rules, r.ID); old != nil {
			ordered.Rules[i].If = clausesInStoredOrder(r.If, old.If)
		}
	}
	return &ordered
}

// SegmentInStoredOrder is FlagInStoredOrder for a segment and its keys.
func SegmentInStoredOrder(s, stored *evaluator.Segment) *evaluator.Segment {
	if stored == nil {
		return s
	}
	ordered := *s
	ordered.Include, ordered.Exclude = keysInStoredOrder(s.Include, stored.Include), keysInStoredOrder(s.Exclude, stored.Exclude)
	ordered.Rules = slices.Clone(s.Rules)
	for i := range min(len(s.Rules), len(stored.Rules)) {
		ordered.Rules[i].If = clausesInStoredOrder(s.Rules[i].If, stored.Rules[i].If)
	}
	return &ordered
}

func keysInStoredOrder(keys, stored []string) []string {
	if len(keys) != len(stored) || slices.Equal(keys, stored) {
		return keys
	}
	counts := make(map[string]int32, len(stored))
	for _, key := range stored {
		counts[key]++
	}
	for _, key := range keys {
		if counts[key]--; counts[key] < 0 {
			return keys
		}
	}
	return stored
}

func clausesInStoredOrder(clauses, stored []evaluator.Clause) []evaluator.Clause {
	ordered := slices.Clone(clauses)
	for i := range min(len(clauses), len(stored)) {
		c, old := &ordered[i], stored[i]
		c.Clauses = clausesInStoredOrder(c.Clauses, old.Clauses)
		if c.Operator == evaluator.OpIn && len(c.Values) == len(old.Values) &&
			!slices.EqualFunc(c.Values, old.Values, evaluator.Value.Equal) &&
			slices.EqualFunc(evaluator.SortedValues(c.Values), evaluator.SortedValues(old.Values), evaluator.Value.Equal) {
			c.Values = slices.Clone(old.Values)
		}
	}
	return ordered
}

// divideValues adds a part for each value of a rule's top-level "in" clauses. rule is the path of the rule, and name its label.
func divideValues(all parts, rule, name string, clauses []evaluator.Clause) {
	for i, clause := range clauses {
		if clause.Operator != evaluator.OpIn {
			continue
		}
		for _, v := range clause.Values {
			all[valuePath(rule, i, v)] = part{
				value:  "true",
				label:  fmt.Sprintf("the value %s in %s", v.AppendJSON(nil), name),
				isStep: true,
			}
		}
	}
}

func valuePath(rule string, clause int, v evaluator.Value) string {
	return fmt.Sprintf("%s/if/%d/%s", rule, clause, escape(string(v.AppendJSON(nil))))
}

// mergeValues merges the clauses of a rule, which must have the same shape on both sides. If no value of a clause would be left, the
// conditions conflict. rule is the path of the rule, and name its label.
func mergeValues(c comparison, rule, name string, own, stored []evaluator.Clause) []evaluator.Clause {
	merged := slices.Clone(stored)
	for i, clause := range stored {
		if clause.Operator == evaluator.OpIn {
			merged[i].Values = mergeSet(c, own[i].Values, clause.Values, func(v evaluator.Value) string { return valuePath(rule, i, v) })
		}
		if path := rule + "/if"; len(merged[i].Values) == 0 && len(own[i].Values) > 0 && len(clause.Values) > 0 {
			c.conflicts[path] = Conflict{
				Path:   path,
				Label:  "the condition of " + name,
				Edited: conditionsJSON(own),
				Stored: conditionsJSON(stored),
			}
			if c.yields[path] {
				return stored
			}
			return own
		}
	}
	return merged
}

func sortedKeys(keys []string) []string { return slices.Compact(slices.Sorted(slices.Values(keys))) }

func withSortedValues(clauses []evaluator.Clause) []evaluator.Clause {
	sorted := slices.Clone(clauses)
	for i, c := range clauses {
		sorted[i].Clauses = withSortedValues(c.Clauses)
		if c.Operator == evaluator.OpIn {
			sorted[i].Values = evaluator.SortedValues(c.Values)
		}
	}
	return sorted
}

// conditionsJSON returns JSON that is equal for clauses that differ only in the order of their sets.
func conditionsJSON(clauses []evaluator.Clause) string {
	return string(evaluator.CanonicalClauses(withSortedValues(clauses)))
}

// shapeJSON is conditionsJSON without the values of the top-level "in" clauses.
func shapeJSON(clauses []evaluator.Clause) string {
	shape := slices.Clone(clauses)
	for i := range shape {
		if shape[i].Operator == evaluator.OpIn {
			shape[i].Values = nil
		}
	}
	return conditionsJSON(shape)
}

func stringJSON(s string) string {
	quoted, _ := jsontext.AppendQuote(nil, s) // invalid UTF-8 is replaced
	return string(quoted)
}
