package service

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/wire"
)

// promotionService implements hoist.v1.PromotionService.
type promotionService struct {
	handler
	ops operations.Changes
}

// Create implements hoistv1connect.PromotionServiceHandler.
func (s promotionService) Create(ctx context.Context, r *hoistv1.CreatePromotionRequest) (*hoistv1.CreatePromotionResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	receipt, v, err := s.ops.OpenPromotion(ctx, req, r)
	if err != nil || v == nil {
		return &hoistv1.CreatePromotionResponse{Receipt: receipt}, err
	}
	m := encodePromotion(v, true)
	m.Items = operations.ChangedItems(v.State, v.Environment, v.Change)
	if receipt.GetDryRun() { // no such promotion exists
		m.Id, m.Allowed = "", nil
	}
	return &hoistv1.CreatePromotionResponse{Promotion: m, Receipt: receipt}, nil
}

// Get implements hoistv1connect.PromotionServiceHandler.
func (s promotionService) Get(ctx context.Context, r *hoistv1.GetPromotionRequest) (*hoistv1.GetPromotionResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	v, err := s.ops.View(caller, r.GetId(), operations.FindPromotion, nil)
	if err != nil {
		return nil, err
	}
	m := encodePromotion(v, true)
	m.Items = operations.ChangedItems(v.State, v.Environment, v.Change)
	effect, warnings := s.ops.Review(ctx, v)
	m.Effect, m.Warnings, m.WarningDetails = effect, warnings.Strings(), warnings.Encode()
	return &hoistv1.GetPromotionResponse{Promotion: m, Position: s.position(v.State)}, nil
}

// List implements hoistv1connect.PromotionServiceHandler.
func (s promotionService) List(ctx context.Context, r *hoistv1.ListPromotionsRequest) (*hoistv1.ListPromotionsResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	size, err := rest.PageSize("pageSize", r.GetPageSize())
	if err != nil {
		return nil, err
	}
	state := s.store.State()
	page, next, err := operations.ListPromotions(state, caller, r, size)
	out := &hoistv1.ListPromotionsResponse{NextPageToken: next, Position: s.position(state)}
	for _, v := range page {
		out.Promotions = append(out.Promotions, encodePromotion(v, false))
	}
	return out, err
}

// Move implements hoistv1connect.PromotionServiceHandler.
func (s promotionService) Move(ctx context.Context, r *hoistv1.MovePromotionRequest) (*hoistv1.MovePromotionResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	receipt, err := s.ops.Transition(ctx, req, operations.FindPromotion, fsm.TransitionChange{
		ID:      r.GetId(),
		Action:  operations.ParsePromotionAction(r.GetMove()),
		Comment: r.GetComment(),
		Force:   r.GetForce(),
		Hash:    r.GetDiffHash(),
		At:      unixMillis(r.GetScheduledAt()),
		Zone:    r.GetTimezone(),
	})
	if err != nil {
		return nil, err
	}
	v, err := s.ops.View(req.Caller, r.GetId(), operations.FindPromotion, receipt)
	if err != nil || v == nil {
		return &hoistv1.MovePromotionResponse{Receipt: receipt}, err
	}
	m := encodePromotion(v, true)
	if r.GetMove() == string(fsm.ChangeActionValidate) {
		m.Items = operations.ChangedItems(v.State, v.Environment, v.Change)
	}
	return &hoistv1.MovePromotionResponse{Promotion: m, Receipt: receipt}, nil
}

// Compare implements hoistv1connect.PromotionServiceHandler.
func (s promotionService) Compare(ctx context.Context, r *hoistv1.ComparePromotionRequest) (*hoistv1.ComparePromotionResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	state := s.store.State()
	c, err := s.ops.Compare(ctx, state, caller, r.GetSourceEnvironment(), r.GetTargetEnvironment(), r.GetKind(), r.GetKeyPattern())
	if err != nil {
		return nil, err
	}
	out := &hoistv1.ComparePromotionResponse{Unchanged: int32(c.Unchanged), SourceRevision: c.SourceRevision,
		TargetRevision: c.TargetRevision, Position: s.position(state)}
	out.Items = operations.ComparedItems(state, caller.Tenant, r, c)
	return out, nil
}

// Drift implements hoistv1connect.PromotionServiceHandler.
func (s promotionService) Drift(ctx context.Context, r *hoistv1.DriftPromotionRequest) (*hoistv1.DriftPromotionResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	state := s.store.State()
	id := r.GetId()
	if id == "" {
		if id, err = s.lastPromotionInto(state, caller, r.GetTargetEnvironment()); err != nil {
			return nil, err
		}
	}
	env, c, err := operations.FindPromotion(state, caller, id)
	if err != nil {
		return nil, err
	}
	items, err := operations.DriftedItems(env, c)
	if err != nil {
		return nil, err
	}
	out := &hoistv1.DriftPromotionResponse{Id: id, Position: s.position(state)}
	for _, item := range items {
		out.Items = append(out.Items, operations.ChangedItem(item))
	}
	return out, nil
}

// lastPromotionInto returns the ID of the promotion that was executed last in an environment, which is not always the one created last.
func (s promotionService) lastPromotionInto(state *fsm.State, caller auth.Caller, target string) (string, error) {
	env, err := operations.FindReadableEnvironment(state, caller, target)
	if err != nil {
		return "", err
	}
	var last *fsm.Change
	for _, c := range env.Changes() {
		if c.Kind == fsm.ChangePromotion && c.Status == fsm.ChangeCompleted && (last == nil || c.Executed > last.Executed) {
			last = c
		}
	}
	if last != nil {
		return last.ID, nil
	}
	return "", &model.Error{
		Kind:   model.KindNotFound,
		Op:     "read drift",
		Target: "environment " + env.Key(),
		Detail: "no promotion into this environment has been executed yet",
	}
}

// encodePromotion returns the message of a promotion without its items, because describing thousands costs more than executing them.
func encodePromotion(v *operations.ChangeView, detail bool) *hoistv1.Promotion {
	m := wire.EncodePromotion(v.State, v.Environment, v.Change, detail)
	m.Allowed, m.Blockers, m.Hold = v.AllowedActions(), v.Blockers(), wire.EncodeHold(v.Change.Hold)
	m.Progress = v.Progress(m.GetBlockers())
	m.ReviewPermission = v.ReviewPermission(m.GetProgress())
	if len(m.GetBlockers()) == 0 {
		m.Notice = v.Change.Notice
	}
	if detail {
		m.MissingTeams = v.MissingTeams()
	}
	if detail && m.GetValidation() != nil {
		m.Validation.DiffHash, m.Stale = v.ReviewHash(), m.GetStale() || v.HasUncoveredApprovals()
	}
	for _, i := range v.LapsedApprovals() {
		m.Approvals[i].Lapsed = true
	}
	return m
}
