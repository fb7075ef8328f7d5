package operations

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/rest"
)

// KeyNotFound returns the error for a key that does not exist in env.
func KeyNotFound(op string, kind model.ObjectKind, key string, env *fsm.Environment) *model.Error {
	return problem.Lookup(kind, key, &model.Error{Kind: model.KindNotFound, Op: op, Detail: "not found in environment " + env.Key()})
}

// FieldProblem returns the error for one invalid field.
func FieldProblem(field, code, text string) evaluator.Problems {
	return evaluator.Problems{{Field: field, Code: code, Message: text}}
}

// PrefixProblems returns a copy of the problems with path prepended to each field path.
func PrefixProblems(path string, list evaluator.Problems) evaluator.Problems {
	out := make(evaluator.Problems, len(list))
	for i, p := range list {
		p.Field = path + p.Field
		out[i] = p
	}
	return out
}

// AsProblems returns the field problems of an error, or else one problem with its text.
func AsProblems(err error) evaluator.Problems {
	if known := apierror.From(err); known != nil && len(known.Problems) > 0 {
		return known.Problems
	}
	return evaluator.Problems{{Code: "decode.json", Message: err.Error()}}
}

// AsInvalid reports all problems of a plan as INVALID (422), including decoding problems, which would otherwise be MALFORMED (400).
func AsInvalid(err error) error {
	var problems model.Problems
	if !errors.As(err, &problems) {
		return err
	}
	known := *apierror.FromProblems(problems)
	known.Kind = model.KindInvalid
	return &known
}

// errorText describes a rejection in one line.
func errorText(err error) string {
	if known := apierror.From(err); known != nil {
		return changereview.BlockerText(known)
	}
	return err.Error()
}

// CheckOneOf rejects an unknown filter value. A typo would otherwise look like an empty list.
func CheckOneOf(field, word string, known ...string) error {
	if word == "" || slices.ContainsFunc(known, func(k string) bool { return strings.EqualFold(k, word) }) {
		return nil
	}
	return rest.Malformed(field, fmt.Sprintf("invalid value %q: expected one of %s", word, strings.Join(known, ", ")))
}
