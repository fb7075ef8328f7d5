package importer

import (
	"slices"
	"strings"
	"unicode"

	"github.com/hoistflags/hoist/evaluator"
)

// fitToLimits rewrites a definition that exceeds the server's limits, without changing its results. A definition within the limits is
// unchanged.
func (f *Flag) fitToLimits() {
	def := &f.Def
	def.Name, def.Description = stripControlCharacters(def.Name, ""), stripControlCharacters(def.Description, "\n\r\t")
	if len(def.Rules) > evaluator.MaxRules {
		def.Rules = mergeAdjacentRules(def.Rules)
	}
	conditions := make([]*[]Condition, len(def.Rules))
	for i := range def.Rules {
		conditions[i] = &def.Rules[i].If
	}
	fitConditions(conditions)
}

func (s *Segment) fitToLimits() {
	def := &s.Def
	def.Name = stripControlCharacters(def.Name, "")
	invalidKey := func(key string) bool { return key == "" || len(key) > evaluator.MaxMemberBytes } // no context has such a key
	def.Include, def.Exclude = slices.DeleteFunc(def.Include, invalidKey), slices.DeleteFunc(def.Exclude, invalidKey)
	if rules := def.Rules; len(rules) > evaluator.MaxRules {
		var either []Condition
		for _, r := range rules {
			either = append(either, And(r.If...))
		}
		def.Rules = nil
		s.Rule(Or(either...))
	}
	conditions := make([]*[]Condition, len(def.Rules))
	for i := range def.Rules {
		conditions[i] = &def.Rules[i].If
	}
	fitConditions(conditions)
}

// stripControlCharacters removes control characters, which often come from pasted text.
func stripControlCharacters(text, allowed string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case strings.ContainsRune(allowed, r), !unicode.In(r, unicode.Cc, unicode.Bidi_Control):
			return r
		case unicode.IsSpace(r):
			return ' '
		}
		return -1
	}, text)
}

// mergeAdjacentRules merges consecutive rules that serve the same variant.
func mergeAdjacentRules(rules []evaluator.Rule) (joined []evaluator.Rule) {
	for len(rules) > 0 {
		first := rules[0]
		var either []Condition
		for ; len(rules) > 0 && rules[0].Then == first.Then; rules = rules[1:] { // splits are pointers, so they never compare equal
			either = append(either, And(rules[0].If...))
		}
		first.If = groupClauses(evaluator.OpAll, Or(either...))
		joined = append(joined, first)
	}
	return joined
}

// fitConditions fits the clauses of all rules of one definition into the limits.
func fitConditions(rules []*[]Condition) {
	patterns := 0
	for _, when := range rules {
		if len(*when) > evaluator.MaxClauses { // a group has a higher limit
			*when = []Condition{{Operator: evaluator.OpAll, Clauses: *when}}
		}
		for c := range evaluator.AllClauses(*when) {
			if c.Operator == evaluator.OpMatches {
				patterns += len(c.Values)
			}
		}
	}
	if patterns <= evaluator.MaxPatterns {
		return
	}
	for _, when := range rules {
		for c := range evaluator.AllClauses(*when) {
			if c.Operator == evaluator.OpMatches && len(c.Values) > 1 {
				c.Values = joinPatterns(c.Values)
			}
		}
	}
}

// joinPatterns joins patterns into as few as the length limit allows. Each is grouped, so that a flag such as (?i) applies only to it.
func joinPatterns(patterns []Value) []Value {
	var joined []string
	for _, p := range patterns {
		group := "(?:" + p.AsString() + ")"
		if last := len(joined) - 1; last >= 0 && len(joined[last]+"|"+group) <= evaluator.MaxPatternBytes {
			joined[last] += "|" + group
		} else {
			joined = append(joined, group)
		}
	}
	return Strings(joined...)
}
