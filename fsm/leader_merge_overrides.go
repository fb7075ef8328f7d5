package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/exposure"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// This file has what flag files, promotions and Terraform share under overrides. Their authors see only definitions. See "Edits under
// overrides" and "What a merge may serve" in DESIGN.md. Apply must never reach this file.

// authoredFlag is a flag as its author had it at the last merge, and as the author has it now.
type authoredFlag struct{ base, edited *evaluator.Flag }

// onlyDisable returns the part of an edit that is written even if the flag is withheld.
func (a authoredFlag) onlyDisable() authoredFlag {
	base := *a.edited
	base.Enabled = base.Enabled || a.base.Enabled
	return authoredFlag{base: &base, edited: a.edited}
}

// declaredEdit returns the edit that writes a merged flag. The previous values are the stored ones, except where the merge has taken a
// change of the author.
func (e *Environment) declaredEdit(a authoredFlag, merged *evaluator.Flag) FlagEdit {
	previous := new(*e.storedFlag(merged.Key))
	for _, x := range e.Overrides(merged.Key) {
		switch {
		case x.Effect == nil, !differsUnder(x, a.base, a.edited), differsUnder(x, a.edited, merged):
		case x.Controls == model.TargetEnabled:
			previous.Enabled = a.base.Enabled
		case merged.Kind == evaluator.KindConfig:
			previous.Value = a.base.Value
		default:
			previous = model.WithServe(previous, x.Controls, *model.ServeAt(a.base, x.Controls))
		}
	}
	return FlagEdit{PutFlag: PutFlag{Scope: model.Scope{Tenant: e.tenant, Environment: e.key}, Flag: merged}, Previous: previous}
}

// whyLeftOut returns why a merge must leave out a flag, because an override would hide its edit or turn it into a release, or "".
func (s *State) whyLeftOut(e *Environment, edit FlagEdit) string {
	commands, err := s.UnderOverrides(e, edit)
	if err != nil {
		return hiddenEditText(err)
	}
	// The overrides that the write stops release nothing.
	fe, put := s.newFlagEdit(e, FlagEdit{PutFlag: edit.PutFlag, Others: commands}), commands[len(commands)-1].(PutFlag)
	overrides := selectOverrides(fe.overrides, func(x model.Override) bool { return !put.Supersedes(x) && !fe.isRemoved(x) })
	return cmp.Or(e.gainUnderSchedule(edit.Flag, overrides), e.gainByEnable(edit.Flag, overrides))
}

// gainUnderSchedule is whyLeftOut for a flag that the merge stores as disabled, although a one-time schedule serves the flag now.
// The author of such an edit prepares a later release, and does not expect that users get it at once.
func (e *Environment) gainUnderSchedule(merged *evaluator.Flag, overrides []model.Override) string {
	stored := e.storedFlag(merged.Key)
	at := slices.IndexFunc(overrides, func(x model.Override) bool { return keepsEnabled(x) && x.Schedule.Cron == "" })
	switch {
	case at < 0, merged.Enabled:
		return ""
	case stored.Enabled: // the disable ends the schedule's occurrence
		return ""
	}
	o := mergeOutcome{env: e, merged: map[string]mergedDefinition{nodeName(model.ObjectFlag, merged.Key): mergedDefinitionOf(merged)}}
	now := recordDefinitions{recordOf: o.stored, enabledFlag: merged.Key, omitsTargets: true}
	after := recordDefinitions{recordOf: o.result, enabledFlag: merged.Key, omitsTargets: true}
	variants := exposure.Unchosen(after, merged.Key, now)
	if len(variants) == 0 {
		return ""
	}
	return fmt.Sprintf("it is disabled, but schedule %s keeps it enabled, so more users would get %q at once; "+
		"to release it, enable it in the same edit, and otherwise delete that schedule or wait for its end",
		overrides[at].Schedule.PublicID(), variants[0])
}

// gainByEnable is whyLeftOut for an edit that enables a flag for a new audience, such as the staff, while an override would serve
// it to further users. An enable without other edits passes, because it is meant to bring back what was served before.
func (e *Environment) gainByEnable(merged *evaluator.Flag, overrides []model.Override) string {
	key, enabled := merged.Key, *e.storedFlag(merged.Key)
	if enabled.Enabled || !merged.Enabled || slices.ContainsFunc(overrides, keepsEnabled) {
		return ""
	}
	enabled.Enabled = true
	if flagrule.SameResults(&enabled, normalizeForComparison(merged, &enabled)) {
		return ""
	}
	o := mergeOutcome{env: e, merged: map[string]mergedDefinition{nodeName(model.ObjectFlag, key): mergedDefinitionOf(merged)}}
	authors := recordDefinitions{recordOf: o.result, omitsTargets: true}
	for _, x := range selectOverrides(overrides, servesUnseen) {
		if x.Schedule != nil && e.OverrideYieldsTo(x, merged) {
			continue
		}
		served := overriddenDefinitions{authors, func(node string) []model.Override {
			return ifElse(node == nodeName(model.ObjectFlag, key), []model.Override{x}, nil)
		}}
		if variants := exposure.Unchosen(served, key, authors); len(variants) > 0 {
			return fmt.Sprintf(
				"%s, and would serve %q to more users than this edit does; end that first, or enable the flag without other edits",
				describeOverride([]model.Override{x}),
				variants[0],
			)
		}
	}
	return ""
}

// servesUnseen reports whether an override serves variants now that no definition or flag file shows.
func servesUnseen(x model.Override) bool {
	switch {
	case x.Owner == model.OwnerKill, x.Effect == nil, x.Controls == model.TargetEnabled:
		return false
	case x.Schedule != nil: // the result must not depend on the time of day
		return !x.Schedule.Declared() && x.Schedule.Cron == ""
	}
	return true
}
