package operations

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// flagMentions reports whether a target or a rule of the flag lists a key.
func flagMentions(f *evaluator.Flag, key string) bool {
	return slices.ContainsFunc(f.Rules, func(r evaluator.Rule) bool { return clausesMention(r.If, key) })
}

// SegmentMentions reports whether a list or a rule of the segment has a key.
func SegmentMentions(s *evaluator.Segment, key string) bool {
	return slices.Contains(s.Include, key) || slices.Contains(s.Exclude, key) ||
		slices.ContainsFunc(s.Rules, func(r evaluator.SegmentRule) bool { return clausesMention(r.If, key) })
}

// clausesMention reports whether a clause, at any depth, tests an attribute for equality with a key. The key can be stored as a number.
func clausesMention(clauses []evaluator.Clause, key string) bool {
	return slices.ContainsFunc(clauses, func(c evaluator.Clause) bool {
		return clausesMention(c.Clauses, key) ||
			c.Operator == evaluator.OpIn && slices.ContainsFunc(c.Values, func(v evaluator.Value) bool {
				if v.Kind() != evaluator.KindString {
					return v.Kind() != evaluator.KindBool && string(v.AppendJSON(nil)) == key
				}
				return v.AsString() == key || c.IgnoreCase && strings.EqualFold(v.AsString(), key)
			})
	})
}
