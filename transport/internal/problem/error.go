package problem

import (
	"cmp"
	"errors"
	"regexp"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
	"github.com/hoistflags/hoist/internal/system/bootstrap"
)

var (
	// storedTarget matches the formats of model.Target.String for an object in an environment, and for an environment.
	storedTarget = regexp.MustCompile(`^([a-z]+) (?:"([^"]*)" in )?([^\s/]+)/([\w.-]+)$`)
	// causePattern matches the error kind at the start of a stored cause.
	causePattern = regexp.MustCompile(`(?s)^([A-Z_]+): (.*)$`)
)

// WithAdvice appends a clause that names a CLI command to the detail of e, and returns e. Other clients omit that clause.
func WithAdvice(e *model.Error, advice string) *model.Error {
	e.Detail += "; " + advice
	e.Advice = append(e.Advice, advice)
	return e
}

// FromError returns an error as data. An error that wraps a Problem takes its code and time.
func FromError(e *model.Error) Problem {
	code := e.Code
	if code == "" && e.Replayed { // only its text was stored
		code = phrase.ErrorCode(string(e.Kind), e.Op+" "+e.Detail)
	}
	p := Problem{Code: Code(cmp.Or(code, string(e.Kind)))}
	p.Message, p.Remedy = separateAdvice(e)
	if specific, ok := errors.AsType[Problem](e.Err); ok {
		p.Code, p.At = specific.Code, specific.At
	}
	if target := objectOf(e); target.Environment != "" || target.Object == bootstrap.ObjectKind {
		p = p.About(target.Object, target.Key)
	}
	return p
}

// FromCause returns the stored cause of a failed change request as data.
func FromCause(cause string) Problem {
	m := causePattern.FindStringSubmatch(cause)
	if m == nil {
		return Problem{Message: cause}
	}
	e := &model.Error{Kind: model.Kind(m[1]), Detail: phrase.AfterFailure(m[2]), Replayed: true}
	if e.Kind == model.KindStale {
		e.Advice = []string{phrase.PromoteAgain}
	}
	return FromError(e)
}

// objectOf returns the object of an error, or the zero value. The object of a command without an item is its environment.
func objectOf(e *model.Error) model.Target {
	object := e.Object
	if e.Replayed { // only the text of its target was stored
		if m := storedTarget.FindStringSubmatch(e.Target); m != nil {
			object = model.Target{Object: model.ObjectKind(m[1]), Key: m[2], Tenant: m[3], Environment: m[4]}
		}
	}
	if object.Environment != "" && (object.Object == "" || object.Object == model.ObjectEnvironment) {
		object.Object, object.Key = model.ObjectEnvironment, object.Environment
	}
	return object
}

// separateAdvice returns the detail of an error without the parts that e.Advice lists, and those parts.
func separateAdvice(e *model.Error) (message, advice string) {
	message = e.Detail
	var removed []string
	for _, part := range e.Advice {
		for _, punctuated := range []string{"; " + part, " (" + part + ")"} {
			if i := strings.LastIndex(message, punctuated); i >= 0 {
				message = message[:i] + message[i+len(punctuated):]
				removed = append(removed, part)
				break
			}
		}
	}
	return message, strings.Join(removed, "; ")
}
