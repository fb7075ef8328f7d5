package operations

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
	"github.com/hoistflags/hoist/internal/replay/stateversion"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/problem"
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
	blockers := allBlockers(v.State, v.Environment, v.Change, v.caller)
	if uncovered := v.uncoveredBlocker(); uncovered != nil {
		blockers = append(blockers, uncovered)
	}
	for _, e := range blockers {
		out = append(out, &hoistv1.ChangeBlocker{Code: string(e.Kind), Message: blockerText(e), Detail: blockerProblem(e).Encode()})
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

// NeedsOperator reports whether the request has a proposed unkill that waits for an operator.
func (v *ChangeView) NeedsOperator() bool {
	return v.State.NeedsOperator(v.Environment, v.Change, model.Actor{Kind: model.ActorSystem})
}

// ReviewPermission returns whether the caller may review the request. It returns nil if the status allows no approval, and for the
// response to a write, which a retry must repeat.
func (v *ChangeView) ReviewPermission() *hoistv1.ReviewPermission {
	if v.receipt != nil || !slices.Contains(v.Change.Allowed(), fsm.ChangeActionApprove) {
		return nil
	}
	approved, err := v.State.CheckReviewer(v.Environment, v.Change, v.caller.Actor)
	if err != nil {
		return &hoistv1.ReviewPermission{Denial: problem.FromError(apierror.From(err)).Encode()}
	}
	return &hoistv1.ReviewPermission{Allowed: true, Approved: approved}
}

// allBlockers is State.Blockers, including the leader's check of the plan and the schemas of values. The request's own values were
// validated when it was written, so only a merged value, or the value of a later rollout or schedule, can violate one.
func allBlockers(state *fsm.State, env *fsm.Environment, c *fsm.Change, caller auth.Caller) []*model.Error {
	blockers := state.Blockers(env, c, caller.Actor)
	for _, e := range blockers {
		if e.Code == phrase.CodeAuthorLacksPermission {
			e.Detail = explainInvalidAuthorToken(state, c, e.Detail)
		}
	}
	if len(blockers) > 0 || c.Oversized() || c.Status == fsm.ChangeDraft || c.Status == fsm.ChangeInvalid || !c.Open() {
		return blockers
	}
	if conflict := unscheduledBlocker(state, env, c); conflict != nil {
		return []*model.Error{conflict}
	}
	if !overridesValue(env, c) && !mayMergeUnderSchema(env, c) {
		return nil
	}
	after, err := state.AfterChange(env, c.ID)
	if _, planned, ok := plannedStart(state, env, c); ok {
		after, err = planned, nil
	}
	if err != nil { // it has ended, or it can only be applied at its scheduled time
		return nil
	}
	if invalid := invalidValues(context.Background(), env, after); invalid != nil {
		return []*model.Error{invalid}
	}
	return nil
}

// mayMergeUnderSchema reports whether a request puts a flag that has a schema, and may be merged with another write to that flag.
func mayMergeUnderSchema(env *fsm.Environment, c *fsm.Change) bool {
	return slices.ContainsFunc(c.Commands(), func(command fsm.Command) bool {
		put, ok := command.(fsm.PutFlag)
		if !ok {
			return false
		}
		stored, exists := env.Flag(put.Flag.Key)
		return exists && (c.StartTime() != 0 || stored.Revision > c.Base) && (put.Flag.Schema != nil || stored.Flag().Schema != nil)
	})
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

// blockerProblem returns a blocker as data.
func blockerProblem(e *model.Error) problem.Problem {
	worded := *e
	worded.Detail = blockerText(e)
	return problem.FromError(&worded)
}

// CauseDetail returns why the change request failed, or nil if it has not.
func (v *ChangeView) CauseDetail() *hoistv1.Problem {
	if v.Change.Status != fsm.ChangeFailed {
		return nil
	}
	return problem.FromCause(fsm.Reword(v.Change.Cause)).Encode()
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

// AllowedActions returns the names of the actions that the request's status allows at the cluster's state version.
func (v *ChangeView) AllowedActions() []string {
	names := v.Change.ActionNames()
	if v.State.NeedsOperator(v.Environment, v.Change, v.caller.Actor) {
		names = slices.DeleteFunc(names, func(name string) bool { // a proposed start time can still be moved
			return name == string(fsm.ChangeActionApply) || name == string(fsm.ChangeActionSchedule) && v.Change.StartAt == 0
		})
	}
	if v.State.ClusterVersion() >= stateversion.ScheduledReviews {
		return names
	}
	if v.Change.Status != fsm.ChangeScheduled {
		return names
	}
	return slices.DeleteFunc(names, func(name string) bool {
		return name == string(fsm.ChangeActionReject) || name == string(fsm.ChangeActionReturn)
	})
}
