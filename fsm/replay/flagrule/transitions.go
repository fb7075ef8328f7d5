package flagrule

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

// This file determines between which variants a write can move the users of a flag. It evaluates no contexts, so it may report a
// transition that no user makes, but it omits none. Apply uses it, so changing a result needs a gate.

// Outcome is a user's result as a dependent flag sees it. It is zero if the flag is absent, archived, disabled or killed.
type Outcome struct {
	Variant  string
	HasValue bool
}

// Transition is a user's outcome before and after a write. Both can be equal.
type Transition struct{ From, To Outcome }

// Transitions is a set of transitions.
type Transitions map[Transition]bool

// Inputs describes how a write changes the flags and segments that a definition refers to.
type Inputs interface {
	FlagTransitions(key string) Transitions // nil if the write does not affect the flag
	SegmentChange(key string) MatchChange
}

// FindTransitions returns the transitions that the users of a flag can make, now or at an end date that differs. before and after must
// include the overrides (model.Effective), and are nil for a flag that does not exist.
func FindTransitions(before, after *evaluator.Flag, in Inputs) Transitions {
	found := Transitions{}
	found.addBetween(before, after, in)
	if before == nil || after == nil {
		return found
	}
	earlier, later := movedDates(before.Until, after.Until)
	if len(earlier) > 0 {
		found.addBetween(before, enddate.Of(after).WithoutKeys(earlier).Flag, in)
	}
	if len(later) > 0 {
		found.addBetween(enddate.Of(before).WithoutKeys(later).Flag, after, in)
	}
	return found
}

// movedDates returns the keys that end earlier and later than they did. A key without a date never ends.
func movedDates(was, is enddate.Dates) (earlier, later enddate.Dates) {
	endsBefore := func(a, b enddate.Dates) enddate.Dates {
		return a.Filter(func(key string) bool { return b.At(key) == 0 || a.At(key) < b.At(key) })
	}
	return endsBefore(is, was), endsBefore(was, is)
}

// AllTransitions returns every transition between the outcomes of two definitions, for a flag whose inputs are unknown.
func AllTransitions(before, after *evaluator.Flag) Transitions {
	found, was, is := Transitions{}, decisionsOf(before), decisionsOf(after)
	for _, from := range was.exits {
		for _, to := range is.exits {
			found[Transition{from.outcome, to.outcome}] = true
		}
	}
	return found
}

// LeavesOff reports whether a user who got the off variant of before, or no result, gets another value from after. The caller's default,
// which follows a deletion or archiving, counts as off unless it replaces a kill.
func (ts Transitions) LeavesOff(before, after *evaluator.Flag) bool {
	if after == nil || after.Archived {
		return before != nil && !before.Archived && servesKill(before)
	}
	changesOff := before != nil && !before.Archived && !SameOffValue(before, after)
	for t := range ts {
		wasOff := t.From.Variant == "" || HasOffValue(before, t.From.Variant)
		if wasOff && (changesOff || t.To.Variant != "" && !HasOffValue(after, t.To.Variant)) {
			return true
		}
	}
	return false
}

// addBetween adds each pair of exits that one user can take. A pair is impossible if a split assigns its exits to different buckets, or if
// either definition serves the users of the other's exit in an earlier step.
func (ts Transitions) addBetween(before, after *evaluator.Flag, in Inputs) {
	was, is := decisionsOf(before), decisionsOf(after)
	lastAfter := was.lastSteps(is, in, func(c MatchChange) bool { return c.Loses })
	lastBefore := is.lastSteps(was, in, func(c MatchChange) bool { return c.Gains })
	for i, from := range was.exits {
		for j, to := range is.exits {
			if to.step <= lastAfter[i] && from.step <= lastBefore[j] && from.overlaps(to.buckets) {
				ts[Transition{from.outcome, to.outcome}] = true
			}
		}
	}
}

// decisions is the evaluation of a flag as a list of steps: the prerequisites (0), each rule, and the default.
type decisions struct {
	prerequisites []evaluator.Prerequisite
	rules         []evaluator.Rule
	exits         []exit
}

// exit is a way in which an evaluation ends.
type exit struct {
	buckets
	step    int
	outcome Outcome
}

// buckets is a range of a split. The range from -1 to 0 holds the users who lack the split's attribute.
type buckets struct {
	split    *evaluator.Split // nil for all users
	from, to int64
}

