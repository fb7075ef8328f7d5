package restore

import (
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
)

// overdueLaunches returns the commands that stop the overdue work of a backup which the current state knows nothing about, as in a new
// cluster. An operator may have stopped that work after the backup. Work that only takes a feature away still runs, and work that a
// freeze of the backup holds is left to that freeze.
func overdueLaunches(backup, current *fsm.State, now int64) (commands []fsm.Command) {
	for restored := range environments(backup) {
		env, exists := current.Environment(restored.Tenant(), restored.Key())
		scope := model.Scope{Tenant: restored.Tenant(), Environment: restored.Key()}
		for _, r := range restored.LiveRollouts() {
			if exists && hasRollout(env, r.ID) || !isOverdueRaise(restored, r, now) {
				continue
			}
			commands = append(commands,
				fsm.TransitionRollout{Scope: scope, ID: r.ID, Action: model.RolloutActionPause, Reason: "it was overdue after a restore"})
		}
		if !exists || !sharesHistory(restored, env) { // otherwise stoppedLaunches compares each plan with its current version
			commands = append(commands, overduePlans(backup, restored, now)...)
		}
	}
	return commands
}

func hasRollout(env *fsm.Environment, id string) bool {
	_, ok := env.Rollout(id)
	return ok
}

// isOverdueRaise reports whether a rollout's hold has ended, so that it would give a feature to more users at once.
func isOverdueRaise(env *fsm.Environment, r *model.Rollout, now int64) bool {
	if r.Phase != model.PhaseHolding || r.HoldEnd > now || isFrozen(env, r.Flag, now) {
		return false
	}
	flag, _ := env.Flag(r.Flag) // a flag outlasts its live rollouts
	return r.Candidate != flag.Flag().Off
}

// overduePlans returns the commands that cancel the overdue requests and pause the overdue schedules of a restored environment.
func overduePlans(backup *fsm.State, restored *fsm.Environment, now int64) (commands []fsm.Command) {
	scope := model.Scope{Tenant: restored.Tenant(), Environment: restored.Key()}
	for _, change := range restored.ScheduledChanges() {
		run := fsm.TransitionChange{Scope: scope, ID: change.ID, Action: fsm.ChangeActionDue}
		if change.NotBefore <= now && !isFrozen(restored, "", now) && !takesFeatureAway(backup, run) {
			commands = append(commands, fsm.TransitionChange{Scope: scope, ID: change.ID, Action: fsm.ChangeActionCancel,
				Comment: "cancelled by a restore, because it is overdue and may have been stopped since the backup"})
		}
	}
	for x := range schedules(restored) {
		s := x.Schedule
		run := fsm.AdvanceSchedule{Scope: scope, Flag: s.Flag, Rule: s.Rule, ID: s.ID}
		if due, ok := nextRun(x); ok && due <= now && !isFrozen(restored, s.Flag, now) && !takesFeatureAway(backup, run) {
			commands = append(commands, fsm.SwitchSchedule{Scope: scope, Flag: s.Flag, Rule: s.Rule, ID: s.ID})
		}
	}
	return commands
}

// takesFeatureAway reports whether the next run of a schedule or of a scheduled request gives no user a feature.
func takesFeatureAway(state *fsm.State, run fsm.Command) bool {
	return priority.Of(state, run) == priority.Urgent
}

// nextRun returns the time of a schedule's next run in unix ms. ok is false if it has none.
func nextRun(x model.Override) (at int64, ok bool) {
	next, err := time.Parse(model.InstantLayout, x.Next())
	return next.UnixMilli(), err == nil
}

// isFrozen reports whether an active freeze covers a flag, or with an empty key the whole environment.
func isFrozen(env *fsm.Environment, flag string, now int64) bool {
	return slices.ContainsFunc(env.Freezes(), func(f *model.Frozen) bool { return freezeActive(f, now) && f.Covers(flag) })
}
