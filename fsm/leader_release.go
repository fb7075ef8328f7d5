package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/canonical"
)

// This file finds the writes that need a confirmation because of the stop that they end. See "Ending a stop" in design/plans.md.

// Release describes a write that ends a stop, and gives a feature to users whom its author may not expect.
type Release struct {
	Node   string // the flag or segment that was stopped
	Reason string // a complete sentence

	// OwnEdit is set if the caller has written the version before the stop. It is the revision of the version before that one.
	OwnEdit uint64
}

// maxReleases limits the work for a write of many flags.
const maxReleases = 10

// Releases returns the first releases of a command, or of the request that it applies or schedules, and the environment as that leaves
// it. It returns nil for a command that fails, which its write reports.
func (s *State) Releases(e *Environment, by model.Actor, c Command) (releases []Release, after *Environment) {
	w := s.stopEndingWriteOf(e, by, c)
	stops := slices.DeleteFunc(w.endedStops(e), func(stop standingStop) bool { return stop.raisedFlag(s, w, e.latest(), nil) == "" })
	if len(stops) == 0 && w.undoneAfter == 0 {
		return nil, nil
	}
	after, err := w.preview()
	if err != nil {
		return nil, nil
	}
	effect := EffectBetween(e, after)
	for _, stop := range stops {
		if len(releases) == maxReleases || !stop.isEndedBy(effect) && !addsEnablingSchedule(effect, stop.flag) {
			continue
		}
		if raised := stop.raisedFlag(s, w, effect.Before, effect.After); raised != "" {
			releases = append(releases, Release{Node: nodeName(model.ObjectFlag, stop.flag), Reason: stop.describeRaise(raised)})
		}
	}
	if w.undoneAfter != 0 {
		releases = append(releases, s.undoneStops(effect, by, w.undoneAfter)...)
	}
	return releases, after
}

// stopEndingWrite is what a direct write, a request, a promotion and a rollback have in common. The zero value ends no stop.
type stopEndingWrite struct {
	switched    []string // the flags that it may unkill or enable
	undoneAfter uint64   // the revision that an undo restores; 0 for any other write
	isFromFiles bool
	preview     func() (*Environment, error)
}

func (s *State) stopEndingWriteOf(e *Environment, by model.Actor, c Command) (w stopEndingWrite) {
	commands := []Command{c}
	switch c := c.(type) {
	case TransitionChange:
		return s.stopEndingAction(e, c)
	case Batch:
		commands, w.isFromFiles = c.Commands, c.Files
	}
	w.addCommands(e, commands)
	if len(w.switched) == 0 && w.undoneAfter == 0 {
		return w
	}
	w.preview = func() (*Environment, error) {
		if err := Check(Batch{Scope: model.Scope{Tenant: e.tenant, Environment: e.key}, Commands: commands}); err != nil {
			return nil, err
		}
		return s.AfterCommands(e, by, slices.DeleteFunc(slices.Clone(commands), isLaunch)) // a rollout that it starts is its own raise
	}
	return w
}

func (s *State) stopEndingAction(e *Environment, action TransitionChange) (w stopEndingWrite) {
	c, exists := e.Change(action.ID)
	if !exists || c.Oversized() {
		return w
	}
	w.isFromFiles, w.preview = c.Files, func() (*Environment, error) { return s.AfterChange(e, c.ID) }
	switch {
	case action.Action == ChangeActionRollback && c.Status == ChangeCompleted:
		w.undoneAfter, w.preview = c.Executed-1, func() (*Environment, error) {
			return s.previewEnvironment(e, c.Author, false, func(d *draft) error { return d.restorePromotedItems(c) })
		}
	case !c.Open(), !slices.Contains([]ChangeAction{ChangeActionApply, ChangeActionSchedule, ChangeActionValidate}, action.Action):
	case action.Action == ChangeActionValidate && c.StartAt == 0: // a later action executes it
	case c.Kind == ChangePromotion:
		for _, node := range (&draft{state: s, env: e}).nodesWrittenBy(c) {
			if key, isFlag := flagKey(node); isFlag && e.isSwitchedOff(key) {
				w.switched = append(w.switched, key)
			}
		}
	default:
		w.addCommands(e, c.Commands())
	}
	return w
}

func (w *stopEndingWrite) addCommands(e *Environment, commands []Command) {
	undoes := func(revision uint64) { w.undoneAfter = min(cmp.Or(w.undoneAfter, revision), revision) }
	for _, c := range commands {
		key, mayEnable := c.target().Key, c.Verb() == verbEnable
		switch c := c.(type) {
		case Unkill:
			w.switched = append(w.switched, key)
		case PutFlag:
			mayEnable = c.Flag != nil && c.Flag.Enabled
		case PutSchedule:
			if mayEnable = c.Schedule != nil && c.Schedule.Action == model.ActionEnable; mayEnable {
				key = c.Schedule.Flag
			}
		case Restore:
			mayEnable = c.Object == model.ObjectFlag
			undoes(c.Revision)
		case Revert:
			undoes(c.To)
		}
		if mayEnable && e.isSwitchedOff(key) {
			w.switched = append(w.switched, key)
		}
	}
}

