package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/exposure"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file finds the plans that an unkill or an enable may resume. See "Stops and holds" in DESIGN.md.

// stopEnding holds the kills and disables that one write ends.
type stopEnding struct {
	state *State
	env   *Environment

	unkilled, enabled []string            // keys of flags
	stops             map[string][]uint64 // the revisions of the ended stops, by flag
}

// PlansHeldOnlyBy returns the plans that are held only by the kills and disables which some unkills and enables end. It omits a plan that
// needs an edit or a validation before it can run. The environment must have no possible stops.
func (s *State) PlansHeldOnlyBy(e *Environment, endings []Command) []HeldPlan {
	se := &stopEnding{state: s, env: e, stops: map[string][]uint64{}}
	for _, c := range endings {
		switch key := c.target().Key; c.Verb() {
		case verbUnkill:
			se.unkilled, se.stops[key] = append(se.unkilled, key), e.presentKills(key)
		case verbEnable:
			se.enabled, se.stops[key] = append(se.enabled, key), e.presentDisable(key)
		}
	}
	return slices.DeleteFunc(s.HeldPlans(e), func(plan HeldPlan) bool { return !se.isOnlyStop(plan) || se.needsRenewal(plan) })
}

// presentKills returns the revisions of a flag's kill, and of the kills that it has renewed.
func (e *Environment) presentKills(flag string) (revisions []uint64) {
	for kill := findKill(e.Overrides(flag)); kill != nil && !slices.Contains(revisions, kill.Revision); {
		revisions = append(revisions, kill.Revision)
		kill = findKill(e.EffectAt(kill.Revision).Before.Flag(flag).Overrides)
	}
	return revisions
}

// presentDisable returns the revision since which a flag is disabled, or nil.
func (e *Environment) presentDisable(flag string) (revisions []uint64) {
	for _, v := range slices.Backward(e.versions(model.ObjectFlag, flag)) {
		if v.Record == nil {
			return nil
		}
		if mustDecode(evaluator.FlagOf(v.Record)).Enabled {
			return revisions
		}
		revisions = []uint64{v.Revision}
	}
	return nil // the history has no enabled version
}

// stoppedFlagsOf returns the unkilled or enabled flags whose stops can have held a plan.
func (se *stopEnding) stoppedFlagsOf(plan HeldPlan) []string {
	dependsOn := func(flag, other string) bool {
		return slices.Contains(se.state.decidingNodes(se.env, flag), nodeName(model.ObjectFlag, other))
	}
	return slices.DeleteFunc(slices.Concat(se.unkilled, se.enabled), func(stopped string) bool {
		return !slices.ContainsFunc(plan.Flags, func(flag string) bool { return dependsOn(flag, stopped) || dependsOn(stopped, flag) })
	})
}

// isOnlyStop reports whether nothing but the ended stops holds a plan.
func (se *stopEnding) isOnlyStop(plan HeldPlan) bool {
	var stops []uint64
	stopped := se.stoppedFlagsOf(plan)
	for _, flag := range stopped {
		stops = append(stops, se.stops[flag]...)
	}
	if !slices.Contains(stops, plan.Hold.Stop) {
		return false
	}
	first := se.env.EffectAt(slices.Min(stops))
	if se.wasHeldByOthers(plan, stops, first.Before) {
		return false
	}
	return !slices.ContainsFunc(slices.Concat(plan.Flags, stopped), func(flag string) bool { return se.hasOtherStop(flag, first) })
}

// wasHeldByOthers reports whether the hold of a plan has replaced that of another stop. before precedes the stops.
func (se *stopEnding) wasHeldByOthers(plan HeldPlan, stops []uint64, before *EnvironmentView) bool {
	if plan.Kind == "schedule" {
		return slices.ContainsFunc(before.Flag(plan.Flags[0]).Overrides, func(x model.Override) bool {
			return x.Schedule != nil && x.Schedule.PublicID() == plan.ID && x.Progress.State != ""
		})
	}
	c, isRequest := se.env.Change(plan.ID)
	if !isRequest { // a rollout keeps its first hold
		return false
	}
	for _, event := range slices.Backward(c.Events) {
		if event.Action == changeActionResume {
			break
		}
		if event.Action == changeActionHold && !slices.Contains(stops, event.Stop) {
			return true
		}
	}
	return false
}

// hasOtherStop reports whether a flag stays stopped after the ending, or has lost a variant since a stop.
func (se *stopEnding) hasOtherStop(flag string, stop *WriteEffect) bool {
	if !stop.Before.hasHistoryOf(flag) || !stop.After.hasHistoryOf(flag) {
		return true
	}
	now := &EnvironmentView{env: se.env, revision: latestRevision}
	for _, node := range se.state.decidingNodes(se.env, flag) {
		if key, isFlag := flagKey(node); isFlag && se.staysSwitchedOff(key, stop.Before.Flag(key), now.Flag(key)) {
			return true
		}
	}
	if stop.After.Flag(flag).Definition == nil { // the plan creates it
		return false
	}
	left, present := servedDefinitions{playState{view: stop.After}, se.serve}, servedDefinitions{playState{view: now}, se.serve}
	return len(exposure.Taken(left, present, flag)) > 0
}

// staysSwitchedOff reports whether a flag keeps a kill, or a disable that it did not have before the stop. Both hold a launch even if they
// have taken the feature from no user.
func (se *stopEnding) staysSwitchedOff(key string, was, is FlagState) bool {
	switch {
	case model.Killed(is.Overrides) && !slices.Contains(se.unkilled, key):
		return true
	case was.Definition == nil || is.Definition == nil:
		return false
	}
	return was.Definition.Enabled && !is.Definition.Enabled && !slices.Contains(se.enabled, key)
}

// serve returns what a flag serves without the ended stops.
func (se *stopEnding) serve(key string, s FlagState) *evaluator.Flag {
	s = s.withoutTargets() // it copies the definition
	s.Definition.Enabled = s.Definition.Enabled || slices.Contains(se.enabled, key)
	return s.apartFromKills(true)
}

// needsRenewal reports whether a request conflicts with a later write, or a promotion is stale or becomes so by the enable.
func (se *stopEnding) needsRenewal(plan HeldPlan) bool {
	c, isRequest := se.env.Change(plan.ID)
	switch {
	case !isRequest:
		return false
	case c.Kind == ChangePromotion:
		return len(se.enabled) > 0 || se.state.Stale(se.env, c)
	}
	edit, err := se.env.ResolvingEdit(c, false)
	return edit != nil || err != nil
}
