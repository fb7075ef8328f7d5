package fsm

import (
	"bytes"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/definitions/direction"
	"github.com/hoistflags/hoist/internal/definitions/merge"
	"github.com/hoistflags/hoist/internal/replay/flagrule"
	"github.com/hoistflags/hoist/internal/replay/verdict"
)

// This file finds the parts of a request that would run in the opposite direction. See "Planned steps" in DESIGN.md.

// plannedPart is a default or rule that a command of a request writes, with its direction.
type plannedPart struct {
	command       int // index in the request
	rolloutTarget string
	moves         []direction.Move
}

// PlansRaise reports whether a request was written to raise a percentage, and to take a feature from no user. Unlike OnlyReducesExposure,
// it does not compare the request with what is served now.
func (c *Change) PlansRaise(e *Environment) bool {
	if !c.merges() {
		return false
	}
	raises := slices.DeleteFunc(e.plannedParts(c), func(p plannedPart) bool {
		off := c.Commands()[p.command].(PutFlag).Flag.Off
		return slices.ContainsFunc(p.moves, func(m direction.Move) bool { return m.To == off })
	})
	atBase := func(key string) *evaluator.Flag { return e.flagAsOf(key, c.Base) }
	_, rest := withoutParts(c.Commands(), raises, atBase)
	return len(raises) > 0 && !slices.ContainsFunc(rest, func(command Command) bool {
		put, isPut := command.(PutFlag)
		if !isPut {
			return command.Verb() == verbKill || command.Verb() == verbDisable
		}
		base := atBase(put.Flag.Key)
		return base != nil && (base.Enabled && !put.Flag.Enabled || slices.ContainsFunc(servingTargets(put.Flag), func(target string) bool {
			return flagrule.IsMoreOff(base, direction.ServeAt(put.Flag, target), direction.ServeAt(base, target))
		}))
	})
}

// plannedParts returns the defaults and rules of a request that have a direction.
func (e *Environment) plannedParts(c *Change) (parts []plannedPart) {
	for i, command := range c.Commands() {
		put, ok := command.(PutFlag)
		if !ok {
			continue
		}
		written := c.withSwitches(put)
		for _, target := range e.inferredRaises(c, written) {
			parts = append(parts, plannedPart{i, target, direction.Moves(e.flagAsOf(written.Key, c.Base), written, target)})
		}
	}
	return parts
}

// inferredRaises returns the defaults and rules of a flag that a request gives to more users than its base does, unless anything suggests
// that they were meant as reductions.
func (e *Environment) inferredRaises(c *Change, written *evaluator.Flag) (targets []string) {
	base := e.flagAsOf(written.Key, c.Base)
	if base == nil || base.Enabled && !written.Enabled {
		return nil
	}
	earlier, otherPaths := e.earlierSteps(c, base.Key), merge.ChangedFlagPaths(base, written)
	for _, target := range servingTargets(written) {
		was, is := direction.ServeAt(base, target), direction.ServeAt(written, target)
		if !base.Enabled && written.Enabled {
			was = evaluator.Serve{Variant: base.Off}
		}
		isLowered := func(step definitionChange) bool {
			return step.sets(target) && flagrule.IsMoreOff(written, is, direction.ServeAt(step.after, target))
		}
		if flagrule.IsMoreOff(written, was, is) && !slices.ContainsFunc(earlier, isLowered) {
			targets = append(targets, target)
			otherPaths = slices.DeleteFunc(otherPaths, func(path string) bool { return path == servePath(target) })
		}
	}
	editsOtherRules := slices.ContainsFunc(otherPaths, func(path string) bool {
		return !slices.Contains([]string{merge.PathEnabled, "name", "description", "tags"}, path)
	})
	return ifElse(!editsOtherRules && e.wasShownAsReduction(c, base.Key), nil, targets)
}

// sets reports whether a write has changed what a default or rule serves.
func (c definitionChange) sets(target string) bool {
	return c.before.Enabled != c.after.Enabled || !sameEncoding(direction.ServeAt(c.before, target), direction.ServeAt(c.after, target))
}

