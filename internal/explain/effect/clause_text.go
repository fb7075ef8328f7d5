package effect

import (
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// maxClausesBytes limits a condition in a sentence. A rule with a longer one is named by its ID.
const maxClausesBytes = 120

// operatorVerbs has the wording of the operators that a sentence can state exactly, and of their opposites.
var operatorVerbs = map[string]struct{ plain, opposite string }{
	evaluator.OpIn:           {"is", "is not"},
	evaluator.OpStartsWith:   {"starts with", "does not start with"},
	evaluator.OpEndsWith:     {"ends with", "does not end with"},
	evaluator.OpContains:     {"contains", "does not contain"},
	evaluator.OpMatches:      {"matches", "does not match"},
	evaluator.OpCIDR:         {"is in", "is not in"},
	evaluator.OpLess:         {"is less than", "is at least"},
	evaluator.OpLessEqual:    {"is at most", "is more than"},
	evaluator.OpGreater:      {"is more than", "is at most"},
	evaluator.OpGreaterEqual: {"is at least", "is less than"},
	evaluator.OpBefore:       {"is before", "is not before"},
	evaluator.OpAfter:        {"is after", "is not after"},
	evaluator.OpSemverEqual:  {"is version", "is not version"},
	evaluator.OpSemverLess:   {"is older than version", "is at least version"},
	evaluator.OpSemverLTE:    {"is at most version", "is newer than version"},
	evaluator.OpSemverMore:   {"is newer than version", "is at most version"},
	evaluator.OpSemverGTE:    {"is at least version", "is older than version"},
	evaluator.OpSegment:      {"are in segment", "are not in segment"},
	evaluator.OpPrerequisite: {"get", "do not get"},
	evaluator.OpShare:        {"are in a sample of", "are outside a sample of"},
}

// clausesText returns a condition as it follows "Users", such as "whose `age` is at least `18`". It returns "" if it has no short wording.
func clausesText(clauses []evaluator.Clause) string {
	var parts []string
	for _, c := range clauses {
		text := ""
		if len(c.Values) <= maxNamed {
			text = clauseText(c, false)
		}
		if text == "" {
			return ""
		}
		parts = append(parts, text)
	}
	text := strings.Join(parts, " and ")
	return ifTrue(len(text) <= maxClausesBytes, text)
}

// clauseText words the users who match one clause or, if failing is set, all others. It returns "" if the clause has no exact wording.
func clauseText(c evaluator.Clause, failing bool) string {
	verbs, isBound := operatorVerbs[c.Operator], bounds[c.Operator] != ""
	if verbs.plain == "" || c.IfMissing || c.Scalar || c.As != "" || len(c.Values) == 0 || isBound && len(c.Values) > 1 ||
		c.Negate && (isBound || c.Operator == evaluator.OpPrerequisite) {
		return ""
	}
	verb := choose(c.Negate != failing, verbs.opposite, verbs.plain)
	switch c.Operator {
	case evaluator.OpSegment:
		return "who " + verb + " " + valuesText(c)
	case evaluator.OpPrerequisite:
		return "who " + verb + " " + valuesText(c) + " from flag " + quote(c.Attribute) + whileTurnedOffText(failing)
	case evaluator.OpShare:
		return "who " + verb + " " + percentText(shareSize(c)) + ifTrue(c.Attribute != targetingKey, " by "+quote(c.Attribute)) +
			ifTrue(failing && c.Negate, " (or have no "+quote(c.Attribute)+")") // such users match no clause, even a negated one
	}
	if failing && (c.Negate || isBound) {
		verb = "is missing or " + choose(isBound, strings.TrimPrefix(verb, "is "), verb)
	}
	return "whose " + quote(c.Attribute) + " " + verb + " " + valuesText(c) + ifTrue(c.IgnoreCase, " (ignoring case)")
}

// blankText words a clause that matches exactly the users whose attribute is missing or the empty string. Importers write such a clause for
// systems that do not evaluate a flag without a key. It returns "" for any other clause.
func blankText(c evaluator.Clause) string {
	if len(c.Clauses) == 0 {
		return ""
	}
	attribute := c.Clauses[0].Attribute
	isBlank := evaluator.Clause{Operator: evaluator.OpAny, Clauses: []evaluator.Clause{
		{Attribute: attribute, Operator: evaluator.OpIn, Values: []evaluator.Value{evaluator.String("")}, Scalar: true},
		{Attribute: attribute, Operator: evaluator.OpExists, Negate: true},
	}}
	return ifTrue(c.Equal(isBlank), "whose "+quote(attribute)+" is missing or empty")
}

// whileTurnedOffText states whether a clause on another flag's result holds while that flag is turned off. The evaluator then treats the
// result as missing, whatever the off variant is.
func whileTurnedOffText(holds bool) string {
	return choose(holds, " (or while it is killed or disabled)", " (unless it is killed or disabled)")
}

func valuesText(c evaluator.Clause) string {
	var values []string
	for _, v := range c.Values {
		text, isKey := v.Key()
		if minute, ok := strings.CutSuffix(text, ":00Z"); ok && (c.Operator == evaluator.OpBefore || c.Operator == evaluator.OpAfter) {
			text = strings.Replace(minute, "T", " ", 1) + " UTC"
		}
		values = append(values, choose(isKey && v.Kind() == evaluator.KindString, text, string(v.AppendJSON(nil))))
	}
	return quoteList(values, "or")
}
