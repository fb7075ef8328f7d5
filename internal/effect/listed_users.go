package effect

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// This file refines the statements about a few listed users. A targeting key decides lists of keys, share clauses and splits, so the result
// of such a user is often known on both sides.

// maxSearchedBytes is the size up to which the lists of a segment are searched for a targeting key.
const maxSearchedBytes = 64 << 10

// match is whether a condition holds for the user with a given targeting key. The minimum is a conjunction, and the maximum a disjunction.
type match uint8

const (
	neverMatches match = iota
	mayMatch           // it depends on other attributes, or is not known
	alwaysMatches
)

func matchOf(holds bool) match {
	if holds {
		return alwaysMatches
	}
	return neverMatches
}

func (m match) negated() match { return alwaysMatches - m }

// resolveListedUsers replaces the statements about a few targeting keys with what is known about each key.
func (c *comparison) resolveListedUsers(d *difference) {
	var statements []statement
	resolved := map[string]bool{}
	for _, s := range d.statements {
		keys, ok := c.listedKeys(s.audience)
		if !ok {
			statements = append(statements, s)
			continue
		}
		var open []string
		for _, key := range keys {
			was, is := c.before.resultsForKey(d.before, key), c.after.resultsForKey(d.after, key)
			if len(is.results) > 1 {
				open = append(open, key)
				continue
			}
			isUnchanged := slices.Equal(was.results, is.results) && !was.isUncertain && !is.isUncertain
			if !resolved[key] && !isUnchanged {
				statements = append(statements, resolvedStatement(s.audience, key, was.results, is.results[0]))
			}
			resolved[key] = true
		}
		if s = c.limitedToKeys(s, open); len(s.audience.values) > 0 {
			statements = append(statements, s)
		}
	}
	d.statements = statements
}

// listedKeys returns the targeting keys of an audience. ok is false unless they are few, and no other attribute selects its users.
func (c *comparison) listedKeys(a audience) (keys []string, ok bool) {
	f, own := a.filter, &c.after
	if a.isUnnamed() && a.coversRule() {
		f.clauses, own = a.decision.clauses, c.sideOf(a)
	}
	if f.values != nil && f.attribute != targetingKey {
		return nil, false
	}
	candidates := f.values
	for _, clause := range f.clauses {
		if candidates == nil && clause.Attribute == targetingKey {
			candidates, _ = listedValues(clause)
		}
	}
	if len(candidates) == 0 || len(candidates) > maxNamed || slices.Contains(candidates, "") {
		return nil, false
	}
	for _, key := range without(candidates, nil) {
		m := own.matchClauses(f.clauses, key)
		if f.except != nil {
			m = min(m, own.matchClause(*f.except, key).negated())
		}
		if b := f.buckets; b != nil {
			was, is := c.before.matchClause(b.before, key), c.after.matchClause(b.after, key)
			was, is = ordered(direction(b.isAdded), was, is)
			m = min(m, was.negated(), is)
		}
		if m == mayMatch {
			return nil, false
		}
		if m == alwaysMatches {
			keys = append(keys, key)
		}
	}
	return keys, true
}

// sideOf returns the side that has the decision of an audience.
func (c *comparison) sideOf(a audience) *side {
	if a.isPast() {
		return &c.before
	}
	return &c.after
}

// resolvedStatement returns the statement about a listed user with one possible result.
func resolvedStatement(origin audience, key string, was []result, is result) statement {
	a := audience{relation: origin.relation, decision: origin.decision, exact: true}
	a.attribute, a.values = targetingKey, []string{key}
	s := statement{audience: a, to: []serve{constant(is)}, isResolved: true}
	if len(was) == 1 {
		s.from = new(constant(was[0]))
	}
	return s
}

// limitedToKeys returns the statement for those of the keys that can reach its decision.
func (c *comparison) limitedToKeys(s statement, keys []string) statement {
	a, own := &s.audience, c.sideOf(s.audience)
	keys = slices.DeleteFunc(keys, func(key string) bool {
		return slices.ContainsFunc(a.earlier, func(e *decision) bool { return e.serve.servesAll() && own.applies(e, key) == alwaysMatches })
	})
	a.exact, a.filter = a.exact || a.isUnnamed(), filter{attribute: targetingKey, values: keys}
	return s
}

