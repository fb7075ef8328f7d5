package fsm

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/exposure"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file finds the stops of other users that an undo reverts. See "Ending a stop" in design/plans.md.

// undoneStops returns for each item of an undo the newest stop by another user whose variants the undo gives back. The undo restores a
// revision.
func (s *State) undoneStops(undo *WriteEffect, by model.Actor, revision uint64) (releases []Release) {
	e := undo.Before.env
	for _, node := range undo.WrittenNodes() {
		versions := e.versions(splitNode(node))
		for i := len(versions) - 1; i >= 0 && versions[i].Revision > revision && len(releases) < maxReleases; i-- {
			v := versions[i]
			if v.Record == nil || v.isWrittenBy(by) || e.isPlannedVersion(v) || !givesBack(undo, e.EffectAt(v.Revision), node) {
				continue
			}
			stop := possibleStop{Kind: ifElse(v.Verb == verbDisable, stopDisable, stopEdit), Node: node, Revision: v.Revision, By: v.Actor}
			release := Release{Node: node, Reason: "this ends another user's stop: " + stop.describe("")}
			if v.comment != "" {
				release.Reason += fmt.Sprintf(", with the comment %q", v.comment)
			}
			if i >= 2 && versions[i-1].Revision == revision && versions[i-1].isWrittenBy(by) && versions[i-2].Record != nil {
				release.OwnEdit = versions[i-2].Revision
			}
			releases = append(releases, release)
			break
		}
	}
	return releases
}

// isWrittenBy reports whether an actor has written a version, or the request that it comes from.
func (v *itemVersion) isWrittenBy(actor model.Actor) bool {
	isSame := func(other model.Actor) bool { return model.SameApproverIn(StateVersion, actor, other) }
	return isSame(v.Actor) || v.Origin != nil && slices.ContainsFunc(v.Origin.Authors, isSame)
}

// isPlannedVersion reports whether hoist has written a version itself, or as the step of a plan.
func (e *Environment) isPlannedVersion(v *itemVersion) bool {
	if v.Origin == nil {
		return v.Actor.Kind == model.ActorSystem
	}
	c, exists := e.Change(v.Origin.ChangeID)
	return exists && c.StartTime() != 0
}

// givesBack reports whether an undo gives users a variant that an earlier write of an item has taken from its flags.
func givesBack(undo, earlier *WriteEffect, node string) bool {
	flags := slices.Collect(undo.Dependents(node))
	if key, isFlag := flagKey(node); isFlag {
		flags = []string{key}
	}
	return slices.ContainsFunc(flags, func(flag string) bool {
		given := takenBetween(undo.After, undo.Before, flag) // a write gives what its reverse takes
		return len(given) > 0 && earlier.Before.hasHistoryOf(flag) &&
			sharesVariant(given, takenBetween(earlier.Before, earlier.After, flag))
	})
}

// takenBetween returns the variants that the edits between two views have taken from a flag, whether or not it is killed.
func takenBetween(before, after *EnvironmentView, flag string) []string {
	serve := func(_ string, s FlagState) *evaluator.Flag { return s.withoutTargets().apartFromKills(true) }
	was, is := servedDefinitions{playState{view: before}, serve}, servedDefinitions{playState{view: after}, serve}
	if was.Flag(flag) == nil {
		return nil
	}
	return append(exposure.Taken(was, is, flag), emptiedVariants(before, after, flag)...)
}
