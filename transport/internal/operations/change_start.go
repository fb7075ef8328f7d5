package operations

import (
	"bytes"
	"math"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/definitions/merge"
	"github.com/hoistflags/hoist/internal/explain/effect"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// This file reviews a change request against the definitions that it will meet at its start time.

// plannedStart is effect.AtStart for a change request. It skips the requests that are too large for a timeline.
func plannedStart(state *fsm.State, env *fsm.Environment, c *fsm.Change) (before, after *fsm.Environment, ok bool) {
	if c.Kind != fsm.ChangeEdit || c.StartTime() == 0 || c.Footprint == nil || c.Oversized() || len(c.Commands()) > maxTargetingChecks {
		return nil, nil, false
	}
	return effect.AtStart(state, env, c)
}

// compareAtStart gives the item of a command the difference at the request's start, if the item will have changed by then.
func compareAtStart(item *hoistv1.ChangedItem, command fsm.Command, before, after *fsm.Environment) {
	t := fsm.TargetOf(command)
	if item.GetAfter() == nil || item.GetBefore() == nil { // it does not edit a definition
		return
	}
	was, is := fsm.DiffCommand(before, command, math.MaxUint64).Before, fsm.DiffCommand(after, command, math.MaxUint64).Before
	if was == nil || is == nil || bytes.Equal(was, item.GetBefore()) {
		return
	}
	item.BeforeStart, item.AfterStart, item.Lines = was, is, describeRecordDiff(t.Object, t.Key, was, is)
	if len(item.GetLines()) == 0 {
		item.Lines = []string{"no difference from what is planned for its start time"}
	}
}

// writtenFlags returns the keys of the flags that a request with a footprint writes.
func writtenFlags(c *fsm.Change) (keys []string) {
	for _, node := range c.Footprint.Writes {
		if key, isFlag := strings.CutPrefix(node, string(model.ObjectFlag)+"/"); isFlag {
			keys = append(keys, key)
		}
	}
	return keys
}

// withTargetingAtStart replaces the warnings of targetingWarning with those that hold at the request's start.
func withTargetingAtStart(warnings problem.List, before, after *fsm.Environment, c *fsm.Change) problem.List {
	var targeting problem.List
	for _, key := range writtenFlags(c) {
		targeting = append(targeting, targetingWarning(before, after, key)...)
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
