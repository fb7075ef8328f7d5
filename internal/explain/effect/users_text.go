package effect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/evaluator"
)

const (
	everyone = "everyone"

	// A row names the rules of its exceptions up to these limits.
	maxNamedExceptions = 4
	maxExceptionsBytes = 100
)

// userGroup is the wording of the users of a claim.
type userGroup struct {
	keys       []string // their targeting keys, if they are listed
	countsKeys bool
	proviso    string   // the conditions of listed users, such as " if `plan` is `pro`"
	percentage string   // the size of the sample that limits other users, or ""
	conditions []string // of other users; each begins with "who" or "whose"
}

// subject returns the users as a sentence names them.
func (g userGroup) subject() string {
	switch {
	case g.keys != nil && g.countsKeys:
		return english.Plural(len(g.keys), "listed user", "")
	case g.keys != nil:
		return quoteList(g.keys, "and")
	case g.percentage == "" && len(g.conditions) == 0:
		return everyone
	}
	parts := slices.Clone(g.conditions)
	for i, part := range parts {
		if i > 0 && strings.HasPrefix(g.conditions[i-1], "whose ") {
			part = strings.TrimPrefix(part, "whose ")
		} else if i == 0 && strings.HasPrefix(part, "who are in ") {
			part = strings.TrimPrefix(part, "who are ")
		}
		parts[i] = part
	}
	return strings.TrimSpace(ifTrue(g.percentage != "", g.percentage+" of ") + "users " + joinConditions(parts))
}

// sentenceSubject is subject, but names the attribute of listed users, so that no reader takes a key for the name of a customer.
func (g userGroup) sentenceSubject() string {
	if g.keys == nil || g.countsKeys {
		return g.subject()
	}
	return choose(len(g.keys) == 1, "the user", "users") + " whose " + quote(targetingKey) + " is " + quoteList(g.keys, "or")
}

// cell returns the users as a table names them.
func (g userGroup) cell() string {
	if g.keys != nil || g.percentage != "" || len(g.conditions) == 0 {
		return g.subject() + g.proviso
	}
	return shortConditions(g.conditions, "users who ")
}

// shortConditions joins conditions without their pronouns, as in "`plan` is `pro` and in segment `beta`". subject precedes a verb.
func shortConditions(conditions []string, subject string) string {
	var parts []string
	for i, text := range conditions {
		text = strings.TrimPrefix(strings.TrimPrefix(text, "whose "), "who are ")
		if predicate, ok := strings.CutPrefix(text, "who "); ok {
			text = choose(i == 0, subject, "they ") + predicate
		}
		parts = append(parts, text)
	}
	return joinConditions(parts)
}

func joinConditions(parts []string) string {
	if rest := len(parts) - maxNamed + 1; rest > 1 {
		parts = append(parts[:maxNamed-1:maxNamed-1], fmt.Sprintf("%d more conditions", rest))
	}
	return strings.Join(parts, " and ")
}

func (d *difference) usersOf(c *claim) (g userGroup) {
	a := &c.users
	f, hasSplit := a.filter, !c.after.isConstant() || c.before != nil && !c.before.isConstant()
	namesRule := d.canNameRule(a)
	if namesRule {
		f.clauses = a.decision.clauses
	}
	if c.also != nil {
		f.clauses = slices.Concat(f.clauses, c.also.clauses)
	}
	if f.attribute == targetingKey {
		g.keys, f.values = f.values, nil
	} else if at := slices.IndexFunc(f.clauses, listsKeys); at >= 0 {
		g.keys, _ = listedValues(f.clauses[at])
		f.clauses = slices.Delete(slices.Clone(f.clauses), at, at+1)
	} else if at := slices.IndexFunc(f.clauses, isPlainShare); at >= 0 && !hasSplit {
		g.percentage = percentText(shareSize(f.clauses[at]))
		f.clauses = slices.Delete(slices.Clone(f.clauses), at, at+1)
	}
	g.conditions, g.countsKeys = d.wordedFilter(f).conditions(), d.countsKeys
	if a.decision.kind == defaultDecision {
		g.conditions = append(d.restConditions(), g.conditions...)
	} else if !a.exact && !namesRule {
		g.conditions = append(g.conditions, d.relationText(a))
	}
	if c.lacking != "" {
		g.conditions = append(g.conditions, "who have no "+quote(c.lacking))
	}
	if g.keys != nil && len(g.conditions) > 0 {
		g.proviso, g.conditions = " if "+shortConditions(g.conditions, "they "), nil
	}
	return g
}

// canNameRule reports whether the clauses of its rule describe an audience. Those of a removed rule do not if the write also changes what
// they refer to.
func (d *difference) canNameRule(a *audience) bool {
	return a.isUnnamed() && a.coversRule() && !(a.isPast() && d.comparison.referencesChanged(clauseReferences(a.decision.clauses)))
}

func listsKeys(c evaluator.Clause) bool {
	keys, _ := listedValues(c)
	return c.Attribute == targetingKey && len(keys) > 0
}

func isPlainShare(c evaluator.Clause) bool {
	return c.Operator == evaluator.OpShare && c.Attribute == targetingKey && !c.Negate && !c.IfMissing
}

