package service

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// inboxService implements hoist.v1.InboxService.
type inboxService struct{ handler }

// Get implements hoistv1connect.InboxServiceHandler.
func (s inboxService) Get(ctx context.Context, r *hoistv1.GetInboxRequest) (*hoistv1.GetInboxResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	state := s.store.State()
	out := &hoistv1.GetInboxResponse{Position: s.position(state)}
	awaitsDecision := func(_ *fsm.Environment, c *fsm.Change) bool { return c.Open() && c.Status != fsm.ChangeDraft }
	for _, v := range operations.ListChanges(state, caller, awaitsDecision) {
		if v.Change.Kind == fsm.ChangePromotion {
			out.Promotions = append(out.Promotions, encodePromotion(v, false))
		} else {
			out.Changes = append(out.Changes, encodeChange(v, false))
		}
	}
	for _, v := range operations.OwnPromotionsSinceRejection(state, caller) {
		out.OwnPromotions = append(out.OwnPromotions, encodePromotion(v, false))
	}
	for _, env := range caller.Environments(state) {
		rollbacks, err := operations.LastRollbacks(env, r.GetRollbacksSince().AsTime())
		if err != nil {
			return nil, err
		}
		out.Rollbacks, out.Guards = append(out.Rollbacks, rollbacks...), append(out.Guards, operations.GuardsToResolve(state, env)...)
	}
	return out, nil
}
