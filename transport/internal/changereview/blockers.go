package changereview

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	"github.com/hoistflags/hoist/internal/admission/changecheck"
	"github.com/hoistflags/hoist/internal/format/phrase"
	"github.com/hoistflags/hoist/internal/format/valueschema"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// HasConflict reports whether a request conflicts with a write that has been applied, so that it cannot run unless it is edited.
func HasConflict(state *fsm.State, env *fsm.Environment, id string) bool {
	c, ok := env.Change(id)
	if !ok {
		return false
	}
	v := state.MergeVerdict(env, c, fsm.TransitionChange{Action: fsm.ChangeActionApply})
	return v != nil && len(v.Conflicts) > 0
}

// Blockers is State.Blockers, including the leader's check of the plan and the schemas of values. The request's own values were
// validated when it was written, so only a merged value, or the value of a later rollout or schedule, can violate one.
func Blockers(state *fsm.State, env *fsm.Environment, c *fsm.Change, caller auth.Caller) []*model.Error {
	blockers := state.Blockers(env, c, caller.Actor)
	for _, e := range blockers {
		if e.Code == phrase.CodeAuthorLacksPermission {
			e.Detail = explainInvalidAuthorToken(state, c, e.Detail)
		}
	}
	if len(blockers) > 0 || c.Oversized() || c.Status == fsm.ChangeDraft || c.Status == fsm.ChangeInvalid || !c.Open() {
		return blockers
	}
	if conflict := UnscheduledBlocker(state, env, c); conflict != nil {
		return []*model.Error{conflict}
	}
	if !overridesValue(env, c) && !mayMergeUnderSchema(env, c) {
		return nil
	}
	after, err := state.AfterChange(env, c.ID)
	if _, planned, ok := PlannedStart(state, env, c); ok {
		after, err = planned, nil
	}
	if err != nil { // it has ended, or it can only be applied at its scheduled time
		return nil
	}
	if invalid := InvalidValues(context.Background(), env, after); invalid != nil {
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
		key, isFlag := itemnode.CutFlag(node)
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

// BlockerProblem returns a blocker as data.
func BlockerProblem(e *model.Error) problem.Problem {
	worded := *e
	worded.Detail = BlockerText(e)
	return problem.FromError(&worded)
}

// BlockerText returns the detail of an error with the object and the first problem, where the detail omits them.
func BlockerText(e *model.Error) string {
	text := e.Detail
	if len(e.Problems) > 0 && !strings.Contains(text, e.Problems[0].Message) {
		text = e.Problems[0].Message
	}
	if e.Op == "" && e.Target != "" {
		text = e.Target + ": " + text
	}
	return text
}

// UnscheduledBlocker returns why an approved request cannot be scheduled for its start time. It returns nil for any other request.
func UnscheduledBlocker(state *fsm.State, env *fsm.Environment, c *fsm.Change) *model.Error {
	now := time.Now()
	if c.Status != fsm.ChangeApproved || c.StartAt <= now.UnixMilli() {
		return nil
	}
	schedule := fsm.TransitionChange{
		Scope:  model.Scope{Tenant: env.Tenant(), Environment: env.Key()},
		ID:     c.ID,
		Action: fsm.ChangeActionSchedule,
		At:     c.StartAt,
	}
	_, _, err := changecheck.SimulateAction(context.Background(), state, schedule, now)
	if conflict, ok := errors.AsType[*model.Error](err); ok && conflict.Kind == model.KindConflict {
		return conflict
	}
	return nil // any other error is a blocker of its own
}

// ValidationTimeout limits the validation of values against their schemas in requests that propose nothing.
const ValidationTimeout = 10 * time.Second

// InvalidValues returns the error of a value that does not match its schema after a previewed write, or nil.
func InvalidValues(ctx context.Context, before, after *fsm.Environment) *model.Error {
	ctx, cancel := context.WithTimeout(ctx, ValidationTimeout)
	defer cancel()
	return fsm.InvalidValues(before, after, valueschema.Compiler(ctx))
}
