package service

import (
	"context"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/impact"
	"github.com/hoistflags/hoist/transport/internal/peers"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// viewPreviewKeys is the permission to see targeting keys in a preview. A draft can test any attribute, so the list of affected users would
// reveal their attributes. Without this permission a caller gets only counts.
var viewPreviewKeys = auth.Right{Verb: fsm.VerbReadTokens}

// minUsersPerValue is how many users must share an attribute value before a caller without viewPreviewKeys sees it. A rarer value, such as
// an email address, could identify a user.
const minUsersPerValue = 10

// Turn is a semaphore; its capacity is the number of concurrent holders.
type Turn chan struct{}

// acquire blocks until a slot is free or ctx ends.
func (t Turn) acquire(ctx context.Context) error {
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t Turn) release() { <-t }

// previewer computes every impact report, and enforces their privacy rules.
type previewer struct {
	places *source.Places
	peers  peers.Cluster
	turn   Turn
}

// sampleReport computes a response from recent contexts.
type sampleReport func(context.Context, impact.Sample) (*hoistv1.PreviewResponse, error)

// withContexts checks the permission, calls prepare when it is the caller's turn, and runs the report on the cluster's recent contexts.
func (p previewer) withContexts(ctx context.Context, who auth.Caller, scope model.Scope, prepare func() (sampleReport, error)) (*hoistv1.PreviewResponse, error) {
	if err := who.May(auth.Right{Verb: fsm.VerbPreview}, scope.Environment); err != nil {
		return nil, err
	}
	place, err := p.places.Get(scope)
	if err != nil {
		return nil, err
	}
	if err := p.turn.acquire(ctx); err != nil {
		return nil, err
	}
	defer p.turn.release()
	report, err := prepare()
	if err != nil {
		return nil, err
	}
	_, at := p.places.Snapshot(place)
	if place.People == nil {
		return &hoistv1.PreviewResponse{Off: true, Position: positionMessage(at)}, nil
	}
	out, err := report(ctx, impact.GatherContexts(ctx, p.peers, scope))
	if err == nil {
		out.Position = positionMessage(at)
	}
	return out, err
}

// run compares the results for the cluster's recent contexts. prepare is called when it is the caller's turn.
func (p previewer) run(ctx context.Context, who auth.Caller, scope model.Scope, prepare func() (impact.Comparison, error)) (*hoistv1.PreviewResponse, error) {
	return p.withContexts(ctx, who, scope, func() (sampleReport, error) {
		comparison, err := prepare()
		comparison.Examples = who.May(viewPreviewKeys, scope.Environment) == nil
		return comparison.Run, err
	})
}

// listValues returns the recent values of an attribute.
func (p previewer) listValues(ctx context.Context, who auth.Caller, scope model.Scope, attribute string) (*hoistv1.PreviewResponse, error) {
	minUsers := minUsersPerValue
	if who.May(viewPreviewKeys, scope.Environment) == nil {
		minUsers = 1
	}
	report := func(_ context.Context, sample impact.Sample) (*hoistv1.PreviewResponse, error) {
		return &hoistv1.PreviewResponse{Values: sample.Values(attribute, minUsers), Gaps: sample.Gaps}, nil
	}
	return p.withContexts(ctx, who, scope, func() (sampleReport, error) { return report, nil })
}

// runDraft previews a draft flag alone, or every flag that a change request or promotion affects.
func (p previewer) runDraft(ctx context.Context, who auth.Caller, scope model.Scope, draft source.Draft) (*hoistv1.PreviewResponse, error) {
	return p.run(ctx, who, scope, func() (impact.Comparison, error) {
		before, after, err := p.places.Source.Preview(scope, draft)
		if err != nil {
			return impact.Comparison{}, err
		}
		if draft.Flag != nil {
			return impact.Comparison{Before: before, After: after, Flags: []string{draft.Flag.Key}}, nil
		}
		return compareAll(before, after), nil
	})
}

func compareAll(before, after *evaluator.Snapshot) impact.Comparison {
	return impact.Comparison{Before: before, After: after, Flags: impact.Affected(before, after)}
}

// Preview reports which recently evaluated users would get a different result from a draft flag or a change request, or
// which values of an attribute they have.
func (s EvaluationService) Preview(ctx context.Context, r *hoistv1.PreviewRequest) (*hoistv1.PreviewResponse, error) {
	input, err := s.prepareEvaluation(ctx, r.GetEnvironment(), nil, r.GetRead())
	if err != nil {
		return nil, err
	}
	who, err := s.Auth.CallerFrom(ctx)
	if err != nil {
		return nil, err
	}
	previews := previewer{s.Places, s.Peers, s.Previews}
	if r.GetAttribute() != "" {
		if r.GetFlag() != nil || r.GetChangeId() != "" {
			return nil, evaluator.Problems{{Field: "/attribute", Code: "preview.subject", Message: "cannot be combined with flag or changeId; send only one of them"}}
		}
		return previews.listValues(ctx, who, input.place.Scope, r.GetAttribute())
	}
	draft, err := draftOf(r)
	if err != nil {
		return nil, err
	}
	return previews.runDraft(ctx, who, input.place.Scope, draft)
}

func draftOf(r *hoistv1.PreviewRequest) (draft source.Draft, err error) {
	switch draft.Change = r.GetChangeId(); {
	case draft.Change == "":
		draft.Flag, err = wire.DecodeFlag(r.GetFlag())
	case r.GetFlag() != nil:
		err = evaluator.Problems{{Field: "/changeId", Code: "preview.subject", Message: "cannot be combined with flag; send only one of them"}}
	}
	return draft, err
}
