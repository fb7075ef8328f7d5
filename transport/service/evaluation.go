package service

import (
	"cmp"
	"context"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/peers"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/metrics"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// EvaluationService implements hoist.v1.EvaluationService.
type EvaluationService struct {
	Auth     *auth.Authenticator
	Places   *source.Places
	Streams  *limit.Streams
	Previews Turn          // limits concurrent previews, which are expensive
	Peers    peers.Cluster // provides the recent contexts of all servers
}

// evaluationInput holds the caller's view, the environment and the context of an evaluation.
type evaluationInput struct {
	source.View
	place   *source.Place
	others  *source.Others // federated sources of an edge; may be nil
	context evaluator.Context

	application usage.Application
}

// prepareEvaluation identifies the caller, charges the token's rate limit, decodes the context, and waits for the requested revision.
func (s EvaluationService) prepareEvaluation(ctx context.Context, environment string, attributes *structpb.Struct, read *hoistv1.ReadOptions) (evaluationInput, error) {
	who, err := s.Auth.CallerFrom(ctx)
	if err != nil {
		return evaluationInput{}, err
	}
	out := evaluationInput{View: who.View()}
	out.application = applicationOf(ctx, who)
	if err := who.Meter(); err != nil {
		return evaluationInput{}, err
	}
	if err := wire.DecodeContext(attributes, &out.context); err != nil {
		return evaluationInput{}, err
	}
	scope := who.Scope(environment)
	if err := source.Await(ctx, s.Places.Source, scope, read); err != nil {
		return evaluationInput{}, err
	}
	out.others = s.Places.Others[scope]
	if out.place, err = s.Places.For(scope, out.Filter); err == nil && !out.Trial {
		out.place.Clients.Evaluated(clients.Connect, who.Record())
	}
	return out, err
}

// applicationOf returns the application under which a call's evaluations are counted.
func applicationOf(ctx context.Context, who auth.Caller) usage.Application {
	if call, ok := connect.CallInfoForHandlerContext(ctx); ok {
		return usage.ApplicationOf(who.Record(), call.RequestHeader())
	}
	return usage.ApplicationOf(who.Record(), nil)
}

func positionMessage(at wire.Place) *hoistv1.Position {
	return &hoistv1.Position{Epoch: at.Epoch, Revision: at.Revision, AgeMs: at.AgeMs}
}

// Evaluate evaluates one flag. Simple Connect calls take the fast path instead, which must produce the same responses.
func (s EvaluationService) Evaluate(ctx context.Context, r *hoistv1.EvaluateRequest) (*hoistv1.EvaluateResponse, error) {
	who, err := s.prepareEvaluation(ctx, r.GetEnvironment(), r.GetContext(), r.GetRead())
	if err != nil {
		return nil, err
	}
	snapshot, at := s.Places.Snapshot(who.place)
	if other := who.others.Of(r.GetKey()); other != nil {
		a, err := other.Evaluate(ctx, who.View, r.GetKey(), &who.context)
		if err := cmp.Or(err, source.EvaluationError(r.GetKey(), a.Result)); err != nil {
			return nil, err
		}
		return &hoistv1.EvaluateResponse{Evaluation: federatedEvaluationMessage(a), Position: positionMessage(at)}, nil
	}
	flag, revision, ok := snapshot.Flag(r.GetKey())
	result := evaluator.Result{Reason: evaluator.ReasonError, ErrorCode: evaluator.ErrorFlagNotFound}
	if ok && who.Sees(flag) {
		result = snapshot.EvaluateCompiled(flag, &who.context)
		if !who.Trial {
			who.place.RecordUse(who.application, flag, &result, &who.context)
			s.Places.Exposed(who.place, flag.Key(), &result, &who.context)
		}
	} else if !who.Trial {
		who.place.Usage.NotFound(who.application, r.GetKey(), flag, &who.context)
	}
	who.place.Count(metrics.Connect, r.GetKey(), &result)
	if call, served := connect.CallInfoForHandlerContext(ctx); served {
		s.Places.Traces.Done(call.RequestHeader(), who.place.Scope, r.GetKey(), revision, &result)
	}
	result = who.Shown(result) // last, because it may remove the label that the counters use
	if err := source.EvaluationError(r.GetKey(), result); err != nil {
		return nil, err
	}
	return &hoistv1.EvaluateResponse{
		Evaluation: wire.EncodeResult(r.GetKey(), flag, result), Position: positionMessage(at),
	}, nil
}

// EvaluateAll evaluates every flag that the caller may see, from one snapshot. An error in one flag is reported in its result and does not
// fail the call. No exposures are recorded, because the caller may use none of the flags.
func (s EvaluationService) EvaluateAll(ctx context.Context, r *hoistv1.EvaluateAllRequest) (*hoistv1.EvaluateAllResponse, error) {
	who, err := s.prepareEvaluation(ctx, r.GetEnvironment(), r.GetContext(), r.GetRead())
	if err != nil {
		return nil, err
	}
	snapshot, at := s.Places.Snapshot(who.place)
	if !who.Trial {
		who.place.RecordBulkUse(who.application, &who.context)
	}
	out := &hoistv1.EvaluateAllResponse{Position: positionMessage(at)}
	for _, flag := range snapshot.Flags() {
		if !who.servesFromSnapshot(flag) {
			continue
		}
		result := snapshot.EvaluateCompiled(flag, &who.context)
		who.place.Count(metrics.Connect, flag.Key(), &result)
		out.Evaluations = append(out.Evaluations, evaluationMessage(flag, who.Shown(result)))
	}
	answers, _ := who.others.EvaluateAll(ctx, who.View, &who.context) // a failed source is reported in the results of its flags
	for _, a := range answers {
		out.Evaluations = append(out.Evaluations, federatedEvaluationMessage(a))
	}
	return out, nil
}

// servesFromSnapshot reports whether the caller may see the flag and no federated source overrides its key.
func (s *evaluationInput) servesFromSnapshot(flag *evaluator.Compiled) bool {
	return s.Sees(flag) && s.others.Of(flag.Key()) == nil
}

// federatedEvaluationMessage is like evaluationMessage, for a result from a federated source.
func federatedEvaluationMessage(a source.Answer) *hoistv1.Evaluation {
	m := wire.EncodeResult(a.Key, nil, a.Result)
	m.Metadata = wire.EncodeValue(evaluator.Object(a.Metadata)).GetStructValue().GetFields()
	if a.ErrorCode != "" {
		m.ErrorDetail = source.EvaluationDetail(a.Result)
	}
	return m
}

func evaluationMessage(flag *evaluator.Compiled, result evaluator.Result) *hoistv1.Evaluation {
	m := wire.EncodeResult(flag.Key(), flag, result)
	if result.ErrorCode != "" {
		m.ErrorDetail = source.EvaluationDetail(result)
	}
	return m
}

// Explain returns an evaluation with all its steps, at the current or an earlier revision. It reveals the flag's rules and therefore
// requires a separate permission.
func (s EvaluationService) Explain(ctx context.Context, r *hoistv1.ExplainRequest) (*hoistv1.ExplainResponse, error) {
	who, err := s.prepareEvaluation(ctx, r.GetEnvironment(), r.GetContext(), r.GetRead())
	if err != nil {
		return nil, err
	}
	snapshot, at := s.Places.Snapshot(who.place)
	if other := who.others.Of(r.GetKey()); other != nil {
		return nil, other.Refusal("explain", r.GetKey())
	}
	if r.GetAt() != 0 {
		if who.Filter != nil { // the flag or its dependencies may have been outside the scope then
			return nil, &model.Error{Kind: model.KindDenied, Op: "explain", Target: "at",
				Detail: "a scoped server token cannot read earlier revisions; omit at, or use an admin token"}
		}
		if snapshot, err = s.Places.Source.Past(who.place.Scope, r.GetKey(), r.GetAt()); err != nil {
			return nil, err
		}
	}
	flag, _, ok := snapshot.Flag(r.GetKey())
	if !ok || flag.Archived() {
		return nil, source.EvaluationError(r.GetKey(), evaluator.Result{ErrorCode: evaluator.ErrorFlagNotFound})
	}
	return &hoistv1.ExplainResponse{
		Evaluation: evaluationMessage(flag, snapshot.EvaluateCompiled(flag, &who.context)),
		Steps:      wire.EncodeExplanation(snapshot.Explain(r.GetKey(), &who.context)),
		Position:   positionMessage(at),
	}, nil
}
