package warnings

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// blockedWarnings describes the scheduled change requests, promotions and flag schedules that could run before a write and cannot
// after it. It covers all environments that the caller may read, because a write in one environment makes a promotion into another stale.
func (*Checker) blockedWarnings(_ context.Context, w *Write) (warnings problem.List) {
	before, after, caller, launch := w.Before, w.After, w.Caller, w.Launch
	if before == nil || !w.Receipt.GetChanged() {
		return nil
	}
	before, after = before.SharingForks(), after.SharingForks()
	for _, env := range after.Environments(caller.Tenant) {
		scheduled, launched := env.ScheduledChanges(), launch != nil && fsm.TargetOf(launch).Environment == env.Key()
		old, existed := before.Environment(caller.Tenant, env.Key())
		mayBlockSchedules := launched || env.Key() == w.Target.Environment && (len(w.schedules.keys) > 0 || w.IsFromFiles)
		if !existed || len(scheduled)+len(old.Freezes()) == 0 && !mayBlockSchedules ||
			caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, env.Key()) != nil {
			continue
		}
		warnings = append(warnings, releasedChanges(after, old, env)...)
		for _, c := range w.reachedChanges(env, scheduled) {
			now := changereview.Blockers(after, env, c, caller)
			if len(now) == 0 {
				continue
			}
			was, ok := old.Change(c.ID)
			if !ok || was.Status != fsm.ChangeScheduled || len(changereview.Blockers(before, old, was, caller)) == 0 {
				noun := "change request"
				if c.Kind == fsm.ChangePromotion {
					noun = "promotion"
				}
				subject := fmt.Sprintf("%s %s (%q)", noun, c.ID, c.Title)
				if !ok && w.Options.GetDryRun() { // the real write gets another ID
					subject = "this change"
				}
				outcome := "will fail at its scheduled time"
				if now[0].Kind == model.KindFrozen && env.HoldingFreeze(c) != nil {
					outcome = "will wait for the end of the freeze at its scheduled time"
				}
				warning := problem.New(problem.Blocked, "%s in %s %s, %s: ", subject, env.Key(), outcome, problem.TimeText(c.NotBefore))
				warning = withBlocker(warning, now[0])
				if id, ok := blockingRollout(now[0]); ok && c.Kind == fsm.ChangeEdit {
					warning = problem.New(problem.Blocked, "%s in %s %s, %s, if rollout %s is still running; %s",
						subject, env.Key(), outcome, problem.TimeText(c.NotBefore), id, describeOutcomeAfterRollout(env, c))
				}
				warnings = append(warnings, warning.About(model.ObjectChange, c.ID).WithTime(c.NotBefore))
			}
		}
		if mayBlockSchedules {
			warnings = append(warnings, newlyBlockedSchedules(old, env)...)
		}
	}
	return warnings
}

// blockingRollout returns the ID of the live rollout that causes an error.
func blockingRollout(e *model.Error) (id string, ok bool) {
	if id, ok = strings.CutPrefix(e.Command, "hoist rollout status "); ok {
		return id, true
	}
	return strings.CutPrefix(e.Command, "hoist rollout abort ")
}

// describeOutcomeAfterRollout returns what happens to a request that a rollout blocks, if the rollout completes first.
func describeOutcomeAfterRollout(env *fsm.Environment, c *fsm.Change) string {
	switch {
	case c.PlansRaise(env):
		return "if that has completed, the request is overtaken, and does not lower the percentage"
	case c.OnlyReducesExposure(env):
		return "if that has completed, the request runs, and takes the feature from users"
	}
	return "if that has completed, the request runs only if it was planned to take the feature away, or agrees with the result"
}

