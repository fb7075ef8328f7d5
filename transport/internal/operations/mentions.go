package operations

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// Mention is a key that a search looks for in targets, lists and rules.
type Mention struct {
	Key        string
	IgnoreCase bool
}

func (m Mention) matches(text string) bool {
	return text == m.Key || m.IgnoreCase && strings.EqualFold(text, m.Key)
}

// isInFlag reports whether a target or a rule of the flag lists the key.
func (m Mention) isInFlag(f *evaluator.Flag) bool {
	return slices.ContainsFunc(f.Rules, func(r evaluator.Rule) bool { return m.isInClauses(r.If) })
}

// IsInSegment reports whether a list or a rule of the segment has the key.
func (m Mention) IsInSegment(s *evaluator.Segment) bool {
	return slices.ContainsFunc(s.Include, m.matches) || slices.ContainsFunc(s.Exclude, m.matches) ||
		slices.ContainsFunc(s.Rules, func(r evaluator.SegmentRule) bool { return m.isInClauses(r.If) })
}

// isInClauses reports whether a clause, at any depth, tests an attribute for equality with the key. The key can be stored as a number.
func (m Mention) isInClauses(clauses []evaluator.Clause) bool {
	return slices.ContainsFunc(clauses, func(c evaluator.Clause) bool {
		return m.isInClauses(c.Clauses) ||
			c.Operator == evaluator.OpIn && slices.ContainsFunc(c.Values, func(v evaluator.Value) bool {
				if v.Kind() != evaluator.KindString {
					return v.Kind() != evaluator.KindBool && string(v.AppendJSON(nil)) == m.Key
				}
				return m.matches(v.AsString()) || c.IgnoreCase && strings.EqualFold(v.AsString(), m.Key)
			})
	})
}
