package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator/pmap"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// This file decides which plans the possible stops hold. hold.go applies the result. See "Stops and holds" in DESIGN.md.

// The limits of one HoldPlans. The last flag can exceed the size.
const (
	maxEvaluatedFlags = 500
	maxVerdictBytes   = 48 << 10
)

// EvaluateStops returns the command with the verdicts on an environment's possible stops, or on as many as fit into one entry. It changes
// nothing and may run concurrently with Apply.
func (s *State) EvaluateStops(e *Environment) HoldPlans {
	return s.evaluateStops(e, func(stop possibleStop) *WriteEffect { return e.EffectAt(stop.Revision) })
}

func (s *State) evaluateStops(e *Environment, effectOf func(possibleStop) *WriteEffect) HoldPlans {
	hold := HoldPlans{Scope: model.Scope{Tenant: e.tenant, Environment: e.key}, Revision: s.index}
	if !e.HasPendingStops() {
		return hold
	}
	requests, size := s.plannedRequestsByNode(e), 0
	for _, flag := range pmap.SortedKeys(e.possibleStops) {
		stops := e.stopsOf(flag)
		v := verdict.Stops{Flag: flag, From: stops[0].Revision, Through: stops[len(stops)-1].Revision}
		plans := e.plansOf(flag, requests[nodeName(model.ObjectFlag, flag)])
		for _, stop := range stops {
			if h := s.evaluateStop(e, flag, stop, effectOf(stop), plans); len(h.Requests)+len(h.Rollouts)+len(h.Schedules) > 0 {
				v.Holds = append(v.Holds, h)
			}
		}
		hold.Verdicts, size = append(hold.Verdicts, v), size+len(mustEncode(v))
		if size > maxVerdictBytes || len(hold.Verdicts) == maxEvaluatedFlags {
			break
		}
	}
	return hold
}

// AfterHolds returns the state as it will be once the leader has evaluated the possible stops of an environment. That state is only for
// reading. It is s itself if there are none.
func (s *State) AfterHolds(scope model.Scope) (*State, error) {
	for {
		e, exists := s.Environment(scope.Tenant, scope.Environment)
		if !exists || !e.HasPendingStops() {
			return s, nil
		}
		next, _, err := s.simulate(&Proposal{Actor: model.Actor{Kind: model.ActorSystem}}, s.EvaluateStops(e))
		if err != nil {
			return s, err
		}
		s = next
	}
}

// plannedRequestsByNode returns the requests and promotions that may be held, by the nodes that they write.
func (s *State) plannedRequestsByNode(e *Environment) map[string][]*Change {
	byNode, d := map[string][]*Change{}, &draft{state: s, env: e}
	for _, c := range registryGetAll(&e.changes, e.changes.openIDs) {
		if c.mayBeHeld() {
			for _, node := range sortedSet(slices.Clone(d.nodesWrittenBy(c))) {
				byNode[node] = append(byNode[node], c)
			}
		}
	}
	return byNode
}

// flagPlan is a request, a rollout or a schedule while the stops of one flag are evaluated.
type flagPlan struct {
	request  *Change
	rollout  *model.Rollout
	override model.Override // of the rollout or the schedule
	steps    []int          // those that no stop has held yet; a request or a rollout has one
	isHeld   bool
}

func (e *Environment) plansOf(flag string, requests []*Change) (plans []*flagPlan) {
	for _, c := range requests {
		plans = append(plans, &flagPlan{request: c, steps: []int{0}})
	}
	for _, x := range selectOverrides(e.Overrides(flag), e.isPlan) {
		id, _ := rolloutOf(x)
		switch r, isRollout := e.Rollout(id); {
		case isRollout && !r.WaitsFor(model.ReasonManual):
			plans = append(plans, &flagPlan{rollout: r, override: x, steps: []int{0}})
		case isRollout:
		case x.Progress.State == "":
			plans = append(plans, &flagPlan{override: x, steps: x.PendingSteps()})
		case x.Progress.Hold != nil:
			plans = append(plans, &flagPlan{override: x, steps: x.Progress.Hold.Steps, isHeld: true})
		default:
			plans = append(plans, &flagPlan{override: x})
		}
	}
	return plans
}

