package importer

import (
	"slices"
	"strings"
	"unicode"

	"github.com/hoistflags/hoist/evaluator"
)

// fit rewrites what a server would refuse, without changing an answer. A definition within the limits stays as it was written.
func (f *Flag) fit() {
	def := &f.Def
	def.Name, def.Description = printable(def.Name, ""), printable(def.Description, "\n\r\t")
	if len(def.Rules) > evaluator.MaxRules {
		def.Rules = joinNeighbours(def.Rules)
	}
	conditions := make([]*[]Condition, len(def.Rules))
	for i := range def.Rules {
		conditions[i] = &def.Rules[i].If
	}
	fitConditions(conditions)
}

func (s *Segment) fit() {
	def := &s.Def
	def.Name = printable(def.Name, "")
	nobody := func(key string) bool { return key == "" || len(key) > evaluator.MaxMemberBytes } // no context has such a key
	def.Include, def.Exclude = slices.DeleteFunc(def.Include, nobody), slices.DeleteFunc(def.Exclude, nobody)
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

// printable removes the control characters that pasted text brings along.
func printable(text, allowed string) string {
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

// joinNeighbours makes one rule of those in a row that serve the same variant.
func joinNeighbours(rules []evaluator.Rule) (joined []evaluator.Rule) {
	for len(rules) > 0 {
		first := rules[0]
		var either []Condition
		for ; len(rules) > 0 && rules[0].Then == first.Then; rules = rules[1:] { // no two splits are equal: they are pointers
			either = append(either, And(rules[0].If...))
		}
		first.If = members(evaluator.OpAll, Or(either...))
		joined = append(joined, first)
	}
	return joined
}

// fitConditions takes the conditions of all rules of one definition.
func fitConditions(rules []*[]Condition) {
	patterns := 0
	for _, when := range rules {
		if len(*when) > evaluator.MaxClauses { // inside a group there is more room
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
				c.Values = alternations(c.Values)
			}
		}
	}
}

// alternations joins patterns into as few as their length allows. The group keeps a flag such as (?i) to its own pattern.
func alternations(patterns []Value) []Value {
	var joined []string
	for _, p := range patterns {
		group := "(?:" + p.AsString() + ")"
		if last := len(joined) - 1; last >= 0 && len(joined[last]+"|"+group) <= evaluator.MaxPatternBytes {
			joined[last] += "|" + group
		} else {
			joined = append(joined, group)
		}
	}
	return Texts(joined...)
}
