package operations

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// This file lists and resumes the plans that are no schedules: change requests, promotions and rollouts.

// ListPlannedWrites returns the live rollouts, and the requests and promotions that are held or have a start time, the earliest first. An
// empty filter matches all.
func ListPlannedWrites(state *fsm.State, env *fsm.Environment, flag, status string) (list []*hoistv1.PlannedWrite) {
	onlyHeld := strings.EqualFold(status, string(model.ScheduleHeld))
	for _, c := range env.Changes() {
		if onlyHeld && c.Hold == nil { // its status would cost a dry run
			continue
		}
		if c.Open() && (c.StartTime() != 0 || c.Hold != nil) && (flag == "" || slices.Contains(state.FlagsWrittenBy(env, c), flag)) {
			list = append(list, plannedRequest(state, env, c))
		}
	}
	for _, r := range env.LiveRollouts() {
		if r.Phase.Live() && (flag == "" || r.Flag == flag) {
			list = append(list, plannedRollout(r))
		}
	}
	slices.SortStableFunc(list, func(a, b *hoistv1.PlannedWrite) int { return a.GetNext().AsTime().Compare(b.GetNext().AsTime()) })
	return slices.DeleteFunc(list, func(w *hoistv1.PlannedWrite) bool { return status != "" && !strings.EqualFold(w.GetStatus(), status) })
}

func plannedRequest(state *fsm.State, env *fsm.Environment, c *fsm.Change) *hoistv1.PlannedWrite {
	w := &hoistv1.PlannedWrite{Id: c.ID, Kind: "request", Subject: c.Title, Flags: state.FlagsWrittenBy(env, c), Status: "waiting",
		CreatedBy: wire.EncodeActor(c.Author), Hold: wire.EncodeHold(c.Hold), Notice: c.Notice}
	if c.Kind == fsm.ChangePromotion {
		w.Kind, w.Subject = "promotion", c.Promotion.Source
	}
	if at := c.StartTime(); at != 0 {
		w.Next = timestamppb.New(time.UnixMilli(at))
	}
	switch {
	case c.Hold.AwaitsResume():
		w.Status = string(model.ScheduleHeld)
	case c.Status != fsm.ChangeScheduled:
		w.Status = "not scheduled"
	case len(state.Blockers(env, c, c.Author)) > 0:
		w.Status = "blocked"
	}
	return w
}

func plannedRollout(r *model.Rollout) *hoistv1.PlannedWrite {
	w := &hoistv1.PlannedWrite{Id: r.ID, Kind: "rollout", Subject: r.Candidate, Flags: []string{r.Flag}, Status: "active",
		CreatedBy: wire.EncodeActor(r.By), Hold: wire.EncodeHold(fsm.RolloutHold(r))}
	switch {
	case w.GetHold() != nil:
		w.Status = string(model.ScheduleHeld)
	case r.Phase == model.PhasePaused:
		w.Status = string(model.SchedulePaused)
	case r.HoldEnd != 0:
		w.Next = timestamppb.New(time.UnixMilli(r.HoldEnd))
	}
	return w
}

func (s Schedules) resumeRollout(ctx context.Context, req Request, scope model.Scope, id string) (*hoistv1.ScheduleReceipt, error) {
	receipt, err := s.write(ctx, req, fixedCommand(fsm.TransitionRollout{Scope: scope, ID: id, Action: model.RolloutActionResume}))
	if err != nil {
		return nil, err
	}
	out := &hoistv1.ScheduleReceipt{Receipt: receipt}
	if _, env := s.writtenEnvironment(scope, receipt); env != nil {
		if r, exists := env.Rollout(id); exists && r.Phase.Live() {
			out.PlannedWrite = plannedRollout(r)
		}
	}
	return out, nil
}

