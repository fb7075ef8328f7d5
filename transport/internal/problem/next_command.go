package problem

import (
	"regexp"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// shellSafeKey matches a key that needs no quotes in a shell.
var shellSafeKey = regexp.MustCompile(`^\w[\w.-]*$`)

// EncodeError returns the detail of an error response. It has a command if one lets the caller continue from the state that caused the
// error.
func EncodeError(e *model.Error) *hoistv1.Problem {
	p := FromError(e)
	texts := []string{e.Detail}
	for _, invalid := range e.Problems {
		texts = append(texts, invalid.Message)
	}
	m := p.Encode()
	m.Times = NamedTimes(texts...)
	target := objectOf(e)
	m.Environment = target.Environment
	isItem := target.Object == model.ObjectFlag || target.Object == model.ObjectSegment
	switch {
	case e.Command != "":
		m.Remedy, m.Command = e.Purpose, e.Command
	case !shellSafeKey.MatchString(target.Key):
	case target.Object == model.ObjectChange && (e.Kind == model.KindConflict || e.Kind == model.KindState):
		m.Remedy, m.Command = "to see its status, its blockers and the available actions", "hoist change get "+target.Key
		m.Environment = "" // this command finds its object in any environment
	case e.Kind != model.KindConflict || p.Remedy != "" || e.Hint != "" || !isItem:
	case e.Revision == 0: // the item may not exist
		m.Remedy, m.Command = "to see the current state", "hoist "+string(target.Object)+" list"
	default:
		m.Remedy, m.Command = "to see its current state and revision", "hoist "+string(target.Object)+" get "+target.Key
	}
	if m.Command == "" {
		m.Environment = ""
	}
	return m
}
