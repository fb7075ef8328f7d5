package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/canonical"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// This file notes the edits of keys and the raises that can hold a plan. stop.go notes all other writes.

// mayTakeLastUser reports whether an edit has removed the last key that a segment includes, or the last target of a variant.
func (d *draft) mayTakeLastUser(t *itemEdit, w *WriteEffect) bool {
	if d.state.version < stateversion.StopsByResult {
		return false
	}
	switch {
	case t.before == nil || t.after == nil || t.before == t.after:
		return false
	case t.kind == model.ObjectSegment:
		return t.before.newestVersion().listsKeys() && !t.editedVersion().listsKeys()
	}
	rules := w.After.Flag(t.key).Definition.Rules
	return slices.ContainsFunc(t.before.Flag().Rules, func(old evaluator.Rule) bool {
		remains := func(r evaluator.Rule) bool {
			return r.IsTargetList() && !r.Disabled && r.Then.Variant == old.Then.Variant
		}
		return old.IsTargetList() && !old.Disabled && !slices.ContainsFunc(rules, remains)
	})
}

// listsKeys reports whether the version of a segment includes any key. Only a list that stays long is stored as a delta.
func (v *itemVersion) listsKeys() bool {
	return v.delta != nil || canonical.From(v.Record, "include") != nil
}

// listsKeys reports whether a segment exists and includes any key.
func (v *EnvironmentView) listsKeys(segment string) bool {
	version, _ := v.version(model.ObjectSegment, segment)
	return version != nil && version.listsKeys()
}

// mayRaise reports whether an edit that is not a possible stop can give a feature to more users once a kill or a disable has ended. Of
// the edits of keys, only those of requests count.
func (d *draft) mayRaise(t *itemEdit, w *WriteEffect, kind stopKind, isPlanned bool) bool {
	if d.state.version < stateversion.StopsByResult {
		return false
	}
	switch {
	case kind != "": // the other kinds raise nothing, and the pause of a held rollout must not need another verdict
		return kind == stopEdit || kind == stopRevert
	case t.before == nil || t.after == nil || t.before == t.after && !t.overridesChanged():
		return false
	case t.kind == model.ObjectSegment:
		return isPlanned || d.appliedChange != nil
	}
	was, is := FlagState{Definition: t.before.Flag(), Overrides: t.oldOverrides}, w.After.Flag(t.key)
	if is.switchedOn() { // stopKind has compared the results
		return false
	}
	return !flagrule.SameResults(was.withoutTargets().enabled().apartFromKills(true), is.withoutTargets().enabled().apartFromKills(true))
}

// enabled returns the state as if neither the definition nor a schedule disabled the flag.
func (s FlagState) enabled() FlagState {
	f := *s.Definition
	f.Enabled, s.Definition = true, &f
	s.Overrides = selectOverrides(s.Overrides, func(x model.Override) bool { return x.Controls != model.TargetEnabled })
	return s
}

// noteRaises records the edits of some nodes for the flags that they decide, if those wait for the planned end of a stop.
func (d *draft) noteRaises(w *WriteEffect, nodes []string) {
	visits := newVisitBudget(1)
	for _, node := range nodes {
		flags := slices.Collect(w.dependentsWithin(visits, node, ""))
		if key, isFlag := flagKey(node); isFlag {
			flags = append(flags, key)
		}
		for _, key := range flags {
			if slices.ContainsFunc(d.state.decidingNodes(d.env, key), func(other string) bool { return d.awaitsPlannedEnd(w, other) }) {
				d.addStop(key, possibleStop{Kind: stopRaise, Node: node})
			}
		}
	}
}

// awaitsPlannedEnd reports whether a node is a flag that the draft leaves killed or disabled, and that has a plan which may end that.
func (d *draft) awaitsPlannedEnd(w *WriteEffect, node string) bool {
	key, isFlag := flagKey(node)
	if !isFlag {
		return false
	}
	isPlannedEnable := func(x model.Override) bool { return isEnablingSchedule(x) && len(x.PendingSteps()) > 0 }
	isTimed := func(c *Change) bool {
		return c.StartTime() != 0 && d.state.mayBeHeld(c) && hasNode(c.Footprint.Writes, node)
	}
	if !slices.ContainsFunc(d.env.Overrides(key), isPlannedEnable) && !slices.ContainsFunc(d.env.changesConcerning(node), isTimed) {
		return false
	}
	if !w.After.Flag(key).isStopped() {
		return false
	}
	t, isEdited := d.editsByNode[node]
	return !isEdited || t.before != nil && FlagState{Definition: t.before.Flag(), Overrides: t.oldOverrides}.isStopped()
}

// isStopped reports whether a flag is killed or switched off.
func (s FlagState) isStopped() bool {
	return s.Definition != nil && s.Definition.Kind != evaluator.KindConfig && (model.Killed(s.Overrides) || !s.switchedOn())
}

func isEnablingSchedule(x model.Override) bool {
	return x.Schedule != nil && x.Schedule.Action == model.ActionEnable
}