// precedes reports whether a plan was made before a stop. A request needs no comparison, because its approval waits for the verdict.
// Neither does a schedule that a revert restores.
func (p *flagPlan) precedes(stop possibleStop, before FlagState) bool {
	if stop.KilledAt != 0 {
		return p.request != nil && p.request.Created < stop.KilledAt
	}
	if p.request != nil || stop.Kind == stopRevert && p.override.Schedule != nil {
		return true
	}
	return slices.ContainsFunc(before.Overrides, func(x model.Override) bool {
		return x.Owner == p.override.Owner && (x.Schedule == nil || x.Schedule.Equal(p.override.Schedule))
	})
}

// isInterrupted reports whether a write has cut or halted a schedule, which is then held whatever its steps do.
func (p *flagPlan) isInterrupted(before, after FlagState) bool {
	was, is := slices.IndexFunc(before.Overrides, ownedBy(p.override.Owner)), slices.IndexFunc(after.Overrides, ownedBy(p.override.Owner))
	if p.override.Schedule == nil || was < 0 || is < 0 || p.isHeld {
		return false
	}
	return p.override.Progress.Cut != nil && after.Overrides[is].Progress.Cut != nil && p.override.Progress.State == "" ||
		isHalted(p.override) && isHalted(after.Overrides[is]) && !isHalted(before.Overrides[was])
}

// evaluateStop returns the plans that one write holds, and removes the held steps from them.
func (s *State) evaluateStop(e *Environment, flag string, stop possibleStop, w *WriteEffect, plans []*flagPlan) verdict.Hold {
	h := verdict.Hold{Stop: stop.Revision, Reason: stop.describe(flag)}
	play, ok := s.newStopPlay(flag, stop, w)
	if !ok { // without the history, no plan may give more than is served now
		stop.Kind, w = stopOverflow, EffectBetween(e, e)
		if play, ok = s.newStopPlay(flag, stop, w); !ok {
			return h // the flag was deleted
		}
	}
	before, after := w.Before.Flag(flag), w.After.Flag(flag)
	plans = slices.DeleteFunc(slices.Clone(plans), func(p *flagPlan) bool { return !p.precedes(stop, before) })
	heldSteps := play.heldSteps(plans)
	for _, p := range plans {
		if len(heldSteps[p]) == 0 && !p.isInterrupted(before, after) {
			continue
		}
		p.isHeld, p.steps = true, slices.DeleteFunc(
			slices.Clone(p.steps),
			func(step int) bool { return slices.Contains(heldSteps[p], step) },
		)
		switch {
		case p.request != nil:
			h.Requests = append(h.Requests, p.request.ID)
		case p.rollout != nil:
			h.Rollouts = append(h.Rollouts, p.rollout.ID)
		default:
			if p.override.Schedule.Cron != "" { // only the end of its present occurrence can still run
				p.steps = slices.DeleteFunc(p.steps, func(step int) bool { return step == model.StepRuns || !p.override.Progress.On })
			}
			h.Schedules = append(h.Schedules, verdict.HeldSchedule{Owner: p.override.Owner, Steps: p.steps})
		}
	}
	return h
}

// describe words a stop of a flag, as the end of a sentence with "because".
func (stop possibleStop) describe(flag string) string {
	item := strings.Replace(stop.Node, "/", " ", 1)
	action := map[stopKind]string{
		stopKill: item + " was killed", stopDisable: item + " was disabled", stopRevert: item + " was reverted",
		stopRollout: "a rollout of " + item + " was stopped", stopAllRollouts: "all rollouts were killed",
		stopFailure: fmt.Sprintf("the scheduled request %s for %s failed", stop.Request, item),
		stopEdit:    "an edit of " + item + " took the feature from users", stopOverflow: "many writes changed flag " + flag,
	}[stop.Kind]
	revision := cmp.Or(stop.KilledAt, stop.Revision)
	if stop.By.Kind == model.ActorSystem {
		return fmt.Sprintf("%s (revision %d)", action, revision)
	}
	return fmt.Sprintf("%s (revision %d, by %s)", action, revision, cmp.Or(stop.By.ID, stop.By.Email, stop.By.Kind))
}
