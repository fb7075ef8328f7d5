package service

import (
	"context"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/measurement"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// guardService implements hoist.v1.GuardService.
type guardService struct {
	handler
	ops operations.Guards
}

// Get implements hoistv1connect.GuardServiceHandler.
func (s guardService) Get(ctx context.Context, r *hoistv1.GetGuardRequest) (*hoistv1.GetGuardResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	state := s.store.State()
	m, err := operations.FindGuard(state, caller, r.GetId())
	if err != nil {
		return nil, err
	}
	out := &hoistv1.GetGuardResponse{Guard: m, Position: s.position(state)}
	if _, g, ok := state.Guard(caller.Tenant, r.GetId()); ok && r.GetSeries() {
		out.Series = measurement.EncodeGuardSeries(g)
	}
	return out, nil
}

// List implements hoistv1connect.GuardServiceHandler.
func (s guardService) List(ctx context.Context, r *hoistv1.ListGuardsRequest) (*hoistv1.ListGuardsResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	return s.ops.List(s.store.State(), caller.Scope(r.GetEnvironment()), r.GetStatus(),
		operations.Page{Limit: r.GetLimit(), Cursor: r.GetCursor()})
}

// Cancel implements hoistv1connect.GuardServiceHandler.
func (s guardService) Cancel(ctx context.Context, r *hoistv1.CancelGuardRequest) (*hoistv1.CancelGuardResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	return s.ops.Cancel(ctx, req, r.GetId())
}

// Measure implements hoistv1connect.GuardServiceHandler.
func (s guardService) Measure(ctx context.Context, r *hoistv1.MeasureGuardRequest) (*hoistv1.MeasureGuardResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	return s.ops.Measure(ctx, req, r.GetId())
}

// Accept implements hoistv1connect.GuardServiceHandler.
func (s guardService) Accept(ctx context.Context, r *hoistv1.AcceptGuardRequest) (*hoistv1.AcceptGuardResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	return s.ops.Accept(ctx, req, r.GetId())
}
