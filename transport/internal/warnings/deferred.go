package warnings

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// This file keeps the advice about a scheduled or proposed write from changing what users get now.

// immediateCommands start the commands that take effect at once, and cannot become part of the request.
var immediateCommands = []string{"hoist flag kill ", "hoist flag unkill ", "hoist flag schedule delete "}

// deferAdvice applies deferCommands to the warnings of a write that has not taken effect yet.
func (w *Write) deferAdvice(list problem.List) problem.List {
	env, exists := w.environmentIn(w.After)
	if !exists || len(list) == 0 {
		return list
	}
	c, ok := w.ChangeRequest(env, w.Receipt)
	isPending := ok && changereview.IsPending(c)
	switch startsLater := w.Options.GetStartAt() != ""; {
	case isPending && !w.Receipt.GetDryRun():
		return deferCommands(list, editableID(c), c.StartTime() != 0)
	case isPending || w.OpensRequest || startsLater:
		return deferCommands(list, "", startsLater)
	}
	return list
}

// editableID returns the ID of a request, or "" if its content comes from flag files, another environment or a revert.
func editableID(c *fsm.Change) string {
	if c.Kind != fsm.ChangeEdit || c.Files || c.Reverts != "" {
		return ""
	}
	return c.ID
}

// deferCommands makes the commands of warnings edit the request with an ID, which may be empty. It removes the commands that would still
// take effect at once. It modifies the list and returns it.
func deferCommands(list problem.List, id string, startsLater bool) problem.List {
	for i, p := range list {
		startsWith := func(prefix string) bool { return strings.HasPrefix(p.Command, prefix) }
		switch {
		case p.Code == problem.DiffersFromFiles && !startsLater: // it offers a kill for an incident, which cannot wait for approval
		case id != "" && (startsWith("hoist flag set ") || startsWith("hoist flag edit ")):
			list[i].Command += " --edit-change " + id
		case startsWith("hoist flag set "):
			_, options, _ := strings.Cut(p.Command, " --")
			list[i] = p.WithCommand(p.Remedy+", define the flag as with --"+options, "")
		case startsWith("hoist flag edit "): // the remedy describes the edit
			list[i].Command = ""
		case slices.ContainsFunc(immediateCommands, startsWith):
			list[i] = p.WithCommand("", "")
		}
	}
	return list
}

// ChangeOption makes an advised command open a change request.
const ChangeOption = " --change TITLE"

// ChangeOptionIn returns what an advised command needs to edit an environment.
func ChangeOptionIn(env *fsm.Environment) string {
	if env.Policy().Protects(env.Key()) {
		return ChangeOption
	}
	return ""
}
