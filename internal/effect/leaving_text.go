package effect

import (
	"cmp"
	"slices"
	"strings"
)

// This file words the statements about users who leave a rule, and whose new result depends on the remaining decisions.

// maxRemainingRules limits the rules and prerequisites that a sentence lists before the default.
const maxRemainingRules = 4

// remainingDecisions returns the decisions after the write that can apply to the users who leave own, in the order of evaluation. It
// returns nil if they have no short wording, or if the rule has only moved.
func (a *audience) remainingDecisions(own pairing, after []pairing) (remaining []*decision) {
	if own.kind != ruleDecision || !own.serve.isConstant() {
		return nil
	}
	for j, p := range after {
		if j == own.partner || !a.canMatch(p.decision) {
			continue
		}
		if p.id == own.id || !p.serve.servesAll() {
			return nil
		}
		remaining = append(remaining, p.decision)
	}
	for n := len(remaining); n > 1 && remaining[n-2].serve.equal(remaining[n-1].serve); n-- { // it serves the same as the default
		remaining = slices.Delete(remaining, n-2, n-1)
	}
	if len(remaining) > maxRemainingRules+1 {
		return nil
	}
	return remaining
}

// onlyRemovesValues reports whether the write only removes values from one list in the condition of a rule.
func onlyRemovesValues(before, after *decision) bool {
	refs := clauseReferences(before.clauses)
	if before.kind != ruleDecision || len(before.clauses) != len(after.clauses) || len(refs.Flags)+len(refs.Segments) > 0 {
		return false
	}
	changed := 0
	for i, clause := range before.clauses {
		if clause.Equal(after.clauses[i]) {
			continue
		}
		was, wasList := listedValues(clause)
		is, isList := listedValues(after.clauses[i])
		if changed++; !wasList || !isList || !areComparable(clause, after.clauses[i]) || len(without(is, was)) > 0 {
			return false
		}
	}
	return changed == 1
}

// hasSoleReason reports whether the audience can be described as the users who matched its rule only through the removed values. That
// wording needs no exception for a user whose attribute is a list with another value of the rule.
func (a *audience) hasSoleReason() bool {
	return a.lostValuesOnly && a.allMatched && !a.exact && a.values != nil && !a.listsKeys() && a.percentageText() == ""
}

// soleReasonText returns the subject for an audience with a sole reason. rule is the name of its rule.
func (a *audience) soleReasonText(rule string) string {
	others := a.filter
	others.values = nil
	reason := "who matched " + rule + " only because their " + quote(a.attribute) + " is " + quoteList(a.values, "or")
	return "Users " + strings.Join(append(others.conditions(), reason), " and ")
}

// leavingText returns the sentences that name the rule that a group leaves, and what its users get next. It returns "" if the group has
// one new result, or if the remaining decisions have no short wording.
func (d *difference) leavingText(g group) string {
	s := g[0]
	a := &s.audience
	varies := len(s.to) > 1 || a.listsKeys() && !s.to[0].isConstant()
	if !varies || s.from == nil || slices.ContainsFunc(g, func(x statement) bool { return x.remaining == nil }) {
		return ""
	}
	var ids []string
	for _, x := range g {
		ids = append(ids, x.audience.decision.id)
	}
	rule := choose(len(g) == 1, "rule ", "rules ") + quoteList(ids, "and") + " (" + d.resultText(a.decision.serve.keyless) + ")"
	subject, verb, condition := cmp.Or(ifTrue(len(g) == 1, a.percentageText()), g.subjectText()), "match ", ""
	if key, own, ok := a.singleUser(); ok {
		subject, verb, condition = quote(key), "matches ", ifTrue(own != "", " if "+own)
	}
	gets := " get " + d.remainingText(s.remaining) + "."
	switch {
	case a.relation == matched && len(g) == 1 && a.isUnnamed() && clausesText(a.decision.clauses) == "":
		return "R" + rule[1:] + " no longer applies. Users who matched it" + gets
	case a.relation == matched:
		return "R" + rule[1:] + " no longer " + choose(len(g) == 1, "applies", "apply") + " to " + lowerFirst(subject) + condition +
			". They" + ifTrue(condition != "", " then") + gets
	case a.isUnnamed():
		return "Users who no longer match " + rule + gets
	case a.hasSoleReason():
		return a.soleReasonText(rule) + " no longer match it. They" + gets
	case !a.exact:
		return subject + " may no longer match " + rule + condition + ". If they no longer match it, they" + gets
	}
	return subject + " no longer " + verb + rule + condition + ". They" + ifTrue(condition != "", " then") + gets
}

// remainingText returns words such as "`on` if they match rule `pilot`, and otherwise `off`".
func (d *difference) remainingText(remaining []*decision) string {
	serveText := func(s serve, split string) string {
		if s.isConstant() {
			return d.resultText(s.keyless)
		}
		return split + " (" + d.weightsText(s) + ")"
	}
	var parts []string
	last := remaining[len(remaining)-1]
	for i, one := range remaining[:len(remaining)-1] {
		condition := choose(one.kind == ruleDecision, "match rule ", "do not meet prerequisite ") + quote(one.id)
		if i > 0 && one.serve.equal(remaining[i-1].serve) {
			parts[len(parts)-1] += " or " + condition
			continue
		}
		parts = append(parts, serveText(one.serve, "a split")+" if they "+condition)
	}
	return strings.Join(parts, ", otherwise ") + ifTrue(len(parts) > 0, ", and otherwise ") +
		serveText(last.serve, choose(last.id == "", "the default split", "a split"))
}

func lowerFirst(text string) string { return strings.ToLower(text[:1]) + text[1:] }
