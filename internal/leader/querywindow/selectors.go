package querywindow

import (
	"fmt"
	"regexp"
	"slices"
	"time"
)

var (
	// promQLNoOperand matches the names that select no series: lists of labels, keywords and @ modifiers.
	promQLNoOperand = regexp.MustCompile(`(?i)\b(by|without|on|ignoring|group_left|group_right)\s*\([^()]*\)|` +
		`\b(and|or|unless|bool|atan2|group_left|group_right|inf|nan|default|if|ifnot)\b|@\s*(\w+\(\)|[\d.]+)`)
	// promQLToken matches an offset (group 1), an opening parenthesis (2), a closing one (3), or a selector (4) with its range (5). It also
	// matches numbers and subqueries, to skip them.
	promQLToken = regexp.MustCompile(`(?i)\boffset\s+(-?[\w.]+)|(\w*\s*\()|(\))|` +
		`([a-z_:][\w:.]*\s*(?:\{[^{}]*\})?|\{[^{}]*\})\s*(\[[^\]:]*\])?|\d[\w.]*|\[[^\]]*\]`)
	placeholder = regexp.MustCompile(`\{\{[^{}]*\}\}`)
)

// scanSelectors returns the smallest offset among the series selectors of a query, including the offsets of enclosing subqueries, and
// reports whether every selector has a range. code must have no strings or comments.
func scanSelectors(code string) (delay time.Duration, allRanges bool) {
	var offsets []time.Duration   // by selector
	var groups []int              // the first selector of each open parenthesis
	operand, allRanges := 0, true // the first selector of the operand that has just ended
	code = promQLNoOperand.ReplaceAllString(placeholder.ReplaceAllString(code, "0"), " ")
	for _, token := range promQLToken.FindAllStringSubmatch(code, -1) {
		switch {
		case token[1] != "":
			if offset, err := ParsePromQLDuration(token[1]); err == nil {
				for i := operand; i < len(offsets); i++ {
					offsets[i] += offset
				}
			}
		case token[2] != "":
			groups = append(groups, len(offsets))
		case token[3] != "" && len(groups) > 0:
			operand, groups = groups[len(groups)-1], groups[:len(groups)-1]
		case token[4] != "":
			operand, offsets, allRanges = len(offsets), append(offsets, 0), allRanges && token[5] != ""
		}
	}
	if len(offsets) == 0 {
		return 0, false
	}
	return max(0, slices.Min(offsets)), allRanges
}

// HasOnlyRanges reports whether every series selector of a PromQL query has a range.
func HasOnlyRanges(query string) bool {
	_, allRanges := scanSelectors(promQLText.ReplaceAllString(query, ""))
	return allRanges
}

// promQLIncrease matches a call of increase on a selector. Its groups are the selector and the range.
var promQLIncrease = regexp.MustCompile(textPattern + `|\bincrease\s*\(((?:` + textPattern + `|[^()\[\]"'])*)\[\s*([\w.]+)\s*\]\s*\)`)

// IncreaseAsRate replaces each increase(x[30s]) in a query with (rate(x[30s]) * 30), which is how Prometheus defines it.
func IncreaseAsRate(query string) string {
	return promQLIncrease.ReplaceAllStringFunc(query, func(call string) string {
		parts := promQLIncrease.FindStringSubmatch(call)
		length, err := ParsePromQLDuration(parts[2])
		if err != nil { // a string or a comment
			return call
		}
		return fmt.Sprintf("(rate(%s[%s]) * %g)", parts[1], parts[2], length.Seconds())
	})
}
