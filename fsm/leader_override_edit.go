package fsm

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// This file decides what an edit does under the overrides of its flag, for every way to write. leader_override_schedule.go has the rules
// for schedules, and leader_override_launch.go those for rollouts and experiments. See "Edits under overrides" in DESIGN.md.

// FlagEdit is a valid definition that is to be written, with what is known about its author's intent.
type FlagEdit struct {
	PutFlag
	Named  []string  // the paths of package merge that the author has set, even if they are unchanged
	Others []Command // the remaining commands of the write, which may remove an override

	// Previous has the values that flag files, a promotion or Terraform had before the edit. It is nil if the author sees what is served.
	Previous *evaluator.Flag

	Proposal  *Proposal    // set if the edit is the whole of a direct write
	InRequest bool         // the edit goes into a change request
	Then      *Environment // has the flag as it will be when that request starts; nil if the request has no start time
	MayRepeat bool         // the author has a reason to write the stored definition again

	isFixed    bool // the edit is part of a stored request, so no command can be added or changed
	isPromoted bool // the write cannot delete a ramp or end a rollout
}

// ErrRepeatedDefinition is the cause of a rejection that [FlagEdit.MayRepeat] prevents.
var ErrRepeatedDefinition = errors.New("the write repeats the stored definition")

// editOutcome is what an accepted edit does with one override.
type editOutcome int

const (
	needsNoCommand editOutcome = iota // the override stays, or apply derives the cut or the end from the definition
	cutsSchedule
	endsSchedule
	stopsLaunch
)

// UnderOverrides returns the commands that make an edit take effect. They are its PutFlag, which names the schedules that it cuts or
// ends, after the commands that abort a rollout or pause an experiment. Such a command is returned alone if it is the whole edit.
//
// The error reports the first override that would hide the edit. The commands are then those for the other overrides.
func (s *State) UnderOverrides(e *Environment, edit FlagEdit) (commands []Command, err error) {
	if e.storedFlag(edit.Flag.Key) == nil {
		return []Command{edit.PutFlag}, nil
	}
	fe, put := s.newFlagEdit(e, edit), edit.PutFlag
	for _, x := range fe.overrides {
		outcome, hidden := fe.outcomeUnder(x)
		switch outcome {
		case cutsSchedule:
			put.Cuts = withWord(put.Cuts, x.Controls)
		case endsSchedule:
			put.Ends = withWord(put.Ends, x.Owner)
		case stopsLaunch:
			commands, put.Flag = append(commands, fe.stopOf(x)), fe.withKeptUsers(put.Flag, x)
		}
		if err == nil {
			err = hidden
		}
		if outcome == stopsLaunch && fe.isOnlyStop(x) {
			return commands, err
		}
	}
	for _, target := range servingTargets(put.Flag) {
		if fe.InRequest && fe.repeatsOff(target) {
			put.Cuts = withWord(put.Cuts, target)
		}
	}
	return append(commands, put), err
}

// withWord adds a word to a list that is separated by spaces, unless the list has it.
func withWord(list, word string) string {
	if slices.Contains(strings.Fields(list), word) {
		return list
	}
	return strings.TrimSpace(list + " " + word)
}

// flagEdit is the edit of an existing flag.
type flagEdit struct {
	FlagEdit
	state     *State
	env       *Environment
	stored    *evaluator.Flag
	overrides []model.Override // those that the edit will meet
}

func (s *State) newFlagEdit(e *Environment, edit FlagEdit) flagEdit {
	fe := flagEdit{FlagEdit: edit, state: s, env: e, stored: e.storedFlag(edit.Flag.Key), overrides: e.Overrides(edit.Flag.Key)}
	if edit.Then != nil { // the present rollouts and experiments count, because their ends are unknown
		isSchedule := func(x model.Override) bool { return x.Schedule != nil }
		fe.overrides = append(slices.DeleteFunc(slices.Clone(fe.overrides), isSchedule),
			selectOverrides(edit.Then.Overrides(edit.Flag.Key), isSchedule)...)
	}
	return fe
}

