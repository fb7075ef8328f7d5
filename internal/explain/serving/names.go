package serving

import (
	"strings"
	"unicode/utf8"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/explain/effect"
)

const (
	maxNameRunes   = 32
	maxNamedValues = 3
)

// groupName names the users of a rule with one simple condition, and returns "" for any other rule.
func groupName(r *evaluator.Rule) string {
	if len(r.If) != 1 {
		return ""
	}
	c := r.If[0]
	switch isList := listsValues(c); {
	case isList && c.Operator == evaluator.OpSegment:
		return join(limitGroups(valueTexts(c.Values)), "and")
	case isList && c.Operator == evaluator.OpIn && c.Attribute == "targetingKey":
		if len(c.Values) == 1 {
			return "user " + valueText(&c.Values[0])
		}
		return english.Plural(len(c.Values), "user", "")
	case isList && c.Operator == evaluator.OpIn:
		return shorten(c.Attribute) + " " + join(limitGroups(valueTexts(c.Values)), "or")
	case isList && c.Operator == evaluator.OpShare:
		return percentText(int(evaluator.SelectedFraction(r.If)))
	case c.Attribute == "" || c.Operator == evaluator.OpPrerequisite || c.Operator == evaluator.OpShare:
		return ""
	}
	c.IgnoreCase = false // too much detail for a list
	if condition := effect.Condition(c, maxNamedValues); strings.HasPrefix(condition, c.Attribute) && len(condition) <= 2*maxNameRunes {
		return "users whose " + condition
	}
	return ""
}

// listsValues reports whether a clause matches exactly the values that it lists.
func listsValues(c evaluator.Clause) bool {
	return !c.Negate && !c.IfMissing && c.As == "" && len(c.Values) > 0
}

// valueTexts returns one text for each value, and leaves those empty that limitGroups only counts.
func valueTexts(values []evaluator.Value) []string {
	texts := make([]string, len(values))
	for i := range min(len(values), maxNamedGroups) {
		texts[i] = valueText(&values[i])
	}
	return texts
}

func shorten(text string) string {
	if utf8.RuneCountInString(text) <= maxNameRunes {
		return text
	}
	return string([]rune(text)[:maxNameRunes-1]) + "…"
}

// capitalize changes only an ASCII letter, so that the result does not depend on the Unicode tables of a Go release.
func capitalize(text string) string {
	if text == "" || text[0] >= utf8.RuneSelf {
		return text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// join returns "a, b and c".
func join(items []string, conjunction string) string {
	if len(items) < 2 {
		return strings.Join(items, "")
	}
	return strings.Join(items[:len(items)-1], ", ") + " " + conjunction + " " + items[len(items)-1]
}