// restConditions describes the users whom the default serves. It returns nil for all users.
func (d *difference) restConditions() []string {
	isRule := func(x decision) bool { return x.kind == ruleDecision && !x.never }
	switch _, isUniform := uniformResult(d.after); {
	case isUniform || !slices.ContainsFunc(d.after, isRule):
		return nil
	case d.after[len(d.after)-1].id != "" ||
		slices.ContainsFunc(d.after, func(x decision) bool { return isRule(x) && (x.serve.skipsBuckets() || len(x.clauses) == 0) }):
		return []string{"who reach the " + choose(d.after[len(d.after)-1].id == "", "default", "rule for all remaining users")}
	}
	return []string{"who match no rule"}
}

// conditions returns the parts of a filter, such as "whose `age` is at least `18` but less than `21`".
func (f filter) conditions() (parts []string) {
	if f.values != nil {
		parts = append(parts, "whose "+quote(f.attribute)+" is "+quoteList(f.values, "or"))
	}
	for _, c := range f.clauses {
		text := cmp.Or(clauseText(c, false), blankText(c))
		if text == "" {
			text = Condition(c, maxNamed)
			text = choose(strings.HasPrefix(text, c.Attribute+" "), "whose ", "who match the condition ") + quote(text)
		}
		parts = append(parts, text)
	}
	if f.except != nil {
		at := slices.IndexFunc(f.clauses, func(c evaluator.Clause) bool { return areComparable(*f.except, c) })
		if bounds[f.except.Operator] == "" || at < 0 || len(f.clauses[at].Values) > 1 {
			parts = append(parts, f.exceptText())
		} else {
			opposite := strings.TrimPrefix(operatorVerbs[f.except.Operator].opposite, "is ")
			parts[len(parts)-len(f.clauses)+at] += " but " + opposite + " " + valuesText(*f.except)
		}
	}
	if f.buckets != nil {
		parts = append(parts, f.buckets.condition())
	}
	return parts
}

// exceptText words the users who fail the clause except. It does not suggest that an attribute is missing if the filter requires it.
func (f filter) exceptText() string {
	text := clauseText(*f.except, true)
	isRequired := f.values != nil && f.attribute == f.except.Attribute || slices.ContainsFunc(f.clauses, func(c evaluator.Clause) bool {
		return c.Attribute == f.except.Attribute && clauseText(c, false) != "" && !slices.Contains(attributeFreeOperators, c.Operator)
	})
	if !isRequired {
		return text
	}
	return strings.Replace(text, " is missing or ", choose(bounds[f.except.Operator] != "", " is ", " "), 1)
}

// attributeFreeOperators are the operators with a wording whose clauses do not compare a context attribute.
var attributeFreeOperators = []string{evaluator.OpSegment, evaluator.OpPrerequisite}

// condition returns words such as "who join the sample as it grows from 10 % to 95 %".
func (b *bucketChange) condition() string {
	if b.after.Operator == evaluator.OpPrerequisite {
		return "who " + choose(b.isAdded, "now", "no longer") + " get " + valuesText(b.after) + " from flag " + quote(b.after.Attribute)
	}
	verb := "is reassigned"
	if b.added > 0 != (b.removed > 0) {
		verb = choose(b.added > 0, "grows", "shrinks")
	}
	return fmt.Sprintf("who %s the sample%s as it %s from %s to %s", choose(b.isAdded, "join", "leave"),
		ifTrue(b.place != "", " of "+b.place), verb, percentText(b.from), percentText(b.to))
}

// relationText names the users who enter or leave a decision. It prefers the condition to the ID of a rule, which is often generated.
func (d *difference) relationText(a *audience) string {
	if a.decision.kind == prerequisiteDecision {
		return "who " + [...]string{"fail", "now fail", "failed", "now meet"}[a.relation] + " prerequisite " + quote(a.decision.id)
	}
	current := a.decision.clauses
	if a.relation == noLongerMatches {
		current = a.partner.clauses
	}
	var parts []string
	for _, c := range d.wordedClauses(current) {
		parts = append(parts, Condition(c, maxNamed))
	}
	rule := "rule (" + quote(cmp.Or(strings.Join(parts, " and "), "no conditions")) + ")"
	if a.relation == matched {
		return "who matched the removed " + rule
	}
	adverb := choose(a.relation == nowMatches, "now", "no longer")
	if len(current) == 1 && current[0].Operator == evaluator.OpSegment && !current[0].Negate &&
		slices.EqualFunc(a.partner.clauses, a.decision.clauses, evaluator.Clause.Equal) {
		return "who are " + adverb + " in segment " + valuesText(current[0])
	}
	return "who " + adverb + " match the " + rule
}

// exceptionsText returns words such as ", unless `plan` is `pro`", or "".
func (d *difference) exceptionsText(unless []*decision) string {
	if len(unless) == 0 {
		return ""
	}
	var parts []string
	for _, e := range unless[:min(len(unless), maxNamedExceptions)] {
		parts = append(parts, d.exceptionText(e))
	}
	text := strings.Join(parts, " or ")
	if len(unless) > maxNamedExceptions || len(text) > maxExceptionsBytes {
		text = ifTrue(unless[0].kind == prerequisiteDecision, "a prerequisite or ") + "an earlier rule gives them another result"
	}
	return ", unless " + text
}

func (d *difference) exceptionText(e *decision) string {
	if e.kind == prerequisiteDecision {
		return "prerequisite " + quote(e.id) + " fails"
	}
	return cmp.Or(shortConditions(filter{clauses: d.wordedClauses(e.clauses)}.conditions(), "they "), "the rule without conditions applies")
}
