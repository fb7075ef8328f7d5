package effect

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// This file turns statements into claims. It follows the users of a statement through the decisions of both sides, as an evaluation would.

// maxRefined limits the exceptions of a claim that become claims of their own.
const maxRefined = 3

// claim is the content of a row. Its users get after and had before, except for those whom a decision in unless serves. The users of all
// claims together include every user whose result changes.
type claim struct {
	users   audience
	also    *decision // if set, the claim is limited to the users who match this rule too
	lacking string    // if set, the claim is limited to the users without this attribute

	before *serve // nil if it varies
	after  serve
	unless []*decision

	scalarAttribute string // if set, the results hold for the users for whom this attribute is not a list
}

// claims returns the claims of a difference. It stops after more than maxRows.
func (d *difference) claims() (claims []*claim) {
	for _, s := range d.statements {
		if len(claims) > maxRows {
			break
		}
		for _, users := range s.audience.byKey() {
			for _, c := range d.trace(users, claims) {
				claims = appendClaim(claims, c)
			}
		}
	}
	return claims
}

// trace returns the claims about an audience, except for what the earlier claims already state.
func (d *difference) trace(users audience, earlier []*claim) []*claim {
	return tracer{difference: d, claim: claim{users: users}, assumesScalars: true, earlier: earlier}.trace()
}

// byKey returns an audience for each of a few listed users, or else the audience itself.
func (a *audience) byKey() (list []audience) {
	if a.attribute != targetingKey || len(a.values) > maxNamed {
		return []audience{*a}
	}
	for _, key := range a.values {
		list = append(list, *a)
		list[len(list)-1].values = []string{key}
	}
	return list
}

// appendClaim adds the keys of a claim about listed users to an earlier claim that is equal otherwise, or else appends the claim.
func appendClaim(claims []*claim, c *claim) []*claim {
	for _, x := range claims {
		a, b := &x.users, &c.users
		sameUsers := a.attribute == targetingKey && b.attribute == targetingKey && a.except == b.except && a.buckets == b.buckets &&
			slices.EqualFunc(a.clauses, b.clauses, evaluator.Clause.Equal) && x.also == c.also && x.lacking == c.lacking &&
			a.exact == b.exact && (a.exact || a.decision == b.decision && a.relation == b.relation)
		sameResults := x.after.equal(c.after) && (x.before == nil) == (c.before == nil) && (c.before == nil || x.before.equal(*c.before))
		if sameUsers && sameResults && slices.Equal(x.unless, c.unless) && x.scalarAttribute == c.scalarAttribute {
			x.users.values = without(slices.Concat(x.users.values, c.users.values), nil)
			return claims
		}
	}
	return append(claims, c)
}

// tracer completes one claim.
type tracer struct {
	difference *difference
	claim
	earlier        []*claim
	assumesScalars bool // it may rule out decisions that match the users only through another element of a list

	facts       []evaluator.Clause // all users of the claim match these
	key         string             // their only targeting key, or ""
	hasAssumed  bool               // it has ruled out such a decision
	isUncertain bool               // the key was assigned by a split whose salt may not be final
}

