// This file parses the conditions of "hoist flag rule add".

package flagcmd

import (
	"errors"
	"fmt"
	"math"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/Masterminds/semver/v3"

	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/stringop"
	"github.com/hoistflags/hoist/fsm/definitions/lint"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/internal/manifest"
)

const conditionExample = "--if 'plan in pro,team' --if 'app_version semver-gte 3.2.0' --if 'segment beta-testers'"

var (
	// listItemPattern matches the first value of a list: in double quotes, or up to a comma.
	listItemPattern = regexp.MustCompile(`^\s*(?:"((?:[^"]|"")*)"|([^",]*?))\s*(,|$)`)
	// connectivePattern matches an attempt to join conditions, which would otherwise become part of a value.
	connectivePattern = regexp.MustCompile(`(?i)\s(and|or)\s|&&|\|\|`)
	// ambiguousPattern matches values that applications may send either as a string, or as a number or a boolean.
	ambiguousPattern = regexp.MustCompile(`^(-?\d+(\.\d+)?|true|false)$`)

	// symbolPattern matches a comparison with a symbol, which needs no spaces.
	symbolPattern = regexp.MustCompile(`^\s*((?i:not\s+)?[^\s=!<>~≤≥≠]+)\s*([=!<>~≤≥≠]+)(.*)$`)
	datePattern   = regexp.MustCompile(`^\d{4}-\d\d-\d\d$`)
	// thousandsPattern matches a number with thousands separators, which would be read as a list.
	thousandsPattern = regexp.MustCompile(`^-?[1-9]\d{0,2}(,\d{3})+(\.\d+)?$`)
	// dottedThousandsPattern matches a round number whose point may be a thousands separator, such as 1.500.
	dottedThousandsPattern = regexp.MustCompile(`^-?[1-9]\d{0,2}\.\d\d0$`)
	// compoundValuePattern matches a value that may be meant as a list, a range or a wildcard: pro team, 18-25, >18, 3.x.
	compoundValuePattern = regexp.MustCompile(`[\s;*，、；]|^\d+(-|\.\.)\d+$|^[<>]=?\d|^\d+\+$|\d\.[xX]$|^\pL+([/+&]\pL+)+$`)
	// symbolicValuePattern matches a value that may stand for something else: a missing value, a boolean, a variable or a percentage.
	symbolicValuePattern = regexp.MustCompile(`^(None|[Yy]es|[Nn]o|\$\{?[A-Za-z_]\w*\}?|[\d.]+%)$`)
	// minorVersionPattern matches numbers that end in a zero and are plausible versions whatever the attribute is called.
	minorVersionPattern = regexp.MustCompile(`^[1-9]\d?\.[1-3]0$`)
	// platformPattern matches an attribute that is named after an operating system, so that a number with a point is probably a version.
	platformPattern = regexp.MustCompile(`^(?i:(i|ipad|mac|tv|watch)?os|android)$`)
	// globPattern matches a regular expression whose only syntax is a * that may be meant as a wildcard: admin*.
	globPattern = regexp.MustCompile(`^([\w@./-]*[\w@/-]\*)+[\w@./-]*$`)
	// wholeNumberPattern matches a whole number with decimal places, which applications send without them: 18.0.
	wholeNumberPattern = regexp.MustCompile(`^(-?\d+)\.0+$`)
	// slashedPatternPattern matches a regular expression in the notation of JavaScript: /acme/i.
	slashedPatternPattern = regexp.MustCompile(`^/.+/[gimsu]*$`)
	// compoundPatternPattern matches a regular expression that may be meant as a list.
	compoundPatternPattern = regexp.MustCompile(`^[^{\[]*,|\s(?i:and|or)\s`)

	// operatorSpellings has the other spellings of operators that can be read in only one way.
	operatorSpellings = map[string]struct {
		operator string
		negate   bool
	}{
		"=": {evaluator.OpIn, false}, "==": {evaluator.OpIn, false}, "!=": {evaluator.OpIn, true}, "<>": {evaluator.OpIn, true},
		"<": {evaluator.OpLess, false}, "<=": {evaluator.OpLessEqual, false},
		">": {evaluator.OpGreater, false}, ">=": {evaluator.OpGreaterEqual, false},
		"===": {evaluator.OpIn, false}, "!==": {evaluator.OpIn, true},
		"≠": {evaluator.OpIn, true}, "≤": {evaluator.OpLessEqual, false}, "≥": {evaluator.OpGreaterEqual, false},
		"startsWith": {evaluator.OpStartsWith, false}, "endsWith": {evaluator.OpEndsWith, false},
	}
	thresholdOperators = []string{evaluator.OpLess, evaluator.OpLessEqual, evaluator.OpGreater, evaluator.OpGreaterEqual}

	stringOperators = stringop.With(stringop.Literal | stringop.Pattern)
	numberOperators = []string{
		evaluator.OpLess, evaluator.OpLessEqual, evaluator.OpGreater, evaluator.OpGreaterEqual, evaluator.OpModulo,
		evaluator.OpBefore, evaluator.OpAfter,
	}
	// fileOnlyOperators need fields that a condition cannot express.
	fileOnlyOperators = []string{evaluator.OpShare, evaluator.OpAny, evaluator.OpAll, evaluator.OpSome}
)

