package manifest

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/evaluator"
)

// YAML loses characters of a value that lacks its quotes: 1.10 is the number 1.1, and #ff0000 is a comment. This file reports such values.

var (
	// clausePath matches the pointer of a clause, and of nothing in a served value.
	clausePath = regexp.MustCompile(`^/(rules|plan)/.*(if|clauses)/\d+$`)
	// roundedPattern matches versions that a number would turn into another version, as 3.10 into 3.1.
	roundedPattern = regexp.MustCompile(`^\d+\.\d+0$`)
	// valueLikeComment matches the first word of a comment that has no space after its #.
	valueLikeComment = regexp.MustCompile(`^#[\pL\d]\S*`)
)

// NamesVersion reports whether the name of an attribute suggests that it holds a version.
func NamesVersion(attribute string) bool {
	return strings.Contains(strings.ToLower(attribute), "version")
}

// IsRoundedVersion reports whether a number that is compared with an attribute is meant as a version, and would become another version.
func IsRoundedVersion(attribute, number string) bool {
	return NamesVersion(attribute) && roundedPattern.MatchString(number)
}

// checkClauseNumbers reports the numbers of a clause that are probably meant as text. It accepts any mapping.
func (c *jsonConverter) checkClauseNumbers(clause *yaml.Node, at pointer) {
	values := listItems(fieldValue(clause, "values"))
	if len(values) == 0 || !clausePath.Match(at) {
		return
	}
	// With the field "as", the author has chosen to compare numbers.
	mayCompareText := fieldText(clause, "operator") == evaluator.OpIn && fieldValue(clause, "as") == nil
	for i, value := range values {
		if value = resolveAlias(value); !isNumber(value) || plainNumber.MatchString(value.Value) {
			continue
		}
		path := at.field("values").item(i)
		if why := roundedVersionMessage(clause, value); why != "" {
			c.reject(value, path, "yaml.number", "%s", why)
		} else if stored, ok := storedNumber(value); ok && mayCompareText && stored != value.Value {
			const format = "%s is read as the number %s; put it in quotes if it is text, or write %[2]s"
			c.warn(value, path, "yaml.number", format, value.Value, stored)
		}
	}
}

// roundedVersionMessage returns an error message if a clause compares a version as a number that loses a digit, and otherwise "".
func roundedVersionMessage(clause, value *yaml.Node) string {
	switch operator := fieldText(clause, "operator"); operator {
	case evaluator.OpLess, evaluator.OpLessEqual, evaluator.OpGreater, evaluator.OpGreaterEqual:
		if isNumber(value) && IsRoundedVersion(fieldText(clause, "attribute"), value.Value) {
			return fmt.Sprintf(`%s compares numbers; for the version %s, use semver-%[1]s with "%[2]s.0"`, operator, value.Value)
		}
	}
	return ""
}

// storedNumber returns the decimal notation of a number. It returns false for a number that appendNumber rejects.
func storedNumber(n *yaml.Node) (string, bool) {
	var number float64
	if ambiguousNumberMessage(n.Value) != "" || n.Load(&number) != nil {
		return "", false
	}
	stored := strconv.FormatFloat(number, 'f', -1, 64)
	return stored, plainNumber.MatchString(stored)
}

// checkCommentedValue warns about a field whose value is empty because it begins with #.
func (c *jsonConverter) checkCommentedValue(key, value *yaml.Node, at pointer) {
	if !isEmpty(value) {
		return
	}
	if word := valueLikeComment.FindString(key.LineComment + value.LineComment); word != "" {
		c.warn(value, at, "yaml.comment", "%s is read as a comment, so the value is null; write %[1]q in quotes if it is the value", word)
	}
}

func isNumber(n *yaml.Node) bool {
	return n.Kind == yaml.ScalarNode && (n.ShortTag() == "!!int" || n.ShortTag() == "!!float")
}

// fieldText returns the text of a mapping's field, or "" if the field is missing or not a scalar.
func fieldText(n *yaml.Node, name string) string {
	if value := fieldValue(n, name); value != nil {
		return resolveAlias(value).Value
	}
	return ""
}
