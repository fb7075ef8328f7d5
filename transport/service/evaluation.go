package service

import (
	"cmp"
	"context"
	"net/http"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/peers"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/metrics"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// EvaluationService implements hoist.v1.EvaluationService.
type EvaluationService struct {
	Auth               *auth.Authenticator
	ServedEnvironments *source.ServedEnvironments
	Streams            *limit.Streams
	Previews           Semaphore     // limits concurrent previews, which are expensive
	Peers              peers.Cluster // provides the recent contexts of all servers
	Memory             *limit.Memory // admits forecasts and watches; nil: no limit
}

// evaluationInput holds the caller's view, the environment and the context of an evaluation.
type evaluationInput struct {
	source.View
	environment *source.ServedEnvironment
	federated   *source.FederatedSources // federated sources of an edge; may be nil
	context     evaluator.Context

	application usage.Application
}

// prepareEvaluation identifies the caller, charges the token's rate limit, decodes the context, and waits for the requested revision.
func (s EvaluationService) prepareEvaluation(
	ctx context.Context, environment string, attributes *structpb.Struct, read *hoistv1.ReadOptions,
) (evaluationInput, error) {
	caller, err := s.Auth.CallerFrom(ctx)
	if err != nil {
		return evaluationInput{}, err
	}
	out := evaluationInput{View: caller.View()}
	out.application = usage.ApplicationOf(caller.Record(), requestHeader(ctx))
	if err := caller.Meter(); err != nil {
		return evaluationInput{}, err
	}
	if err := wire.DecodeContext(attributes, &out.context); err != nil {
		return evaluationInput{}, err
	}
	scope := caller.Scope(environment)
	if err := source.Await(ctx, s.ServedEnvironments.Source, scope, read); err != nil {
		return evaluationInput{}, err
	}
	out.federated = s.ServedEnvironments.Federated[scope]
	out.environment, err = s.ServedEnvironments.For(scope, out.Filter)
	if err == nil && !out.Trial {
		out.environment.Clients.Evaluated(clients.Connect, caller.Record(), usage.ChosenName(caller.Record(), requestHeader(ctx)))
	}
	return out, err
}

// requestHeader returns the header of a Connect call, or nil.
func requestHeader(ctx context.Context) http.Header {
	if call, ok := connect.CallInfoForHandlerContext(ctx); ok {
		return call.RequestHeader()
	}
	return nil
}

func missingKeyError() error {
	return rest.Malformed("key", "is required; set it to the key of a flag, or call EvaluateAll for all flags")
}

// Evaluate evaluates one flag. Simple Connect calls take the fast path instead, which must produce the same responses.
func (s EvaluationService) Evaluate(ctx context.Context, r *hoistv1.EvaluateRequest) (*hoistv1.EvaluateResponse, error) {
	if r.GetKey() == "" {
		return nil, missingKeyError()
	}
	input, err := s.prepareEvaluation(ctx, r.GetEnvironment(), r.GetContext(), r.GetRead())
	if err != nil {
		return nil, err
	}
	snapshot, at := s.ServedEnvironments.Snapshot(input.environment)
	if other := input.federated.Of(r.GetKey()); other != nil {
		a, err := other.Evaluate(ctx, input.View, r.GetKey(), &input.context)
		if err := cmp.Or(err, source.EvaluationError(r.GetKey(), a.Result)); err != nil {
			return nil, err
		}
		return &hoistv1.EvaluateResponse{Evaluation: federatedEvaluationMessage(a), Position: operations.PositionMessage(at)}, nil
	}
	flag, revision, ok := snapshot.Flag(r.GetKey())
	result := evaluator.Result{Reason: evaluator.ReasonError, ErrorCode: evaluator.ErrorFlagNotFound}
	if ok && input.Sees(flag) {
		result = snapshot.EvaluateCompiled(flag, &input.context)
		if !input.Trial {
			input.environment.RecordUse(input.application, flag, &result, &input.context)
			s.ServedEnvironments.Exposed(input.environment, flag.Key(), &result, &input.context)
		}
	} else if !input.Trial {
		input.environment.Usage.NotFound(input.application, r.GetKey(), flag, &input.context)
	}
	input.environment.Count(metrics.Connect, r.GetKey(), &result)
	if call, served := connect.CallInfoForHandlerContext(ctx); served {
		s.ServedEnvironments.Traces.Done(call.RequestHeader(), input.environment.Scope, r.GetKey(), revision, &result)
	}
	result = input.Shown(result) // last, because it may remove the label that the counters use
	if err := source.EvaluationError(r.GetKey(), result); err != nil {
		return nil, err
	}
	if err := limit.ResponseOf(ctx).Reserve(ctx, source.SizeOfResult(r.GetKey(), result.Value, flag.Metadata()).AsMessages()); err != nil {
		return nil, err
	}
	return &hoistv1.EvaluateResponse{
		Evaluation: wire.EncodeResult(r.GetKey(), flag, result), Position: operations.PositionMessage(at),
	}, nil
}

// EvaluateAll evaluates every flag that the caller may see, from one snapshot. An error in one flag is reported in its result and does not
// fail the call. No exposures are recorded, because the caller may use none of the flags.
func (s EvaluationService) EvaluateAll(ctx context.Context, r *hoistv1.EvaluateAllRequest) (*hoistv1.EvaluateAllResponse, error) {
	input, err := s.prepareEvaluation(ctx, r.GetEnvironment(), r.GetContext(), r.GetRead())
	if err != nil {
		return nil, err
	}
	// Other sources come first, because no memory may be held while they respond. A failed one is reported in the results of its flags.
	results, _ := input.federated.EvaluateAll(ctx, input.View, &input.context)
	if err := limit.ResponseOf(ctx).Reserve(ctx, input.environment.SizeOfAll(input.View, results).AsMessages()); err != nil {
		return nil, err
	}
	snapshot, at := s.ServedEnvironments.Snapshot(input.environment) // after the wait, so that it has the latest kills
	if !input.Trial {
		input.environment.RecordBulkUse(input.application, &input.context)
	}
	out := &hoistv1.EvaluateAllResponse{Position: operations.PositionMessage(at)}
	for _, flag := range snapshot.Flags() {
		if !input.servesFromSnapshot(flag) {
			continue
		}
		result := snapshot.EvaluateCompiled(flag, &input.context)
		input.environment.Count(metrics.Connect, flag.Key(), &result)
		out.Evaluations = append(out.Evaluations, operations.EvaluationMessage(flag, input.Shown(result)))
	}
	for _, a := range results {
		out.Evaluations = append(out.Evaluations, federatedEvaluationMessage(a))
	}
	return out, nil
}

// servesFromSnapshot reports whether the caller may see the flag and no federated source overrides its key.
func (i *evaluationInput) servesFromSnapshot(flag *evaluator.Compiled) bool {
	return i.Sees(flag) && i.federated.Of(flag.Key()) == nil
}

// federatedEvaluationMessage is like EvaluationMessage, for a result from a federated source.
func federatedEvaluationMessage(a source.Result) *hoistv1.Evaluation {
	m := wire.EncodeResult(a.Key, nil, a.Result)
	m.Metadata = wire.EncodeValue(evaluator.Object(a.Metadata)).GetStructValue().GetFields()
	if a.ErrorCode != "" {
		m.ErrorDetail = source.EvaluationDetail(a.Result)
	}
	return m
}

// Explain returns an evaluation with all its steps, now, at an earlier revision or at a future time. It reveals the flag's rules
// and therefore requires a separate permission.
func (s EvaluationService) Explain(ctx context.Context, r *hoistv1.ExplainRequest) (*hoistv1.ExplainResponse, error) {
	if r.GetKey() == "" {
		return nil, missingKeyError()
	}
	input, err := s.prepareEvaluation(ctx, r.GetEnvironment(), r.GetContext(), r.GetRead())
	if err != nil {
		return nil, err
	}
	snapshot, at := s.ServedEnvironments.Snapshot(input.environment)
	if other := input.federated.Of(r.GetKey()); other != nil {
		return nil, other.NoDefinitionError("explain", r.GetKey())
	}
	if r.GetFutureTime() != nil {
		return s.explainFuture(ctx, &input, r, operations.PositionMessage(at))
	}
	if r.GetAt() != 0 {
		if input.Filter != nil { // the flag or its dependencies may have been outside the scope then
			return nil, &model.Error{Kind: model.KindDenied, Op: "explain", Target: "at",
				Detail: "a scoped server token cannot read earlier revisions; omit at, or use an admin token"}
		}
		if snapshot, err = s.ServedEnvironments.Source.Past(input.environment.Scope, r.GetKey(), r.GetAt()); err != nil {
			return nil, err
		}
	}
	flag, _, ok := snapshot.Flag(r.GetKey())
	if !ok || flag.Archived() {
		return nil, source.EvaluationError(r.GetKey(), evaluator.Result{ErrorCode: evaluator.ErrorFlagNotFound})
	}
	if err := limit.ResponseOf(ctx).Reserve(ctx, source.SizeOfFlag(flag).AsMessages()); err != nil {
		return nil, err
	}
	return &hoistv1.ExplainResponse{
		Evaluation: operations.EvaluationMessage(flag, snapshot.EvaluateCompiled(flag, &input.context)),
		Steps:      wire.EncodeExplanation(snapshot.Explain(r.GetKey(), &input.context)),
		Position:   operations.PositionMessage(at),
	}, nil
}

// explainFuture is Explain for a future time. It reveals scheduled requests, so the caller must be allowed to read definitions.
func (s EvaluationService) explainFuture(
	ctx context.Context, input *evaluationInput, r *hoistv1.ExplainRequest, position *hoistv1.Position,
) (*hoistv1.ExplainResponse, error) {
	local, isServer := s.ServedEnvironments.Source.(source.Local)
	switch {
	case r.GetAt() != 0:
		return nil, rest.Malformed("futureTime", "cannot be combined with at; omit one of them")
	case !isServer:
		return nil, rest.Malformed("futureTime", "an edge does not know the pending changes; send the request to a server")
	}
	caller, err := s.Auth.CallerFrom(ctx)
	if err != nil {
		return nil, err
	}
	scope := input.environment.Scope
	if err := caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, scope.Environment); err != nil {
		return nil, err
	}
	out, err := operations.EvaluateFuture(ctx, s.Memory, local.Store.State(), scope, r.GetKey(), &input.context,
		"futureTime", r.GetFutureTime().AsTime())
	if err != nil {
		return nil, err
	}
	return &hoistv1.ExplainResponse{
		Evaluation: out.GetEvaluations()[0],
		Steps:      out.GetSteps(),
		Forecast:   out.GetForecast(),
		Position:   position,
	}, nil
}
