package service

import (
	"context"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// historyService implements hoist.v1.HistoryService.
type historyService struct {
	handler
	ops operations.History
}

// EvaluateAt evaluates one flag or all flags as of an earlier point. It counts neither as usage nor as an exposure.
func (s historyService) EvaluateAt(ctx context.Context, r *hoistv1.EvaluateAtRequest) (*hoistv1.EvaluateAtResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	return s.ops.EvaluateAt(ctx, caller.Scope(r.GetEnvironment()), r)
}

// Changes lists the flags whose result for a context has changed between a point and the response's position.
func (s historyService) Changes(ctx context.Context, r *hoistv1.ResultChangesRequest) (*hoistv1.ResultChangesResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	return s.ops.Changes(ctx, caller, caller.Scope(r.GetEnvironment()), r)
}

// DiffRevert returns the changes that Revert would make now.
func (s historyService) DiffRevert(ctx context.Context, r *hoistv1.DiffRevertRequest) (*hoistv1.DiffRevertResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	return s.ops.DiffRevert(ctx, caller.Actor, caller.Scope(r.GetEnvironment()), r.GetAt())
}

// Revert restores the definitions of an earlier point in one batch.
func (s historyService) Revert(ctx context.Context, r *hoistv1.RevertRequest) (*hoistv1.RevertResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	return s.ops.Revert(ctx, req, req.Caller.Scope(r.GetEnvironment()), r.GetAt())
}