// keyResults is the results that the user with a targeting key can get. It has at least one.
type keyResults struct {
	results []result

	isUncertain bool // an override's split assigns the key; the salt of a rollout that has not started is not known
}

func (s *side) resultsForKey(decisions []decision, key string) (k keyResults) {
	for i := range decisions {
		d := &decisions[i]
		m := s.applies(d, key)
		if m == neverMatches {
			continue
		}
		own := []result{d.serve.keyless}
		if d.serve.bucketing.by == targetingKey {
			own, k.isUncertain = []result{d.serve.resultOf(key)}, k.isUncertain || d.isOverride
		} else {
			for _, r := range d.serve.ranges {
				own = append(own, r.result)
			}
		}
		for _, r := range own {
			if r.next {
				m = mayMatch
			} else if !slices.Contains(k.results, r) {
				k.results = append(k.results, r)
			}
		}
		if m == alwaysMatches {
			break
		}
	}
	return k
}

// applies returns whether a decision applies to the user with a targeting key, if the user reaches it.
func (s *side) applies(d *decision, key string) match {
	switch {
	case d.never:
		return neverMatches
	case d.kind == prerequisiteDecision:
		return s.matchPrerequisite(d.clauses[0], key).negated()
	}
	return s.matchClauses(d.clauses, key)
}

func (s *side) matchClauses(clauses []evaluator.Clause, key string) match {
	m := alwaysMatches
	for _, c := range clauses {
		m = min(m, s.matchClause(c, key))
	}
	return m
}

func (s *side) matchClause(c evaluator.Clause, key string) match {
	if c.Operator == evaluator.OpSegment && c.Attribute == "" && !c.IfMissing {
		m := neverMatches
		for _, segment := range clauseKeys(c) {
			m = max(m, s.matchSegment(segment, key))
		}
		if c.Negate {
			return m.negated()
		}
		return m
	}
	if c.Attribute != targetingKey {
		return mayMatch
	}
	if values, ok := listedValues(c); ok {
		return matchOf(slices.Contains(values, key))
	}
	if c.Operator == evaluator.OpShare {
		return matchOf(matchesValue(c, evaluator.String(key)))
	}
	return mayMatch
}

// matchQuery is the key of the cache of matches.
type matchQuery struct{ condition, key string }

// cachedMatch computes a match once. A query that depends on itself, as the ring of a rollout can, gets mayMatch.
func (s *side) cachedMatch(query matchQuery, compute func() match) match {
	if s.matches == nil {
		s.matches = map[matchQuery]match{}
	}
	if _, known := s.matches[query]; !known {
		s.matches[query] = mayMatch
		s.matches[query] = compute()
	}
	return s.matches[query]
}

func (s *side) matchSegment(segment, key string) match {
	return s.cachedMatch(matchQuery{segment, key}, func() match {
		outline := s.segment(segment)
		if outline == nil || outline.record == nil || len(outline.record) > maxSearchedBytes {
			return mayMatch
		}
		full, err := evaluator.SegmentOf(outline.record)
		switch {
		case err != nil || cmp.Or(full.By, targetingKey) != targetingKey:
			return mayMatch
		case slices.Contains(full.Include, key):
			return alwaysMatches
		case slices.Contains(full.Exclude, key):
			return neverMatches
		}
		m := neverMatches
		for _, r := range full.Rules {
			m = max(m, s.matchClauses(r.If, key))
		}
		return m
	})
}

func (s *side) matchPrerequisite(required evaluator.Clause, key string) match {
	return s.cachedMatch(matchQuery{required.Attribute + "\n" + strings.Join(clauseKeys(required), "\n"), key}, func() match {
		if s.lacksValue(required) {
			return mayMatch
		}
		k := s.resultsForKey(s.reducedDecisions(required, nil), key)
		if len(k.results) > 1 || k.isUncertain {
			return mayMatch
		}
		return matchOf(k.results[0] == met)
	})
}
