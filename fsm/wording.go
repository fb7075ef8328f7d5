package fsm

import (
	"errors"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/message"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// Reword returns stored text, such as the reason of a rollout event or the cause of a failed change, in today's wording. Any other text is
// returned unchanged. Errors and problems already have today's wording.
func Reword(text string) string { return message.Reword(text) }

// messageText is a message as users read it and as state versions 1 to 3 store it.
type messageText = message.Text

// textf formats the text of an error or a problem, or a part of it.
func textf(format string, args ...any) messageText { return message.Format(format, args...) }

// recordf formats text that is stored and hashed under every state version.
func recordf(format string, args ...any) string { return message.Record(format, args...) }

// withDetail sets the Detail of e, adds its advice, and returns e.
func withDetail[S message.Source](e *model.Error, detail S) *model.Error {
	text := message.Of(detail)
	e.Detail = message.Attach(e, text)
	e.Advice = append(e.Advice, text.Advice()...)
	e.Boilerplate = text.Boilerplate()
	return e
}

// forCommand sets the operation and the object of e to those of a command, and returns e.
func forCommand(c Command, e *model.Error) *model.Error {
	e.Op = c.Verb()
	return c.target().Annotate(e)
}

// The values of model.Error.Code. They are part of the API, and clients know them from internal/format/phrase.
const (
	detailUnknownEnvironment    = "unknown-environment"
	detailUnknownFlag           = "unknown-flag"
	detailUnknownTemplate       = "unknown-template"
	detailWorkloadLimit         = "workload-limit"
	detailAuthorLacksPermission = "author-lacks-permission"
	detailNeedsApproval         = "needs-approval"
)

// withCode sets the Code of e and returns e.
func withCode(code string, e *model.Error) *model.Error {
	e.Code = code
	return e
}

// withUnkillCommand returns e with the command that ends the kill of a flag.
func withUnkillCommand(env *Environment, flag string, e *model.Error) *model.Error {
	e.Command, e.Purpose = "hoist flag unkill "+flag+changeOption(env), "to end the kill"
	return e
}

// withResumeCommand returns e with the command that ends the hold of a plan.
func withResumeCommand(env *Environment, id string, e *model.Error) *model.Error {
	e.Command, e.Purpose = "hoist flag schedule resume "+id+changeOption(env), "once the feature may reach more users"
	return e
}

// changeOption returns what an advised command needs to edit an environment.
func changeOption(env *Environment) string { return ifElse(env.protected(), " --change TITLE", "") }

// withRolloutCommand returns e with the command that ends a rollout or its preview.
func withRolloutCommand(action model.RolloutAction, id string, e *model.Error) *model.Error {
	e.Command, e.Purpose = "hoist rollout "+string(action)+" "+id, "to return its users to the flag's definition"
	return e
}

// withStatusCommand returns e with the command that shows how a rollout continues. A promote could pass the percentage that the caller
// wants, or override a failed metric.
func withStatusCommand(id string, e *model.Error) *model.Error {
	e.Command, e.Purpose = "hoist rollout status "+id, "to see its next step, which keeps its users"
	return e
}

// withGuardCommand returns e with the command that waits for the end of a guard.
func withGuardCommand(id string, e *model.Error) *model.Error {
	e.Command, e.Purpose = "hoist guard get "+id+" --wait", "to wait for its result"
	return e
}

// problem returns one problem with the field at a JSON pointer.
func problem[S message.Source](field, code string, text S) evaluator.Problems {
	p := evaluator.Problem{Field: field, Code: code}
	p.Message = message.Attach(&p, message.Of(text))
	return evaluator.Problems{p}
}

func problemText(p evaluator.Problem) messageText { return message.Recall(&p, p.Message) }

// storedError returns a copy of e in the wording that state versions 1 to 3 hash.
func storedError(e *model.Error) *model.Error {
	stored := *e
	stored.Detail, stored.Problems = message.Recall(e, e.Detail).Stored, nil
	for _, p := range e.Problems {
		stored.Problems = append(stored.Problems, evaluator.Problem{Field: p.Field, Code: p.Code, Message: problemText(p).Stored})
	}
	return &stored
}

// errorText returns err.Error() in both wordings. Code that Apply reaches must use it to quote an error.
func errorText(err error) messageText {
	text := messageText{Current: err.Error(), Stored: err.Error()}
	if e, ok := errors.AsType[*model.Error](err); ok {
		text.Stored = strings.Replace(text.Current, e.Error(), storedError(e).Error(), 1)
	} else if p, ok := errors.AsType[evaluator.Problems](err); ok {
		text.Stored = strings.Replace(text.Current, p.Error(), storedError(&model.Error{Problems: p}).Problems.Error(), 1)
	}
	return text
}

// errorTextWithoutKind is errorText, except that today's wording omits the error code, as the message of an API error does.
func errorTextWithoutKind(err error) messageText {
	text := errorText(err)
	if e, ok := errors.AsType[*model.Error](err); ok {
		text.Current = strings.TrimPrefix(text.Current, string(e.Kind)+": ")
		if e.Op != "" && e.Target != "" {
			text.Current = strings.Replace(text.Current, e.Op+": ", e.Op+" ", 1)
		}
	}
	return text
}

// errorWording chooses the wording for a field of a change that quotes an error.
func (s *State) errorWording(text messageText) string {
	return ifElse(s.version >= stateversion.UnhashedErrors, text.Current, text.Stored)
}

// rolloutTargetMessage names the part of a flag that a rollout or a schedule controls.
func rolloutTargetMessage(rolloutTarget string) messageText {
	return messageText{Current: ifElse(rolloutTarget == model.TargetEnabled, "on/off switch", rolloutTarget), Stored: rolloutTarget}
}
