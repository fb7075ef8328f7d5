package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
)

// The flag files of a reviewed binding were approved in a pull request, so their apply passes the protection of an environment. That
// review has seen only the files. An apply therefore still needs a change request if it meets a freeze, a hold or another team's flags,
// unless it only reduces exposure. No token is reviewed before state version 14.

// IsReviewed reports whether the actor is a workload whose flag files were reviewed in git.
func (s *State) IsReviewed(a model.Actor) bool {
	t, ok := s.Token(a.Token)
	return ok && t.Reviewed
}

// isReviewedApply reports whether a command applies the flag files of a reviewed binding.
func (d policyDraft) isReviewedApply(c Command) bool {
	isFromFiles := false
	switch c := c.(type) {
	case Batch:
		isFromFiles = c.Files
	case Commit:
		isFromFiles = c.Files
	case Stage: // it has no effect before its commit
		isFromFiles = true
	}
	return isFromFiles && d.state.IsReviewed(d.proposal.Actor)
}

// checkReviewedApply takes the place of the protection for the commands of a reviewed apply. It runs before them.
func (d policyDraft) checkReviewedApply(c Command, commands []Command) error {
	if _, isPart := c.(Stage); isPart || len(commands) == 0 {
		return nil
	}
	if d.before.commandsReduceExposure(d.state.version, commands) { // nothing may delay a stop
		d.needsTeamApproval = false
		return nil
	}
	if d.before.freezeOver(&d.before.freezeList, commands) != nil {
		return d.needsRequestError(c, textf("a freeze applies"))
	}
	d.mustKeepHolds = true
	return d.checkSupersededHolds(c, commands)
}

// checkSupersededHolds rejects an apply that writes an item of a held request of its pipeline. The files still have the held edit, so any
// later commit would otherwise release it.
func (d policyDraft) checkSupersededHolds(c Command, commands []Command) error {
	for _, open := range d.before.OpenChanges() {
		switch {
		case !open.Files, !model.SameApprover(open.Author, d.proposal.Actor), !d.before.writeSameItem(open.Commands(), commands):
		case !d.inFork && d.state.awaitsStopVerdict(d.before, open):
			return pendingStopsError(c)
		case open.IsHeld():
			return d.needsRequestError(c, textf("it would end the hold of change request %s", open.ID))
		}
	}
	return nil
}

// checkKeptHolds rejects a reviewed apply that has edited or removed a held schedule. It runs after the commands, because the edit of a
// definition can end a schedule too.
func (d policyDraft) checkKeptHolds(c Command) error {
	if !d.mustKeepHolds {
		return nil
	}
	for _, t := range d.edits {
		// The verdict may hold a schedule that this apply has edited or removed.
		if !d.inFork && len(t.oldOverrides) > 0 && t.overridesChanged() && d.state.nodesAwaitingVerdict(d.before)[t.node] {
			return pendingStopsError(c)
		}
		for _, old := range selectOverrides(t.oldOverrides, isHalted) {
			isKept := func(x model.Override) bool {
				return x.Owner == old.Owner && isHalted(x) && x.Schedule.Equal(old.Schedule)
			}
			if t.after == nil || !slices.ContainsFunc(t.overrides, isKept) {
				return d.needsRequestError(c, textf("it would change a held schedule of flag %s", t.key))
			}
		}
	}
	return nil
}

func (d policyDraft) needsRequestError(c Command, cause messageText) error {
	return withDetail(d.newProtectedError(c), textf("this apply needs an approval although its binding is reviewed, because %s; "+
		"send the same write with a title for a change request (`--change TITLE` on the command line, the header Hoist-Change over REST)",
		cause))
}

// writeSameItem reports whether two lists of commands write a common flag or segment.
func (e *Environment) writeSameItem(a, b []Command) bool {
	written := sortedSet(e.writtenNodes(a))
	return slices.ContainsFunc(e.writtenNodes(b), func(node string) bool {
		_, found := slices.BinarySearch(written, node)
		return found
	})
}
