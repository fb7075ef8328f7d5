package warnings

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// writtenFlags returns the keys of the flags that a request with a footprint writes.
func writtenFlags(c *fsm.Change) (keys []string) {
	for _, node := range c.Footprint.Writes {
		if key, isFlag := itemnode.CutFlag(node); isFlag {
			keys = append(keys, key)
		}
	}
	return keys
}

// withTargetingAtStart replaces the warnings of targetingWarning with those that hold at the request's start.
func withTargetingAtStart(warnings problem.List, before, after *fsm.Environment, c *fsm.Change) problem.List {
	var targeting problem.List
	write := fsm.EffectBetween(before, after)
	for _, key := range writtenFlags(c) {
		targeting = append(targeting, targetingWarning(newFlagEdit(write, before, after, key))...)
	}
	isTargeting := func(p problem.Problem) bool { return p.Code == problem.ServesNobody || p.Code == problem.NoDifference }
	return append(slices.DeleteFunc(warnings, isTargeting), targeting.Limit(maxFlagWarnings, moreUniformFlags)...)
}

// replacedValueWarnings names the earlier requests whose values a request replaces. after is the environment after its start.
func replacedValueWarnings(after *fsm.Environment, c *fsm.Change) (warnings problem.List) {
	for _, key := range writtenFlags(c) {
		history, writers := after.History(model.ObjectFlag, key), map[string]*fsm.ChangeOrigin{}
		slices.Reverse(history)
		for i, v := range history {
			if i == 0 || v.Revision <= c.Base || v.Record == nil || history[i-1].Record == nil {
				continue
			}
			paths := merge.ChangedFlagPaths((&fsm.FlagRecord{Record: history[i-1].Record}).Flag(),
				(&fsm.FlagRecord{Record: v.Record}).Flag())
			for _, path := range slices.Sorted(slices.Values(paths)) {
				if earlier := writers[path]; earlier != nil && v.Origin != nil && v.Origin.ChangeID == c.ID && merge.IsValuePath(path) {
					warning := problem.New(problem.Replaced, "this request replaces %.200q of %s, which request %s (%q) sets before it",
						strings.ReplaceAll(path, "/", "."), key, earlier.ChangeID, earlier.Title)
					warnings = append(warnings, warning.About(model.ObjectChange, earlier.ChangeID))
				}
				writers[path] = v.Origin
			}
		}
	}
	return warnings.Limit(maxFlagWarnings, "%d more values of earlier requests are replaced")
}
