package fsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// This file has the rules of [State.UnderOverrides] for schedules. schedule_cut.go applies their result.

// outcomeUnderSchedule is outcomeUnder for an edit that sets what a schedule controls.
func (fe flagEdit) outcomeUnderSchedule(x model.Override) (editOutcome, error) {
	switch {
	case x.Schedule.Declared() && fe.isDeclared(x):
		return needsNoCommand, fe.checkDeclaredUnderRamp(x)
	case fe.isAmbiguousUnder(x):
		return needsNoCommand, fe.hiddenError(x, fmt.Sprintf("at that time, schedule %s gives %s to more users, so the edit could be a "+
			"cut or a raise; plan it for a time outside that window", x.Schedule.ID, x.Schedule.Variant), "", "")
	case (fe.isFixed || fe.isDeclared(x)) && yieldsToEdit(fe.state.version, x, fe.stored, fe.Flag):
		return needsNoCommand, nil
	case fe.isFixed && (slices.Contains(strings.Fields(fe.Cuts), x.Controls) || fe.replaces(fe.state.version, x)):
		return needsNoCommand, nil
	}
	outcome := fe.intendedOutcome(x)
	switch {
	case outcome == needsNoCommand, fe.isFixed:
		return needsNoCommand, fe.checkNotHidden(x)
	case fe.isSupported(x, outcome):
		return outcome, nil
	case fe.isDormant(x):
		return needsNoCommand, nil
	}
	return needsNoCommand, fe.scheduleError(x, fmt.Sprintf("schedule %s would hide this edit until cluster version %d is active; "+
		"upgrade all servers, and run hoist cluster finalize", x.Schedule.PublicID(), stateversion.CutsToAnyVariant))
}

// intendedOutcome compares the edit with what a schedule serves.
func (fe flagEdit) intendedOutcome(x model.Override) editOutcome {
	switch {
	case fe.agreesWith(x): // a repeated cut must not raise the definition either
		return ifElse(x.Progress.Cut != nil && !fe.isDeclared(x), cutsSchedule, needsNoCommand)
	case keepsEnabled(x):
		return endsSchedule
	case fe.isBelow(x):
		return ifElse(fe.isDeclaredRaise(x, x.Schedule.Variant), needsNoCommand, cutsSchedule)
	case fe.isDeclared(x):
		return ifElse(isEndless(x) && fe.changes(x) && fe.continuesFrom(x), endsSchedule, needsNoCommand)
	case x.Effect.Value != nil, isEndless(x):
		return endsSchedule
	}
	return needsNoCommand
}

// isBelow reports whether the edit would be a cut of a schedule.
func (fe flagEdit) isBelow(x model.Override) bool {
	return scheduleCutBy(StateVersion, fe.Flag, []model.Override{x}, x.Controls) != nil
}

// continuesFrom reports whether a declared edit can end a schedule without undoing a reduction that its author may not know of.
func (fe flagEdit) continuesFrom(x model.Override) bool {
	previous := model.ServeAt(fe.Previous, x.Controls)
	switch {
	case x.Progress.Cut != nil:
		return previous != nil && hasSameWeights(*previous, x.Effect.Serve) && fe.hasStoredCut(x)
	case x.Progress.State != "":
		return false
	case x.Effect.Value != nil:
		return true
	}
	return previous != nil && !lowersServe(fe.Flag, x.Schedule.Variant, *previous, x.Effect.Serve)
}

// hasStoredCut reports whether the cut of a schedule has also lowered the definition. Otherwise a previous value that equals the cut is
// older than the cut, and does not show that the author knows of it.
func (fe flagEdit) hasStoredCut(x model.Override) bool {
	if x.Progress.Hold == nil {
		return false
	}
	before := fe.env.flagAsOf(x.Flag, x.Progress.Hold.Stop-1)
	return before != nil && lowersPart(x.Controls, x.Schedule.Variant, before, fe.Previous)
}

// isSupported reports whether the active state version can carry out an outcome.
func (fe flagEdit) isSupported(x model.Override, outcome editOutcome) bool {
	switch {
	case fe.isPromoted:
		return promotionsNameCuts(fe.state.version)
	case outcome == endsSchedule:
		return PutFlag{Flag: fe.Flag, Ends: x.Owner}.replaces(fe.state.version, x)
	}
	return fe.agreesWith(x) || scheduleCutBy(fe.state.version, fe.Flag, []model.Override{x}, x.Controls) != nil
}

// checkNotHidden rejects an edit that leaves a schedule in effect, unless users get the edit when that schedule ends.
func (fe flagEdit) checkNotHidden(x model.Override) error {
	id := x.Schedule.PublicID()
	switch {
	case fe.agreesWith(x), fe.isRemoved(x), fe.isDeclared(x) && !fe.changes(x):
		return nil
	case fe.isDeclared(x) && isEndless(x) && fe.exceedsCut(x): // also in a killed flag, because the cut outlasts the kill
		return fe.scheduleError(x, "it would undo the cut of schedule "+id)
	case fe.isDormant(x):
		return nil
	case x.Controls == model.TargetEnabled && x.Schedule.Cron != "":
		return nil // recurring switches alternate, so the result of the check would depend on the time of day
	case x.Schedule.End != "" && fe.isEmpty():
		return fe.scheduleError(x, fmt.Sprintf("that value is stored already, and schedule %s overrides it until its end", id))
	case x.Schedule.End != "":
		return nil
	case x.Schedule.Declared():
		return nil // apply rejects anything but its base, and explains how to edit its levels; see scheduleDraft.checkFlagEdit
	}
	return fe.scheduleError(x, fmt.Sprintf("schedule %s controls its %s and has no end, so no user would get this edit; "+
		"to keep its users, store what it serves in the flag before you delete it", id, rolloutTargetMessage(x.Controls).Current))
}

