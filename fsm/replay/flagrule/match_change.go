package flagrule

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

// This file determines whether a write can add users to a segment or a clause, or remove users from it. See transitions.go.

// MatchChange is how a write can change the users who match a condition.
type MatchChange struct{ Gains, Loses bool }

func (c MatchChange) or(other MatchChange) MatchChange {
	return MatchChange{c.Gains || other.Gains, c.Loses || other.Loses}
}

func (c MatchChange) negated() MatchChange { return MatchChange{Gains: c.Loses, Loses: c.Gains} }

// matchChange returns the change of a condition on a flag's outcome.
func (ts Transitions) matchChange(matches func(Outcome) bool) (change MatchChange) {
	for t := range ts {
		was, is := matches(t.From), matches(t.To)
		change = change.or(MatchChange{Gains: is && !was, Loses: was && !is})
	}
	return change
}

func clausesChange(clauses []evaluator.Clause, in Inputs) (change MatchChange) {
	for _, c := range clauses {
		change = change.or(clauseChange(c, in))
	}
	return change
}

func clauseChange(c evaluator.Clause, in Inputs) MatchChange {
	if c.Operator == evaluator.OpPrerequisite {
		return in.FlagTransitions(c.Attribute).matchChange(func(o Outcome) bool {
			if !o.HasValue {
				return c.IfMissing
			}
			return slices.ContainsFunc(c.Values, evaluator.String(o.Variant).Equal) != c.Negate
		})
	}
	change := clausesChange(c.Clauses, in)
	if c.Operator == evaluator.OpSegment {
		for _, ref := range (&evaluator.Segment{Rules: []evaluator.SegmentRule{{If: []evaluator.Clause{c}}}}).References().Segments {
			change = change.or(in.SegmentChange(ref.Segment))
		}
	}
	if c.Negate {
		return change.negated()
	}
	return change
}

// FindSegmentChange returns how the members of a segment can change, now or at an end date that differs. A segment that does not exist is
// nil.
func FindSegmentChange(before, after *evaluator.Segment, in Inputs) (change MatchChange) {
	if before == nil || after == nil {
		return MatchChange{Gains: after != nil, Loses: before != nil}
	}
	for _, rule := range after.Rules {
		change = change.or(clausesChange(rule.If, in))
	}
	if before == after {
		return change
	}
	earlier, later := movedDates(before.Until, after.Until)
	return change.or(MatchChange{
		Gains: hasOtherMembers(after, before, earlier, later),
		Loses: hasOtherMembers(before, after, later, earlier),
	})
}

// hasOtherMembers reports whether a may have a member that b lacks. endsFirst and endsLast are the keys that end earlier and later in a.
func hasOtherMembers(a, b *evaluator.Segment, endsFirst, endsLast enddate.Dates) bool {
	isWider := func(rule evaluator.SegmentRule) bool {
		return !slices.ContainsFunc(b.Rules, func(other evaluator.SegmentRule) bool { return selectsSubset(rule.If, other.If) })
	}
	return a.By != b.By || slices.ContainsFunc(a.Rules, isWider) ||
		listsOtherKeys(a.Include, b.Include, endsLast) || listsOtherKeys(b.Exclude, a.Exclude, endsFirst)
}

// listsOtherKeys reports whether a list has a key that other lacks, or keeps one of its keys for longer.
func listsOtherKeys(list, other []string, keptLonger enddate.Dates) bool {
	listed := make(map[string]bool, len(other))
	for _, key := range other {
		listed[key] = keptLonger[key] == ""
	}
	return slices.ContainsFunc(list, func(key string) bool { return !listed[key] })
}
