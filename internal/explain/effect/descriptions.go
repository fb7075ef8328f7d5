package effect

import (
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file proves that editing the description of a flag affects no user, without playing a scenario for each request of the flag.

// onlyDescriptionsDiffer reports whether the planned timeline proves that no contingency reveals the write. A description matters only
// through a conflict with a request, so it is enough that all requests run, and that none of them edits what the write has edited.
func (t *timeline) onlyDescriptionsDiffer(p *pending) bool {
	f := t.future
	if t.isCut || len(f.written) != 1 {
		return false
	}
	if len(p.requests) == 0 || t.countRequestsOfBothSides() < len(p.requests) {
		return false
	}
	edited := editedDescriptions(f.present.write, f.written[0])
	last := f.compareAt(t.moments[len(t.moments)-1]).write // a request that edits a path makes the sides equal there
	return len(edited) > 0 && slices.Equal(edited, editedDescriptions(last, f.written[0]))
}

// countRequestsOfBothSides counts the requests that the timeline applies both with and without the write.
func (t *timeline) countRequestsOfBothSides() (count int) {
	for _, m := range t.moments {
		for _, c := range m.causes {
			if c.kind == requestRun && c.ran[beforeSide] && c.ran[afterSide] {
				count++
			}
		}
	}
	return count
}

// editedDescriptions returns the sorted paths at which the sides of a flag differ. It returns nil unless all of them only describe it.
func editedDescriptions(write *fsm.WriteEffect, node string) []string {
	key, isFlag := splitNode(node)
	if !isFlag || write.Changes(model.ObjectFlag, key) {
		return nil
	}
	before, after := write.Before.Flag(key).Definition, write.After.Flag(key).Definition
	if before == nil || after == nil {
		return nil
	}
	if before.Owner != after.Owner { // it decides which approvals count, and which tokens receive the flag
		return nil
	}
	paths := merge.ChangedFlagPaths(before, after)
	if slices.ContainsFunc(paths, func(path string) bool { return !merge.IsDescriptive(path) }) {
		return nil
	}
	slices.Sort(paths)
	return paths
}
