package fsm

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// This file decides which definitions an emergency change may write. It may reduce exposure (exposure.go). Two exceptions exist for what
// has no off variant to move users to: movesUsersToLargestVariant and undoesConfigValue. None of these may expose a dependent flag
// (exposure_graph.go).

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
	t := e.proposedEdit(it, nil)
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
	t.flag = definitionUnderCuts(StateVersion, put, it.Flag(), t.overrides).WithRanges(it.Flag())
	for target := range strings.FieldsSeq(put.Cuts) {
		x := scheduleCutBy(StateVersion, put.Flag, t.overrides, target)
		if x != nil && !returnsUsers(t.flag, *x, *model.ServeAt(put.Flag, target)) {
			return false
		}
	}
	return (t.reducesExposureInEmergency(StateVersion) || t.movesUsersToLargestVariant(StateVersion)) &&
		e.exposedDependent(StateVersion, []*itemEdit{t}) == ""
}

// allowsOverridesInEmergency reports whether an emergency change may do to the overrides of a flag what the command has done.
func (d policyDraft) allowsOverridesInEmergency(t *itemEdit) bool {
	if d.state.version < stateversion.CutsToAnyVariant {
		return !t.changesOverridesBeyondCuts() || model.Killed(t.overrides)
	}
	for _, is := range t.overrides {
		at := slices.IndexFunc(t.oldOverrides, ownedBy(is.Owner))
		switch {
		case at >= 0 && t.isCut && isCutOf(t.oldOverrides[at], is): // also in a killed flag, because the cut outlasts the kill
			if !returnsUsers(t.flagDefinition(), t.oldOverrides[at], *is.Progress.Cut) {
				return false
			}
		case model.Killed(t.overrides):
		case at < 0, t.oldOverrides[at] != is && !d.isStopped(t.oldOverrides[at], is):
			return false
		}
	}
	return model.Killed(t.overrides) || !slices.ContainsFunc(t.oldOverrides, func(was model.Override) bool {
		return !slices.ContainsFunc(t.overrides, ownedBy(was.Owner)) && !d.isAborted(was)
	})
}

// isCutOf reports whether a schedule differs from its earlier state by a new cut.
func isCutOf(was, is model.Override) bool {
	return was.Schedule != nil && was.Schedule == is.Schedule && was.Progress.State == is.Progress.State &&
		was.Effect != nil && is.Progress.Cut != nil && was.Progress.Cut != is.Progress.Cut
}

// returnsUsers reports whether a cut moves the users of a schedule only to off, to the schedule's other variant, or back to a definition.
func returnsUsers(f *evaluator.Flag, x model.Override, cut evaluator.Serve) bool {
	own := model.ServeAt(f, x.Controls)
	if own == nil {
		return false
	}
	served, defined := flagrule.WeightsOf(x.Effect.Serve), flagrule.WeightsOf(*own)
	for variant, weight := range flagrule.WeightsOf(cut) {
		if weight > max(served[variant], defined[variant]) && variant != x.Schedule.Base && !flagrule.HasOffValue(f, variant) {
			return false
		}
	}
	return true
}

// isStopped reports whether the command has ended the occurrence that served a config's value, or has paused an experiment.
func (d policyDraft) isStopped(was, is model.Override) bool {
	if key, isExperiment := strings.CutPrefix(is.Owner, model.OwnerExperiment); isExperiment {
		x, _ := d.env.Experiment(key)
		return x.State == model.ExperimentPaused
	}
	return yieldsToHotfix(d.state.version, was) && was.Schedule == is.Schedule && !is.Progress.On && is.Progress.State == was.Progress.State
}

// isAborted reports whether an override belonged to a rollout that has been aborted.
func (d policyDraft) isAborted(x model.Override) bool {
	id, isRollout := rolloutOf(x)
	r, exists := d.env.Rollout(id)
	return isRollout && exists && r.Phase == model.PhaseAborted
}

// emergencyRule returns the rule for emergency changes. Guards and requests keep the stricter rule.
func emergencyRule(stateVersion int) flagrule.ExposureRule {
	return flagrule.ExposureRule{Version: stateVersion, AllowsNarrowing: stateVersion >= stateversion.EmergencyNarrowing}
}

// reducesExposureInEmergency is reducesExposure under emergencyRule.
func (ie *itemEdit) reducesExposureInEmergency(stateVersion int) bool {
	if stateVersion < stateversion.EmergencyNarrowing {
		return ie.reducesExposure(stateVersion)
	}
	if !ie.editsExistingFlag() {
		return false
	}
	rule, before, after := emergencyRule(stateVersion), ie.before.Flag(), ie.flagDefinition()
	if stateVersion < stateversion.ServedEmergencies {
		return rule.OnlyMovesUsersOff(before, after, ie.overrides)
	}
	// The definition is served again when the overrides end, so both must reduce.
	return rule.OnlyMovesUsersOff(before, after, nil) && rule.OnlyMovesUsersOff(ie.withServes(before), ie.withServes(after), nil)
}

// withServes returns a definition, enabled, in which the defaults and rules serve what the flag's schedules, rollouts and experiments do.
func (ie *itemEdit) withServes(f *evaluator.Flag) *evaluator.Flag {
	enabled := *f
	enabled.Enabled = true
	return model.Effective(&enabled, selectOverrides(ie.overrides, func(x model.Override) bool {
		return x.Effect != nil && x.Effect.Enabled == nil
	}))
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
			flagrule.OnlyGrowsLargestVariant(rule.Then.Split, *serve, moved.Off, flagrule.ServesOnlyFrom(&moved, i+1, serve.Variant)) {
			moved.Rules[i].Then = *serve
		}
	}
	if moved.Default != nil && after.Default != nil &&
		flagrule.OnlyGrowsLargestVariant(moved.Default.Split, *after.Default, moved.Off, true) {
		moved.Default = after.Default
	}
	return flagrule.OnlyMovesUsersOff(stateVersion, &moved, after, ie.overrides)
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
		if flagrule.SameResults(&current, earlier) {
			continue
		}
		current.Value = earlier.Value
		if history[n].Verb == verbRestoreFlag || history[n].firstRevision() != history[n].Revision ||
			!flagrule.SameResults(&current, earlier) ||
			current.Owner != earlier.Owner {
			return nil
		}
		return history[n-1]
	}
	return nil
}
