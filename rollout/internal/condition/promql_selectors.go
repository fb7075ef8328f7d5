package condition

import (
	"regexp"
	"slices"
	"strings"
)

// OptionalMark is the PromQL comment by which an author states that the series of a query appear only with the first error.
const OptionalMark = "# hoist: optional"

var (
	// promQLToken matches a selector with matchers, or else what promQLDetail or promQLWord matches.
	promQLToken = regexp.MustCompile(`(?:[a-zA-Z_:][\w:.]*\s*)?\{(?:` + promQLString + `|#.*|[^{}"'` + "`" + `])*\}|` +
		`(` + promQLDetail.String() + `)|` + promQLWord.String())
	// labelMatcher matches a comment or a matcher. Its groups are the label, the operator and the quoted value.
	labelMatcher = regexp.MustCompile(`#.*|([\w.]+|` + promQLString + `)\s*(=~|!~|!=|=)\s*(` + promQLString + `)`)
	metricName   = regexp.MustCompile(`^[a-zA-Z_:][\w:.]*`)
	optionalMark = regexp.MustCompile(`#\s*hoist:\s*optional\b`)

	promQLKeywords = strings.Fields("and or unless default bool offset atan2 inf nan if ifnot")
)

// Selector holds the names that a PromQL series selector depends on.
type Selector struct {
	Metric string
	Labels []string // as written, so possibly in quotes
}

// Default is an expression that counts as 0 while it has no series, such as "(a and b) or c or vector(0)". It has the selectors of each
// alternative: in the example, those of a and b, and that of c.
type Default [][]Selector

// Defaults returns the defaults of a query that could hide a wrong name. There are none if the query has the [OptionalMark].
func Defaults(query string) []Default {
	if optionalMark.MatchString(query) {
		return nil
	}
	var words []string
	for _, token := range promQLToken.FindAllStringSubmatch(query, -1) {
		if keyword := strings.ToLower(token[0]); slices.Contains(promQLKeywords, keyword) {
			words = append(words, keyword)
		} else if token[1] == "" {
			words = append(words, token[0])
		}
	}
	return findDefaults(words)
}

// findDefaults returns the defaults of an expression, including those inside its parentheses.
func findDefaults(words []string) (found []Default) {
	parts := splitOutsideParentheses(words, "or", "default")
	if last := len(parts) - 1; last > 0 && isZero(parts[last]) {
		var alternatives Default
		for _, part := range parts[:last] {
			alternatives = append(alternatives, requiredSelectors(part))
		}
		found = append(found, alternatives)
	}
	for _, inner := range insideParentheses(words) {
		for _, argument := range splitOutsideParentheses(inner, ",") {
			found = append(found, findDefaults(argument)...)
		}
	}
	return found
}

// isZero reports whether an expression is 0, vector(0) or a product with 0, such as "0 * total".
func isZero(words []string) bool {
	if factors := splitOutsideParentheses(words, "*"); len(factors) > 1 {
		return slices.ContainsFunc(factors, isZero)
	}
	if inner := insideParentheses(words); len(inner) == 1 && words[len(words)-1] == ")" {
		return isZero(inner[0])
	}
	return len(words) == 1 && strings.Trim(words[0], "0.") == ""
}

// requiredSelectors returns the selectors without which an expression has no value. It omits those that have no fixed metric name.
func requiredSelectors(words []string) (found []Selector) {
	if len(splitOutsideParentheses(words, "or", "default")) > 1 { // either side is enough
		return nil
	}
	words = splitOutsideParentheses(words, "unless")[0] // what is excluded need not exist
	depth := 0
	for i, word := range words {
		isCall := i+1 < len(words) && words[i+1] == "("
		switch {
		case word == "(":
			depth++
		case word == ")":
			depth--
		case depth == 0 && !isCall && !slices.Contains(promQLKeywords, word):
			if selector := parseSelector(word); selector.Metric != "" {
				found = append(found, selector)
			}
		}
	}
	for _, inner := range insideParentheses(words) {
		found = append(found, requiredSelectors(inner)...)
	}
	return found
}

// parseSelector returns a selector without a metric for a word that names none.
func parseSelector(word string) Selector {
	selector := Selector{Metric: metricName.FindString(word)}
	for _, matcher := range labelMatcher.FindAllStringSubmatch(word, -1) {
		if matcher[1] == "" { // a comment
			continue
		}
		switch label, operator, value := matcher[1], matcher[2], matcher[3][1:len(matcher[3])-1]; {
		case label == "__name__":
			if operator == "=" && metricName.FindString(value) == value {
				selector.Metric = value
			}
		case operator == "=" && value == "": // it selects the series without that label
		case !slices.Contains(selector.Labels, label):
			selector.Labels = append(selector.Labels, label)
		}
	}
	return selector
}

// insideParentheses returns the content of each outermost pair of parentheses.
func insideParentheses(words []string) (groups [][]string) {
	depth, start := 0, 0
	for i, word := range words {
		switch word {
		case "(":
			if depth++; depth == 1 {
				start = i + 1
			}
		case ")":
			if depth--; depth == 0 {
				groups = append(groups, words[start:i])
			}
		}
	}
	return groups
}
