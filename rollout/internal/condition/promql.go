package condition

import (
	"regexp"
	"strings"
)

var (
	// scalarFunctions matches the PromQL functions that always return a scalar.
	scalarFunctions = regexp.MustCompile(`(?i)\b(scalar|time|pi)\s*\(`)
	// constants matches number literals and the keywords that can appear between them.
	constants = regexp.MustCompile(`(?i)\b(0x[0-9a-f]+|[0-9][0-9_.]*(e[+-]?[0-9]+)?|inf|nan|bool|atan2)\b`)
)

// ReturnsScalar reports whether a query consists only of numbers, scalar(…), time(), pi() and arithmetic on them. Any other query returns a
// vector. PromQL does not accept the two types in the same positions.
func ReturnsScalar(query string) bool {
	for at := scalarFunctions.FindStringIndex(query); at != nil; at = scalarFunctions.FindStringIndex(query) {
		query = query[:at[0]] + "1" + query[at[1]+callLength(query[at[1]:]):]
	}
	return query != "" && !strings.ContainsFunc(constants.ReplaceAllString(query, ""), func(r rune) bool {
		return !strings.ContainsRune(" \t\r\n()+-*/%^<>=!.", r)
	})
}

// callLength returns the length of the remainder of a call, including its closing parenthesis.
func callLength(rest string) int {
	open, quote := 1, byte(0)
	for i := 0; i < len(rest); i++ {
		switch c := rest[i]; {
		case quote != 0:
			if c == '\\' && quote != '`' {
				i++
			} else if c == quote {
				quote = 0
			}
		case c == '"' || c == '\'' || c == '`':
			quote = c
		case c == '(':
			open++
		case c == ')':
			if open--; open == 0 {
				return i + 1
			}
		}
	}
	return len(rest)
}

// ErrorRatio returns a query for the fraction of requests that fail. Both arguments are user-written PromQL. They may keep labels, which
// would have to match in a division, and may end in a comment.
//
//	(sum(rate(errors_total[1h])) or vector(0)) / (sum(rate(requests_total[1h])))
func ErrorRatio(bad, total string) string {
	if ReturnsScalar(bad) {
		bad = "vector(" + bad + "\n)"
	}
	if !ReturnsScalar(total) {
		total = "sum(" + total + "\n)"
	}
	// The error series may not exist before the first error. That means 0 errors and not missing data. The total has no such default.
	return "(sum(" + bad + "\n) or vector(0)) / (" + total + "\n)"
}