// trace returns the claims about the users. There is none if no result changes.
func (t tracer) trace() []*claim {
	start := t
	t.collectFacts()
	var last *decision
	var exceptions []pairing
	t.after, last, exceptions = t.walk(t.difference.pairs[afterSide], toAfter, nil)
	if t.users.isPast() && !t.hasAssumed && slices.ContainsFunc(t.earlier, func(c *claim) bool { return c.coversAllOf(last) }) {
		return nil
	}
	for _, e := range exceptions {
		t.unless = append(t.unless, e.decision)
	}
	before, _, others := t.walk(t.difference.pairs[beforeSide], toBefore, exceptions)
	if len(others) > 0 || t.difference.created {
		return []*claim{&t.claim}
	}
	if assignsAnew(before, t.after) || movedSize(before, t.after) > 0 {
		t.before = &before
		return []*claim{&t.claim}
	}
	// The users keep their result, apart from the exceptions. So the exceptions are the change.
	if t.hasAssumed {
		start.assumesScalars = false
		return start.trace()
	}
	exceptions = slices.DeleteFunc(exceptions, t.precedesAudience)
	if t.isUncertain || before.skipsBuckets() || len(exceptions) > 0 && (t.also != nil || len(exceptions) > maxRefined) ||
		slices.ContainsFunc(exceptions, func(e pairing) bool { return e.kind != ruleDecision }) {
		return []*claim{&t.claim}
	}
	var claims []*claim
	for _, e := range exceptions {
		start.also = e.decision
		claims = append(claims, start.trace()...)
	}
	if before.keyless != t.after.keyless || before.keyless.next {
		t.lacking = choose(before.isConstant(), t.after.bucketing.by, before.bucketing.by)
		if t.lacking == targetingKey && slices.ContainsFunc(t.facts, listsKeys) { // listed users have a key
			return claims
		}
		t.after = constant(t.after.keyless)
		if !before.keyless.next {
			t.before = new(constant(before.keyless))
		}
		claims = append(claims, &t.claim)
	}
	return claims
}

// coversAllOf reports whether the claim is about all users who match a rule after the write.
func (c *claim) coversAllOf(rule *decision) bool {
	a := &c.users
	return a.decision == rule && a.coversRule() && a.attribute != targetingKey && c.also == nil && c.lacking == ""
}

func (t *tracer) collectFacts() {
	a := &t.users
	t.scalarAttribute = a.scalarAttribute
	if a.values != nil {
		t.facts = []evaluator.Clause{{Attribute: a.attribute, Operator: evaluator.OpIn, Values: stringValues(a.values)}}
	}
	t.facts = append(t.facts, a.knownClauses()...)
	if t.also != nil {
		t.facts = append(t.facts, t.also.clauses...)
	}
	for _, fact := range t.facts {
		if keys, _ := listedValues(fact); fact.Attribute == targetingKey && len(keys) == 1 && t.key == "" {
			t.key = keys[0]
		}
	}
}

// precedesAudience reports whether an exception serves only users outside the statement's audience. Other claims cover their changes.
func (t *tracer) precedesAudience(e pairing) bool {
	indexOf := func(side int, d *decision) int {
		return slices.IndexFunc(t.difference.pairs[side], func(p pairing) bool { return p.decision == d })
	}
	if t.users.isPast() {
		return e.stable && e.partner < indexOf(beforeSide, t.users.decision)
	}
	return indexOf(afterSide, e.decision) < indexOf(afterSide, t.users.decision)
}

// walk returns what the first decision that applies to all the users serves, and the decisions that give some of them another result. It
// ignores the counterparts of the excepted decisions.
func (t *tracer) walk(list []pairing, side direction, excepted []pairing) (s serve, last *decision, others []pairing) {
	for i, p := range list {
		m := t.applies(p, side)
		if m == neverMatches || p.stable && slices.ContainsFunc(excepted, func(e pairing) bool {
			return e.decision == t.difference.pairs[afterSide][p.partner].decision
		}) {
			continue
		}
		if s = t.served(p.decision); m == mayMatch || s.isConstant() && s.keyless.next {
			others = append(others, p)
			continue
		}
		if last = p.decision; !s.servesAll() {
			rest, _, later := t.walk(list[i+1:], side, excepted)
			if rest.isConstant() && s.skipsBuckets() {
				s, others = s.followedBy(rest.keyless), append(others, later...)
			} else if s.keyless.next && len(later) == 0 && (rest.isConstant() || rest.bucketing.by == s.bucketing.by) {
				s.keyless, s.ranges = rest.keyless, slices.Clone(s.ranges)
				s = s.normalized()
			}
		}
		break
	}
	return s, last, slices.DeleteFunc(others, func(p pairing) bool { return t.served(p.decision).agreesWith(s) })
}