// outcomeUnder returns what the edit does with an override. It fails if the override would hide the edit.
func (fe flagEdit) outcomeUnder(x model.Override) (editOutcome, error) {
	switch {
	case x.Effect == nil:
		return needsNoCommand, nil
	case !fe.sets(x):
		return needsNoCommand, fe.checkRepeatedDefinition(x)
	case x.Schedule == nil:
		return fe.outcomeUnderLaunch(x)
	}
	return fe.outcomeUnderSchedule(x)
}

// sets reports whether the author has changed or named the part of the flag that an override controls. A part that is only repeated stays
// overridden, or else every apply of flag files would end the schedules of its flags.
func (fe flagEdit) sets(x model.Override) bool {
	return fe.changes(x) || fe.names(x) || fe.Previous != nil && differsUnder(x, fe.Previous, fe.Flag)
}

// changes reports whether the edit changes the stored value of the part that an override controls.
func (fe flagEdit) changes(x model.Override) bool { return differsUnder(x, fe.stored, fe.Flag) }

func (fe flagEdit) names(x model.Override) bool {
	switch {
	case x.Controls == model.TargetEnabled:
		return slices.Contains(fe.Named, merge.PathEnabled)
	case fe.Flag.Kind == evaluator.KindConfig: // an override replaces all fields of the value
		return slices.ContainsFunc(fe.Named, func(path string) bool { return strings.HasPrefix(path+"/", merge.PathValue+"/") })
	}
	return model.ServeAt(fe.Flag, x.Controls) != nil && namesServe(fe.Named, x.Controls)
}

// isDeclared reports whether the author of a value has seen its previous value instead of the override.
func (fe flagEdit) isDeclared(x model.Override) bool { return fe.Previous != nil && !fe.names(x) }

// isDeclaredRaise reports whether a declared value takes nothing from the users of its previous value. variant is the override's.
func (fe flagEdit) isDeclaredRaise(x model.Override, variant string) bool {
	return fe.isDeclared(x) && !lowersPart(x.Controls, variant, fe.Previous, fe.Flag)
}

// changesNothing reports whether a definition equals the stored one.
func (fe flagEdit) changesNothing(written *evaluator.Flag) bool {
	h := fe.env.historyOf(model.ObjectFlag, written.Key)
	return h.matches(written.Canonical(), h.current)
}

// agreesWith reports whether an override already serves what the edit sets.
func (fe flagEdit) agreesWith(x model.Override) bool {
	switch {
	case x.Effect.Enabled != nil:
		return *x.Effect.Enabled == fe.Flag.Enabled
	case fe.Flag.Kind == evaluator.KindConfig:
		return sameEncoding(x.Effect.Value, fe.Flag.Value)
	}
	return hasSameWeights(x.Effect.Serve, *model.ServeAt(fe.Flag, x.Controls))
}

// isDormant reports whether no user gets the part of the flag that an override controls. Its edits are stored, because they prepare the
// flag's return or belong to a stop.
func (fe flagEdit) isDormant(x model.Override) bool {
	isDisabledRule := func(r evaluator.Rule) bool { return r.Disabled && model.TargetRule+r.ID == x.Controls }
	switch {
	case model.Killed(fe.overrides), fe.Flag.Archived:
		return true
	case x.Controls == model.TargetEnabled, fe.Flag.Kind == evaluator.KindConfig:
		return false
	case fe.stored.Enabled && !fe.Flag.Enabled:
		return true
	}
	return !model.Effective(fe.Flag, fe.overrides).Enabled || slices.ContainsFunc(fe.Flag.Rules, isDisabledRule)
}

// isRemoved reports whether another command of the write can end an override, or makes it irrelevant.
func (fe flagEdit) isRemoved(x model.Override) bool {
	return slices.ContainsFunc(fe.Others, func(c Command) bool {
		switch c := c.(type) {
		case DropSchedule:
			return c.Flag == x.Flag && scheduleOwner(c.Rule, c.ID) == x.Owner
		case PutSchedule:
			return c.Schedule != nil && c.Schedule.Flag == x.Flag && c.Schedule.Owner() == x.Owner
		case TransitionRollout:
			return x.Owner == model.OwnerRollout+c.ID
		case TransitionExperiment:
			return x.Owner == model.OwnerExperiment+c.Key
		case Kill:
			return c.Key == x.Flag
		case SetEnabled:
			return c.Key == x.Flag && (!c.Enabled || x.Controls == model.TargetEnabled)
		}
		return false
	})
}

