// This file parses the conditions of "hoist flag rule add".

package flagcmd

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

const conditionExample = "--if 'plan in pro,team' --if 'app_version semver-gte 3.2.0' --if 'segment beta-testers'"

var (
	// listItemPattern matches the first value of a list: in double quotes, or up to a comma.
	listItemPattern = regexp.MustCompile(`^\s*(?:"((?:[^"]|"")*)"|([^",]*?))\s*(,|$)`)
	// connectivePattern matches an attempt to join conditions, which would otherwise become part of a value.
	connectivePattern = regexp.MustCompile(`(?i)\s(and|or)\s|&&|\|\|`)
	// ambiguousPattern matches values that applications may send either as a string, or as a number or a boolean.
	ambiguousPattern = regexp.MustCompile(`^(-?\d+(\.\d+)?|true|false)$`)

	numberOperators = []string{
		evaluator.OpLess, evaluator.OpLessEqual, evaluator.OpGreater, evaluator.OpGreaterEqual, evaluator.OpModulo,
		evaluator.OpBefore, evaluator.OpAfter,
	}
	// fileOnlyOperators need fields that a condition cannot express.
	fileOnlyOperators = []string{evaluator.OpShare, evaluator.OpAny, evaluator.OpAll, evaluator.OpSome}
)

// parseCondition parses "ATTRIBUTE [not] OPERATOR [VALUE,...]" or "[not] segment KEY,..." into a valid clause.
func parseCondition(text string) (evaluator.Clause, error) {
	var clause evaluator.Clause
	word, rest := cutWord(text)
	if clause.Negate = word == "not"; clause.Negate {
		word, rest = cutWord(rest)
	}
	if next, _ := cutWord(rest); word != evaluator.OpSegment || next == "not" || slices.Contains(evaluator.Operators(), next) {
		clause.Attribute = word
		if word, rest = cutWord(rest); word == "not" && !clause.Negate {
			clause.Negate = true
			word, rest = cutWord(rest)
		}
	}
	clause.Operator = word
	switch {
	case word == "":
		return clause, errors.New("expected an attribute, an operator and values, separated by spaces")
	case slices.Contains(fileOnlyOperators, word):
		return clause, fmt.Errorf("operator %s needs further fields; use hoist flag edit", word)
	case !slices.Contains(evaluator.Operators(), word):
		return clause, checkClause(clause)
	case rest == "" && word != evaluator.OpExists:
		return clause, fmt.Errorf("expected a value after %s", word)
	case word == evaluator.OpMatches: // a pattern can contain commas and quotes
		clause.Values = []evaluator.Value{evaluator.String(rest)}
	case rest != "":
		values, err := splitValues(rest)
		if err != nil {
			return clause, err
		}
		setClauseValues(&clause, values)
	}
	return clause, checkClause(clause)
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
func splitValues(list string) (values []string, err error) {
	for {
		match := listItemPattern.FindStringSubmatch(list)
		if match == nil {
			return nil, errors.New("double quotes must enclose a whole value")
		}
		switch plain := match[2]; {
		case strings.Contains(match[0], `"`):
			values = append(values, strings.ReplaceAll(match[1], `""`, `"`))
		case plain == "":
			return nil, errors.New("a value is empty; remove the extra comma")
		case connectivePattern.MatchString(plain):
			return nil, fmt.Errorf("use one --if for each condition; if %q is one value, put it in double quotes", plain)
		case strings.ContainsAny(plain[:1], "[('"):
			return nil, errors.New("separate values with commas, without brackets or single quotes; double quotes enclose a literal value")
		default:
			values = append(values, plain)
		}
		if list = list[len(match[0]):]; match[3] == "" {
			return values, nil
		}
	}
}

// setClauseValues converts strings to the type that the operator compares. For "in" they stay strings, and coerce lets "5" match 5 too.
// The web UI does the same while it knows no types.
func setClauseValues(clause *evaluator.Clause, texts []string) {
	clause.Values = nil
	for _, text := range texts {
		value := evaluator.String(text)
		number, err := strconv.ParseFloat(text, 64)
		if err == nil && math.Abs(number) < 1<<53 && slices.Contains(numberOperators, clause.Operator) {
			value = evaluator.Number(number)
		}
		clause.Values = append(clause.Values, value)
	}
	clause.Coerce = clause.Operator == evaluator.OpIn && slices.ContainsFunc(texts, ambiguousPattern.MatchString)
}

// checkClause returns the first error that the server would report for the clause.
func checkClause(clause evaluator.Clause) error {
	flag := evaluator.Flag{Rules: []evaluator.Rule{{If: []evaluator.Clause{clause}}}}
	for _, problem := range flag.Check() {
		if strings.HasPrefix(problem.Field, "/rules/0/if/") {
			return errors.New(strings.Replace(problem.Message, " with negate: true", ` with "not" before it`, 1))
		}
	}
	return nil
}