// conditionOperators returns the operators that a condition can have.
func conditionOperators() []string {
	return slices.DeleteFunc(evaluator.Operators(), func(name string) bool { return slices.Contains(fileOnlyOperators, name) })
}

// conditionValue is a value as it was typed. Double quotes state that it is meant literally.
type conditionValue struct {
	text     string
	isQuoted bool
}

// parseCondition parses "ATTRIBUTE [not] OPERATOR [VALUE,...]" or "[not] segment KEY,..." into a valid clause. It rejects a condition that
// is almost certainly a mistake. If the condition has a second plausible meaning, note states the one that applies.
func parseCondition(text string) (clause evaluator.Clause, note string, err error) {
	clause, rest := cutOperator(withOperatorName(text))
	values, err := parseValues(clause, rest)
	if err != nil {
		return clause, "", err
	}
	if clause.Attribute == evaluator.OpSegment {
		if clause.Negate {
			rest = "not segment " + rest
		} else {
			rest = "segment " + rest
		}
		return clause, "", fmt.Errorf("for the members of a segment, write --if %s; an attribute with that name is /segment",
			output.ShellWord(rest))
	}
	setClauseValues(&clause, values)
	if err := checkClause(clause); err != nil {
		return clause, "", err
	}
	if err := lintUnquoted(clause, values); err != nil {
		return clause, "", err
	}
	return clause, describeAmbiguity(clause, values, rest, isComparison(text)), nil
}

// parseValues parses the text after the operator of a clause.
func parseValues(clause evaluator.Clause, text string) ([]conditionValue, error) {
	switch operator := clause.Operator; {
	case operator == "":
		return nil, errors.New("expected an attribute, an operator and values, separated by spaces")
	case slices.Contains(fileOnlyOperators, operator):
		return nil, fmt.Errorf("operator %s needs further fields; use hoist flag edit", operator)
	case strings.EqualFold(operator, "is") && strings.HasPrefix(strings.ToLower(text), "not "):
		return nil, errors.New(`unknown operator "is not"; use != or not in`)
	case !slices.Contains(evaluator.Operators(), operator):
		return nil, checkClause(clause)
	case text == "" && operator == evaluator.OpExists:
		return nil, nil
	case text == "":
		return nil, fmt.Errorf("expected a value after %s", operator)
	case operator == evaluator.OpMatches: // a pattern can contain commas and quotes
		if values, err := splitValues(text); err == nil && len(values) == 1 {
			return values, nil
		}
		return []conditionValue{{text: text}}, nil
	}
	if clause.Operator == evaluator.OpIn && thousandsPattern.MatchString(text) && strings.Contains(text, ",0") {
		return nil, fmt.Errorf("a comma separates values; write %s, or put a space after each comma", strings.ReplaceAll(text, ",", ""))
	}
	if err := checkThreshold(clause, text); err != nil {
		return nil, err
	}
	return splitValues(text)
}

