package operations

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// netCommands returns the commands of a request with one net write for each flag or segment that several of them define. That write takes
// the place of the first, and the others become nil.
func netCommands(env *fsm.Environment, c *fsm.Change) []fsm.Command {
	commands, first := slices.Clone(c.Commands()), map[model.Target]int{}
	for i, command := range commands {
		switch command.(type) {
		case fsm.PutFlag, fsm.SetEnabled, fsm.SetArchived, fsm.DeleteFlag, fsm.PutSegment, fsm.EditMembers, fsm.DeleteSegment:
		default:
			continue
		}
		at, isRepeated := first[fsm.TargetOf(command)]
		if !isRepeated {
			first[fsm.TargetOf(command)] = i
		} else if net := followedBy(fsm.DiffCommand(env, commands[at], c.Base).After, command); net != nil {
			commands[at], commands[i] = net, nil
		}
	}
	return commands
}

// followedBy returns the write that has the result of a command on the flag or segment in earlier. It returns nil if the command needs an
// item, and earlier has none.
func followedBy(earlier fsm.Content, command fsm.Command) fsm.Command {
	switchFlag := func(scope model.Scope, set func(*evaluator.Flag)) fsm.Command {
		if len(earlier.Flags) == 0 {
			return nil
		}
		flag := *earlier.Flags[0]
		set(&flag)
		return fsm.PutFlag{Scope: scope, Flag: &flag}
	}
	switch command := command.(type) {
	case fsm.SetEnabled:
		return switchFlag(command.Scope, func(f *evaluator.Flag) { f.Enabled = command.Enabled })
	case fsm.SetArchived:
		return switchFlag(command.Scope, func(f *evaluator.Flag) { f.Archived = command.Archived })
	case fsm.EditMembers:
		if len(earlier.Segments) == 0 {
			return nil
		}
		return fsm.PutSegment{Scope: command.Scope, Segment: command.On(earlier.Segments[0])}
	}
	return command
}
