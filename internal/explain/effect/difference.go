package effect

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/replay/renames"
)

// difference is how the results of one flag differ at one moment. Every user whose result differs is in the audience of a statement.
type difference struct {
	comparison    *comparison
	before, after []decision
	pairs         [2][]pairing // the same decisions with their counterparts, by side
	off           result       // the off variant, whose percentage a row leaves out
	statements    []statement

	// renamed has the new keys of the renamed variants that were served, by their old keys. The decisions have only the new keys.
	renamed map[string]string

	countsKeys bool // see [Options.CountKeys]

	created  bool // the flag did not exist before the write
	disabled bool // the created flag is disabled
}

func (d *difference) differs() bool { return len(d.statements) > 0 || len(d.renamed) > 0 }

// statement says what an audience gets.
type statement struct {
	audience audience
	from     *serve  // what all of them got; nil if that varies or is not stated
	to       []serve // each of them gets one of these
}

// audience is a set of users who reach one decision: no earlier decision of its side applies to them.
type audience struct {
	relation relation
	decision *decision
	partner  *decision // its counterpart on the other side, or nil

	// The audience has only users whom the filter selects. If exact is set, the relation describes all of them after the write. If
	// exactBefore is set too, it also does before the write.
	filter
	exact, exactBefore bool

	earlier []*decision // the earlier decisions that can apply to such users
}

// coversRule reports whether the audience is all users who reach and match a rule.
func (a *audience) coversRule() bool {
	return a.decision.kind == ruleDecision && (a.relation == matches || a.relation == matched)
}

// knownClauses returns the clauses that all users of the audience match.
func (a *audience) knownClauses() []evaluator.Clause {
	if a.isUnnamed() && a.coversRule() {
		return a.decision.clauses
	}
	return a.clauses
}

// relationHolds reports whether all users that a row names have the relation. A row names the relation unless the filter is exact.
func (a *audience) relationHolds() bool { return !a.exact || a.exactBefore }

// isPast reports whether the decision of the audience is one before the write.
func (a *audience) isPast() bool { return a.relation == matched || a.relation == noLongerMatches }

// relation is how the users of an audience relate to its decision.
type relation uint8

const (
	matches         relation = iota // the decision applies to them after the write
	nowMatches                      // it does after the write, and did not before
	matched                         // the write removes the decision, which applied to them
	noLongerMatches                 // it applied to them before the write, and does not after
)

// pairing is a decision with its counterpart on the other side.
type pairing struct {
	*decision
	partner       int // index on the other side, or -1
	sameCondition bool
	cohorts       []cohort // the users to whom it can apply on its own side only
	stable        bool     // the same users are served by it, and the same users pass it, on both sides
}

// compareFlag compares the decisions of a flag. withoutValues compares only the variants, which is all that dependent flags see.
func (c *comparison) compareFlag(key string, withoutValues bool) *difference {
	d := &difference{comparison: c, created: c.before.view.Flag(key).Definition == nil}
	d.disabled = d.created && c.after.isDisabled(key)
	d.after, d.off = c.after.decisions(key, withoutValues, nil)
	is, isUniform := uniformResult(d.after)
	open := d.after
	if isUniform {
		open = nil
	}
	d.before, _ = c.before.decisions(key, withoutValues, open)
	if !withoutValues {
		d.applyRenames(renames.Variants(c.before.view.Flag(key).Definition, c.after.view.Flag(key).Definition))
	}
	if was, wasUniform := uniformResult(d.before); !isUniform || !wasUniform && c.removesExceptions(key, d, is) {
		c.addStatements(d)
		if len(d.statements) > 0 && c.onlyRearranges(key, d) {
			d.statements = nil
		}
	} else if !wasUniform || was != is {
		d.pairs = [2][]pairing{unpaired(d.before), unpaired(d.after)}
		d.statements = []statement{{audience: audience{decision: &decision{kind: defaultDecision}}, to: []serve{constant(is)}}}
	}
	if !withoutValues {
		if c.sizes == nil {
			c.sizes = map[string]float64{}
		}
		c.sizes[key] = d.size()
	}
	return d
}

// removesExceptions reports whether an edit gives all users the result that the default already served. "Everyone gets off" would then
// hide which users change. A kill or a disable is stated for all users, because its reader must know that it has no exception.
func (c *comparison) removesExceptions(key string, d *difference, is result) bool {
	return c.after.meetsPrerequisites(key) && d.before[len(d.before)-1].serve.equal(constant(is))
}

