package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/replay/stateversion"
)

// This file decides which definitions an emergency change may write. It may reduce exposure (exposure.go). Two exceptions exist for what
// has no off variant to move users to: movesUsersToLargestVariant and undoesConfigValue.

// allowsInEmergency reports whether an emergency change may write the definition of an item edit.
func (d policyDraft) allowsInEmergency(t *itemEdit) bool {
	return t.reducesExposureInEmergency(d.state.version) || t.movesUsersToLargestVariant(d.state.version) || d.undoesConfigValue(t)
}

// AllowsInEmergency reports whether a valid PutFlag or Restore writes a definition that an emergency change may write. It does not check
// permissions, and returns false for other commands.
func (e *Environment) AllowsInEmergency(c Command) bool {
	it, exists := e.item(model.ObjectFlag, c.target().Key)
	if !exists || c.target().Object != model.ObjectFlag {
		return false
	}
	t := &itemEdit{kind: model.ObjectFlag, before: it, after: it, overrides: e.Overrides(it.Key)}
	if restore, ok := c.(Restore); ok {
		if v := restore.keptVersion(e); v != nil && t.isPreviousConfigValue(v.Record) {
			return true
		}
		c = restore.write(e, nil)
	}
	put, ok := c.(PutFlag)
	if !ok {
		return false
	}
	t.flag = put.Flag.WithRanges(it.Flag())
	return t.reducesExposureInEmergency(StateVersion) || t.movesUsersToLargestVariant(StateVersion)
}

// emergencyRule returns the rule for emergency changes. Guards and requests keep the stricter rule.
func emergencyRule(stateVersion int) exposureRule {
	return exposureRule{version: stateVersion, allowsNarrowing: stateVersion >= stateversion.EmergencyNarrowing}
}

// reducesExposureInEmergency is reducesExposure under emergencyRule.
func (ie *itemEdit) reducesExposureInEmergency(stateVersion int) bool {
	if stateVersion < stateversion.EmergencyNarrowing {
		return ie.reducesExposure(stateVersion)
	}
	return ie.editsExistingFlag() && emergencyRule(stateVersion).onlyMovesUsersOff(ie.before.Flag(), ie.flagDefinition(), ie.overrides)
}

// movesUsersToLargestVariant reports whether an edit only reduces exposure, except that splits without the off variant move users to
// their largest variant. For example, stable=90%,canary=10% may become stable=100%.
func (ie *itemEdit) movesUsersToLargestVariant(stateVersion int) bool {
	if stateVersion < stateversion.SingleExposureRule {
		return false
	}
	if !ie.editsExistingFlag() {
		return false
	}
	moved, after := *ie.before.Flag(), ie.flagDefinition()
	moved.Rules = slices.Clone(moved.Rules)
	for i, rule := range moved.Rules {
		serve := model.ServeAt(after, model.TargetRule+rule.ID)
		if serve != nil && !rule.Disabled &&
			onlyGrowsLargestVariant(rule.Then.Split, *serve, moved.Off, servesOnlyFrom(&moved, i+1, serve.Variant)) {
			moved.Rules[i].Then = *serve
		}
	}
	if moved.Default != nil && after.Default != nil && onlyGrowsLargestVariant(moved.Default.Split, *after.Default, moved.Off, true) {
		moved.Default = after.Default
	}
	return onlyMovesUsersOff(stateVersion, &moved, after, ie.overrides)
}

// onlyGrowsLargestVariant reports whether before is a split without the off variant, and each of its users keeps the variant or gets the
// largest one, which is the first if several are equal. The same users must continue with the next rule, except that
// mayGainKeyless lets a single variant also cover the users who lack the bucketing attribute.
func onlyGrowsLargestVariant(before *evaluator.Split, after evaluator.Serve, off string, mayGainKeyless bool) bool {
	if before == nil {
		return false
	}
	var largest evaluator.Weight
	for _, w := range before.Weights {
		if w.Variant != "" && w.Variant == off {
			return false
		}
		if w.Variant != "" && w.Weight > largest.Weight {
			largest = w
		}
	}
	mayMove := func(from, to string) bool {
		return from == to || from != "" && from != off && to != "" && to == largest.Variant
	}
	current := after.Split
	if current == nil {
		return (mayMove(before.Missing, after.Variant) || before.Missing == "" && mayGainKeyless) &&
			!slices.ContainsFunc(before.Ranges, func(r evaluator.Range) bool { return r.From < r.To && !mayMove(r.Variant, after.Variant) })
	}
	return before.By == current.By && before.Salt == current.Salt && before.Hash == current.Hash &&
		mayMove(before.Missing, current.Missing) && onlyReassigns(before, current, mayMove)
}

// undoesConfigValue reports whether an undo gives a config its previous value. A config cannot be killed, so this is its emergency remedy.
func (d policyDraft) undoesConfigValue(t *itemEdit) bool {
	if d.state.version < stateversion.EmergencyUndo {
		return false
	}
	return t.isRestored() && t.after != nil && t.isPreviousConfigValue(t.after.Record)
}

func (ie *itemEdit) isPreviousConfigValue(record []byte) bool {
	v := ie.previousConfigValue()
	return v != nil && slices.Equal(v.Record, record)
}

// previousConfigValue returns the version of a config from before the last change of its value, or nil. Later versions must not change
// results, as an edit of the description does not. A change that was itself an undo does not count, because its undo would bring back the
// bad value. Neither does a version with another owner, because an emergency change skips the approval of teams.
func (ie *itemEdit) previousConfigValue() *itemVersion {
	if ie.kind != model.ObjectFlag || ie.before == nil || ie.before.Flag().Kind != evaluator.KindConfig {
		return nil
	}
	history, current := ie.before.versions, *ie.before.Flag()
	for n := len(history) - 1; n > 0 && history[n-1].Record != nil; n-- {
		earlier := mustDecode(evaluator.FlagOf(history[n-1].Record))
		if sameResults(&current, earlier) {
			continue
		}
		current.Value = earlier.Value
		if history[n].Verb == verbRestoreFlag || history[n].firstRevision() != history[n].Revision || !sameResults(&current, earlier) ||
			current.Owner != earlier.Owner {
			return nil
		}
		return history[n-1]
	}
	return nil
}