// lintUnquoted returns the first lint finding of a clause as an error. It skips the strings that were typed in double quotes.
func lintUnquoted(clause evaluator.Clause, values []conditionValue) error {
	if slices.Contains(stringOperators, clause.Operator) {
		clause.Values = slices.DeleteFunc(slices.Clone(clause.Values), func(v evaluator.Value) bool {
			return slices.Contains(values, conditionValue{text: v.AsString(), isQuoted: true})
		})
	}
	for _, finding := range lint.Clause(clause) {
		switch {
		case finding.Code == "lint.never" && len(clause.Values) == 0: // all values were quoted
		case finding.Code == "lint.value" && slices.Contains(stringOperators, clause.Operator):
			return fmt.Errorf("%s; if the value is meant literally, put it in double quotes", finding.Message)
		default:
			return errors.New(finding.Message)
		}
	}
	return nil
}

// describeAmbiguity returns how a condition is read if its author may have meant something else, and otherwise "".
func describeAmbiguity(clause evaluator.Clause, values []conditionValue, typed string, hasSymbol bool) string {
	negation := ""
	if clause.Negate {
		negation = "not "
	}
	switch operator := clause.Operator; {
	case operator == evaluator.OpIn && thousandsPattern.MatchString(typed) && len(values[0].text) < 3:
		return fmt.Sprintf("%s is read as %d values; for one number, write %s", typed, len(values), strings.ReplaceAll(typed, ",", ""))
	case operator == evaluator.OpIn && hasSymbol && len(values) > 1 && !values[0].isQuoted:
		return fmt.Sprintf("%.80q is read as %d values; to confirm that, use the operator in, or put one value in double quotes",
			typed, len(values))
	case operator == evaluator.OpMatches && globPattern.MatchString(typed):
		return "* repeats the character before it; for any text write .*, or put the pattern in double quotes to confirm it"
	case operator == evaluator.OpIn && datePattern.MatchString(typed):
		return typed + " is compared as a string; for the times of that day, use after and before"
	case operator == evaluator.OpIn && !values[0].isQuoted && isAddress(clause.Attribute, values[0].text):
		return fmt.Sprintf("%s is compared as a string; to match every notation of an address, use the operator cidr", values[0].text)
	case operator == evaluator.OpMatches && slashedPatternPattern.MatchString(typed):
		return "the slashes are part of the pattern; remove them, or put the pattern in double quotes to confirm them"
	case slices.Contains(thresholdOperators, operator) && (manifest.NamesVersion(clause.Attribute) || minorVersionPattern.MatchString(typed) ||
		platformPattern.MatchString(clause.Attribute) && strings.Contains(typed, ".")):
		return fmt.Sprintf(
			`%s is compared as a number, so a version such as "3.10.0" never matches; for versions, replace the rule, with --if %s`,
			typed,
			output.ShellWord(clause.Attribute+" "+negation+"semver-"+operator+" "+typed),
		)
	}
	pattern, kind := compoundValuePattern, "literal value"
	if clause.Operator == evaluator.OpMatches {
		pattern, kind = compoundPatternPattern, "pattern"
	}
	for _, v := range values {
		isDoubtful := pattern.MatchString(v.text) || symbolicValuePattern.MatchString(v.text)
		if !v.isQuoted && slices.Contains(stringOperators, clause.Operator) && isDoubtful {
			return fmt.Sprintf("%.80q is read as one %s; to confirm that, put it in double quotes", v.text, kind)
		}
	}
	if _, field, _ := strings.Cut(clause.Attribute, "."); field != "" && clause.Operator != evaluator.OpPrerequisite &&
		!strings.HasPrefix(clause.Attribute, "/") {
		return fmt.Sprintf("%s is the name of one attribute here; for a top-level attribute write %s, and for a nested attribute /%s",
			clause.Attribute, field, strings.ReplaceAll(clause.Attribute, ".", "/"))
	}
	return ""
}

