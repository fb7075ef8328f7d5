package problem

import (
	"regexp"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

var (
	// environmentPattern matches the environment in the formats of model.Target.String.
	environmentPattern = regexp.MustCompile(`^(?:environment|[a-z]+ "[^"]*" in) [^\s/]+/([\w.-]+)$`)
	// unfreezePattern matches model.Frozen.UnfreezeCommand in the hint of an error.
	unfreezePattern = regexp.MustCompile(`hoist env unfreeze[^;]*`)
	killedPattern   = regexp.MustCompile(`\bflag "([\w.-]+)" is killed; unkill it first`)
	// objectPattern matches Problem.Object if its key is safe in a shell.
	objectPattern = regexp.MustCompile(`^([a-z]+)/(\w[\w.-]*)$`)
)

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
	if purpose, command := nextCommand(e, p); command != "" {
		m.Remedy, m.Command = purpose, command
		if match := environmentPattern.FindStringSubmatch(e.Target); match != nil && !strings.HasPrefix(command, showChange) {
			m.Environment = match[1]
		}
	}
	return m
}

// nextCommand returns a command and its purpose, or two empty strings. p is the error as data.
func nextCommand(e *model.Error, p Problem) (purpose, command string) {
	var kind model.ObjectKind
	var key string
	if match := objectPattern.FindStringSubmatch(p.Object); match != nil {
		kind, key = model.ObjectKind(match[1]), match[2]
	}
	killed := killedPattern.FindStringSubmatch(e.Detail)
	switch {
	case e.Kind == model.KindFrozen && strings.Contains(e.Hint, showBudget):
		return "to see the budget; if you cannot wait for it to recover, an admin can delete it with " + showBudget + " --remove", showBudget
	case e.Kind == model.KindFrozen:
		return "to end the freeze, if you cannot wait", unfreezePattern.FindString(e.Hint)
	case killed != nil:
		return unkillPurpose, "hoist flag unkill " + killed[1]
	case kind == model.ObjectFlag && slices.ContainsFunc(e.Problems, func(x evaluator.Problem) bool { return x.Code == "rollout.killed" }):
		return unkillPurpose, "hoist flag unkill " + key
	case kind == model.ObjectChange && (e.Kind == model.KindConflict || e.Kind == model.KindState):
		return "to see its status, its blockers and the available actions", showChange + key
	case e.Kind != model.KindConflict || p.Remedy != "" || e.Hint != "" || kind != model.ObjectFlag && kind != model.ObjectSegment:
		return "", ""
	case e.Revision == 0: // it may not exist
		return "to see the current state", "hoist " + string(kind) + " list"
	}
	return "to see its current state and revision", "hoist " + string(kind) + " get " + key
}

const showBudget = "hoist env budget"

// showChange begins the only command that finds its object in any environment.
const showChange = "hoist change get "

// unkillPurpose names the option for a protected environment, because an error does not carry the policy.
const unkillPurpose = "to end the kill; in a protected environment, add --change TITLE"