// conflictWarnings names the open requests that are not scheduled, and that conflict with a write or a dry run.
func (*Checker) conflictWarnings(_ context.Context, w *Write) (warnings problem.List) {
	env, ok := w.readableEnvironment()
	old, existed := w.environmentIn(w.Before)
	if !ok || !existed || w.Receipt.GetItems() == 0 || w.kills {
		return nil
	}
	for _, c := range slices.Backward(env.Changes()) {
		if c.Hold != nil { // resuming it settles the conflict
			continue
		}
		if c.Status == fsm.ChangeScheduled || c.Footprint == nil || c.Footprint.OutdatedAt != w.Receipt.GetRevision() || c.Oversized() ||
			!changereview.HasConflict(w.After, env, c.ID) || changereview.HasConflict(w.Before, old, c.ID) {
			continue
		}
		blockers := w.After.Blockers(env, c, c.Author)
		if at := slices.IndexFunc(blockers, func(e *model.Error) bool { return e.Kind == model.KindConflict }); at >= 0 {
			warning := problem.New(problem.Blocked, "%s can no longer be applied: ", changereview.Name(c))
			warnings = append(warnings, withBlocker(warning, blockers[at]).About(model.ObjectChange, c.ID))
		}
	}
	return warnings.Limit(maxFlagWarnings, "%d more change requests can no longer be applied")
}

// reachedChanges returns those of an environment's scheduled requests that the write may have blocked, and reuses the slice.
// Checking a request costs a dry run, so a write of flags and segments leaves out the requests that no reference connects with it.
func (w *Write) reachedChanges(env *fsm.Environment, scheduled []*fsm.Change) []*fsm.Change {
	if !w.changesOnlyItems || w.Options.GetChangeId() != "" || len(scheduled) == 0 {
		return scheduled
	}
	var reached map[string]bool
	if env.Key() == w.Target.Environment {
		if w.reachedRequests == nil {
			w.reachedRequests = effect.ReachedRequests(w.After, env.EffectAt(w.Receipt.GetRevision()))
		}
		reached = w.reachedRequests
	}
	return slices.DeleteFunc(scheduled, func(c *fsm.Change) bool { return !reached[c.ID] && !w.After.Stale(env, c) })
}

// withBlocker ends the message of a warning with a blocker, and takes the blocker's remedy.
func withBlocker(warning problem.Problem, blocker *model.Error) problem.Problem {
	cause := changereview.BlockerProblem(blocker)
	warning.Message += cause.Message
	return warning.WithRemedy(cause.Remedy)
}

// releasedChanges describes the overdue change requests that a freeze held before a write, and that it releases.
func releasedChanges(state *fsm.State, before, after *fsm.Environment) (warnings problem.List) {
	released := slices.DeleteFunc(before.ScheduledChanges(), func(c *fsm.Change) bool {
		return c.NotBefore > state.Now() || before.HoldingFreeze(c) == nil || after.HoldingFreeze(c) != nil
	})
	slices.SortStableFunc(released, func(a, b *fsm.Change) int { return cmp.Compare(a.NotBefore, b.NotBefore) })
	written := map[string]bool{}
	for _, c := range released {
		outcome := "is applied now"
		for _, flag := range state.FlagsOfPlan(after, c) {
			if written[flag] {
				outcome = "follows the earlier request for flag " + flag + "; if both raise it, they keep their planned distance"
			}
			written[flag] = true
		}
		warnings = append(warnings, problem.New(problem.Released, "change request %s (%q) in %s was due at %s, and %s",
			c.ID, c.Title, after.Key(), problem.TimeText(c.NotBefore), outcome).About(model.ObjectChange, c.ID).WithTime(c.NotBefore))
	}
	return warnings
}

func newlyBlockedSchedules(before, after *fsm.Environment) (warnings problem.List) {
	for _, x := range after.SchedulesAffectedSince(before) {
		why, notice := after.ScheduleOutlook(x)
		if why != "" && before.ScheduleBlocker(x) == "" {
			warnings = append(warnings,
				problem.New(problem.Blocked, "schedule %s: %s", x.Schedule.ID, why).About(objectSchedule, x.Schedule.ID))
		} else if notice != "" && before.ScheduleNotice(x) == "" {
			warnings = append(warnings, problem.New(problem.Weakened, "this write changes the effect of schedule %s: %s",
				x.Schedule.ID, notice).About(objectSchedule, x.Schedule.ID))
		}
	}
	return warnings
}
