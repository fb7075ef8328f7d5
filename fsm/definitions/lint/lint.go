// Package lint finds probable mistakes in valid flags and segments. It extends the evaluator's findings with heuristics for what operators
// type into a clause. Files and the API report the findings as warnings, and "hoist flag rule add" rejects a condition that has one.
package lint

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/hoistflags/hoist/evaluator"
)

// Flag returns the findings of a flag that has passed Check.
func Flag(f *evaluator.Flag) evaluator.Problems {
	found := f.Lint()
	for i := range f.Rules {
		found = appendRuleFindings(found, i, f.Rules[i].If)
	}
	if len(f.Variants) > 1 && !slices.ContainsFunc(f.Variants, func(v evaluator.Variant) bool { return v.Value != nil }) {
		found = append(found, evaluator.Problem{Field: "/variants", Code: "lint.valueless", Message: fmt.Sprintf(
			"no variant has a value, so applications use the default in their code; give each a value, as in --variant %s=%s",
			f.Variants[0].Key, exampleValue(f))})
	}
	return found
}

// exampleValue returns the key of the first variant if that is a valid value of the flag, and otherwise a placeholder.
func exampleValue(f *evaluator.Flag) string {
	key := f.Variants[0].Key
	if _, err := strconv.ParseFloat(key, 64); f.Type == evaluator.TypeString || f.Type == evaluator.TypeNumber && err == nil {
		return key
	}
	return "VALUE"
}

// Segment returns the findings of a segment that has passed Check.
func Segment(s *evaluator.Segment) evaluator.Problems {
	found := s.Lint()
	for i := range s.Rules {
		found = appendRuleFindings(found, i, s.Rules[i].If)
	}
	return found
}

// Clause returns the findings that a valid clause has in any flag or segment.
func Clause(c evaluator.Clause) evaluator.Problems {
	return Flag(&evaluator.Flag{Rules: []evaluator.Rule{{If: []evaluator.Clause{c}}}})
}

// appendRuleFindings appends the findings of the clauses of a rule. A field that already has a finding gets no second one.
func appendRuleFindings(found evaluator.Problems, rule int, clauses []evaluator.Clause) evaluator.Problems {
	for _, p := range checkClauses(clauses) {
		p.Field = fmt.Sprintf("/rules/%d/if%s", rule, p.Field)
		if len(found) < evaluator.MaxProblems &&
			!slices.ContainsFunc(found, func(old evaluator.Problem) bool { return old.Field == p.Field }) {
			found = append(found, p)
		}
	}
	return found
}

// checkClauses returns the findings of clauses and their nested clauses, with fields that are relative to the list.
func checkClauses(clauses []evaluator.Clause) (found evaluator.Problems) {
	for i := range clauses {
		if p := checkClause(&clauses[i]); p.Message != "" {
			p.Field = fmt.Sprintf("/%d%s", i, p.Field)
			found = append(found, p)
		}
		for _, p := range checkClauses(clauses[i].Clauses) {
			p.Field = fmt.Sprintf("/%d/clauses%s", i, p.Field)
			found = append(found, p)
		}
	}
	return found
}
