package effect

import (
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// maxClausesBytes limits a condition in a sentence. A rule with a longer one is named by its ID.
const maxClausesBytes = 120

// operatorVerbs has the wording of the operators that a sentence can state exactly, and of their negations.
var operatorVerbs = map[string]struct{ plain, negated string }{
	evaluator.OpIn:           {"is", "is not"},
	evaluator.OpStartsWith:   {"starts with", "does not start with"},
	evaluator.OpEndsWith:     {"ends with", "does not end with"},
	evaluator.OpContains:     {"contains", "does not contain"},
	evaluator.OpMatches:      {"matches", "does not match"},
	evaluator.OpCIDR:         {"is in", "is not in"},
	evaluator.OpLess:         {plain: "is less than"},
	evaluator.OpLessEqual:    {plain: "is at most"},
	evaluator.OpGreater:      {plain: "is more than"},
	evaluator.OpGreaterEqual: {plain: "is at least"},
	evaluator.OpBefore:       {plain: "is before"},
	evaluator.OpAfter:        {plain: "is after"},
	evaluator.OpSemverEqual:  {plain: "is version"},
	evaluator.OpSemverLess:   {plain: "is older than version"},
	evaluator.OpSemverLTE:    {plain: "is at most version"},
	evaluator.OpSemverMore:   {plain: "is newer than version"},
	evaluator.OpSemverGTE:    {plain: "is at least version"},
	evaluator.OpSegment:      {"are in segment", "are not in segment"},
}

// clausesText returns a condition as it follows "Users", such as "whose `age` is at least `18`". It returns "" if it has no short wording.
func clausesText(clauses []evaluator.Clause) string {
	var parts []string
	for _, c := range clauses {
		verbs := operatorVerbs[c.Operator]
		verb := choose(c.Negate, verbs.negated, verbs.plain)
		if verb == "" || c.IfMissing || c.Scalar || c.As != "" || len(c.Values) == 0 || len(c.Values) > maxNamed {
			return ""
		}
		var values []string
		for _, v := range c.Values {
			text, isKey := v.Key()
			values = append(values, choose(isKey && v.Kind() == evaluator.KindString, text, string(v.AppendJSON(nil))))
		}
		subject := choose(c.Operator == evaluator.OpSegment, "who", "whose "+quote(c.Attribute))
		parts = append(parts, subject+" "+verb+" "+quoteList(values, "or")+ifTrue(c.IgnoreCase, " (ignoring case)"))
	}
	text := strings.Join(parts, " and ")
	return ifTrue(len(text) <= maxClausesBytes, text)
}
