package warnings

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// flagClauseWarnings names the rules of a flag that a write has made to expect the off variant of another flag. Such a rule is usually
// the fallback for that flag, but stops matching exactly when that flag is killed.
func flagClauseWarnings(edit flagEdit) (warnings problem.List) {
	key, clauses := edit.key, clausesExpectingOff(edit.after, edit.written)
	if len(clauses) == 0 {
		return nil
	}
	known := clausesExpectingOff(edit.before, edit.old)
	for _, c := range clauses {
		if slices.Contains(known, c) {
			continue
		}
		known = append(known, c)
		warning := problem.New(
			problem.StopsMatching,
			"a clause in rule %s of flag %s stops matching while flag %s is killed or disabled, although it accepts that flag's off variant",
			c.rule,
			key,
			c.otherFlag,
		)
		warnings = append(warnings, warning.About(model.ObjectFlag, key).
			WithCommand("to match in that case too, set ifMissing to true on the clause", "hoist flag edit "+key))
	}
	return warnings
}

// flagClause identifies a clause on the result of another flag.
type flagClause struct{ rule, otherFlag string }

// clausesExpectingOff returns the clauses of a flag, at any depth, that accept the off variant of another flag and lack ifMissing.
func clausesExpectingOff(env *fsm.Environment, f *evaluator.Flag) (found []flagClause) {
	if f == nil {
		return nil
	}
	var visit func(rule string, clauses []evaluator.Clause)
	visit = func(rule string, clauses []evaluator.Clause) {
		for _, c := range clauses {
			if visit(rule, c.Clauses); c.Operator != evaluator.OpPrerequisite || c.IfMissing {
				continue
			}
			if other, ok := env.Flag(c.Attribute); ok &&
				slices.ContainsFunc(c.Values, evaluator.String(other.Flag().Off).Equal) != c.Negate {
				found = append(found, flagClause{rule, c.Attribute})
			}
		}
	}
	for _, rule := range f.WithoutDisabledRules().Rules {
		visit(rule.ID, rule.If)
	}
	return found
}
