package effect

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// text returns the filter as it follows "Users", such as "whose `age` is at least `18` but less than `21`". It omits the buckets.
func (f filter) text() string { return strings.Join(f.conditions(), " and ") }

// conditions returns the parts of the filter's text. Each begins with "who" or "whose".
func (f filter) conditions() (parts []string) {
	if f.values != nil {
		parts = append(parts, "whose "+quote(f.attribute)+" is "+quoteList(f.values, "or"))
	}
	for _, c := range f.clauses {
		parts = append(parts, clauseText(c, false))
	}
	switch {
	case f.except == nil:
	case len(f.clauses) > 0 && bounds[f.except.Operator] != "" && areComparable(*f.except, f.clauses[len(f.clauses)-1]):
		parts[len(parts)-1] += " but " + strings.TrimPrefix(operatorVerbs[f.except.Operator].opposite, "is ") + " " + valuesText(*f.except)
	default:
		parts = append(parts, clauseText(*f.except, true))
	}
	return parts
}

// statedFilter returns the filter of the audience, or else the condition of its rule if that has a short wording.
func (a *audience) statedFilter() filter {
	f := a.filter
	if a.isUnnamed() && a.coversRule() && clausesText(a.decision.clauses) != "" {
		f.clauses = a.decision.clauses
	}
	return f
}

// singleUser returns the only targeting key of the audience, and its other conditions, such as "their `plan` is `pro`".
func (a *audience) singleUser() (key, condition string, ok bool) {
	f := a.statedFilter()
	var keys []string
	if f.attribute == targetingKey {
		keys, f.values = f.values, nil
	} else if at := slices.IndexFunc(f.clauses, func(c evaluator.Clause) bool { return c.Attribute == targetingKey }); at >= 0 {
		keys, _ = listedValues(f.clauses[at])
		f.clauses = slices.Delete(slices.Clone(f.clauses), at, at+1)
	}
	if len(keys) != 1 || f.buckets != nil || a.decision.kind == defaultDecision {
		return "", "", false
	}
	parts := f.conditions()
	for i, part := range parts {
		pronoun, rest, _ := strings.Cut(part, " ")
		parts[i] = choose(pronoun == "whose", "their ", "they ") + rest
	}
	return keys[0], strings.Join(parts, " and "), true
}

func (a *audience) isSingleUser() bool {
	_, _, ok := a.singleUser()
	return ok
}

// listsKeys reports whether the audience is limited to listed users, of whom a percentage would be meaningless.
func (a *audience) listsKeys() bool { return a.attribute == targetingKey || a.isSingleUser() }

func shareSubject(place string) string { return "The percentage in " + place }

// variantSubject names the variants that a prerequisite requires, and the decision that serves them unless it is the flag's only one.
func variantSubject(required evaluator.Clause, a audience) string {
	place := "flag " + quote(required.Attribute)
	if a.decision.kind == ruleDecision {
		place = "rule " + quote(a.decision.id) + " of " + place
	} else if len(a.earlier) > 0 {
		place = "the default of " + place
	}
	return "The percentage of " + quoteList(clauseKeys(required), "or") + " in " + place
}

// causeText returns the sentence about the percentage that defines the audience, or "".
func (a *audience) causeText() string {
	b := a.buckets
	if b == nil {
		return ""
	}
	subject := cmp.Or(b.subject, shareSubject("rule "+quote(a.decision.id)))
	sizes := "from " + percentText(b.from) + " to " + percentText(b.to)
	switch {
	case b.added > 0 && b.removed > 0:
		return subject + " adds " + percentText(b.added) + " of users and removes " + percentText(b.removed) + "."
	case b.added > 0:
		return subject + " grows " + sizes + "."
	case b.removed > 0:
		return subject + " shrinks " + sizes + "."
	case b.from == b.to:
		return subject + " selects another " + percentText(b.to) + " of users."
	}
	return subject + " goes " + sizes + ", and selects other users."
}

// cohortText returns the subject for an audience with a filter.
func (a *audience) cohortText() string {
	if a.hasSoleReason() {
		return a.soleReasonText("rule " + quote(a.decision.id))
	}
	users := "Users"
	if a.buckets != nil {
		users = choose(a.buckets.isAdded, "The newly included users", "The removed users")
	}
	return strings.TrimSpace(users + " " + a.filter.text())
}

// percentageText returns a subject such as "25 % of users whose `age` is at least `16`", or "" unless one share clause limits the audience.
func (a *audience) percentageText() string {
	f := a.statedFilter()
	isShare := func(c evaluator.Clause) bool { return c.Operator == evaluator.OpShare }
	at, excludesShare := slices.IndexFunc(f.clauses, isShare), f.except != nil && isShare(*f.except)
	others := slices.DeleteFunc(slices.Clone(f.clauses), isShare)
	var clause evaluator.Clause
	switch {
	case excludesShare && at < 0:
		clause, f.except = *f.except, nil
	case !excludesShare && len(others) == len(f.clauses)-1:
		clause, f.clauses = f.clauses[at], others
	default:
		return ""
	}
	if clause.Negate || clause.Attribute != targetingKey || f.buckets != nil || f.attribute == targetingKey ||
		slices.ContainsFunc(others, func(c evaluator.Clause) bool { return c.Attribute == targetingKey }) {
		return ""
	}
	users := strings.TrimSpace(" of users " + f.text())
	if excludesShare {
		return percentText(hashSpace-shareSize(clause)) + " " + users + " (and those with no " + quote(targetingKey) + ")"
	}
	return percentText(shareSize(clause)) + " " + users
}

// provisoText limits an audience that is not exact to the users for whom its decision changes.
func (a *audience) provisoText() string {
	if a.exact || a.isUnnamed() || a.hasSoleReason() {
		return ""
	}
	if a.allMatched && a.decision.kind == ruleDecision {
		return ", unless they match rule " + quote(a.decision.id) + " in another way"
	}
	return ", if they " + a.relationText()
}
