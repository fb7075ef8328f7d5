package effect

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// maxGroups limits the groups of statements in the sentence of one flag at one moment.
const maxGroups = 4

// noOthers ends a sentence whose statements cover every changed result.
const noOthers = "No other user is affected."

// text returns the sentence for the present, or "" if no result differs.
func (d *difference) text() string {
	if len(d.renamed) == 0 {
		return d.changesText()
	}
	return d.renamesText() + " " + cmp.Or(d.changesText(), "No user gets another value.")
}

func (d *difference) renamesText() string {
	var parts []string
	for _, old := range slices.Sorted(maps.Keys(d.renamed)) {
		parts = append(parts, quote(old)+ifTrue(len(parts) == 0, " is renamed")+" to "+quote(d.renamed[old]))
	}
	return "Variant " + joinFirst(parts, "and") + "."
}

// changesText returns the sentence about the statements, or "" if there are none.
func (d *difference) changesText() string {
	if len(d.statements) == 0 {
		return ""
	}
	if d.created {
		return d.creationText()
	}
	if is, uniform := uniformResult(d.after); uniform {
		before, after := d.beforeText(), d.resultText(is)+" for everyone"
		return "Before: " + before + ". After: " + choose(before == after, "another value for everyone", after) + "." // long values are cut
	}
	return d.statementsText() + d.restText()
}

// restText returns the sentence about the users whom no statement covers, or "" if there are none or statements were left out.
func (d *difference) restText() string {
	coversRest := d.statements[len(d.statements)-1].audience.decision.kind == defaultDecision
	return ifTrue(
		!coversRest && len(d.groups()) <= maxGroups,
		" "+choose(len(d.renamed) == 0, noOthers, "No other user gets another value."),
	)
}

// laterText returns the sentence that follows the name of a later moment.
func (d *difference) laterText() string {
	if is, uniform := uniformResult(d.after); uniform {
		return d.resultText(is) + " for everyone."
	}
	if !d.differs() {
		return "the same as without this change."
	}
	text := cmp.Or(d.statementsText(), d.renamesText())
	return strings.ToLower(text[:1]) + text[1:]
}

func (d *difference) statementsText() string {
	var parts []string
	groups, lastCause := d.groups(), ""
	for _, g := range groups[:min(len(groups), maxGroups)] {
		if cause := g[0].audience.causeText(); cause != "" && cause != lastCause {
			parts, lastCause = append(parts, cause), cause
		}
		parts = append(parts, g.subjectText()+d.outcomeText(g[0])+d.conditionText(g)+".")
	}
	if len(groups) > maxGroups {
		parts = append(parts, "Other users may be affected too.")
	}
	return strings.Join(parts, " ")
}

func (d *difference) beforeText() string {
	if was, uniform := uniformResult(d.before); uniform {
		return d.resultText(was) + " for everyone"
	}
	var serves []serve
	for _, one := range d.before {
		if !one.never {
			serves = append(serves, one.serve)
		}
	}
	if len(serves) == 1 {
		s := serves[0]
		return d.percentagesText(s) + ifTrue(len(s.ranges) == 1, " of the users with "+quote(s.bucketing.by))
	}
	return d.alternativesText(serves) + ", depending on the user"
}

// namesUsers reports whether the audience is described by its targeting keys alone.
func (a *audience) namesUsers() bool { return a.attribute == targetingKey && a.onlyListsValues() }

// text returns the subject of a sentence.
func (a *audience) text() string {
	d := a.decision
	switch {
	case d.kind == defaultDecision:
		return a.restText()
	case a.namesUsers():
		return quoteList(a.values, "and")
	case !a.isUnnamed():
		return a.cohortText()
	}
	if c := d.clauses; a.relation == matches && len(c) == 1 && d.kind == ruleDecision && c[0].Operator == evaluator.OpSegment &&
		!c[0].Negate {
		var keys []string
		for _, r := range clauseReferences(c).Segments {
			keys = append(keys, r.Segment)
		}
		return "Members of segment " + quoteList(keys, "or")
	}
	return "Users " + a.ruleText()
}

// coversRule reports whether the audience is all users who reach and match a rule.
func (a *audience) coversRule() bool {
	return a.decision.kind == ruleDecision && (a.relation == matches || a.relation == matched)
}

func (a *audience) matchVerb() string {
	return [...]string{"match", "now match", "matched", "no longer match"}[a.relation]
}

// relationText returns words such as "now match rule `beta`".
func (a *audience) relationText() string {
	if a.decision.kind == prerequisiteDecision {
		return [...]string{"do not meet", "no longer meet", "did not meet", "now meet"}[a.relation] + " prerequisite " + quote(
			a.decision.id,
		)
	}
	return a.matchVerb() + " rule " + quote(a.decision.id)
}

