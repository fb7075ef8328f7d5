package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/pmap"
	"github.com/hoistflags/hoist/fsm/definitions/exposure"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file finds the kill or disable that keeps a flag off, and compares what its end would serve with what it has taken.

// standingStop is the first kill or disable since a flag was last served.
type standingStop struct {
	flag     string
	revision uint64
	write    *WriteEffect
}

// standingStopOf returns the stop of a flag. A flag that is served has none. Neither has one that a schedule has disabled, or that was
// never enabled as far as its history shows, unless it is killed.
func (v *EnvironmentView) standingStopOf(flag string) (stop standingStop, exists bool) {
	now := v.Flag(flag)
	if !now.isStopped() {
		return stop, false
	}
	if kill := findKill(now.Overrides); kill != nil {
		stop, exists = standingStop{flag, kill.Revision, v.env.EffectAt(kill.Revision)}, true
	}
	for _, revision := range slices.Backward(v.revisionsOf(flag)) {
		earlier := standingStop{flag, revision, v.env.EffectAt(revision)}
		was := earlier.write.Before.Flag(flag)
		if was.Definition == nil {
			break
		}
		if earlier.isKill() || earlier.isDisable() {
			stop, exists = earlier, true
		}
		isEnabledSince := earlier.isKill() && !earlier.hasTakenEnabledFlag() && now.Definition.Enabled // that enable is a raise
		if !was.isStopped() || isEnabledSince {
			break
		}
	}
	return stop, exists
}

// revisionsOf returns the sorted revisions up to that of the view at which the definition or the overrides of a flag have changed.
func (v *EnvironmentView) revisionsOf(flag string) (revisions []uint64) {
	for _, version := range v.env.versions(model.ObjectFlag, flag) {
		revisions = append(revisions, version.Revision)
	}
	sets, _ := pmap.Get(v.env.overrideHistory, flag)
	for _, set := range sets {
		revisions = append(revisions, set.from)
	}
	slices.Sort(revisions)
	return slices.DeleteFunc(slices.Compact(revisions), func(revision uint64) bool { return revision == 0 || revision > v.revision })
}

func (stop standingStop) isKill() bool {
	was, is := stop.write.Before.Flag(stop.flag), stop.write.After.Flag(stop.flag)
	return model.Killed(is.Overrides) && !model.Killed(was.Overrides)
}

func (stop standingStop) isDisable() bool {
	was, is := stop.write.Before.Flag(stop.flag), stop.write.After.Flag(stop.flag)
	if was.Definition == nil || is.Definition == nil || is.switchedOn() {
		return false
	}
	version, _ := stop.write.After.version(model.ObjectFlag, stop.flag)
	if was.Definition.Enabled && !is.Definition.Enabled {
		return version.Verb != verbAdvanceSchedule
	}
	return slices.ContainsFunc(is.Overrides, func(x model.Override) bool { // it has ended the occurrence of a schedule
		return isEnablingSchedule(x) && slices.ContainsFunc(x.Progress.Runs, func(run model.Occurrence) bool {
			return run.Revision == stop.revision && run.Why == switchReason(false)
		})
	})
}

// isEndedBy reports whether a write enables the flag, or unkills it and leaves it enabled.
func (stop standingStop) isEndedBy(w *WriteEffect) bool {
	was, is := w.Before.Flag(stop.flag), w.After.Flag(stop.flag)
	if was.Definition == nil || is.Definition == nil {
		return false
	}
	if model.Killed(was.Overrides) && !model.Killed(is.Overrides) {
		return is.switchedOn() || is.Definition.Enabled || slices.ContainsFunc(is.Overrides, isEnablingSchedule)
	}
	return !was.switchedOn() && is.switchedOn()
}

// raisedVariants returns the variants that a flag, which is the stopped one or depends on it, would give to further users than before the
// stop if that ended in a view. The declared nodes count as if they had been the same then. If the state before the stop is unknown, any
// later write counts as a raise.
func (stop standingStop) raisedVariants(s *State, key string, v *EnvironmentView, declared []string) []string {
	if !stop.isComparable(key) {
		if !stop.precedesWriteOf(s.decidingNodes(v.env, key)) {
			return nil
		}
		return exposure.Unchosen(servedDefinitions{playState{view: v}, stop.serve}, key)
	}
	before := &EnvironmentView{env: stop.write.Before.env, revision: stop.revision - 1, fork: v, forked: map[string]bool{}}
	for _, node := range declared {
		before.forked[node] = true
	}
	// The stop itself can reassign users, as when a kill pauses an experiment.
	stopped := FlagState{Definition: before.Flag(stop.flag).Definition, Overrides: stop.write.After.Flag(stop.flag).Overrides}
	earlier := playState{view: before}
	return stop.gainedVariants(s, key, v, stop.revision, earlier, earlier.with(stop.flag, stopped))
}

