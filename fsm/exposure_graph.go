package fsm

import (
	"maps"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// This file follows a write through prerequisites and segments, to find a flag whose users it moves away from the off variant. Such a flag
// is called exposed.

// exposedDependent returns a flag that edits which only reduce the exposure of their own flags expose, or "". Kills and disables count as
// having happened before the other edits, because they must always be possible.
func (e *Environment) exposedDependent(stateVersion int, edits []*itemEdit) string {
	if stateVersion < stateversion.DependentExposure {
		return ""
	}
	g := e.newExposureGraph(edits, true)
	return g.firstExposed(g.dependents)
}

// exposedFlag returns a written or dependent flag that edits expose, or "".
func (e *Environment) exposedFlag(edits []*itemEdit) string {
	g := e.newExposureGraph(edits, false)
	keys := maps.Clone(g.dependents)
	for _, t := range edits {
		if t.kind == model.ObjectFlag {
			keys[t.key] = true
		}
	}
	return g.firstExposed(keys)
}

// exposureGraph implements flagrule.Inputs for the item edits of a write.
type exposureGraph struct {
	env          *Environment         // before the write
	edits        map[string]*itemEdit // by node
	dependents   map[string]bool      // the keys of the flags that depend on an edited item
	ignoresStops bool                 // a flag that is killed or disabled after the write counts as such before it too

	flags    map[string]flagrule.Transitions // nil while they are being determined
	segments map[string]flagrule.MatchChange
}

func (e *Environment) newExposureGraph(edits []*itemEdit, ignoresStops bool) *exposureGraph {
	g := &exposureGraph{env: e, edits: map[string]*itemEdit{}, dependents: map[string]bool{}, ignoresStops: ignoresStops,
		flags: map[string]flagrule.Transitions{}, segments: map[string]flagrule.MatchChange{}}
	var changed []string
	for _, t := range edits {
		g.edits[t.node] = t
		if !ignoresStops || !t.leavesFlagStopped() {
			changed = append(changed, t.node)
		}
	}
	for key := range EffectBetween(e, e).Dependents(changed...) {
		g.dependents[key] = true
	}
	return g
}

// leavesFlagStopped reports whether the item is a flag that is killed or disabled after the edit.
func (ie *itemEdit) leavesFlagStopped() bool {
	return ie.kind == model.ObjectFlag && ie.after != nil &&
		(model.Killed(ie.overrides) || !model.Effective(ie.flagDefinition(), ie.overrides).Enabled)
}

func (g *exposureGraph) firstExposed(keys map[string]bool) string {
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if before, after := g.servedFlags(key); g.FlagTransitions(key).LeavesOff(before, after) {
			return key
		}
	}
	return ""
}

// servedFlags returns a flag with its overrides before and after the write. A config has no off variant, and counts as absent.
func (g *exposureGraph) servedFlags(key string) (before, after *evaluator.Flag) {
	served := func(f *evaluator.Flag, overrides []model.Override) *evaluator.Flag {
		if f.Kind == evaluator.KindConfig {
			return nil
		}
		return model.Effective(f, overrides)
	}
	t, isEdited := g.edits[nodeName(model.ObjectFlag, key)]
	if !isEdited {
		if it, exists := g.env.item(model.ObjectFlag, key); exists {
			before = served(it.Flag(), g.env.Overrides(key))
		}
		return before, before
	}
	if t.before != nil {
		before = served(t.before.Flag(), t.oldOverrides)
	}
	if t.after == nil {
		return before, nil
	}
	after = served(t.flagDefinition(), t.overrides)
	return ifElse(g.ignoresStops && t.leavesFlagStopped(), after, before), after
}

// FlagTransitions implements flagrule.Inputs.
func (g *exposureGraph) FlagTransitions(key string) flagrule.Transitions {
	t, isEdited := g.edits[nodeName(model.ObjectFlag, key)]
	if !isEdited && !g.dependents[key] {
		return nil
	}
	found, isStarted := g.flags[key]
	if found != nil {
		return found
	}
	before, after := g.servedFlags(key)
	if isStarted { // a cycle through the ring of a rollout
		return flagrule.AllTransitions(before, after)
	}
	g.flags[key] = nil
	found = flagrule.FindTransitions(before, after, g)
	// The rule for a single flag recognizes more edits, such as a target that moves to the off variant.
	if !g.dependents[key] && !t.overridesChanged() && after != nil && t.reducesExposureInEmergency(stateversion.DependentExposure) {
		maps.DeleteFunc(found, func(x flagrule.Transition, _ bool) bool {
			return x.To != x.From && x.To.Variant != "" && x.To.Variant != after.Off
		})
	}
	g.flags[key] = found
	return found
}

// SegmentChange implements flagrule.Inputs.
func (g *exposureGraph) SegmentChange(key string) flagrule.MatchChange {
	change, isKnown := g.segments[key]
	if isKnown {
		return change
	}
	g.segments[key] = flagrule.MatchChange{Gains: true, Loses: true} // for a cycle
	t, isEdited := g.edits[nodeName(model.ObjectSegment, key)]
	var before, after *evaluator.Segment
	if it, exists := g.env.item(model.ObjectSegment, key); exists && (isEdited || it.refs != nil) {
		before = mustDecode(evaluator.SegmentOf(it.fullVersion().Record))
	}
	if !isEdited {
		after = before
	} else if t.after != nil {
		after = t.segmentDefinition()
	}
	g.segments[key] = flagrule.FindSegmentChange(before, after, g)
	return g.segments[key]
}

// proposedEdit returns the item edit that a valid PutFlag would make to an existing flag. Only its decoded definition is set.
func (e *Environment) proposedEdit(it *item, f *evaluator.Flag) *itemEdit {
	overrides := e.Overrides(it.Key)
	return &itemEdit{kind: model.ObjectFlag, key: it.Key, node: nodeName(model.ObjectFlag, it.Key), before: it, after: it,
		flag: f, oldOverrides: overrides, overrides: overrides}
}

// proposedEditFrom is proposedEdit for a definition that is based on an earlier version. Only its difference from base is written, so the
// flag stays as enabled as it is now unless the edit switches it.
func (e *Environment) proposedEditFrom(it *item, base, edited *evaluator.Flag) *itemEdit {
	before, after := *base, *edited
	if before.Enabled == after.Enabled {
		after.Enabled = it.Flag().Enabled
		before.Enabled = after.Enabled
	}
	t := e.proposedEdit(it, &after)
	t.before = &item{FlagRecord: FlagRecord{Key: it.Key, Record: before.Canonical()}}
	return t
}
