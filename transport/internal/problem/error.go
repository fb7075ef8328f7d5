// The state machine stores its errors as text, in the formats of model.Target and fsm.Change.Cause. This package is the only reader of
// them.

package problem

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
)

var (
	// targetPattern matches the formats of model.Target.String for an object in an environment, and for an environment.
	targetPattern = regexp.MustCompile(`^([a-z]+) (?:"([^"]*)" in \S+|[^\s/]+/(\S+))$`)
	// causePattern matches the error kind at the start of a stored cause.
	causePattern = regexp.MustCompile(`(?s)^([A-Z_]+): (.*)$`)
	// commandPattern matches advice for the CLI that other clients replace by their own controls. Cluster operations have no such controls.
	commandPattern = regexp.MustCompile(`\bhoist (change|env|experiment|flag|guard|member|metric|notification|promotion|rollout|route|` +
		`template|token list|validate)\b|--change TITLE`)
	asidePattern = regexp.MustCompile(` \([^()]*\)`)
)

// FromError returns an error as data. An error that wraps a Problem takes its code and time.
func FromError(e *model.Error) Problem {
	p := Problem{Code: Code(cmp.Or(phrase.ErrorCode(string(e.Kind), e.Op+" "+e.Detail), string(e.Kind))), Message: e.Detail}
	if specific, ok := errors.AsType[Problem](e.Err); ok {
		p.Code, p.At = specific.Code, specific.At
	}
	if m := targetPattern.FindStringSubmatch(e.Target); m != nil {
		p = p.About(model.ObjectKind(m[1]), cmp.Or(m[2], m[3]))
	}
	for _, remedy := range []string{e.Hint, phrase.ValidateAgain} {
		if message, ok := strings.CutSuffix(p.Message, "; "+remedy); ok && remedy != "" {
			p.Message, p.Remedy = message, remedy
			return p
		}
	}
	p.Message, p.Remedy = SplitAdvice(p.Message)
	return p
}

// FromCause returns the stored cause of a failed change request as data.
func FromCause(cause string) Problem {
	if m := causePattern.FindStringSubmatch(cause); m != nil {
		return FromError(&model.Error{Kind: model.Kind(m[1]), Detail: m[2]})
	}
	return Problem{Message: cause}
}

// SplitAdvice separates a text from the parentheses, and the clauses after the first, that name a command.
func SplitAdvice(text string) (message, advice string) {
	var parts []string
	isAdvice := func(part string) bool {
		if !commandPattern.MatchString(part) {
			return false
		}
		parts = append(parts, part)
		return true
	}
	text = asidePattern.ReplaceAllStringFunc(text, func(aside string) string {
		if isAdvice(strings.Trim(aside, " ()")) {
			return ""
		}
		return aside
	})
	clauses := strings.Split(text, "; ")
	return strings.Join(append(clauses[:1], slices.DeleteFunc(clauses[1:], isAdvice)...), "; "), strings.Join(parts, "; ")
}
