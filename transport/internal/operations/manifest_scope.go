package operations

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/message"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// maxUnprunedNames limits the items that the warning about a partial prune lists.
const maxUnprunedNames = 20

// limitPruning removes the deletions that are outside the actor's scope or that a kill prevents, and returns warnings that name their
// items. Other commands remain, so that a file that edits another team's item fails the write.
func limitPruning(
	state *fsm.State, env *fsm.Environment, by model.Actor, commands []fsm.Command,
) ([]fsm.Command, []*hoistv1.ManifestWarning) {
	var left []string
	commands = slices.DeleteFunc(commands, func(c fsm.Command) bool {
		switch c.(type) {
		case fsm.DeleteFlag, fsm.DeleteSegment, fsm.DeleteTemplate:
			if state.CheckScope(env, by, c) != nil {
				t := fsm.TargetOf(c)
				left = append(left, string(t.Object)+" "+t.Key)
				return true
			}
		}
		return false
	})
	commands, warnings := skipKilledFlags(env, commands)
	if len(left) == 0 {
		return commands, warnings
	}
	names := strings.Join(left[:min(len(left), maxUnprunedNames)], ", ")
	if more := len(left) - maxUnprunedNames; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return commands, append(warnings, &hoistv1.ManifestWarning{Kind: "scope",
		Message: fmt.Sprintf("%s not in the files but not pruned, because %s outside your scope: %s",
			message.Counted(len(left), "item")+message.Agreeing(len(left), " is", " are"), message.Agreeing(len(left), "it is", "they are"),
			names)})
}

// adoptInScope is Environment.Adopt without the flags that the actor may not write. Files may hold unchanged flags of other teams.
func adoptInScope(state *fsm.State, env *fsm.Environment, by model.Actor, scope model.Scope, content fsm.Content) []fsm.Command {
	return slices.DeleteFunc(env.Adopt(scope, content), func(c fsm.Command) bool { return state.CheckScope(env, by, c) != nil })
}