// resumeRequest settles the conflicts of a request or validates a promotion again. A second write then schedules it, or applies it if its
// time has passed. If it lacks approvals, that write only records that it waits for them.
func (s Schedules) resumeRequest(ctx context.Context, req Request, scope model.Scope, id string) (*hoistv1.ScheduleReceipt, error) {
	if err := req.Caller.May(auth.Permission{Verb: fsm.EditChange{}.Verb()}, scope.Environment); err != nil {
		return nil, err
	}
	if err := s.awaitAcknowledged(ctx); err != nil {
		return nil, err
	}
	req.Options = proto.CloneOf(req.Options)
	if req.Options != nil {
		req.Options.ChangeTitle = "" // the request is its own approval
	}
	find := func(state *fsm.State) (*fsm.Environment, *fsm.Change, error) {
		state, err := state.AfterHolds(scope)
		if err != nil {
			return nil, nil, err
		}
		env, err := source.FindEnvironment(state, scope)
		if err != nil {
			return nil, nil, err
		}
		c, exists := env.Change(id)
		if !exists {
			_, err = findSchedule(env, id)
		}
		return env, c, err
	}
	env, c, err := find(s.store.State())
	if err != nil {
		return nil, err
	}
	renewal, err := renewalOf(env, c)
	if err != nil {
		return nil, err
	}
	var receipt *hoistv1.Receipt
	if renewal != nil {
		first := req
		first.Options = proto.CloneOf(req.Options)
		if req.Options.GetRequestId() != "" {
			first.Options.RequestId = partID(req.Options.GetRequestId(), 0)
		}
		if receipt, err = s.write(ctx, first, fixedCommand(renewal)); err != nil {
			return nil, err
		}
	}
	if !receipt.GetDryRun() {
		receipt, err = s.write(ctx, req, computedCommand(func(state *fsm.State) (fsm.Command, error) {
			env, c, err := find(state)
			if err != nil {
				return nil, err
			}
			return resumingAction(state, env, c), nil
		}))
		if err != nil {
			return nil, err
		}
	}
	out, state := &hoistv1.ScheduleReceipt{Receipt: receipt}, s.store.State()
	if env, c, err := find(state); err == nil && c.Open() {
		out.PlannedWrite = plannedRequest(state, env, c)
	}
	return out, nil
}

// renewalOf returns the command that bases a held request or promotion on the present state, or nil if it needs none.
func renewalOf(env *fsm.Environment, c *fsm.Change) (fsm.Command, error) {
	switch {
	case c.Hold == nil:
		return nil, nil
	case c.Kind == fsm.ChangePromotion:
		return fsm.TransitionChange{Scope: model.Scope{Tenant: env.Tenant(), Environment: env.Key()}, ID: c.ID,
			Action: fsm.ChangeActionValidate}, nil
	}
	return env.ResolvingEdit(c)
}

// resumingAction returns the action that brings a request or promotion as close to running as its approvals allow.
func resumingAction(state *fsm.State, env *fsm.Environment, c *fsm.Change) fsm.TransitionChange {
	action := fsm.TransitionChange{
		Scope:  model.Scope{Tenant: env.Tenant(), Environment: env.Key()},
		ID:     c.ID,
		Action: fsm.ChangeActionApply,
	}
	switch c = state.WithRequiredApprovals(env, c); {
	case c.Open() && c.Status != fsm.ChangeInvalid && c.ValidApprovals() < c.Required:
		action.Action, action.Comment, action.Resumes = fsm.ChangeActionComment, "It is resumed, and waits for approval.", c.Hold != nil
	case c.StartTime() > changereview.CurrentTime(state).UnixMilli():
		action.Action, action.At, action.Zone = fsm.ChangeActionSchedule, c.StartTime(), c.Zone
	}
	return action
}

// checkHoldStands rejects the approval of a held request or promotion, which an approver could mistake for a routine review.
func checkHoldStands(state *fsm.State, caller auth.Caller, cmd fsm.Command) error {
	action, ok := cmd.(fsm.TransitionChange)
	if !ok || action.Action != fsm.ChangeActionApprove {
		return nil
	}
	env, _, exists := state.Change(action.Tenant, action.ID)
	if !exists || caller.May(auth.Permission{Verb: action.Verb()}, env.Key()) != nil {
		return nil
	}
	state, err := state.AfterHolds(model.Scope{Tenant: env.Tenant(), Environment: env.Key()})
	if err != nil {
		return err
	}
	_, c, exists := state.Change(action.Tenant, action.ID)
	if !exists || !c.Hold.AwaitsResume() {
		return nil
	}
	return fsm.TargetOf(cmd).Annotate(heldError(c))
}

func heldError(c *fsm.Change) *model.Error {
	return &model.Error{Kind: model.KindState, Op: fsm.TransitionChange{Action: fsm.ChangeActionApprove}.Verb(), Revision: c.Revision,
		Detail:  "it is held, because " + c.Hold.Reason + "; resume it before it is approved again",
		Command: "hoist flag schedule resume " + c.ID, Purpose: "once the feature may reach more users"}
}