// ruleText describes the audience of a rule, as it follows "Users". It prefers the condition to the ID, which is often generated.
func (a *audience) ruleText() string {
	return cmp.Or(a.filter.text(), ifTrue(a.coversRule(), clausesText(a.decision.clauses)), "who "+a.relationText())
}

func (a *audience) restText() string {
	isRule := func(d *decision) bool { return d.kind == ruleDecision }
	switch {
	case !slices.ContainsFunc(a.earlier, isRule):
		return choose(len(a.earlier) == 0, "All users", "Users")
	case a.decision.id != "":
		return "Users to whom no rule before " + quote(a.decision.id) + " applies"
	case slices.ContainsFunc(a.earlier, func(d *decision) bool { return d.serve.skipsBuckets() }):
		return "Users to whom no rule applies"
	}
	return "Users who match no rule"
}

// conditionText names the earlier decisions that can take users out of the audience.
func (a *audience) conditionText() string {
	has := func(kind decisionKind) bool {
		return slices.ContainsFunc(a.earlier, func(d *decision) bool { return d.kind == kind })
	}
	rules, prerequisites := has(ruleDecision) && a.decision.kind != defaultDecision, has(prerequisiteDecision)
	past := a.relation == matched || a.relation == noLongerMatches
	switch {
	case rules:
		return ", unless " + ifTrue(prerequisites, "a prerequisite or ") + "an earlier rule " + choose(past, "applied", "applies")
	case prerequisites && a.decision.kind != prerequisiteDecision:
		return ", if the prerequisites " + choose(past, "were", "are") + " met"
	case prerequisites && past:
		return ", if the earlier ones were met"
	}
	return ""
}

// outcomeText returns the rest of a sentence after its subject.
func (d *difference) outcomeText(s statement) string {
	get := " get "
	if s.audience.namesUsers() && len(s.audience.values) == 1 {
		get = " gets "
	}
	to, named := s.to[0], s.audience.attribute == targetingKey
	switch {
	case len(s.to) > 1 || named && !to.isConstant():
		return choose(len(s.to) == 1 && to.skipsBuckets(), " may get ", get) + d.alternativesText(s.to) + d.alwaysText(s)
	case to.isConstant() && (s.from == nil || named || s.audience.relation == nowMatches && s.audience.values != nil):
		return get + d.resultText(to.keyless)
	case to.isConstant() && s.from.isConstant():
		return get + d.resultText(to.keyless) + " instead of " + d.resultText(s.from.keyless)
	case to.isConstant() && s.from.servesAll() && s.from.sizeOf(to.keyless)%hashSpace > 0:
		return get + d.resultText(to.keyless) + " (before, only " + percentText(s.from.sizeOf(to.keyless)) + " of them did)"
	case s.from == nil:
		unserved := to.keyless == result{} || to.keyless.next && !to.skipsBuckets()
		return ": " + d.percentagesText(to) + ifTrue(unserved, "; "+d.keylessText(to, to.bucketing.by)) +
			ifTrue(to.skipsBuckets(), "; the others continue with the next rule")
	}
	return ": " + d.splitChangeText(*s.from, to)
}

// alwaysText returns the former result of an audience whose new results vary, or "".
func (d *difference) alwaysText(s statement) string {
	if s.from == nil || !s.from.isConstant() || s.audience.attribute == targetingKey {
		return ""
	}
	return " instead of " + ifTrue(
		slices.Contains(d.resultTexts(s.to), d.resultText(s.from.keyless)),
		"always ",
	) + d.resultText(
		s.from.keyless,
	)
}

// share is the part of the hash space that gets a result.
type share struct {
	result result
	size   uint64
}

// shares lists the results of the serves in the order of their first ranges, with their sizes in the last serve.
func shares(serves ...serve) (list []share) {
	for n, s := range serves {
		start := uint64(0)
		for _, r := range s.ranges {
			at := slices.IndexFunc(list, func(x share) bool { return x.result == r.result })
			if at < 0 {
				at, list = len(list), append(list, share{result: r.result})
			}
			if n == len(serves)-1 {
				list[at].size += r.end - start
			}
			start = r.end
		}
	}
	return slices.DeleteFunc(list, func(x share) bool { return x.result.next })
}

func (d *difference) percentagesText(s serve) string {
	var parts []string
	for _, x := range shares(s) {
		parts = append(parts, d.resultText(x.result)+" for "+percentText(x.size))
	}
	if len(parts) == 0 {
		return d.resultText(s.keyless) + " without " + quote(s.bucketing.by)
	}
	return joinFirst(parts, "and")
}