// hiddenError rejects the edit because of an override. command is the remedy, and may be empty.
func (fe flagEdit) hiddenError(x model.Override, detail, purpose, command string) *model.Error {
	return forCommand(fe.PutFlag,
		&model.Error{Kind: model.KindConflict, Revision: x.Revision, Detail: detail, Command: command, Purpose: purpose})
}

// differsUnder reports whether two definitions differ in the part that an override controls.
func differsUnder(x model.Override, a, b *evaluator.Flag) bool {
	switch {
	case x.Controls == model.TargetEnabled:
		return a.Enabled != b.Enabled
	case b.Kind == evaluator.KindConfig:
		return !sameEncoding(a.Value, b.Value)
	}
	own, other := model.ServeAt(a, x.Controls), model.ServeAt(b, x.Controls)
	return own != nil && other != nil && !hasSameWeights(*own, *other)
}

// controlledPath returns the path of package merge for the part of a flag that an override controls.
func controlledPath(x model.Override, f *evaluator.Flag) string {
	switch {
	case x.Controls == model.TargetEnabled:
		return merge.PathEnabled
	case f.Kind == evaluator.KindConfig:
		return merge.PathValue
	}
	return servePath(x.Controls)
}

// weightAt returns the weight that a default or rule of a definition gives to a variant. The definition must have that default or rule.
func weightAt(f *evaluator.Flag, target, variant string) int {
	return flagrule.WeightsOf(*model.ServeAt(f, target))[variant]
}

// hasEffects reports whether a rollout, an experiment or a schedule overrides a part of a flag now.
func (e *Environment) hasEffects(flag string) bool {
	return slices.ContainsFunc(e.Overrides(flag), func(x model.Override) bool { return x.Effect != nil })
}

// hiddenEditText returns the reason and the remedy of an error of [State.UnderOverrides], or "" for nil.
func hiddenEditText(err error) string {
	rejection, ok := errors.AsType[*model.Error](err)
	switch {
	case err == nil:
		return ""
	case !ok:
		return err.Error()
	case rejection.Command == "":
		return rejection.Detail
	}
	return fmt.Sprintf("%s; %s, run %s", rejection.Detail, rejection.Purpose, rejection.Command)
}

// hiddenEditConflicts returns a conflict for each command of a merged request that an override would hide. Until a request with a start
// time is due, the override may still end.
func (s *State) hiddenEditConflicts(e *Environment, c *Change, isDue bool) (conflicts []conflict) {
	if c.StartTime() > s.now && !isDue {
		return nil
	}
	for i, command := range c.merge.commands {
		put, isPut := command.(PutFlag)
		if !isPut || !e.hasEffects(put.Flag.Key) {
			continue
		}
		edit := FlagEdit{PutFlag: put, Named: merge.PathsOf(c.Named, nodeOf(put)), Others: c.merge.commands, MayRepeat: true, isFixed: true}
		if _, err := s.UnderOverrides(e, edit); err != nil {
			conflicts = append(conflicts, conflict{command: i, isInContent: true,
				summary: verbatim(fmt.Sprintf("flag %q: %s", put.Flag.Key, hiddenEditText(err)))})
		}
	}
	return conflicts
}

// StopsBeforeRestore returns the commands that end the rollouts which would otherwise hide or reject the restore of a flag. A revert must
// not fail because of an override, so there is no error.
func (s *State) StopsBeforeRestore(e *Environment, restore Restore) []Command {
	if restore.Object != model.ObjectFlag || !e.hasEffects(restore.Key) {
		return nil
	}
	put, ok := restore.write(e, nil).(PutFlag)
	if !ok {
		return nil
	}
	commands, _ := s.UnderOverrides(e, FlagEdit{PutFlag: put, Previous: e.storedFlag(restore.Key)})
	return commands[:len(commands)-1]
}