// cutOperator returns a clause without values, and the text after its operator.
func cutOperator(text string) (clause evaluator.Clause, rest string) {
	if m := symbolPattern.FindStringSubmatch(text); m != nil {
		text = m[1] + " " + m[2] + " " + m[3]
	}
	isNot := func(word string) bool { return strings.EqualFold(word, "not") }
	isOperator := func(word string) bool {
		return slices.Contains(evaluator.Operators(), word) || operatorSpellings[word].operator != ""
	}
	word, rest := cutWord(text)
	clause.Negate = isNot(word)
	if clause.Negate {
		word, rest = cutWord(rest)
	}
	if next, _ := cutWord(rest); word != evaluator.OpSegment || next == "not" || isOperator(next) {
		clause.Attribute = word
		if word, rest = cutWord(rest); isNot(word) && !clause.Negate {
			clause.Negate = true
			word, rest = cutWord(rest)
		}
	}
	clause.Operator = word
	if isOperator(strings.ToLower(word)) {
		clause.Operator = strings.ToLower(word)
	}
	if spelling, ok := operatorSpellings[word]; ok {
		clause.Operator, clause.Negate = spelling.operator, clause.Negate != spelling.negate
		adaptComparison(&clause, rest)
	}
	return clause, rest
}

// adaptComparison makes a symbol such as >= compare versions or dates if its value can only be one. It leaves 1.000.000 and 31.12.2026 to
// checkThreshold, and so it does with > and <= before a date, which may mean the start or the end of that day.
func adaptComparison(clause *evaluator.Clause, value string) {
	switch operator := clause.Operator; {
	case !slices.Contains(thresholdOperators, operator):
	case isTaggedVersion(value), isVersion(value) && manifest.NamesVersion(clause.Attribute):
		clause.Operator = "semver-" + operator
	case datePattern.MatchString(value) && operator == evaluator.OpLess:
		clause.Operator = evaluator.OpBefore
	case datePattern.MatchString(value) && operator == evaluator.OpGreaterEqual:
		clause.Operator, clause.Negate = evaluator.OpBefore, !clause.Negate
	}
}

// checkThreshold rejects a comparison of numbers whose value was meant as something else.
func checkThreshold(clause evaluator.Clause, value string) error {
	if !slices.Contains(thresholdOperators, clause.Operator) {
		return nil
	}
	switch {
	case isVersion(value), manifest.IsRoundedVersion(clause.Attribute, value):
		return fmt.Errorf("%s compares numbers; for the version %s, use semver-%[1]s", clause.Operator, value)
	case datePattern.MatchString(value):
		return fmt.Errorf("%s compares numbers; for the date %s, use before or after", clause.Operator, value)
	case thousandsPattern.MatchString(value):
		return fmt.Errorf("a comma separates values; write %s", strings.ReplaceAll(value, ",", ""))
	case dottedThousandsPattern.MatchString(value):
		return fmt.Errorf("%s is ambiguous; write %s, or %s", value, strings.ReplaceAll(value, ".", ""),
			strings.TrimSuffix(strings.TrimRight(value, "0"), "."))
	}
	return nil
}

// parseVersion returns a version in its normal form, such as 3.2.0 for v3.2, and its numbers as they were typed.
func parseVersion(text string) (normal, numbers string, ok bool) {
	version, err := semver.NewVersion(strings.TrimPrefix(text, "V"))
	if err != nil {
		return "", "", false
	}
	numbers, _, _ = strings.Cut(strings.ReplaceAll(strings.TrimLeft(text, "vV"), "+", "-"), "-")
	return version.String(), numbers, true
}

// isVersion reports whether text is a version that is not also a number or a date: it has a leading v, or all three numbers.
func isVersion(text string) bool {
	_, numbers, _ := parseVersion(text)
	return isTaggedVersion(text) || strings.Count(numbers, ".") == 2
}

// isTaggedVersion reports whether text is a version with a leading v.
func isTaggedVersion(text string) bool {
	_, _, ok := parseVersion(text)
	return ok && strings.ContainsAny(text[:1], "vV")
}

// isAddress reports whether text is an IP address. A version can have four numbers too.
func isAddress(attribute, text string) bool {
	return net.ParseIP(text) != nil && !manifest.NamesVersion(attribute)
}

// cutWord returns the first word of text and the trimmed remainder.
func cutWord(text string) (word, rest string) {
	words := strings.Fields(text)
	if len(words) == 0 {
		return "", ""
	}
	return words[0], strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(text), words[0]))
}

