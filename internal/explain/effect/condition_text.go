package effect

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// Condition words a clause as it follows "If", such as "country is DE, AT or CH", with the verbs that effects use. Unlike an effect, it
// words every clause. It names at most maxValues values and counts the others. The caller escapes the result for its medium.
// describeClause of the web UI has the same wording, and the tests of both run testdata/clauses.json.
func Condition(c evaluator.Clause, maxValues int) string {
	verbs := operatorVerbs[c.Operator]
	if bounds[c.Operator] != "" { // with several values, "is not at least" differs from "is less than"
		verbs.opposite = "is not " + strings.TrimPrefix(verbs.plain, "is ")
	}
	return comparisonText(c, choose(c.Negate, verbs.opposite, verbs.plain), maxValues) + optionsText(c)
}

// comparisonText words a clause without its options.
func comparisonText(c evaluator.Clause, verb string, maxValues int) string {
	subject, values := c.Attribute, literalList(c, maxValues)
	if c.As == evaluator.AsSize {
		subject = "the number of " + subject
	}
	singularVerb := strings.Replace(verb, "are ", "is ", 1)
	not := ifTrue(c.Negate, "not ")
	switch c.Operator {
	case evaluator.OpSegment:
		return "the user " + singularVerb + " " + values
	case evaluator.OpShare:
		size := "users"
		if len(c.Values) > 0 {
			size = percentText(shareSize(c))
		}
		return "the user " + strings.ReplaceAll(singularVerb, "`", "") + " " + size + ifTrue(subject != targetingKey, " by "+subject)
	case evaluator.OpPrerequisite:
		return "flag " + subject + choose(c.Negate, " does not serve ", " serves ") + values
	case evaluator.OpExists:
		return subject + choose(c.Negate, " is missing", " exists")
	case evaluator.OpType:
		return subject + " is " + not + "of type " + values
	case evaluator.OpModulo:
		if len(c.Values) == 2 {
			return fmt.Sprintf("%s modulo %s is %s%s", subject, c.Values[0].AppendJSON(nil), not, c.Values[1].AppendJSON(nil))
		}
	case evaluator.OpAny:
		return not + nestedText(c.Clauses, " or ", maxValues)
	case evaluator.OpAll:
		return not + nestedText(c.Clauses, " and ", maxValues)
	case evaluator.OpSome:
		return subject + choose(c.Negate, " has no item", " has an item") +
			ifTrue(len(c.Clauses) > 0, " where "+nestedText(c.Clauses, " and ", maxValues))
	}
	return subject + " " + choose(verb != "", verb, not+c.Operator) + " " + values
}

func nestedText(clauses []evaluator.Clause, conjunction string, maxValues int) string {
	parts := make([]string, len(clauses))
	for i, c := range clauses {
		parts[i] = Condition(c, maxValues)
	}
	return "(" + strings.Join(parts, conjunction) + ")"
}

// optionsText words the options that change which users match.
func optionsText(c evaluator.Clause) string {
	if c.Operator == evaluator.OpPrerequisite {
		return whileTurnedOffText(c.IfMissing)
	}
	return ifTrue(c.As != "" && c.As != evaluator.AsSize, " (read as "+c.As+")") + ifTrue(c.IgnoreCase, " (ignoring case)") +
		ifTrue(c.Scalar, " (not in a list)") + ifTrue(c.IfMissing, " (or is missing)")
}

// literalList lists the values of a clause. A string is quoted if it could be mistaken for another type or for a part of the sentence.
func literalList(c evaluator.Clause, maxValues int) string {
	var items []string
	for _, v := range c.Values[:min(len(c.Values), maxValues)] {
		switch {
		case v.Kind() != evaluator.KindString:
			items = append(items, string(v.AppendJSON(nil)))
		case v.AsString() == "" || json.Valid([]byte(v.AsString())) && c.Operator == evaluator.OpIn ||
			strings.ContainsFunc(v.AsString(), isSeparator):
			items = append(items, strconv.Quote(v.AsString()))
		default:
			items = append(items, v.AsString())
		}
	}
	if omitted := len(c.Values) - len(items); omitted > 0 {
		items = append(items, strconv.Itoa(omitted)+" more")
	}
	if len(items) < 2 {
		return strings.Join(items, "")
	}
	return strings.Join(items[:len(items)-1], ", ") + " or " + items[len(items)-1]
}

func isSeparator(r rune) bool { return strings.ContainsRune(` ,"()`, r) || !strconv.IsPrint(r) }