// applyRenames gives the results before the write their new variant keys, so that the statements are only about other changes.
func (d *difference) applyRenames(newKeys map[string]string) {
	if newKeys == nil {
		return
	}
	d.renamed = map[string]string{}
	mapResults(d.before, func(r result) result {
		if key, ok := newKeys[r.variant]; ok {
			d.renamed[r.variant], r.variant = key, key
		}
		return r
	})
}

// addStatements compares the decisions of d.
func (c *comparison) addStatements(d *difference) {
	before, after := c.pair(d.before, d.after)
	d.pairs = [2][]pairing{before, after}
	for j := range after {
		d.addGain(before, after, j)
	}
	for i := range before {
		d.addLoss(before, after, i)
	}
	if !d.created {
		d.resolveListedUsers()
	}
	// The audience of the default is described as the rest, so it comes last.
	slices.SortStableFunc(d.statements, func(a, b statement) int {
		return int(a.audience.decision.kind) - int(b.audience.decision.kind)
	})
}

// uniformResult returns the result if all users get the same one.
func uniformResult(decisions []decision) (result, bool) {
	last := decisions[len(decisions)-1].serve
	return last.keyless, last.isConstant() &&
		!slices.ContainsFunc(decisions, func(d decision) bool {
			return !d.never && !d.serve.equal(last) && !d.serve.followedBy(last.keyless).equal(last)
		})
}

// pair aligns the decisions of both sides, keeping their order. Decisions correspond if they have the same ID or the same clauses.
func (c *comparison) pair(was, is []decision) (before, after []pairing) {
	corresponds := func(a, b *decision) bool {
		return a.kind == b.kind &&
			(a.id == b.id || a.kind == defaultDecision || slices.EqualFunc(a.clauses, b.clauses, evaluator.Clause.Equal))
	}
	// longest[i][j] is the number of pairs in the best alignment of was[i:] and is[j:].
	longest := make([][]int, len(was)+1)
	for i := range slices.Backward(longest) {
		longest[i] = make([]int, len(is)+1)
		for j := len(is) - 1; j >= 0 && i < len(was); j-- {
			if longest[i][j] = max(longest[i+1][j], longest[i][j+1]); corresponds(&was[i], &is[j]) {
				longest[i][j] = max(longest[i][j], longest[i+1][j+1]+1)
			}
		}
	}
	before, after = unpaired(was), unpaired(is)
	for i, j := 0, 0; i < len(was) && j < len(is); {
		switch a, b := &was[i], &is[j]; {
		case corresponds(a, b) && longest[i][j] == longest[i+1][j+1]+1:
			gained, lost := c.compareConditions(a, b)
			if a.never != b.never && len(gained)+len(lost) == 0 {
				gained, lost = unnamedCohort, unnamedCohort
			}
			same := len(gained)+len(lost) == 0
			stable := same && (a.serve.equal(b.serve) || a.serve.passesSameUsers(b.serve))
			before[i], after[j] = pairing{a, j, same, lost, stable}, pairing{b, i, same, gained, stable}
			i, j = i+1, j+1
		case longest[i][j] == longest[i][j+1]:
			j++
		default:
			i++
		}
	}
	return before, after
}

func unpaired(decisions []decision) []pairing {
	list := make([]pairing, len(decisions))
	for i := range list {
		list[i] = pairing{decision: &decisions[i], partner: -1}
	}
	return list
}

// addGain adds a statement for the users to whom a decision applies after the write, unless they all got the same before.
func (d *difference) addGain(before, after []pairing, j int) {
	own := after[j]
	sameServe := own.partner >= 0 && before[own.partner].serve.equal(own.serve)
	if own.never || sameServe && own.sameCondition {
		return
	}
	if !sameServe {
		d.addGainOf(audience{relation: matches, decision: own.decision}, before, after, j)
		return
	}
	for _, x := range own.cohorts {
		a := audience{relation: nowMatches, decision: own.decision, filter: x.filter, exact: x.inside, exactBefore: x.outside}
		d.addGainOf(a, before, after, j)
	}
}

// addGainOf is addGain for one audience.
func (d *difference) addGainOf(a audience, before, after []pairing, j int) {
	own := after[j]
	a.locate(after, before, j)
	from := a.possibleServes(before, after, j)
	if allServe(from, own.serve) {
		return
	}
	s := statement{audience: a, to: []serve{withFallback(after, j)}}
	if !d.created && len(from) == 1 && (own.sameCondition || from[0].servesAll() && !s.to[0].skipsBuckets()) {
		s.from = &from[0]
		if own.sameCondition {
			*s.from = withFallback(before, own.partner)
		}
		if s.from.skipsBuckets() != s.to[0].skipsBuckets() { // compare what the rule itself serves
			s.from, s.to[0] = &before[own.partner].serve, own.serve
		}
	}
	if s.from != nil && s.from.equal(s.to[0]) {
		return
	}
	if a.relation == nowMatches && !a.relationHolds() {
		s.from = nil
	}
	d.statements = append(d.statements, s)
}

