package effect

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// The results of a flag, as a prerequisite sees them.
var met, unmet = result{variant: "met"}, result{variant: "unmet"}

var unnamedOnBothSides = map[direction][]cohort{toAfter: unnamedCohort, toBefore: unnamedCohort}

// enteringFlag returns the cohorts that meet a prerequisite on only one side, by that side. It compares the required flag like any other,
// after reducing its results to met and unmet. The result must not be modified.
func (c *comparison) enteringFlag(before, after evaluator.Clause) map[direction][]cohort {
	name := strings.Join(slices.Concat([]string{after.Attribute}, clauseKeys(before), []string{""}, clauseKeys(after)), "\n")
	return memoize(&c.newlyMet, name, unnamedOnBothSides, func() map[direction][]cohort {
		if c.before.lacksValue(before) || c.after.lacksValue(after) {
			return unnamedOnBothSides
		}
		return c.findNewlyMet(before, after)
	})
}

func (c *comparison) findNewlyMet(before, after evaluator.Clause) map[direction][]cohort {
	diff := &difference{comparison: c, after: c.after.reducedDecisions(after, nil)}
	diff.before = c.before.reducedDecisions(before, diff.after)
	c.addStatements(diff)
	found := map[direction][]cohort{}
	for _, d := range []direction{toAfter, toBefore} {
		var cohorts []cohort
		ownBuckets := false // such a cohort is defined as all users who enter, so it cannot be one of several
		for _, s := range diff.statements {
			if x, ok := c.cohortOf(s, before, after, d); ok {
				cohorts, ownBuckets = append(cohorts, x), ownBuckets || x.buckets != nil && s.audience.buckets == nil
			}
		}
		if found[d] = merged(cohorts); ownBuckets && (len(cohorts) > 1 || !before.Equal(after)) {
			found[d] = unnamedCohort
		}
	}
	return found
}

// lacksValue reports whether a clause lists a variant without a value. That variant meets a prerequisite, but does not match a clause.
func (s *side) lacksValue(clause evaluator.Clause) bool {
	f, keys := s.effective(clause.Attribute), clauseKeys(clause)
	return f != nil &&
		slices.ContainsFunc(f.Variants, func(v evaluator.Variant) bool { return v.Value == nil && slices.Contains(keys, v.Key) })
}

// reducedDecisions returns the decisions of the flag that a clause requires, with the results met and unmet. See decisions for open.
func (s *side) reducedDecisions(clause evaluator.Clause, open []decision) []decision {
	if !s.meetsPrerequisites(clause.Attribute) {
		return []decision{{kind: defaultDecision, serve: constant(unmet)}}
	}
	decisions, _ := s.decisions(clause.Attribute, true, open)
	variants := clauseKeys(clause)
	return mapResults(decisions, func(r result) result {
		if slices.Contains(variants, r.variant) {
			return met
		}
		return unmet
	})
}

// cohortOf converts a statement about reduced decisions. ok is false if none of its users enters the prerequisite in that direction.
func (c *comparison) cohortOf(s statement, before, after evaluator.Clause, d direction) (x cohort, ok bool) {
	start, end := ordered(d, unmet, met) // the results of an entering user, before and after the write
	canGet := func(r result) func(serve) bool {
		return func(s serve) bool { return s.keyless == r || s.sizeOf(r) > 0 || !s.servesAll() }
	}
	if !slices.ContainsFunc(s.to, canGet(end)) || s.from != nil && !canGet(start)(*s.from) {
		return cohort{}, false
	}
	a := s.audience
	isSplit := s.from != nil && len(s.to) == 1 && (!s.to[0].isConstant() || !s.from.isConstant() && !a.coversRule())
	if isSplit && a.relation == matches && a.isUnnamed() {
		b := &bucketChange{before: before, after: after, isAdded: d == toAfter}
		return bucketCohort(b, *s.from, s.to[0], start, end)
	}
	isExact := a.exact
	x.filter = a.filter
	if a.isUnnamed() {
		if isExact = a.coversRule() && c.canName(a.decision.clauses, a.relation == matches); !isExact {
			return cohort{}, true
		}
		x.clauses = a.decision.clauses
	}
	if isExact && len(a.earlier) == 0 {
		x.outside, x.inside = ordered(d, s.from != nil && s.from.equal(constant(start)), allServe(s.to, constant(end)))
	}
	return x.locatedIn("flag " + quote(after.Attribute)), true
}

// bucketCohort is cohortOf for a changed split. It completes b.
func bucketCohort(b *bucketChange, from, to serve, start, end result) (x cohort, ok bool) {
	b.from, b.to = from.sizeOf(met), to.sizeOf(met)
	x = cohort{filter{buckets: b}, true, true}
	if assignsAnew(from, to) {
		return x, true
	}
	mayEnter := func(was, is result) bool { return was != is && was != end && is != start }
	b.added = overlap(from, to, func(was, is result) bool { return was != met && is == met })
	b.removed = overlap(from, to, func(was, is result) bool { return was == met && is != met })
	if b.size() > 0 && b.added+b.removed > 0 {
		return x, true
	}
	return cohort{}, overlap(from, to, mayEnter) > 0 || mayEnter(from.keyless, to.keyless)
}

// size returns the part of the hash space that the change adds or removes. It is an upper bound if users are assigned anew.
func (b *bucketChange) size() uint64 {
	switch isAnew := b.added+b.removed == 0; {
	case isAnew && b.isAdded:
		return b.to
	case isAnew:
		return b.from
	case b.isAdded:
		return b.added
	}
	return b.removed
}