// splitValues splits a list at its commas. Double quotes enclose a literal value, as in CSV.
func splitValues(list string) (values []conditionValue, err error) {
	for {
		match := listItemPattern.FindStringSubmatch(list)
		if match == nil {
			return nil, errors.New("double quotes must enclose a whole value")
		}
		switch plain := match[2]; {
		case strings.Contains(match[0], `"`):
			values = append(values, conditionValue{text: strings.ReplaceAll(match[1], `""`, `"`), isQuoted: true})
		case plain == "":
			return nil, errors.New("a value is empty; remove the extra comma")
		case connectivePattern.MatchString(plain), len(values) > 0 && isComparison(plain) && !isComparison(values[0].text):
			return nil, fmt.Errorf("separate the values of one attribute with commas, and use one --if for each condition that must hold; "+
				"if %q is one value, put it in double quotes", plain)
		case strings.ContainsAny(plain[:1], "[({'"):
			return nil, errors.New("separate values with commas, without brackets or single quotes; double quotes enclose a literal value")
		default:
			values = append(values, conditionValue{text: plain})
		}
		if list = list[len(match[0]):]; match[3] == "" {
			return values, nil
		}
	}
}

// isComparison reports whether text has the form of a condition with a symbol, such as country=DE.
func isComparison(text string) bool {
	m := symbolPattern.FindStringSubmatch(text)
	return m != nil && m[3] != "" && operatorSpellings[m[2]].operator != ""
}

// setClauseValues converts strings to the type that the operator compares. For "in" they stay strings, and coerce lets "5" match 5 too.
// The web UI does the same while it knows no types. A clause on dates also accepts attributes that are plain dates, and one with a version
// such as v3.2.0 accepts attributes in that format.
func setClauseValues(clause *evaluator.Clause, values []conditionValue) {
	for _, v := range values {
		text := v.text
		switch operator := clause.Operator; {
		case operator == evaluator.OpIn:
			if lower := strings.ToLower(text); !v.isQuoted && lower != text && (lower == "true" || lower == "false") {
				clause.Values, text = append(clause.Values, evaluator.String(text)), lower // True may be a boolean or a string
			}
			if m := wholeNumberPattern.FindStringSubmatch(text); m != nil && !v.isQuoted {
				clause.Values, text = append(clause.Values, evaluator.String(text)), m[1]
			}
			if isTaggedVersion(text) && strings.Count(text, ".") > 1 && !v.isQuoted {
				clause.Values, text = append(clause.Values, evaluator.String(text)), text[1:]
			}
			clause.Coerce = clause.Coerce || ambiguousPattern.MatchString(text)
		case operator == evaluator.OpBefore || operator == evaluator.OpAfter:
			clause.Coerce = true
			if datePattern.MatchString(text) {
				text += "T00:00:00Z"
			}
		case strings.HasPrefix(operator, "semver-"):
			if isTaggedVersion(text) {
				text, clause.As = text[1:], evaluator.AsTaggedVersion
			}
			// Leading zeros stay for checkClause to reject, because the rule would not match attributes that have them.
			if normal, numbers, ok := parseVersion(text); ok && strings.HasPrefix(normal, numbers) {
				text = normal
			}
		case clause.Attribute == merge.TargetAttribute && slices.Contains(numberOperators, operator): // a targeting key is a string
			clause.As = evaluator.AsNumber
		}
		value := evaluator.String(text)
		number, err := strconv.ParseFloat(text, 64)
		if err == nil && math.Abs(number) < 1<<53 && slices.Contains(numberOperators, clause.Operator) {
			value = evaluator.Number(number)
		}
		clause.Values = append(clause.Values, value)
	}
}

// checkClause returns the first error that the server would report for the clause.
func checkClause(clause evaluator.Clause) error {
	flag := evaluator.Flag{Rules: []evaluator.Rule{{If: []evaluator.Clause{clause}}}}
	for _, problem := range flag.Check() {
		if strings.HasPrefix(problem.Field, "/rules/0/if/") {
			return errors.New(strings.NewReplacer(" with negate: true", ` with "not" before it`,
				strings.Join(evaluator.Operators(), ", "), strings.Join(conditionOperators(), ", ")).Replace(problem.Message))
		}
	}
	return nil
}