// addLoss adds a statement for the users to whom a decision applied only before the write, unless they all get the same afterwards.
func (d *difference) addLoss(before, after []pairing, i int) {
	own := before[i]
	if own.never || own.sameCondition || own.partner < 0 && movedUp(before, after, i) {
		return
	}
	// A rule that now passes all its users on is as good as removed, although they still match it.
	if own.partner < 0 || after[own.partner].never && after[own.partner].serve.skipsBuckets() {
		d.addLossOf(audience{relation: matched, decision: own.decision}, before, after, i)
		return
	}
	for _, x := range own.cohorts {
		a := audience{relation: noLongerMatches, decision: own.decision, filter: x.filter, exact: x.outside, exactBefore: x.inside}
		d.addLossOf(a, before, after, i)
	}
}

// addLossOf is addLoss for one audience.
func (d *difference) addLossOf(a audience, before, after []pairing, i int) {
	a.locate(before, after, i)
	s := statement{audience: a, to: a.possibleServes(after, before, i)}
	if allServe(s.to, before[i].serve) {
		return
	}
	if from := withFallback(before, i); (a.relation == matched || a.relationHolds()) && !from.skipsBuckets() {
		s.from = &from
	}
	d.statements = append(d.statements, s)
}

// movedUp reports whether the write only moved a rule before others. The statements of the later side then cover its users.
func movedUp(before, after []pairing, i int) bool {
	for _, p := range after {
		if p.partner > i {
			break
		}
		if own := before[i]; p.partner < 0 && p.kind == ruleDecision && own.kind == ruleDecision && p.serve.equal(own.serve) &&
			slices.EqualFunc(p.clauses, own.clauses, evaluator.Clause.Equal) {
			refs := clauseReferences(own.clauses)
			return len(refs.Flags)+len(refs.Segments) == 0
		}
	}
	return false
}

// withFallback returns what a decision serves, with a constant default for the users who pass it if no other decision follows.
func withFallback(decisions []pairing, at int) serve {
	s := decisions[at].serve
	for _, next := range decisions[at+1:] {
		if next.kind == defaultDecision && next.serve.isConstant() {
			return s.followedBy(next.serve.keyless)
		}
		if !next.never {
			break
		}
	}
	return s
}

// locate completes the audience of own[at] with its partner, the values that it lists, and the earlier decisions that can apply to it.
func (a *audience) locate(own, other []pairing, at int) {
	if own[at].partner >= 0 {
		a.partner = other[own[at].partner].decision
	}
	if clauses := a.decision.clauses; len(clauses) == 1 && (a.relation == matches || a.relation == matched) {
		if values, ok := listedValues(clauses[0]); ok {
			a.attribute, a.values, a.exact = clauses[0].Attribute, values, true
		}
	}
	for _, p := range own[:at] {
		if a.canMatch(p.decision) {
			a.earlier = append(a.earlier, p.decision)
		}
	}
}

// canMatch returns false if a decision applies to no user of the audience.
func (a *audience) canMatch(d *decision) bool {
	if a.attribute != targetingKey || d.never {
		return !d.never
	}
	return !slices.ContainsFunc(d.clauses, func(c evaluator.Clause) bool {
		listed, ok := listedValues(c)
		return ok && c.Attribute == targetingKey && len(without(listed, a.values)) == len(without(listed, nil))
	})
}

// possibleServes returns what the other side can serve to the users who reach own[at]. They have passed the stable decisions before it.
func (a *audience) possibleServes(other, own []pairing, at int) (serves []serve) {
	for _, p := range other {
		passed := p.stable && p.partner < at
		differsHere := p.partner == at && (a.relation == nowMatches || a.relation == noLongerMatches)
		if !passed && !differsHere && a.canMatch(p.decision) && !slices.ContainsFunc(serves, p.serve.equal) {
			serves = append(serves, p.serve)
		}
		if p.partner == at && own[at].sameCondition {
			break
		}
	}
	return serves
}

// allServe reports whether s is a constant that all the serves equal.
func allServe(serves []serve, s serve) bool {
	return s.isConstant() && !slices.ContainsFunc(serves, func(other serve) bool { return !other.equal(s) })
}