// isComparable reports whether the history has both a flag and the stopped one just before the stop.
func (stop standingStop) isComparable(key string) bool {
	return stop.write.Before.hasHistoryOf(key) && stop.write.Before.Flag(stop.flag).Definition != nil
}

// precedesWriteOf reports whether any of some items has been written since the stop, apart from its first creation.
func (stop standingStop) precedesWriteOf(nodes []string) bool {
	e := stop.write.After.env
	return slices.ContainsFunc(nodes, func(node string) bool {
		kind, key := splitNode(node)
		versions := e.versions(kind, key)
		if len(versions) > 1 && versions[len(versions)-1].Revision >= stop.revision {
			return true
		}
		isLater := func(x model.Override) bool { return x.Owner != model.OwnerKill && x.Revision > stop.revision }
		return kind == model.ObjectFlag && slices.ContainsFunc(e.Overrides(key), isLater)
	})
}

// gainedVariants returns the variants that a flag gives to some user in a view, and in none of the earlier states, which precede a
// revision. All of them are compared as if the stop had ended.
func (stop standingStop) gainedVariants(s *State, key string, v *EnvironmentView, revision uint64, earlier ...playState) []string {
	grown, shrunk := stop.segmentsEditedByPlans(s.decidingNodes(v.env, key), revision, v.revision)
	sides := make([]exposure.Definitions, len(earlier))
	for i, side := range earlier {
		side.ownKeys = ownKeys{"removed from", shrunk}
		sides[i] = servedDefinitions{side, stop.serve}
	}
	return exposure.Unchosen(servedDefinitions{playState{view: v, ownKeys: ownKeys{"added to", grown}}, stop.serve}, key, sides...)
}

// serve returns what a flag serves without the stop, without any kill, and without its individual targets.
func (stop standingStop) serve(key string, s FlagState) *evaluator.Flag {
	if key == stop.flag && stop.hasTakenEnabledFlag() {
		s = s.enabled()
	}
	return s.withoutTargets().apartFromKills(true)
}

// hasTakenEnabledFlag is false for the kill of a disabled flag, whose end alone serves nothing.
func (stop standingStop) hasTakenEnabledFlag() bool {
	was := stop.write.Before.Flag(stop.flag)
	return was.Definition != nil && (was.Definition.Enabled || was.apartFromKills(true).Enabled)
}

// segmentsEditedByPlans returns the segments that have gained members between two revisions, and those that have lost some, through
// requests from before the stop. The stop would have held those if no other flag used the segment. Other edits of keys are daily work,
// and so is the planned edit of a single key.
func (stop standingStop) segmentsEditedByPlans(nodes []string, from, through uint64) (grown, shrunk []string) {
	e := stop.write.After.env
	for _, node := range nodes {
		kind, key := splitNode(node)
		versions := e.versions(kind, key)
		for i := 1; kind == model.ObjectSegment && i < len(versions); i++ {
			old, v := versions[i-1], versions[i]
			if v.Revision < from || v.Revision > through || v.Origin == nil || v.Record == nil || old.Record == nil {
				continue
			}
			if c, exists := e.Change(v.Origin.ChangeID); exists && c.Created > stop.revision {
				continue
			}
			was, is := mustDecode(evaluator.SegmentOf(old.fullVersion().Record)), mustDecode(evaluator.SegmentOf(v.fullVersion().Record))
			if differInOneKey(was, is) {
				continue
			}
			if listsOtherMembers(is, was) {
				grown = append(grown, key)
			}
			if listsOtherMembers(was, is) {
				shrunk = append(shrunk, key)
			}
		}
	}
	return grown, shrunk
}

// differInOneKey reports whether the lists of two versions of a segment differ in at most one key.
func differInOneKey(a, b *evaluator.Segment) bool {
	count := func(keys, others []string) int {
		common := commonKeys(keys, others)
		return len(slices.DeleteFunc(slices.Concat(keys, others), func(key string) bool { return common[key] }))
	}
	return a.By == b.By && count(a.Include, b.Include)+count(a.Exclude, b.Exclude) <= 1
}
