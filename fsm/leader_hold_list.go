package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator/pmap"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file lists the held plans, and settles the conflicts of a request that is resumed.

// HeldPlan is a schedule, a change request, a promotion or a rollout that a stop holds.
type HeldPlan struct {
	Kind  string // schedule, request, promotion or rollout
	ID    string
	Title string // of a request
	Flags []string
	Hold  *model.PlanHold
}

// HeldPlans returns the held plans of an environment, in the order of their times.
func (s *State) HeldPlans(e *Environment) (plans []HeldPlan) {
	pmap.All(e.overrides, func(flag string, overrides []model.Override, _ uint64) bool {
		for _, x := range overrides {
			if x.Schedule != nil && ScheduleHold(x) != nil {
				plans = append(plans, HeldPlan{Kind: "schedule", ID: x.Schedule.PublicID(), Flags: []string{flag}, Hold: ScheduleHold(x)})
			}
		}
		return true
	})
	for _, c := range registryGetAll(&e.changes, e.changes.openIDs) {
		if c.IsHeld() {
			kind := ifElse(c.Kind == ChangePromotion, "promotion", "request")
			plans = append(plans, HeldPlan{Kind: kind, ID: c.ID, Title: c.Title, Flags: s.FlagsOfPlan(e, c), Hold: c.Hold})
		}
	}
	for _, r := range e.LiveRollouts() {
		if hold := RolloutHold(r); hold != nil {
			plans = append(plans, HeldPlan{Kind: "rollout", ID: r.ID, Flags: []string{r.Flag}, Hold: hold})
		}
	}
	slices.SortFunc(plans, func(a, b HeldPlan) int {
		return cmp.Or(cmp.Compare(a.Hold.DueAt, b.Hold.DueAt), cmp.Compare(a.ID, b.ID))
	})
	return plans
}

// FlagsOfPlan returns the sorted keys of the flags that an open request or promotion writes. If it is held, the flags that depend on its
// items count too, because the stop may have been theirs.
func (s *State) FlagsOfPlan(e *Environment, c *Change) (keys []string) {
	nodes, isSeen := slices.Clone((&draft{state: s, env: e}).nodesWrittenBy(c)), map[string]bool{}
	for ; len(nodes) > 0; nodes = nodes[1:] {
		node := nodes[0]
		if isSeen[node] {
			continue
		}
		isSeen[node] = true
		if c.IsHeld() {
			nodes = append(nodes, e.Referrers(splitNode(node))...)
		}
		if key, isFlag := flagKey(node); isFlag {
			keys = append(keys, key)
		}
	}
	return sortedSet(keys)
}

// RolloutHold returns the hold of a rollout, or nil.
func RolloutHold(r *model.Rollout) *model.PlanHold {
	if w := r.HoldingWait(); w != nil {
		return &model.PlanHold{Stop: w.Stop, Reason: strings.TrimPrefix(w.Why, heldText(""))}
	}
	return nil
}

// killPath names the kill that an unkill ends, in the format of Change.Named.
func killPath(unkill Command) string { return nodeOf(unkill) + "/kill" }

// ResolvingEdit returns the edit after which the values of a request win its conflicts with later writes, and which discards its approvals.
// It returns nil if the request has no such conflict, unless needsApproval is set. It fails if it has a conflict of another kind.
func (e *Environment) ResolvingEdit(c *Change, needsApproval bool) (Command, error) {
	var paths []string
	for _, command := range c.Commands() {
		t := command.target()
		if command.Verb() == verbUnkill && e.killedAfter(t.Key, c.Base) != nil {
			paths = append(paths, killPath(command))
		}
		if !c.merges() || !e.isDecidedByMerge(command) || !isEditedAfter(e.versions(t.Object, t.Key), c.Base, command) {
			continue
		}
		_, conflicts, _ := e.mergeCommand(c, command, nil)
		for _, conflict := range conflicts {
			paths = append(paths, nodeOf(command)+"/"+conflict.Path)
		}
	}
	if len(paths) == 0 && !needsApproval {
		return nil, nil
	}
	edit := EditChange{Scope: model.Scope{Tenant: e.tenant, Environment: e.key}, ID: c.ID, Named: paths}
	merged, err := c.With(e, edit)
	edit.Commands, edit.Since, edit.Record, edit.Files, edit.Named = merged.Commands, merged.Since, merged.Record, c.Files, c.Named
	return edit, err
}
