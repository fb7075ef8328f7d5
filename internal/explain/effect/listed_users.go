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

// resolveListedUsers traces each of a few listed users apart from their statement. A user with one possible result gets a statement without
// conditions, and a user whose result stays the same gets none.
func (d *difference) resolveListedUsers() {
	var statements []statement
	for _, s := range d.statements {
		keys := s.audience.fewKeys()
		var resolved []statement
		var open []string
		for _, key := range keys {
			user := audience{decision: &decision{kind: s.audience.decision.kind}, exact: true}
			user.attribute, user.values = targetingKey, []string{key}
			switch claims := d.trace(user, nil); {
			case len(claims) == 1 && claims[0].isUnconditional():
				resolved = append(resolved, statement{user, claims[0].before, []serve{claims[0].after}})
			case len(claims) > 0:
				open = append(open, key)
			}
		}
		switch {
		case len(keys) > 0 && len(open) == 0:
			statements = append(statements, resolved...)
		case len(keys) > 0 && s.audience.attribute == targetingKey:
			s.audience.values = open
			statements = append(append(statements, resolved...), s)
		default:
			statements = append(statements, s)
		}
	}
	d.statements = statements
}

// fewKeys returns the targeting keys that an audience is limited to, or nil unless there are a few.
func (a *audience) fewKeys() []string {
	keys := a.values
	if a.attribute != targetingKey {
		keys = nil
		if at := slices.IndexFunc(a.knownClauses(), listsKeys); at >= 0 {
			keys, _ = listedValues(a.knownClauses()[at])
		}
	}
	if len(keys) > maxNamed {
		return nil
	}
	return without(keys, nil)
}

// isUnconditional reports whether all users of the claim's audience get one result.
func (c *claim) isUnconditional() bool {
	return c.after.isConstant() && len(c.unless) == 0 && c.also == nil && c.lacking == ""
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

func (s *side) matchSegment(segment, key string) match {
	return memoize(&s.matches, matchQuery{segment, key}, mayMatch, func() match {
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
	query := matchQuery{required.Attribute + "\n" + strings.Join(clauseKeys(required), "\n"), key}
	return memoize(&s.matches, query, mayMatch, func() match {
		if s.lacksValue(required) {
			return mayMatch
		}
		var results []result
		for _, d := range s.reducedDecisions(required, nil) {
			m := s.applies(&d, key)
			if d.serve.bucketing.by == targetingKey && !d.isOverride { // the salt of a rollout that has not started is not known
				d.serve = constant(d.serve.resultOf(key))
			}
			if m == neverMatches || d.serve.equal(constant(result{next: true})) {
				continue
			}
			if results = append(results, d.serve.keyless); !d.serve.equal(constant(results[0])) {
				return mayMatch
			}
			if m == alwaysMatches {
				break
			}
		}
		return matchOf(results[0] == met)
	})
}