// isSwitchedOff reports whether a flag exists, and its definition or a schedule disables it. Every edit of a flag calls it, so it decodes
// only a flag with overrides.
func (e *Environment) isSwitchedOff(key string) bool {
	compiled, _, exists := e.snapshot.Flag(key)
	switch {
	case !exists || compiled.Kind() == evaluator.KindConfig || compiled.Constant() == nil:
		return false
	case len(e.Overrides(key)) == 0:
		return compiled.Constant().Reason == evaluator.ReasonDisabled
	}
	return !e.latest().Flag(key).switchedOn()
}

func (e *Environment) latest() *EnvironmentView {
	return &EnvironmentView{env: e, revision: latestRevision}
}

func (w *stopEndingWrite) endedStops(e *Environment) (stops []standingStop) {
	for _, key := range sortedSet(w.switched) {
		if e.isUntouchedSinceDisable(key) {
			continue
		}
		if stop, exists := e.latest().standingStopOf(key); exists {
			stops = append(stops, stop)
		}
	}
	return stops
}

// isUntouchedSinceDisable spares most enables the comparison. It reports whether the last write of a flag has only disabled it, and no
// other item or override can have raised it.
func (e *Environment) isUntouchedSinceDisable(key string) bool {
	it, exists := e.item(model.ObjectFlag, key)
	if !exists || len(it.versions) < 2 || len(e.Overrides(key))+len(it.referencedNodes())+len(e.Referrers(model.ObjectFlag, key)) > 0 {
		return false
	}
	was, is := it.versions[len(it.versions)-2], it.newestVersion()
	return is.Verb == verbDisable && was.Record != nil &&
		bytes.Equal(canonical.From(was.Record, "variants"), canonical.From(is.Record, "variants"))
}

// addsEnablingSchedule reports whether a write plans to enable a flag.
func addsEnablingSchedule(w *WriteEffect, flag string) bool {
	return slices.ContainsFunc(w.After.Flag(flag).Overrides, func(x model.Override) bool {
		isSame := func(old model.Override) bool { return old.Owner == x.Owner && old.Schedule.Equal(x.Schedule) }
		return isEnablingSchedule(x) && !slices.ContainsFunc(w.Before.Flag(flag).Overrides, isSame)
	})
}

// raisedFlag returns the stopped flag or a dependent that would reach further users than before the stop, or "". That must hold both
// before and after the write, so that the write's own raise does not count. after may be nil.
func (stop standingStop) raisedFlag(s *State, w stopEndingWrite, before, after *EnvironmentView) string {
	dependents := EffectBetween(before.env, before.env).Dependents(nodeName(model.ObjectFlag, stop.flag))
	for _, key := range slices.AppendSeq([]string{stop.flag}, dependents) {
		var declared []string
		if w.isFromFiles {
			declared = stop.nodesFromFiles(s.decidingNodes(before.env, key))
		}
		raised := stop.raisedVariants(s, key, before, declared)
		if len(raised) > 0 && (after == nil || sharesVariant(raised, stop.raisedVariants(s, key, after, declared))) {
			return key
		}
	}
	return ""
}

// nodesFromFiles selects the items that match their flag files, or that only flag files have written since the stop.
func (stop standingStop) nodesFromFiles(nodes []string) []string {
	return slices.DeleteFunc(nodes, func(node string) bool {
		versions := stop.write.After.env.versions(splitNode(node))
		if len(versions) == 0 || versions[len(versions)-1].Files {
			return false
		}
		return slices.ContainsFunc(versions, func(v *itemVersion) bool { return v.Revision > stop.revision && v.writer != writerApply }) ||
			versions[len(versions)-1].writer != writerApply
	})
}

func sharesVariant(a, b []string) bool {
	return slices.ContainsFunc(a, func(variant string) bool { return slices.Contains(b, variant) })
}

func (stop standingStop) describeRaise(raised string) string {
	subject := ifElse(raised == stop.flag, "it", "flag "+stop.flag)
	since := fmt.Sprintf("%s was %s (revision %d)", subject, ifElse(stop.isDisable(), "disabled", "killed"), stop.revision)
	if !stop.isComparable(raised) {
		return fmt.Sprintf("flag %s may have been raised since %s, and its history does not show what it served then", raised, since)
	}
	return fmt.Sprintf("flag %s was raised after %s, so this reaches users who did not have the feature before", raised, since)
}