// isEmpty reports whether the write would store nothing. A planned edit may follow others, and one in an existing request withdraws an
// edit.
func (fe flagEdit) isEmpty() bool {
	return fe.Then == nil && len(fe.Others) == 0 && fe.changesNothing(fe.Flag)
}

// checkRepeatedDefinition rejects a write of the whole stored definition that would be a cut if it named anything. Its author probably
// wants to return to that definition, but a script that only repeats its write must not end a launch.
func (fe flagEdit) checkRepeatedDefinition(x model.Override) error {
	if fe.MayRepeat || len(fe.Named) > 0 || fe.Previous != nil || !fe.servesMoreUnder(x) || !fe.changesNothing(fe.Flag) {
		return nil
	}
	err := fe.scheduleError(x, fmt.Sprintf("that is the stored definition, and schedule %s would keep overriding it", x.Schedule.ID))
	err.Err = ErrRepeatedDefinition
	return err
}

// servesMoreUnder reports whether a schedule from outside the flag files gives users a variant or a value that the edit would take away.
func (fe flagEdit) servesMoreUnder(x model.Override) bool {
	switch {
	case x.Schedule == nil || x.Effect == nil || x.Schedule.Declared():
		return false
	case keepsEnabled(x), x.Effect.Value != nil: // the result must not depend on the time of day
		return x.Schedule.Cron == "" && !fe.agreesWith(x)
	}
	return fe.isBelow(x)
}

// checkDeclaredUnderRamp rejects a declared edit of what a schedule from flag files controls. The files themselves may replace their ramp
// by a split.
func (fe flagEdit) checkDeclaredUnderRamp(x model.Override) error {
	id := x.Schedule.PublicID()
	switch {
	case !fe.changes(x):
		return nil
	case fe.isPromoted:
		detail := fmt.Sprintf("schedule %s controls its %s; edit its levels in the flag files instead", id, x.Controls)
		return fe.hiddenError(x, detail, "", "")
	case fe.exceedsCut(x):
		served := model.Percent(weightAt(model.WithServe(fe.Flag, x.Controls, x.Effect.Serve), x.Controls, x.Schedule.Variant))
		return fe.hiddenError(x, fmt.Sprintf("it would undo the cut of schedule %s; first replace that schedule by the %s that it serves, "+
			"and then raise that percentage", id, served), "", "")
	}
	return nil
}

// exceedsCut reports whether the edit serves more than the cut of a schedule.
func (fe flagEdit) exceedsCut(x model.Override) bool {
	return x.Progress.Cut != nil && givesMore(fe.Flag, x.Schedule, x.Effect.Serve, *model.ServeAt(fe.Flag, x.Controls))
}

// scheduleError rejects the edit, and advises to delete the schedule. Unlike a resume, that never serves more than the definition.
func (fe flagEdit) scheduleError(x model.Override, detail string) *model.Error {
	return fe.hiddenError(x, detail, "to return its users to the flag's definition",
		"hoist flag schedule delete "+x.Schedule.PublicID()+changeOption(fe.env))
}

// isAmbiguousUnder reports whether a planned edit serves more than the definition and less than a window that has not begun yet.
func (fe flagEdit) isAmbiguousUnder(window model.Override) bool {
	if fe.Then == nil || fe.isDeclared(window) || window.Schedule.End == "" || !fe.isBelow(window) {
		return false
	}
	hasBegun := func(x model.Override) bool { return x.Owner == window.Owner && x.Effect != nil }
	if slices.ContainsFunc(fe.env.Overrides(window.Flag), hasBegun) {
		return false // the author sees the higher percentage
	}
	return fe.changes(window) && scheduledWeightIn(fe.Flag, window) > scheduledWeightIn(fe.stored, window)
}

// repeatsOff reports whether an edit names a default or rule that serves off already. That can only be meant for a schedule, even if none
// is in effect yet.
func (fe flagEdit) repeatsOff(target string) bool {
	own, off := model.ServeAt(fe.stored, target), evaluator.Serve{Variant: fe.Flag.Off}
	if own == nil || !namesServe(fe.Named, target) {
		return false
	}
	return hasSameWeights(*own, off) && hasSameWeights(*model.ServeAt(fe.Flag, target), off)
}

// withServedCuts returns a definition in which the parts that a command cuts serve what their schedules do. Those parts are planned as
// reductions, even if they lie above the definition.
func (e *Environment) withServedCuts(f *evaluator.Flag, put PutFlag) *evaluator.Flag {
	for _, target := range strings.Fields(put.Cuts) {
		if x := scheduleCutBy(StateVersion, put.Flag, e.Overrides(f.Key), target); x != nil {
			f = model.WithServe(f, target, x.Effect.Serve)
		}
	}
	return f
}

// OverrideYieldsTo reports whether storing a definition cuts or ends a schedule, even if the write names nothing.
func (e *Environment) OverrideYieldsTo(x model.Override, written *evaluator.Flag) bool {
	return yieldsToEdit(StateVersion, x, e.storedFlag(written.Key), written)
}

func yieldsToEdit(stateVersion int, x model.Override, was, is *evaluator.Flag) bool {
	return isLoweredUnder(stateVersion, x, was, is) || isDisabledUnder(x, was, is) || isOutgrown(x, was, is)
}

// Supersedes reports whether the command names a schedule as one that it cuts or ends.
func (put PutFlag) Supersedes(x model.Override) bool {
	return slices.Contains(strings.Fields(put.Cuts), x.Controls) || slices.Contains(strings.Fields(put.Ends), x.Owner)
}
