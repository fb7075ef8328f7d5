package fsm

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// This file decides whether a write only reduces exposure. It evaluates no contexts, and reports false whenever it is unsure.

// OnlyReducesExposure reports whether the commands, applied to e, only move users to the off variants of their flags, and expose no
// dependent flag (exposure_graph.go). The result depends on e: lowering 50 % to 25 % does not reduce exposure once the flag is at 0 %. The
// commands may also edit names, descriptions and tags, but the result is false if they do nothing else, or if there are none.
func (e *Environment) OnlyReducesExposure(commands []Command) bool {
	return e.onlyReducesExposureSince(StateVersion, latestRevision, commands)
}

// OnlyReducesExposure is Environment.OnlyReducesExposure for the edit of a request, which does not set back the later edits of its flags.
func (c *Change) OnlyReducesExposure(e *Environment) bool {
	return c.reducesExposureUnder(StateVersion, e)
}

// reducesExposureUnder is Change.OnlyReducesExposure for apply, which must use the rules of its state version.
func (c *Change) reducesExposureUnder(stateVersion int, e *Environment) bool {
	return e.onlyReducesExposureSince(stateVersion, ifElse(c.merges(), c.Base, latestRevision), c.Commands())
}

// commandsReduceExposure is Environment.OnlyReducesExposure for apply.
func (e *Environment) commandsReduceExposure(stateVersion int, commands []Command) bool {
	if stateVersion < stateversion.SingleExposureRule {
		return e.onlyFavorSafeVariants(commands)
	}
	return e.onlyReducesExposureSince(stateVersion, latestRevision, commands)
}

// onlyReducesExposureSince is OnlyReducesExposure for commands whose definitions are based on a revision.
func (e *Environment) onlyReducesExposureSince(stateVersion int, revision uint64, commands []Command) (reduces bool) {
	var edits []*itemEdit
	for _, c := range commands {
		it, exists := e.item(model.ObjectFlag, c.target().Key)
		isSafe, onlyDescribes := false, false
		switch c := c.(type) {
		case Kill:
			isSafe = exists && !c.Update
		case SetEnabled:
			isSafe = exists && !c.Enabled
		case PutFlag:
			if !exists {
				return false
			}
			before := e.comparableFlagAt(revision, it)
			after := c.Flag.WithRanges(before)
			served := *after
			served.Name, served.Description, served.Tags = before.Name, before.Description, before.Tags
			isSafe = flagrule.OnlyMovesUsersOff(stateVersion, before, &served, e.Overrides(it.Key))
			onlyDescribes = isSafe && bytes.Equal(served.Canonical(), before.Canonical()) &&
				!bytes.Equal(after.Canonical(), before.Canonical())
			edits = append(edits, e.proposedEditFrom(it, before, after))
		}
		if !isSafe {
			return false
		}
		reduces = reduces || !onlyDescribes
	}
	return reduces && e.exposedDependent(stateVersion, edits) == ""
}

// comparableFlagAt returns a flag as it was at a revision, if its default and its rules still serve what they did then. Otherwise it
// returns the current flag, because a later write may have lowered them further. Apply calls it, so it cannot merge instead.
func (e *Environment) comparableFlagAt(revision uint64, it *item) *evaluator.Flag {
	versions := e.versionsForRequests(model.ObjectFlag, it.Key)
	next := slices.IndexFunc(versions, func(v *itemVersion) bool { return v.Revision > revision })
	if it.Created > revision || next < 1 || versions[next-1].Record == nil {
		return it.Flag()
	}
	// Both are decoded from their records, so that DeepEqual gives the same result on every server.
	base, current := mustDecode(evaluator.FlagOf(versions[next-1].fullVersion().Record)), mustDecode(evaluator.FlagOf(it.Record))
	servesOther := func(r evaluator.Rule) bool {
		now := model.ServeAt(current, model.TargetRule+r.ID)
		return now != nil && !reflect.DeepEqual(*now, r.Then)
	}
	if base.Off != current.Off || !reflect.DeepEqual(base.Default, current.Default) || slices.ContainsFunc(base.Rules, servesOther) {
		return current
	}
	return base
}

// reducesExposure is OnlyReducesExposure for the definition that an item edit writes.
func (ie *itemEdit) reducesExposure(stateVersion int) bool {
	if stateVersion < stateversion.SingleExposureRule {
		return ie.onlyFavorsSafeVariant()
	}
	return ie.movesUsersOff(stateVersion)
}

// editReducesExposure is itemEdit.reducesExposure for the start of guards, which has had today's rule for one state version longer.
func (d *draft) editReducesExposure(t *itemEdit) bool {
	if d.state.version < stateversion.ExposureToOff {
		return t.onlyFavorsSafeVariant()
	}
	return t.movesUsersOff(d.state.version)
}

func (ie *itemEdit) movesUsersOff(stateVersion int) bool {
	return ie.editsExistingFlag() && flagrule.OnlyMovesUsersOff(stateVersion, ie.before.Flag(), ie.flagDefinition(), ie.overrides)
}

func (ie *itemEdit) editsExistingFlag() bool {
	return ie.kind == model.ObjectFlag && ie.before != nil && ie.after != nil
}
