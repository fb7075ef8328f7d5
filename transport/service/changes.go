package service

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/wire"
)

// changeService implements hoist.v1.ChangeService.
type changeService struct {
	handler
	ops operations.Changes
}

// Get implements hoistv1connect.ChangeServiceHandler.
func (s changeService) Get(ctx context.Context, r *hoistv1.GetChangeRequest) (*hoistv1.GetChangeResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	v, err := s.ops.View(caller, r.GetId(), operations.FindChange, nil)
	if err != nil {
		return nil, err
	}
	m := encodeChange(v, true)
	effect, warnings := s.ops.Review(ctx, v)
	m.Effect, m.Warnings, m.WarningDetails = effect, warnings.Strings(), warnings.Encode()
	return &hoistv1.GetChangeResponse{Change: m, Position: s.position(v.State)}, nil
}

// List implements hoistv1connect.ChangeServiceHandler.
func (s changeService) List(ctx context.Context, r *hoistv1.ListChangesRequest) (*hoistv1.ListChangesResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	if err := operations.CheckOneOf("status", r.GetStatus(), operations.ChangeStatuses...); err != nil {
		return nil, err
	}
	state := s.store.State()
	if r.GetEnvironment() != "" {
		if _, err := operations.FindReadableEnvironment(state, caller, r.GetEnvironment()); err != nil {
			return nil, err
		}
	}
	out := &hoistv1.ListChangesResponse{Position: s.position(state)}
	matches := func(env *fsm.Environment, c *fsm.Change) bool {
		return c.Kind != fsm.ChangePromotion && (r.GetEnvironment() == "" || env.Key() == r.GetEnvironment()) &&
			(r.GetStatus() == "" || strings.EqualFold(string(c.Status), r.GetStatus())) && (!r.GetOpen() || c.Open())
	}
	for _, v := range operations.ListChanges(state, caller, matches) {
		out.Changes = append(out.Changes, encodeChange(v, false))
	}
	return out, nil
}

// Move implements hoistv1connect.ChangeServiceHandler.
func (s changeService) Move(ctx context.Context, r *hoistv1.MoveChangeRequest) (*hoistv1.MoveChangeResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	var receipt *hoistv1.Receipt
	switch move := fsm.ChangeAction(r.GetMove()); {
	case move == fsm.ChangeActionRequestReview:
		receipt, err = s.ops.RequestReview(ctx, req, r.GetId(), r.GetReviewers(), r.GetComment())
	case len(r.GetReviewers()) > 0:
		err = rest.Malformed("reviewers", "only the action request-review takes reviewers")
	default:
		receipt, err = s.ops.Transition(ctx, req, operations.FindChange, fsm.TransitionChange{
			ID:      r.GetId(),
			Action:  move,
			Comment: r.GetComment(),
			Hash:    r.GetDiffHash(),
			At:      unixMillis(r.GetScheduledAt()),
			Zone:    r.GetTimezone(),
		})
	}
	if err != nil {
		return nil, err
	}
	v, err := s.ops.View(req.Caller, r.GetId(), operations.FindChange, receipt)
	return &hoistv1.MoveChangeResponse{Change: encodeChange(v, true), Receipt: receipt}, err
}

func unixMillis(t *timestamppb.Timestamp) int64 {
	if t == nil {
		return 0
	}
	return t.AsTime().UnixMilli()
}

// encodeChange returns the message of a change request with its blockers, and without the actions that they rule out. Its items are
// included only with detail. It returns nil for nil.
func encodeChange(v *operations.ChangeView, detail bool) *hoistv1.Change {
	if v == nil {
		return nil
	}
	m := wire.EncodeChange(v.Environment, v.Change, detail)
	m.Allowed, m.Blockers, m.CauseDetail = v.AllowedActions(), v.Blockers(), v.CauseDetail()
	if len(m.GetBlockers()) == 0 {
		m.Notice = v.Change.Notice
	}
	m.Hold = wire.EncodeHold(v.Change.Hold)
	m.NeedsOperator, m.Progress = v.NeedsOperator(), v.Progress(m.GetBlockers())
	m.ReviewPermission = v.ReviewPermission(m.GetProgress())
	if detail {
		m.DiffHash = v.ReviewHash()
	}
	for _, i := range v.LapsedApprovals() {
		m.Approvals[i].Lapsed = true
	}
	for _, b := range m.GetBlockers() {
		m.Allowed = slices.DeleteFunc(m.Allowed, func(move string) bool {
			// A request can be scheduled for a time after the freeze.
			return move == string(fsm.ChangeActionApply) ||
				move == string(fsm.ChangeActionSchedule) && b.GetCode() != string(model.KindFrozen)
		})
	}
	if detail {
		m.Items = operations.ChangedItems(v.State, v.Environment, v.Change)
		m.MissingTeams = v.MissingTeams()
	}
	return m
}
