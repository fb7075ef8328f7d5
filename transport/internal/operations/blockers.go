package operations

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/effect"
	"github.com/hoistflags/hoist/internal/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
)

// Blockers lists why the change request or promotion cannot be applied. A replayed write has none, because they describe the current state
// and not the one after the first attempt.
func (v *ChangeView) Blockers() (out []*hoistv1.ChangeBlocker) {
	if v.receipt.GetReplayed() {
		return nil
	}
	// Checking a large promotion costs as much as validating it, so only reads and the schedule action do it.
	if v.receipt != nil && v.Change.Kind == fsm.ChangePromotion && v.Change.Status != fsm.ChangeScheduled {
		return nil
	}
	for _, e := range allBlockers(v.State, v.Environment, v.Change, v.caller) {
		out = append(out, &hoistv1.ChangeBlocker{Code: string(e.Kind), Message: blockerText(e)})
	}
	return out
}

// LapsedApprovals returns the indexes of the approvals that no longer count. A replayed write has none; see Blockers.
func (v *ChangeView) LapsedApprovals() (indexes []int) {
	for i, a := range v.Change.Approvals {
		if !v.receipt.GetReplayed() && v.State.ApprovalLapsed(v.Environment, v.Change, a) {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// MissingTeams returns the owners whose teams must still approve. A replayed write has none; see Blockers.
func (v *ChangeView) MissingTeams() []string {
	if v.receipt.GetReplayed() {
		return nil
	}
	return v.State.MissingTeams(v.Environment, v.Change)
}

// allBlockers is State.Blockers, including the schemas of values. The request's own values were validated when it was written, so only
// the value of a later rollout or schedule can violate one.
func allBlockers(state *fsm.State, env *fsm.Environment, c *fsm.Change, caller auth.Caller) []*model.Error {
	blockers := state.Blockers(env, c, caller.Actor)
	for _, e := range blockers {
		e.Detail = explainInvalidAuthorToken(state, c, e.Detail)
	}
	if len(blockers) > 0 || c.Oversized() || c.Status == fsm.ChangeDraft || c.Status == fsm.ChangeInvalid || !overridesValue(env, c) {
		return blockers
	}
	after, err := state.AfterChange(env, c.ID)
	if err != nil { // it has ended, or it can only be applied at its scheduled time
		return nil
	}
	if invalid := invalidValues(context.Background(), env, after); invalid != nil {
		return []*model.Error{invalid}
	}
	return nil
}

// overridesValue reports whether a schedule or a rollout can set the value of a flag that a request writes.
func overridesValue(env *fsm.Environment, c *fsm.Change) bool {
	setsValue := func(x model.Override) bool { return x.Schedule != nil && x.Schedule.Value != nil }
	if slices.ContainsFunc(env.LiveRollouts(), func(r *model.Rollout) bool { return r.Plan().Target.Value != nil }) {
		return true
	}
	if c.Footprint == nil { // its flags are not recorded
		return slices.ContainsFunc(env.Scheduled(), setsValue)
	}
	return slices.ContainsFunc(c.Footprint.Writes, func(node string) bool {
		key, isFlag := strings.CutPrefix(node, string(model.ObjectFlag)+"/")
		return isFlag && slices.ContainsFunc(env.Overrides(key), setsValue)
	})
}

// explainInvalidAuthorToken rewords the detail of a blocker that quotes the error for the author's invalid token: it drops the verb and
// the target, and adds the remedy for a workload. It returns other details unchanged.
func explainInvalidAuthorToken(state *fsm.State, c *fsm.Change, detail string) string {
	if !strings.HasPrefix(detail, phrase.AuthorLacksPermission) {
		return detail
	}
	invalid, ok := errors.AsType[*model.Error](fsm.Can(state, c.Author, fsm.OpenChange{}.Verb(), model.Target{}))
	if !ok || invalid.Kind != model.KindUnknownToken {
		return detail
	}
	cause := invalid.Detail
	if token, found := state.Token(c.Author.Token); found && token.Workload {
		remedy := "restore the binding, or cancel the request"
		if token.RevokedAt > 0 {
			cause, remedy = "workload binding "+token.Name+" was revoked", "cancel the request"
		}
		cause += "; an approval does not unblock it, so " + remedy
	}
	return phrase.AuthorLacksPermission + cause
}

// blockerText returns the detail of an error with the object and the first problem, where the detail omits them.
func blockerText(e *model.Error) string {
	text := e.Detail
	if len(e.Problems) > 0 && !strings.Contains(text, e.Problems[0].Message) {
		text = e.Problems[0].Message
	}
	if e.Op == "" && e.Target != "" {
		text = e.Target + ": " + text
	}
	return text
}

// newlyBlocked describes the scheduled change requests, promotions and flag schedules that could run in the state before a write
// and cannot in the state after it. It covers all environments that the caller may read, because a write in one environment makes a
// promotion into another stale. launch is the command if mayLaunch reports true for it, and otherwise nil.
func newlyBlocked(before, after *fsm.State, req Request, revision uint64, launch fsm.Command) (warnings []string) {
	caller := req.Caller
	for _, env := range after.Environments(caller.Tenant) {
		scheduled, launched := env.ScheduledChanges(), launch != nil && fsm.TargetOf(launch).Environment == env.Key()
		old, existed := before.Environment(caller.Tenant, env.Key())
		if !existed || len(scheduled)+len(old.Freezes()) == 0 && !launched ||
			caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, env.Key()) != nil {
			continue
		}
		warnings = append(warnings, releasedChanges(old, env, after.Now())...)
		for _, c := range req.checked.reachedChanges(after, env, revision, scheduled) {
			now := allBlockers(after, env, c, caller)
			if len(now) == 0 {
				continue
			}
			if was, ok := old.Change(c.ID); !ok || was.Status != fsm.ChangeScheduled || len(allBlockers(before, old, was, caller)) == 0 {
				noun := "change request"
				if c.Kind == fsm.ChangePromotion {
					noun = "promotion"
				}
				outcome := "will fail at its scheduled time"
				if now[0].Kind == model.KindFrozen && env.HoldingFreeze(c) != nil {
					outcome = "will wait for the end of the freeze at its scheduled time"
				}
				warnings = append(warnings, fmt.Sprintf("%s %s (%q) in %s %s, %s: %s", noun, c.ID, c.Title,
					env.Key(), outcome, TimeText(c.NotBefore), blockerText(now[0])))
			}
		}
		if launched {
			warnings = append(warnings, newlyBlockedSchedules(old, env)...)
		}
	}
	return warnings
}

// reachedChanges returns those of an environment's scheduled requests that the write at a revision may have blocked, and reuses the slice.
// Checking a request costs a dry run, so a write of flags and segments leaves out the requests that no reference connects with it.
func (w *checkedWrite) reachedChanges(state *fsm.State, env *fsm.Environment, revision uint64, scheduled []*fsm.Change) []*fsm.Change {
	if !w.changesOnlyItems || w.editedChange != "" || len(scheduled) == 0 {
		return scheduled
	}
	var reached map[string]bool
	if env.Key() == w.target.Environment {
		reached = effect.ReachedRequests(state, env.EffectAt(revision))
	}
	return slices.DeleteFunc(scheduled, func(c *fsm.Change) bool { return !reached[c.ID] && !state.Stale(env, c) })
}

// changesOnlyItems reports whether a command changes nothing but flags and segments, with their schedules and rollouts.
func changesOnlyItems(cmd fsm.Command) bool {
	switch c := cmd.(type) {
	case fsm.Batch:
		return !slices.ContainsFunc(c.Commands, func(inner fsm.Command) bool { return !changesOnlyItems(inner) })
	case fsm.KillRollouts, fsm.FireTrigger:
		return true
	case fsm.Freeze, fsm.Unfreeze:
		return false
	}
	object := fsm.TargetOf(cmd).Object
	return object == model.ObjectFlag || object == model.ObjectSegment
}

// outdatedWarnings names the open change requests whose effect a write or a dry run has changed.
func (wr *writer) outdatedWarnings(req Request, receipt *hoistv1.Receipt) []string {
	w := req.checked
	env, ok := cmp.Or(w.simulated, wr.store.State()).Environment(w.target.Tenant, w.target.Environment)
	if !ok || receipt.GetReplayed() || receipt.GetItems() == 0 ||
		req.Caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, env.Key()) != nil {
		return nil
	}
	return env.OutdatedChanges(receipt.GetRevision())
}

// releasedChanges describes the overdue change requests that a freeze held before a write, and that are applied now.
func releasedChanges(before, after *fsm.Environment, now int64) (warnings []string) {
	for _, c := range before.ScheduledChanges() {
		if c.NotBefore <= now && before.HoldingFreeze(c) != nil && after.HoldingFreeze(c) == nil {
			warnings = append(warnings, fmt.Sprintf("change request %s (%q) in %s was due at %s, and is applied now",
				c.ID, c.Title, after.Key(), TimeText(c.NotBefore)))
		}
	}
	return warnings
}

// mayLaunch reports whether the command can give a rollout or an experiment control of a flag.
func mayLaunch(cmd fsm.Command) bool {
	switch c := cmd.(type) {
	case fsm.StartRollout, fsm.TransitionRollout, fsm.TransitionExperiment, fsm.TransitionChange:
		return true
	case fsm.Batch: // launches come last
		return len(c.Commands) > 0 && mayLaunch(c.Commands[len(c.Commands)-1])
	}
	return false
}

func newlyBlockedSchedules(before, after *fsm.Environment) (warnings []string) {
	for _, x := range after.Scheduled() {
		if why := after.ScheduleBlocker(x); why != "" && before.ScheduleBlocker(x) == "" {
			warnings = append(warnings, fmt.Sprintf("schedule %s: %s", x.Schedule.ID, why))
		}
	}
	return warnings
}
