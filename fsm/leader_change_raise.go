package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/definitions/merge"
	"github.com/hoistflags/hoist/internal/replay/flagrule"
	"github.com/hoistflags/hoist/internal/replay/verdict"
)

// This file finds the requests that were planned as raises, and would now run as reductions. See "Raises" in DESIGN.md.

// plannedRaise is a default or rule that a command of a request gives to more users.
type plannedRaise struct {
	command       int // index in the request
	rolloutTarget string
}

// PlansRaise reports whether a request was written to raise a percentage, and to take a feature from no user. Unlike OnlyReducesExposure,
// it does not compare the request with what is served now.
func (c *Change) PlansRaise(e *Environment) bool { return c.merges() && len(e.plannedRaises(c)) > 0 }

// plannedRaises returns the raises of a request. It returns none if any part of the request may be meant as a reduction.
func (e *Environment) plannedRaises(c *Change) (raises []plannedRaise) {
	for i, command := range c.Commands() {
		if command.Verb() == verbKill || command.Verb() == verbDisable {
			return nil
		}
		put, ok := command.(PutFlag)
		if !ok {
			continue
		}
		base, written := e.flagAsOf(put.Flag.Key, c.Base), c.withSwitches(put)
		if base == nil {
			continue
		}
		if base.Enabled && !written.Enabled {
			return nil
		}
		earlier := e.earlierSteps(c, base.Key)
		for _, part := range servingTargets(written) {
			was, is := serveOrDefault(base, part), serveOrDefault(written, part)
			if !base.Enabled && written.Enabled {
				was = evaluator.Serve{Variant: base.Off}
			}
			isLowered := func(step definitionChange) bool {
				planned := serveOrDefault(step.after, part)
				isSet := step.before.Enabled != step.after.Enabled || !sameEncoding(serveOrDefault(step.before, part), planned)
				return isSet && flagrule.IsMoreOff(written, is, planned)
			}
			switch {
			case flagrule.IsMoreOff(written, is, was):
				return nil
			case flagrule.IsMoreOff(written, was, is) && !slices.ContainsFunc(earlier, isLowered):
				raises = append(raises, plannedRaise{i, part})
			}
		}
	}
	return ifElse(e.wasShownAsReduction(c), nil, raises)
}

// serveOrDefault returns what a part of a flag serves, or its default if it lacks that rule.
func serveOrDefault(f *evaluator.Flag, rolloutTarget string) evaluator.Serve {
	return *cmp.Or(model.ServeAt(f, rolloutTarget), f.Default, &evaluator.Serve{})
}

// earlierSteps returns the writes to a flag since the base of a request that were planned to precede its start time.
func (e *Environment) earlierSteps(c *Change, key string) (steps []definitionChange) {
	versions := e.versionsForRequests(model.ObjectFlag, key)
	for i, v := range versions {
		if c.StartTime() == 0 || i == 0 || v.Revision <= c.Base || v.Record == nil || versions[i-1].Record == nil {
			continue
		}
		pair := writesOf(e, c, versions[i-1:i+1], evaluator.FlagOf)
		if pair[1].IsEarlierStage || pair[1].IsFirstStep || v.Verb == verbAdvanceSchedule {
			steps = append(steps, definitionChange{pair[0].Definition, pair[1].Definition})
		}
	}
	return steps
}

// wasShownAsReduction reports whether the author or an approver of the request was shown that it takes a feature from users.
func (e *Environment) wasShownAsReduction(c *Change) bool {
	isPlannedRemoval := func(x approvedExtension) bool {
		by, ok := e.Change(x.By)
		return ok && by.NotBefore != 0 && !slices.ContainsFunc(by.Commands(), isLaunch) && hasRemovals(x.Rows)
	}
	return c.Shown != nil && (hasRemovals(c.Shown.Opened.Rows) ||
		slices.ContainsFunc(c.Shown.Approved, func(s verdict.Shown) bool { return hasRemovals(s.Rows) }) ||
		slices.ContainsFunc(c.Shown.Extensions, isPlannedRemoval))
}

// hasRemovals reports whether a record of internal/leader/coverage has users who lose a feature. It is false for a partial effect.
func hasRemovals(rows string) bool {
	var record struct {
		Removals []struct{} `json:"removals"`
	}
	return json.Unmarshal([]byte(rows), &record) == nil && len(record.Removals) > 0
}

// overtakenRaises returns a conflict for each planned raise that the merged commands of a request would turn into a reduction.
func (e *Environment) overtakenRaises(stateVersion int, c *Change, merged []Command, resolved []string) (found []conflict) {
	isEdited := func(command Command) bool {
		return command.Verb() == verbPutFlag && e.lastWriteOf(nodeOf(command)) > c.Base
	}
	if !slices.ContainsFunc(merged, isEdited) {
		return nil
	}
	for _, raise := range e.plannedRaises(c) {
		put, part := merged[raise.command].(PutFlag), raise.rolloutTarget
		record, exists := e.Flag(put.Flag.Key)
		if !exists {
			continue
		}
		stored, path := record.Flag(), merge.PathDefault
		if rule, isRule := strings.CutPrefix(part, model.TargetRule); isRule {
			path = merge.RulePath(rule) + "/then"
		}
		enables := !stored.Enabled && c.withSwitches(put).Enabled
		values := merge.Unresolved([]merge.Conflict{{Path: path}}, merge.PathsOf(resolved, nodeOf(put)))
		if enables || len(values) == 0 || !flagrule.IsMoreOff(stored, serveOrDefault(put.Flag, part), serveOrDefault(stored, part)) {
			continue
		}
		x := e.itemConflict(stateVersion, c, raise.command,
			textf("the request was planned as a raise of the %s, but would now take the feature from users", part), values...)
		x.isOneValue = values[0].CanBeNamed()
		found = append(found, x)
	}
	return found
}
