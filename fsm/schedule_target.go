package fsm

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// The end date of an individual target is a permanent schedule that removes one key. This file links that schedule to its target. Such
// schedules exist since stateversion.TargetEnds, so their rules need no further gate.

// isTargetList reports whether a rule holds individual targets. Apply uses it, so it cannot follow the corrections of package merge.
func isTargetList(r evaluator.Rule) bool {
	return strings.HasPrefix(r.ID, "targets-") && len(r.If) == 1 && r.Then.Variant != "" &&
		r.If[0].Attribute == "targetingKey" && r.If[0].Operator == evaluator.OpIn && !r.If[0].Negate
}

func isKey(key string) func(evaluator.Value) bool {
	return func(v evaluator.Value) bool { return v.Kind() == evaluator.KindString && v.AsString() == key }
}

// TargetedVariant returns the variant of which a targeting key is an individual target, or "" if there is none.
func TargetedVariant(f *evaluator.Flag, key string) string {
	for _, r := range f.Rules {
		if isTargetList(r) && slices.ContainsFunc(r.If[0].Values, isKey(key)) {
			return r.Then.Variant
		}
	}
	return ""
}

// rulesWithoutTarget returns the flag's rules without an individual target. A list that becomes empty is removed, unless an override
// controls it.
func (ie *itemEdit) rulesWithoutTarget(key string) (rules []evaluator.Rule) {
	for _, r := range ie.flagDefinition().Rules {
		if isTargetList(r) && slices.ContainsFunc(r.If[0].Values, isKey(key)) {
			r.If = slices.Clone(r.If)
			r.If[0].Values = slices.DeleteFunc(slices.Clone(r.If[0].Values), isKey(key))
			controlsList := func(x model.Override) bool { return x.Seat == model.TargetRule+r.ID }
			if len(r.If[0].Values) == 0 && !slices.ContainsFunc(ie.overrides, controlsList) {
				continue
			}
		}
		rules = append(rules, r)
	}
	return rules
}

// endsTarget reports whether s is the end date of an individual target. s may be nil.
func endsTarget(s *model.Schedule) bool { return s != nil && s.Action == model.ActionRemoveTarget }

// dropEndsWithoutTarget deletes the pending end dates of the keys that are no longer targets. It runs after all commands, so that the order
// within a batch is free.
func (d scheduleDraft) dropEndsWithoutTarget() {
	for _, t := range d.edits {
		lacksTarget := func(x model.Override) bool {
			return endsTarget(x.Schedule) && x.Progress.Reached == 0 && TargetedVariant(t.flagDefinition(), x.Schedule.TargetingKey) == ""
		}
		if t.after != nil && slices.ContainsFunc(t.overrides, lacksTarget) {
			t.overrides = slices.DeleteFunc(slices.Clone(t.overrides), lacksTarget)
		}
	}
}

// withLaterEnds returns the undo data of a guarded write as if the flag's current end dates had existed then. Each end date belongs to
// one key, so a revert keeps those that were set or deleted since.
func (u overrideUndo) withLaterEnds(current []model.Override) overrideUndo {
	isEnd := func(x model.Override) bool { return endsTarget(x.Schedule) }
	isIn := func(list []model.Override, x model.Override) bool {
		return slices.ContainsFunc(list, func(y model.Override) bool { return sameSchedules([]model.Override{x}, []model.Override{y}) })
	}
	before, after := slices.DeleteFunc(slices.Clone(u.Before), isEnd), slices.DeleteFunc(slices.Clone(u.After), isEnd)
	hasDate := map[string]bool{}
	for _, x := range current {
		if !isEnd(x) {
			continue
		}
		if after = append(after, x); isIn(u.Before, x) || !isIn(u.After, x) {
			before, hasDate[x.Schedule.TargetingKey] = append(before, x), hasDate[x.Schedule.TargetingKey] || x.Progress.Reached == 0
		}
	}
	for _, x := range u.Before {
		if isEnd(x) && !isIn(u.After, x) && !hasDate[x.Schedule.TargetingKey] {
			before = append(before, x)
		}
	}
	u.Before, u.After = before, after
	return u
}

// editsTargetEnd reports whether a command sets or deletes the end date of a target. Such a command is independent of the flag's other
// edits. A schedule that no longer exists counts too, because an end date disappears with its target.
func (e *Environment) editsTargetEnd(c Command) bool {
	switch c := c.(type) {
	case PutSchedule:
		return endsTarget(c.Schedule)
	case DropSchedule:
		return c.ID != "" && !slices.ContainsFunc(e.Overrides(c.Flag), func(x model.Override) bool {
			return x.Owner == scheduleOwner("", c.ID) && !endsTarget(x.Schedule)
		})
	}
	return false
}