func (d *difference) alternativesText(serves []serve) string {
	return joinFirst(d.resultTexts(serves), "or")
}

func (d *difference) resultTexts(serves []serve) (parts []string) {
	for _, x := range shares(serves...) {
		parts = appendOnce(parts, d.resultText(x.result))
	}
	for _, s := range serves {
		if s.keyless.variant != "" || s.keyless.value != "" {
			parts = appendOnce(parts, d.resultText(s.keyless))
		}
	}
	return parts
}

// splitChangeText compares two serves of which at least one is a split.
func (d *difference) splitChangeText(from, to serve) string {
	was, is := shares(from, to, from), shares(from, to) // in the same order
	var changed []int
	var grown, shrunk uint64
	for i := range is {
		if percentText(was[i].size) != percentText(is[i].size) {
			changed = append(changed, i)
		}
		grown, shrunk = grown+is[i].size-min(was[i].size, is[i].size), shrunk+was[i].size-min(was[i].size, is[i].size)
	}
	if len(changed) == 2 && !to.skipsBuckets() && !from.skipsBuckets() { // one percentage implies the other
		a, b := changed[0], changed[1]
		if changed = []int{a}; is[a].result == d.off || is[b].result != d.off && is[b].size > was[b].size {
			changed = []int{b}
		}
	}
	var parts []string
	for _, i := range changed {
		parts = append(parts, d.resultText(is[i].result)+" from "+percentText(was[i].size)+" to "+percentText(is[i].size))
	}
	if len(parts) > 0 {
		parts = []string{joinFirst(parts, "and")}
	}
	bothSplit := !from.isConstant() && !to.isConstant()
	if bothSplit && from.bucketing != to.bucketing && (from.bucketing.by != to.bucketing.by || min(len(from.ranges), len(to.ranges)) > 1) {
		parts = append(parts, "users are assigned anew")
	} else if moved := movedSize(from, to); moved > 0 && (len(parts) == 0 || moved > max(grown, shrunk)+hashSpace/10_000 || repeatsValue(is)) {
		revalued := overlap(from, to, func(x, y result) bool { return x.value != y.value || x.next != y.next })
		parts = append(
			parts,
			percentText(revalued)+choose(from.skipsBuckets() || to.skipsBuckets(), " change their result", " get another value"),
		)
	}
	if from.keyless != to.keyless || bothSplit && from.bucketing.by != to.bucketing.by {
		parts = append(parts, d.keylessText(to, cmp.Or(to.bucketing.by, from.bucketing.by)))
	}
	if len(parts) == 0 {
		parts = []string{"users may be assigned anew"}
	}
	if to.skipsBuckets() {
		parts = append(parts, "the others continue with the next rule")
	}
	return strings.Join(parts, "; ")
}

func (d *difference) keylessText(s serve, attribute string) string {
	return "those without " + quote(attribute) + choose(s.keyless.next, " continue with the next rule", " get "+d.resultText(s.keyless))
}

// movedSize returns how much of the hash space has different results in two serves.
func movedSize(a, b serve) uint64 { return overlap(a, b, func(x, y result) bool { return x != y }) }

// repeatsValue reports whether two variants have the same value. Their percentages then do not tell how many users get another value.
func repeatsValue(list []share) bool {
	var values []string
	for _, x := range list {
		values = append(values, x.result.value)
	}
	return len(without(values, nil)) < len(values)
}

// percentText formats a part of the hash space with the precision of a weight.
func percentText(size uint64) string {
	return strconv.FormatFloat(math.Round(float64(size)/hashSpace*100_000)/1000, 'f', -1, 64) + " %"
}

// resultText adds the value to a variant whose value the write changes.
func (d *difference) resultText(r result) string {
	differs := func(other result) bool { return other.variant == r.variant && other.value != r.value }
	ambiguous := func(one decision) bool {
		return differs(one.serve.keyless) || slices.ContainsFunc(one.serve.ranges, func(x bucketRange) bool { return differs(x.result) })
	}
	return r.text(r.variant != "" && (slices.ContainsFunc(d.before, ambiguous) || slices.ContainsFunc(d.after, ambiguous)))
}

func (r result) text(withValue bool) string {
	value := "the caller's default"
	if r.value != "" {
		value = quote(r.value)
	}
	switch {
	case r.variant == "":
		return value
	case withValue:
		return fmt.Sprintf("%s (%s)", quote(r.variant), value)
	}
	return quote(r.variant)
}
