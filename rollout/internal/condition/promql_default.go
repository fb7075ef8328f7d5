package condition

import (
	"regexp"
	"slices"
	"strings"
)

const promQLString = `"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|` + "`[^`]*`"

var (
	// promQLDetail matches what does not decide whether a result is empty: strings, comments, placeholders, ranges and lists of labels.
	promQLDetail = regexp.MustCompile(promQLString + `|#.*|\{\{[^{}]*\}\}|\[[^\]]*\]|` +
		`(?i)\b(?:by|without|on|ignoring|group_left|group_right)\s*\([^()]*\)|\b(?:group_left|group_right)\b`)
	promQLMatchers = regexp.MustCompile(`\{[^{}]*\}`)
	promQLWord     = regexp.MustCompile(`[\w.:]+|[<>=!]+|\S`)
)

// operatorsOfBothSides have a result only if both operands have one.
var operatorsOfBothSides = strings.Fields("and bool < <= > >= == != + - * / % ^")

// HasDefault reports whether a default makes a query return a value even if no series exists, as "or vector(0)" at its end does.
func HasDefault(query string) bool {
	words := promQLWords(query)
	return (slices.Contains(words, "or") || slices.Contains(words, "default")) && hasValueWithoutSeries(words)
}

func promQLWords(query string) []string {
	code := promQLMatchers.ReplaceAllString(promQLDetail.ReplaceAllString(query, " "), "series")
	return promQLWord.FindAllString(strings.ToLower(code), -1)
}

func isNumber(word string) bool { return word[0] == '.' || word[0] >= '0' && word[0] <= '9' }

// hasValueWithoutSeries takes an expression apart at its operators, from the weakest to the strongest. An empty one is the left side of a
// sign, or a removed string.
func hasValueWithoutSeries(words []string) bool {
	if parts := splitOutsideParentheses(words, "or", "default"); len(parts) > 1 { // MetricsQL has "default"
		return slices.ContainsFunc(parts, hasValueWithoutSeries)
	}
	if parts := splitOutsideParentheses(words, "unless"); len(parts) > 1 {
		return hasValueWithoutSeries(parts[0])
	}
	if parts := splitOutsideParentheses(words, ">", ">="); len(parts) > 1 && !slices.Contains(words, "bool") {
		return false // a minimum, which filters a default out
	}
	if parts := splitOutsideParentheses(words, operatorsOfBothSides...); len(parts) > 1 {
		return allHaveValues(parts)
	}
	open := slices.Index(words, "(")
	switch {
	case len(words) == 0:
		return true
	case open < 0 || words[len(words)-1] != ")" || open == len(words)-1:
		return isNumber(words[0])
	}
	return allHaveValues(splitOutsideParentheses(words[open+1:len(words)-1], ","))
}

func allHaveValues(parts [][]string) bool {
	return !slices.ContainsFunc(parts, func(part []string) bool { return !hasValueWithoutSeries(part) })
}

func splitOutsideParentheses(words []string, separators ...string) (parts [][]string) {
	depth, start := 0, 0
	for i, word := range words {
		switch {
		case word == "(":
			depth++
		case word == ")":
			depth--
		case depth == 0 && slices.Contains(separators, word):
			parts, start = append(parts, words[start:i]), i+1
		}
	}
	return append(parts, words[start:])
}