// served returns what a decision serves to the users. A targeting key selects one result of a split.
func (t *tracer) served(d *decision) serve {
	if t.key == "" || d.serve.bucketing.by != targetingKey {
		return d.serve
	}
	t.isUncertain = t.isUncertain || d.isOverride
	return constant(d.serve.resultOf(t.key))
}

// agreesWith reports whether each user whom s serves would get the same result from other.
func (s serve) agreesWith(other serve) bool {
	agree := func(x, y result) bool { return x.next || x == y }
	return !assignsAnew(s, other) && agree(s.keyless, other.keyless) && overlap(s, other, agree) == hashSpace
}

// applies returns whether a decision of one side applies to the users, if they reach it.
func (t *tracer) applies(p pairing, side direction) match {
	a, c := &t.users, t.difference.comparison
	switch {
	case p.never:
		return neverMatches
	case p.kind == defaultDecision || p.decision == t.also:
		return alwaysMatches
	case a.decision.kind == defaultDecision && p.kind == ruleDecision && (side == toAfter || p.stable):
		return neverMatches
	case p.decision == a.decision && (a.relation != noLongerMatches || a.relationHolds()):
		return alwaysMatches
	case p.decision == a.partner && a.relation == matches && p.sameCondition:
		return alwaysMatches
	case p.decision == a.partner && (a.relation == noLongerMatches || a.relation == nowMatches && a.relationHolds()):
		return neverMatches
	}
	if t.key != "" {
		_, own := ordered(side, &c.before, &c.after)
		if m := own.applies(p.decision, t.key); m != mayMatch {
			return m
		}
	}
	if p.kind == prerequisiteDecision {
		return mayMatch
	}
	m := alwaysMatches
	for _, clause := range p.clauses {
		m = min(m, t.matches(clause, side))
	}
	return m
}

// matches returns what the facts imply for a clause of one side.
func (t *tracer) matches(clause evaluator.Clause, side direction) match {
	if (side == toBefore || t.users.relation == matched) &&
		t.difference.comparison.referencesChanged(clauseReferences([]evaluator.Clause{clause})) {
		return mayMatch // the facts may describe the other side
	}
	opposite := clause
	opposite.Negate = !clause.Negate
	switch {
	case slices.ContainsFunc(t.facts, func(fact evaluator.Clause) bool { return fact.Equal(clause) || namesFewerSegments(fact, clause) }):
		return alwaysMatches
	case t.users.except != nil && t.users.except.Equal(clause), !clause.IfMissing && slices.ContainsFunc(t.facts, opposite.Equal):
		return neverMatches
	}
	opposite.Negate = false
	listed, isList := listedValues(opposite)
	for _, fact := range t.facts {
		values, ok := listedValues(fact)
		if !isList || !ok || fact.Attribute != clause.Attribute {
			continue
		}
		rest, isSingle := without(values, listed), clause.Attribute == targetingKey
		switch {
		case len(rest) == 0 && (!clause.Scalar || isSingle):
			return matchOf(!clause.Negate)
		case len(rest) < len(without(values, nil)):
		case isSingle:
			return matchOf(clause.Negate)
		case t.assumesScalars && (t.scalarAttribute == "" || t.scalarAttribute == clause.Attribute):
			t.scalarAttribute, t.hasAssumed = clause.Attribute, true
			return matchOf(clause.Negate)
		}
	}
	return mayMatch
}

// namesFewerSegments reports whether two clauses select the members of segments, and all segments of the first are in the second.
func namesFewerSegments(fewer, more evaluator.Clause) bool {
	isPlain := func(c evaluator.Clause) bool { return c.Operator == evaluator.OpSegment && !c.Negate && !c.IfMissing }
	isAbsent := func(v evaluator.Value) bool { return !slices.ContainsFunc(more.Values, v.Equal) }
	return isPlain(fewer) && isPlain(more) && !slices.ContainsFunc(fewer.Values, isAbsent)
}
