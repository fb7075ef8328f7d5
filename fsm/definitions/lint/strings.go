package lint

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/stringop"
)

const quotationMarks = "\"'`“”„‘’‚«»"

// Parts of the patterns below.
const (
	quotationMark = `[` + quotationMarks + `]`
	attributeName = `[a-z][\w.]*`
	operatorWord  = `(not\s+)?(in|contains|matches|\w+-with|[lg]te?|before|after|semver-\w+|cidr)`
	symbol        = `(==?|!=|[<>]=?)`
	comparison    = attributeName + `(\s+` + operatorWord + `\s|\s*` + symbol + `)`
)

var (
	wholeValueOperators = []string{evaluator.OpIn}
	anchoredOperators   = stringop.With(stringop.AtStart | stringop.AtEnd)
	literalOperators    = stringop.With(stringop.Literal)
	patternOperators    = stringop.With(stringop.Pattern)

	isPercentage = anyOf(`[\d.]+\s?%`)
)

// stringMistakes lists the strings that were almost certainly meant as syntax. A file cannot suppress a finding, so the patterns leave out
// plausible values such as "New York", "auth0|42", "env=prod" and "not started".
var stringMistakes = []struct {
	operators []string
	pattern   matcher
	unless    matcher // may be nil
	why       string
}{
	{
		operators: slices.Concat(literalOperators, patternOperators), pattern: anyOf(quotationMark + `.*` + quotationMark),
		why: "has quotation marks that are compared too; remove them",
	},
	{
		operators: literalOperators,
		pattern: anyOf(
			listOf(`[\pL@._-]+`, `(\s*[;|]\s*|,)`), listOf(`\d+`, `\s*[;|,]\s*`), listOf(`[\w.+-]*@[\w.-]+`, `[\s;|,]+`),
			listOf(`[A-Z]{2}`, `[\s,/]+`), listOf(`[A-Z]{3}`, `[\s,]+`), `[\w@.-]+;`,
		),
		why: "is one value, not a list; write each item as a value of its own",
	},
	{
		operators: wholeValueOperators,
		pattern:   anyOf(attributeName+`\s+(`+operatorWord+`|`+symbol+`)\s+\S+`, `[\w@.-]+[\s;&]+`+attributeName+`\s*`+symbol+`\s*\w+`),
		why:       "is one value, not a condition; write each condition separately",
	},
	{
		operators: patternOperators, pattern: anyOf(`.*\s((?i:and|or)|&&|\|\|)\s+` + comparison + `.*`),
		why: "is one pattern, including the condition at its end; write each condition separately",
	},
	{
		operators: wholeValueOperators,
		pattern:   anyOf(`(?i:not)\s+\S+`, `(!|`+symbol+`\s+)\w+`), unless: anyOf(`(?i)not\s+(set|found|sure|\w+ed|\w+able)`),
		why: "is compared literally, including its operator; negate the clause, or change its operator",
	},
	{operators: wholeValueOperators, pattern: anyOf(`segment\s+\S+`), why: "is compared literally; use the operator segment"},
	{operators: wholeValueOperators, pattern: anyOf(`(\d+\.){3}\d+/\d+`), why: "is compared literally; use the operator cidr"},
	{
		operators: literalOperators, pattern: anyOf(`\*`, `%[\pL@.][^%]*%`, `%@.+`, `\S*\*@\S+`),
		why: "has a wildcard that is compared literally; use starts-with, ends-with, contains, matches or exists without it",
	},
	{
		operators: patternOperators, pattern: anyOf(`%[\pL@.][^%]*%`, `%@.+`),
		why: "has the wildcard %, which a regular expression compares literally; use ends-with or contains without it",
	},
	{
		operators: anchoredOperators, pattern: anyOf(`\^\w.*`, `.*[a-z]{2}\$`, `.*\\\..*`),
		why: "is compared literally; for a regular expression, use matches",
	},
}

// matcher reports whether a string has some form.
type matcher func(string) bool

// anyOf matches a whole string if one of the regular expressions does. It compiles them on first use, which most commands never make.
func anyOf(alternatives ...string) matcher {
	compiled := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(?:` + strings.Join(alternatives, `|`) + `)$`) })
	return func(text string) bool { return compiled().MatchString(text) }
}

// listOf returns an expression for two or more items.
func listOf(item, separator string) string { return item + `(` + separator + item + `)+` }

// checkString is checkValue for a string.
func checkString(c *evaluator.Clause, text string) string {
	if c.Operator == evaluator.OpIn {
		if why := checkKeyword(c, text); why != "" {
			return why
		}
	}
	if c.Operator == evaluator.OpIn && strings.HasPrefix(text, "@") && strings.Contains(strings.ToLower(c.Attribute), "mail") {
		return "is compared with the whole address; for a domain, use ends-with"
	}
	if !strings.ContainsFunc(text, isSyntax) { // every list of flags lints all values, so ordinary keys skip the patterns
		return ""
	}
	if c.Operator == evaluator.OpIn && c.Attribute == targetingKey && isPercentage(text) {
		return "is compared with the user's key; for a percentage of users, use a split"
	}
	for _, m := range stringMistakes {
		if slices.Contains(m.operators, c.Operator) && m.pattern(text) && (m.unless == nil || !m.unless(text)) {
			return m.why
		}
	}
	return ""
}

// isSyntax reports whether a character can belong to the syntax of a condition. Each of stringMistakes needs such a character.
func isSyntax(r rune) bool {
	return !('a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune("@._-+:", r))
}

// checkKeyword reports a value of the operator "in" that spells a boolean or a missing value as a programming language does.
func checkKeyword(c *evaluator.Clause, text string) string {
	switch text {
	case "True", "TRUE", "False", "FALSE":
		lower := strings.ToLower(text)
		isBoolean := func(v evaluator.Value) bool { return v.AsString() == lower || v.Equal(evaluator.Bool(lower == "true")) }
		if !c.IgnoreCase && !slices.ContainsFunc(c.Values, isBoolean) {
			return "is a string, and does not match the boolean; write " + lower
		}
	case "null", "NULL", "nil", "undefined":
		if !c.Negate {
			return "is a string, and does not match a missing attribute; negate the operator exists"
		}
	}
	return ""
}
