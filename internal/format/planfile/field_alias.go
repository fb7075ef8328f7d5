package planfile

import (
	"fmt"

	"github.com/hoistflags/hoist/evaluator"
)

// Preferred field names of a plan. Plans are stored with the names of the first release, which are also accepted.
const (
	controls = "controls" // stored as seat
	rollouts = "rollouts" // in rollbackWindow; stored as landings
)

// toStoredNames renames the fields of a plan to their stored names.
func toStoredNames(plan map[string]any) evaluator.Problems {
	problems := renameField(plan, "", controls, "seat")
	if window, ok := plan["rollbackWindow"].(map[string]any); ok {
		problems = append(problems, renameField(window, "/rollbackWindow", rollouts, "landings")...)
	}
	return problems
}

// renameField renames one field. It rejects a plan that has the field under both names, because that is ambiguous.
func renameField(fields map[string]any, at, written, stored string) evaluator.Problems {
	value, ok := fields[written]
	if !ok {
		return nil
	}
	if _, both := fields[stored]; both {
		return evaluator.Problems{
			{
				Field:   at + "/" + written,
				Code:    "plan.twice",
				Message: fmt.Sprintf("this field is an alias of %s; specify only one of them", stored),
			},
		}
	}
	delete(fields, written)
	fields[stored] = value
	return nil
}

// PreferredNames rewrites the field paths of problems to the preferred names.
func PreferredNames(problems evaluator.Problems) evaluator.Problems {
	for i, p := range problems {
		switch p.Field {
		case "/seat":
			problems[i].Field = "/" + controls
		case "/rollbackWindow/landings":
			problems[i].Field = "/rollbackWindow/" + rollouts
		}
	}
	return problems
}
