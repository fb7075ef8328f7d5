package lint

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

const targetingKey = "targetingKey"

var (
	numberOperators = []string{
		evaluator.OpLess, evaluator.OpLessEqual, evaluator.OpGreater, evaluator.OpGreaterEqual, evaluator.OpModulo,
	}
	orderingOperators = []string{
		evaluator.OpLess, evaluator.OpLessEqual, evaluator.OpGreater, evaluator.OpGreaterEqual, evaluator.OpBefore, evaluator.OpAfter,
		evaluator.OpSemverLess, evaluator.OpSemverLTE, evaluator.OpSemverMore, evaluator.OpSemverGTE,
	}
	// compactTimePattern matches a date and a time of day without separators, such as 202601011200.
	compactTimePattern = regexp.MustCompile(`^20\d\d(0[1-9]|1[0-2])[0-3]\d[0-2]\d([0-5]\d){1,2}$`)
)

// checkClause returns the first finding of a clause, or a problem without a message. Its field is relative to the clause.
func checkClause(c *evaluator.Clause) evaluator.Problem {
	finding := func(field, code, format string, args ...any) evaluator.Problem {
		return evaluator.Problem{Field: field, Code: code, Message: fmt.Sprintf(format, args...)}
	}
	switch {
	case strings.IndexAny(c.Attribute, "!("+quotationMarks) == 0:
		return finding("/attribute", "lint.attribute", "the attribute %.80q begins with punctuation, which is part of its name; remove it",
			c.Attribute)
	case len(c.Values) > 1 && slices.Contains(orderingOperators, c.Operator):
		return finding("/values", "lint.value", "%s has %d values, and only the least restrictive one counts; "+
			"write one value, without a thousands separator or a decimal comma", c.Operator, len(c.Values))
	case ComparesKeyAsNumber(c):
		return finding("/operator", "lint.never", "a targeting key is a string, which %s cannot compare; add as: number", c.Operator)
	}
	for i, v := range c.Values {
		if why := checkValue(c, v); why != "" {
			return finding("/values/"+strconv.Itoa(i), "lint.value", "%.80s %s", v.AppendJSON(nil), why)
		}
	}
	return evaluator.Problem{}
}

// ComparesKeyAsNumber reports whether a clause applies an operator for numbers to the targeting key, which that operator cannot use.
func ComparesKeyAsNumber(c *evaluator.Clause) bool {
	return readsKeyAsString(c) && slices.Contains(numberOperators, c.Operator)
}

// NeedsStringValues reports whether a clause lists targeting keys, so that only those of its values that are strings can match.
func NeedsStringValues(c *evaluator.Clause) bool {
	return readsKeyAsString(c) && c.Operator == evaluator.OpIn
}

func readsKeyAsString(c *evaluator.Clause) bool {
	return c.Attribute == targetingKey && !c.Coerce && c.As == ""
}

// checkValue returns why a value is probably a mistake, as the rest of a sentence that begins with the value. Otherwise it returns "".
func checkValue(c *evaluator.Clause, v evaluator.Value) string {
	switch {
	case v.Kind() == evaluator.KindString:
		return checkString(c, v.AsString())
	case NeedsStringValues(c):
		return "never matches, because a targeting key is a string; put the key in quotes"
	case c.Operator == evaluator.OpBefore || c.Operator == evaluator.OpAfter:
		const minPlausibleMillis = 1e8 // the evaluator reports larger numbers that look like seconds
		if ms := v.AsNumber(); ms != 0 && math.Abs(ms) < minPlausibleMillis || compactTimePattern.Match(v.AppendJSON(nil)) {
			return "is read as milliseconds since 1970; write a date as 2026-12-31T00:00:00Z"
		}
	}
	return ""
}
