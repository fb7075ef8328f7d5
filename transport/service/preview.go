package service

import (
	"context"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// Preview reports which recently evaluated users would get a different result from a draft flag or a change request, or
// which values of an attribute they have.
func (s EvaluationService) Preview(ctx context.Context, r *hoistv1.PreviewRequest) (*hoistv1.PreviewResponse, error) {
	input, err := s.prepareEvaluation(ctx, r.GetEnvironment(), nil, r.GetRead())
	if err != nil {
		return nil, err
	}
	caller, err := s.Auth.CallerFrom(ctx)
	if err != nil {
		return nil, err
	}
	previews := operations.NewPreviewer(s.ServedEnvironments, s.Peers, s.Previews)
	if r.GetAttribute() != "" {
		if r.GetFlag() != nil || r.GetChangeId() != "" {
			return nil, evaluator.Problems{
				{Field: "/attribute", Code: "preview.subject", Message: "cannot be combined with flag or changeId; send only one of them"},
			}
		}
		return previews.ListValues(ctx, caller, input.environment.Scope, r.GetAttribute())
	}
	draft, err := draftOf(r)
	if err != nil {
		return nil, err
	}
	return previews.RunDraft(ctx, caller, input.environment.Scope, draft)
}

func draftOf(r *hoistv1.PreviewRequest) (draft source.Draft, err error) {
	draft.Change = r.GetChangeId()
	switch {
	case draft.Change == "":
		draft.Flag, err = wire.DecodeFlag(r.GetFlag())
	case r.GetFlag() != nil:
		err = evaluator.Problems{
			{Field: "/changeId", Code: "preview.subject", Message: "cannot be combined with flag; send only one of them"},
		}
	}
	return draft, err
}