func (b buckets) overlaps(other buckets) bool {
	x, y := b.split, other.split
	return x == nil || y == nil || x.By != y.By || x.Salt != y.Salt || x.Hash != y.Hash || max(b.from, other.from) < min(b.to, other.to)
}

// assignment is a part of a serve. Without a variant, its users continue with the next rule.
type assignment struct {
	buckets
	variant string
}

func assignmentsOf(s evaluator.Serve) []assignment {
	if s.Split == nil {
		return []assignment{{variant: s.Variant}}
	}
	parts := []assignment{{buckets{s.Split, -1, 0}, s.Split.Missing}}
	for _, r := range s.Split.Ranges {
		if r.From < r.To {
			parts = append(parts, assignment{buckets{s.Split, int64(r.From), int64(r.To)}, r.Variant})
		}
	}
	return parts
}

func servesKill(f *evaluator.Flag) bool {
	return f.Default != nil && f.Default.Label == evaluator.LabelKill
}

func decisionsOf(f *evaluator.Flag) decisions {
	if f == nil || f.Archived || !f.Enabled || f.Default == nil || servesKill(f) {
		return decisions{exits: []exit{{step: 1}}}
	}
	f = f.WithRanges(nil)
	outcome := func(variant string) Outcome {
		hasValue := func(v evaluator.Variant) bool { return v.Key == variant && v.Value != nil }
		return Outcome{variant, slices.ContainsFunc(f.Variants, hasValue)}
	}
	d := decisions{prerequisites: f.Prerequisites, rules: f.Rules}
	if len(f.Prerequisites) > 0 {
		d.exits = append(d.exits, exit{outcome: outcome(f.Off)})
	}
	for i, rule := range f.Rules {
		for _, a := range assignmentsOf(rule.Then) {
			if a.variant != "" {
				d.exits = append(d.exits, exit{a.buckets, i + 1, outcome(a.variant)})
			}
		}
	}
	for _, a := range assignmentsOf(*f.Default) {
		d.exits = append(d.exits, exit{a.buckets, len(f.Rules) + 1, outcome(a.variant)})
	}
	return d
}

// lastSteps returns, for each exit, the last step of other that the exit's users can reach. escapes reports whether a user who matches a
// condition on this side of the write may not match it on the other side.
func (d decisions) lastSteps(other decisions, in Inputs, escapes func(MatchChange) bool) []int {
	twins := make([]int, len(d.rules)) // the rule of other that matches all users of a rule, or -1
	for i, rule := range d.rules {
		at := slices.IndexFunc(other.rules, func(r evaluator.Rule) bool { return r.ID == rule.ID })
		if at >= 0 && (!selectsSubset(rule.If, other.rules[at].If) || escapes(clausesChange(rule.If, in))) {
			at = -1
		}
		twins[i] = at
	}
	last := make([]int, len(d.exits))
	for i, x := range d.exits {
		last[i] = len(other.rules) + 1
		switch {
		case x.step == 0 && d.staysUnmet(other, in, escapes):
			last[i] = 0
		case x.step > 0 && x.step <= len(d.rules) && twins[x.step-1] >= 0:
			twin := twins[x.step-1]
			passesOn := func(a assignment) bool { return a.variant == "" && a.overlaps(x.buckets) }
			if !slices.ContainsFunc(assignmentsOf(other.rules[twin].Then), passesOn) {
				last[i] = twin + 1
			}
		}
	}
	return last
}

// staysUnmet reports whether each user who does not meet a prerequisite also does not meet one of other.
func (d decisions) staysUnmet(other decisions, in Inputs, escapes func(MatchChange) bool) bool {
	for _, p := range d.prerequisites {
		isAsStrict := func(q evaluator.Prerequisite) bool {
			return q.Flag == p.Flag && !slices.ContainsFunc(q.Variants, func(v string) bool { return !slices.Contains(p.Variants, v) })
		}
		isUnmet := func(o Outcome) bool { return !slices.Contains(p.Variants, o.Variant) }
		if !slices.ContainsFunc(other.prerequisites, isAsStrict) || escapes(in.FlagTransitions(p.Flag).matchChange(isUnmet)) {
			return false
		}
	}
	return true
}
