package fsm

import (
	"maps"
	"slices"

	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file adds a write to the content of an open change request. It runs before the edit is proposed, and not in Apply.

// With returns the commands of the change request plus one more write, based on the current state. The write replaces the earlier commands
// that it supersedes. If the request already edits an item, a whole definition in the write must start from the request's version of that
// item. With fails if the result conflicts with a write since the request was made. If more is an EditChange, its commands
// are the write, and the values that it names replace those of such writes.
func (c *Change) With(e *Environment, more Command) (Batch, error) {
	out := Batch{Scope: scopeOf(more), Since: e.revision}
	var resolved []string
	added := []Command{more}
	if edit, ok := more.(EditChange); ok {
		added, resolved = edit.Commands, edit.Named
	}
	if b, ok := more.(Batch); ok {
		added = b.Commands
	}
	addedByNode, isHeld := map[string][]Command{}, map[string]bool{}
	for _, a := range added {
		addedByNode[nodeOf(a)] = append(addedByNode[nodeOf(a)], a)
		resolved = append(slices.Clip(resolved), pathsSetBy(a)...)
	}
	var kept []Command
	for _, held := range c.Commands() {
		isHeld[nodeOf(held)] = isHeld[nodeOf(held)] || held.descriptor().isMergeable
		if !slices.ContainsFunc(addedByNode[nodeOf(held)], func(a Command) bool { return supersedes(a, held) }) {
			kept = append(kept, held)
		}
	}
	checked, added := c, slices.Clone(added)
	if c.merges() {
		// The other added commands are based on the current state already.
		continues := func(a Command) bool { return isPut(a) && isHeld[nodeOf(a)] }
		own := *c
		own.detail = &changeDetail{commands: slices.Concat(kept, slices.DeleteFunc(slices.Clone(added), func(a Command) bool {
			return !continues(a)
		}))}
		own.merge, checked = e.mergeCommands(StateVersion, &own, resolved, false), &own
		merged := own.merge.commands[len(kept):]
		kept = slices.Clone(own.merge.commands[:len(kept)])
		for i, a := range added {
			if continues(a) {
				added[i], merged = merged[0], merged[1:]
			}
		}
	}
	if err := e.checkConflicts(StateVersion, EditChange{Scope: out.Scope, ID: c.ID}, checked); err != nil {
		return out, err
	}
	// A flag's new definition goes before the end of an experiment, whose winner it would otherwise overwrite.
	at := slices.IndexFunc(kept, shipsWinner)
	if at < 0 || !slices.ContainsFunc(added, func(c Command) bool { return c.Verb() == verbPutFlag }) {
		at = len(kept)
	}
	// It also goes before the other commands for an item that it creates.
	if first := slices.IndexFunc(kept, func(k Command) bool {
		_, exists := e.itemByNode(nodeOf(k))
		return !exists && slices.ContainsFunc(addedByNode[nodeOf(k)], isPut)
	}); first >= 0 {
		at = min(at, first)
	}
	all := slices.Insert(kept, at, added...)
	// Launches run last, on the flags as the other commands leave them.
	launches := slices.DeleteFunc(slices.Clone(all), func(c Command) bool { return !isLaunch(c) })
	out.Commands = append(slices.DeleteFunc(all, isLaunch), launches...)
	if c.FileRecord() != nil { // the added write is not from the files, so the commands no longer imply the record
		out.Record = c.explicitRecord(e, func(string) bool { return true })
	}
	return out, nil
}

// pathsSetBy returns the values that a command sets whatever they are now, in the format of Change.Named.
func pathsSetBy(c Command) (paths []string) {
	node := nodeOf(c) + "/"
	switch c := c.(type) {
	case flagSwitch:
		return []string{node + c.switchPath()}
	case EditMembers:
		for _, key := range slices.Concat(c.Add, c.Remove) {
			paths = append(paths, node+merge.KeyPath(key))
		}
		for _, key := range c.endDates().Keys() {
			paths = append(paths, node+merge.EndDatePath(key))
		}
	}
	return paths
}

// supersedes reports whether a later command leaves nothing of an earlier one with the same target. A switch that agrees with a later
// definition stays, because it names the switch and ends opposing occurrences of schedules.
func supersedes(later, earlier Command) bool {
	put, isFlag := later.(PutFlag)
	isFlag = isFlag && put.Flag != nil
	switch earlier := earlier.(type) {
	case flagSwitch:
		return later.descriptor() == earlier.descriptor() || later.Verb() == verbDeleteFlag || isFlag && earlier.setIn(new(*put.Flag))
	case EditMembers: // edits of keys add up
		return later.Verb() == verbPutSegment || later.Verb() == verbDeleteSegment
	case PutSchedule:
		other, isSchedule := later.(PutSchedule)
		return isSchedule && other.Schedule != nil && other.Schedule.RolloutTarget() == earlier.Schedule.RolloutTarget() &&
			maps.Equal(other.Schedule.Metadata, earlier.Schedule.Metadata)
	case DropSchedule:
		other, isDrop := later.(DropSchedule)
		return isDrop && other.ID == earlier.ID && other.Rule == earlier.Rule
	case SwitchSchedule:
		other, isSwitch := later.(SwitchSchedule)
		return isSwitch && other.ID == earlier.ID && other.Rule == earlier.Rule
	case DeleteFlag, DeleteSegment:
		return isPut(later) || later.Verb() == earlier.Verb()
	}
	return later.Verb() == earlier.Verb()
}

func shipsWinner(c Command) bool {
	move, ok := c.(TransitionExperiment)
	return ok && move.Action == model.ExperimentShip
}