// servePath returns the path of package merge for what a default or rule serves.
func servePath(rolloutTarget string) string {
	if rule, isRule := strings.CutPrefix(rolloutTarget, model.TargetRule); isRule {
		return merge.RulePath(rule) + "/then"
	}
	return merge.PathDefault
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

// wasShownAsReduction reports whether the author or an approver of the request was shown that it takes a flag's feature from users.
func (e *Environment) wasShownAsReduction(c *Change, key string) bool {
	isPlannedRemoval := func(x approvedExtension) bool {
		by, ok := e.Change(x.By)
		return ok && by.NotBefore != 0 && !slices.ContainsFunc(by.Commands(), isLaunch) && hasRemovals(x.Rows, key)
	}
	return c.Shown != nil && (hasRemovals(c.Shown.Opened.Rows, key) ||
		slices.ContainsFunc(c.Shown.Approved, func(s verdict.Shown) bool { return hasRemovals(s.Rows, key) }) ||
		slices.ContainsFunc(c.Shown.Extensions, isPlannedRemoval))
}

// hasRemovals reports whether a record of internal/leader/coverage has users who lose a flag's feature. It is false for a partial effect.
func hasRemovals(rows, key string) bool {
	type flagRows struct {
		Key string `json:"key"`
	}
	var record struct {
		Removals []flagRows `json:"removals"`
	}
	return json.Unmarshal([]byte(rows), &record) == nil && slices.Contains(record.Removals, flagRows{key})
}

// overtakenParts returns the parts of a request that its merged commands would run in the opposite direction.
func (e *Environment) overtakenParts(c *Change, merged []Command, resolved []string) []plannedPart {
	isEdited := func(command Command) bool {
		return command.Verb() == verbPutFlag && e.lastWriteOf(nodeOf(command)) > c.Base
	}
	if !slices.ContainsFunc(merged, isEdited) {
		return nil
	}
	return slices.DeleteFunc(e.plannedParts(c), func(p plannedPart) bool {
		put := merged[p.command].(PutFlag)
		stored := e.storedFlag(put.Flag.Key)
		return stored == nil || len(merge.Unresolved([]merge.Conflict{{Path: servePath(p.rolloutTarget)}},
			merge.PathsOf(resolved, nodeOf(put)))) == 0 || !direction.IsOvertaken(p.moves, stored, c.withSwitches(put), p.rolloutTarget)
	})
}

// storedFlag returns the definition of a flag, or nil.
func (e *Environment) storedFlag(key string) *evaluator.Flag {
	if record, ok := e.Flag(key); ok {
		return record.Flag()
	}
	return nil
}

// withoutParts returns commands in which some defaults and rules stay as in the definitions that current returns. rest omits the commands
// that then change nothing.
func withoutParts(commands []Command, parts []plannedPart, current func(key string) *evaluator.Flag) (all, rest []Command) {
	all = slices.Clone(commands)
	for _, p := range parts {
		put := all[p.command].(PutFlag)
		if f := current(put.Flag.Key); f != nil && model.ServeAt(f, p.rolloutTarget) != nil {
			put.Flag = model.WithServe(put.Flag, p.rolloutTarget, *model.ServeAt(f, p.rolloutTarget))
		} else {
			put.Flag = new(*put.Flag)
			put.Flag.Rules = slices.DeleteFunc(slices.Clone(put.Flag.Rules),
				func(r evaluator.Rule) bool { return model.TargetRule+r.ID == p.rolloutTarget })
		}
		all[p.command] = put
	}
	return all, slices.DeleteFunc(slices.Clone(all), func(command Command) bool {
		put, isPut := command.(PutFlag)
		if !isPut {
			return false
		}
		f := current(put.Flag.Key)
		return f != nil && bytes.Equal(put.Flag.WithRanges(f).Canonical(), f.Canonical())
	})
}

// settleOvertaken leaves the overtaken parts out of a merge if the rest only reduces exposure, and otherwise adds a conflict for each.
func (e *Environment) settleOvertaken(stateVersion int, c *Change, m *mergeResult, overtaken []plannedPart) {
	commands, rest := withoutParts(m.commands, overtaken, e.storedFlag)
	if e.OnlyReducesExposure(rest) {
		m.commands, m.conflicts = commands, nil
		for _, p := range overtaken {
			m.nodes[nodeOf(commands[p.command])] = true
		}
		return
	}
	var found []conflict
	for _, p := range overtaken {
		value := merge.Conflict{Path: servePath(p.rolloutTarget)}
		x := e.itemConflict(stateVersion, c, p.command,
			textf("the request was planned as a raise of the %s, but would now take the feature from users", p.rolloutTarget), value)
		x.isOneValue = value.CanBeNamed()
		found = append(found, x)
	}
	m.conflicts = append(found, slices.DeleteFunc(m.conflicts, func(x conflict) bool {
		return x.isOneValue && slices.ContainsFunc(overtaken, func(p plannedPart) bool { return p.command == x.command })
	})...)
}
