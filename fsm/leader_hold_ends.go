package fsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// This file has the holds of a flag that is killed or disabled. Shared plans run, because the end of the stop shows what they have added.
// A planned end cannot show that to anyone, so a raise holds it. See "Ending a stop" in design/plans.md.

// sparesSharedPlans reports whether every raise of a stopped flag is recorded as a possible stop, without which no plan may be spared.
func (s *State) sparesSharedPlans() bool {
	return s.version >= stateversion.StopsByResult
}

// isSpared reports whether a plan runs despite a stop, because the flag is off, and the plan only writes what other flags need too.
func (p *stopPlay) isSpared(plan *flagPlan) bool {
	stopped := []string{nodeName(model.ObjectFlag, p.flag), p.stop.Node}
	isOff := slices.ContainsFunc(stopped, func(node string) bool {
		key, isFlag := flagKey(node)
		return isFlag && p.write.After.Flag(key).isStopped()
	})
	if !isOff || !p.state.sparesSharedPlans() || plan.isInterruptedBy(p.write) {
		return false
	}
	e, written := p.write.After.env, []string{nodeName(model.ObjectFlag, plan.override.Flag)}
	if plan.request != nil {
		written = (&draft{state: p.state, env: e}).nodesWrittenBy(plan.request)
	}
	for _, node := range written {
		kind, key := splitNode(node)
		switch {
		case slices.Contains(stopped, node):
			return false
		case kind != model.ObjectSegment || !slices.Contains(p.nodes, node): // a prerequisite has users of its own
		case !slices.ContainsFunc(e.Referrers(kind, key), func(other string) bool { return !slices.Contains(stopped, other) }):
			return false
		}
	}
	return true
}

// holdEnds returns the planned unkills and enables that would release what a write has added to a flag, and removes their steps from the
// plans. They are those of the flag, and of its prerequisites.
func (s *State) holdEnds(flag string, write possibleStop, w *WriteEffect, plans []*flagPlan) verdict.Hold {
	h := verdict.Hold{Stop: write.Revision}
	nodes := s.decidingNodes(w.After.env, flag)
	isKnown := write.Kind != stopOverflow && w.Before.hasHistoryOf(flag) && w.After.hasHistoryOf(flag)
	if !isKnown { // any raise since the stop may be new
		w = EffectBetween(w.After.env, w.After.env)
	}
	for _, node := range nodes {
		key, isFlag := flagKey(node)
		if !isFlag {
			continue
		}
		stop, exists := w.Before.standingStopOf(key)
		if !exists || !w.After.Flag(key).isStopped() {
			continue
		}
		raised := stop.raisedVariants(s, flag, w.After, nil)
		if len(raised) == 0 {
			continue
		}
		if isKnown && !sharesVariant(raised, stop.gainedVariants(s, flag, w.After, write.Revision, playState{view: w.Before})) {
			continue // the plan was confirmed or resumed after an earlier raise
		}
		for _, p := range plans {
			if s.mayBeHeldBy(p, write, w) && s.endsStop(p, stop, w.After, nodes) {
				h.Reason = fmt.Sprintf("it would release an edit of %s (%s) to users who did not have flag %s before it was stopped",
					strings.Replace(write.Node, "/", " ", 1), write.attribution(), flag)
				p.hold(&h, flag, p.steps)
			}
		}
	}
	return h
}

// endsStop reports whether a plan has a time at which it unkills or enables a stopped flag.
func (s *State) endsStop(p *flagPlan, stop standingStop, v *EnvironmentView, nodes []string) bool {
	switch {
	case len(p.steps) == 0:
		return false
	case p.request == nil:
		return p.override.Flag == stop.flag && isEnablingSchedule(p.override) && !p.override.Progress.On
	case p.request.StartTime() == 0: // its approval ends when its effect grows, and an apply without one needs a confirmation
		return false
	}
	fork, ok := s.fork(v, s.now, nodes, nil)
	if !ok {
		return true
	}
	before := fork.Environment().clone()
	before.freezes = nil // a freeze only delays a step
	fork.state.replaceEnvironment(before)
	if fork.applyRequest(p.request) != nil {
		return p.request.hasCommand(verbUnkill, stop.flag) || p.request.hasCommand(verbEnable, stop.flag)
	}
	w := &WriteEffect{Before: v, After: fork.Environment().latest()}
	return stop.isEndedBy(w) || addsEnablingSchedule(w, stop.flag)
}
