package restore

import (
	"iter"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// A restore that keeps mitigations restarts no launch. A launch that has run since the backup may have been undone in any number of ways,
// so no list of cases is kept. Scheduled work of the backup stays scheduled only if it still is, for the same time, or if it has since run
// and only takes a feature away. Work that is held now is held again; see keptHolds.

// stoppedLaunches returns the commands that cancel the other requests and pause the other schedules of a restored environment.
func stoppedLaunches(backup *fsm.State, restored, current *fsm.Environment) (commands []fsm.Command) {
	if !sharesHistory(restored, current) {
		return nil
	}
	scope := model.Scope{Tenant: restored.Tenant(), Environment: restored.Key()}
	for _, change := range restored.ScheduledChanges() {
		if is, isHeld := heldChange(change, current); isHeld && is.Open() {
			continue
		}
		is, ok := current.Change(change.ID)
		run := fsm.TransitionChange{Scope: scope, ID: change.ID, Action: fsm.ChangeActionDue}
		if ok && (isStillScheduled(change, is) || is.Executed > 0 && takesFeatureAway(backup, run)) {
			continue
		}
		commands = append(commands, fsm.TransitionChange{Scope: scope, ID: change.ID, Action: fsm.ChangeActionCancel,
			Comment: "cancelled by a restore, because it has run, changed or been stopped since the backup"})
	}
	for x := range schedules(restored) {
		if _, isHeld := heldSchedule(x, current); isHeld {
			continue
		}
		s := x.Schedule
		run := fsm.AdvanceSchedule{Scope: scope, Flag: s.Flag, Rule: s.Rule, ID: s.ID}
		if x.Done() && x.Effect == nil || isStillPlanned(x, current) || hasRunSince(x, current) && takesFeatureAway(backup, run) {
			continue
		}
		commands = append(commands, fsm.SwitchSchedule{Scope: scope, Flag: s.Flag, Rule: s.Rule, ID: s.ID})
	}
	return append(commands, pausedExclusionEnds(restored, current)...)
}

// pausedExclusionEnds returns the commands that pause the end dates of off targets, unless they are still pending for the same time.
func pausedExclusionEnds(restored, current *fsm.Environment) (commands []fsm.Command) {
	scope := model.Scope{Tenant: restored.Tenant(), Environment: restored.Key()}
	pending := map[string]string{}
	for _, x := range current.EndDateSchedules("") {
		pending[x.Owner] = x.Next()
	}
	for _, x := range restored.EndDateSchedules("") {
		if pending[x.Owner] == x.Next() {
			continue
		}
		record, _ := restored.Flag(x.Flag) // it has a date, so it exists
		if flag := record.Flag(); fsm.TargetedVariant(flag, x.Schedule.TargetingKey) == flag.Off {
			commands = append(commands, fsm.SwitchSchedule{Scope: scope, Flag: x.Flag, ID: x.Schedule.ID})
		}
	}
	return commands
}

// sharesHistory reports whether the current environment knows any flag or request of the restored one. The environments of a new cluster
// have the same names, but nothing was stopped in them.
func sharesHistory(restored, current *fsm.Environment) bool {
	return slices.ContainsFunc(restored.Flags(),
		func(f *fsm.FlagRecord) bool { return len(current.History(model.ObjectFlag, f.Key)) > 0 }) ||
		slices.ContainsFunc(restored.Changes(), func(c *fsm.Change) bool {
			_, ok := current.Change(c.ID)
			return ok
		})
}

// isStillScheduled reports whether the current version of a request is scheduled with the same time and content.
func isStillScheduled(old, current *fsm.Change) bool {
	isEdit := func(e fsm.ChangeEvent) bool { return e.Action == fsm.ChangeActionEdit && e.Revision > old.Revision }
	return current.Status == fsm.ChangeScheduled && current.NotBefore == old.NotBefore && !slices.ContainsFunc(current.Events, isEdit)
}

// isStillPlanned reports whether a schedule has the same state and the same next run in the current environment. A recurring schedule
// repeats only its latest run, so it counts unless that run was skipped or ended early.
func isStillPlanned(x model.Override, current *fsm.Environment) bool {
	is, ok := sameSchedule(current, x)
	if !ok || is.Progress.State != x.Progress.State {
		return false
	}
	runs := is.Progress.Runs
	return is.Next() == x.Next() || x.Schedule.Cron != "" && !is.Done() && (len(runs) == 0 || runs[len(runs)-1].Why == "")
}

// hasRunSince reports whether the next run of a restored schedule has happened in the current environment.
func hasRunSince(x model.Override, current *fsm.Environment) bool {
	if is, ok := sameSchedule(current, x); ok {
		return is.Progress.Reached > x.Progress.Reached || x.Schedule.Cron != "" && is.Progress.State == ""
	}
	flag, ok := current.Flag(x.Flag) // the end date of a target is deleted together with the target
	return ok && x.Schedule.Action == model.ActionRemoveTarget && fsm.TargetedVariant(flag.Flag(), x.Schedule.TargetingKey) == ""
}

// sameSchedule returns the version of a schedule in another environment, unless it was deleted or replaced.
func sameSchedule(env *fsm.Environment, x model.Override) (model.Override, bool) {
	for _, is := range env.Overrides(x.Flag) {
		if is.Owner == x.Owner && is.Schedule.Equal(x.Schedule) {
			return is, true
		}
	}
	return model.Override{}, false
}

// schedules iterates over the overrides of an environment's schedules, sorted by flag.
func schedules(env *fsm.Environment) iter.Seq[model.Override] {
	return overrides(env, func(x model.Override) bool { return x.Schedule != nil })
}
