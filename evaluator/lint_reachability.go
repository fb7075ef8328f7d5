package evaluator

import (
	"cmp"
	"slices"
)

// These limits keep the lint of a flag linear in its size, because every list of flags runs it.
const (
	maxCoveringRules  = 50 // a rule with clauses is compared with this many rules before it
	maxCoveringValues = 20 // longer lists of values cover only an equal list
)

// lintReachability warns if an earlier rule decides for the users who match r. A disabled rule hides no rule, and gets no warning.
func (p *Problems) lintReachability(at fieldPath, r *Rule, earlier []Rule) {
	if r.Disabled {
		return
	}
	for i := range earlier {
		first := &earlier[i]
		if first.Disabled || len(first.If) > 0 && i < len(earlier)-maxCoveringRules || !coversClauses(first.If, r.If) {
			continue
		}
		switch split := first.Then.Split; {
		case split == nil && len(first.If) == 0:
			p.add(at, "lint.unreachable", "never reached: rule %q before it always matches", first.ID)
		case split != nil && slices.ContainsFunc(split.Weights, func(w Weight) bool { return w.Variant == "" && w.Weight > 0 }):
			continue // the split passes some users on
		case split == nil || split.Missing != "" ||
			r.Then.Split != nil && r.Then.Split.Missing == "" && splitKey(r.Then.Split) == splitKey(split):
			p.add(at, "lint.unreachable", "never reached: rule %q before it decides for all of its users", first.ID)
		case splitKey(split) == targetingKey:
			p.add(at, "lint.unreachable", "reached only without a targetingKey: rule %q before it decides for its other users", first.ID)
		default:
			continue // a fallback for contexts without the attribute of the split
		}
		return
	}
}

func splitKey(s *Split) string { return cmp.Or(s.By, targetingKey) }

// coversClauses reports whether the definitions alone show that every context that matches narrow also matches wide.
func coversClauses(wide, narrow []Clause) bool {
	for i := range wide {
		if !slices.ContainsFunc(narrow, wide[i].covers) {
			return false
		}
	}
	return true
}

// covers reports whether the other clause is equal to c, or differs only in listing fewer values.
func (c *Clause) covers(other Clause) bool {
	if c.Attribute != other.Attribute || c.Operator != other.Operator {
		return false
	}
	if (c.Operator == OpIn || c.Operator == OpSegment) && !c.Negate && len(c.Values) <= maxCoveringValues &&
		!slices.ContainsFunc(other.Values, func(v Value) bool { return !slices.ContainsFunc(c.Values, v.Equal) }) {
		other.Values = c.Values
	}
	return c.Equal(other)
}
