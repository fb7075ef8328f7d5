// Package trace creates OpenTelemetry spans for writes and for a sample of evaluations. It does nothing unless the process has installed a
// tracer provider.
package trace

import (
	"context"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const name = "github.com/hoistflags/hoist"

// Joined returns ctx with the trace context from the request headers, if any.
func Joined(ctx context.Context, h http.Header) context.Context {
	return otel.GetTextMapPropagator().Extract(ctx, propagation.HeaderCarrier(h))
}

// Write starts the span of a write. The caller must call end with the result.
func Write(ctx context.Context, c fsm.Command, p *fsm.Proposal) (in context.Context, end func(fsm.Receipt, error)) {
	in, span := otel.Tracer(name).Start(ctx, c.Verb(), trace.WithSpanKind(trace.SpanKindServer))
	if !span.IsRecording() {
		return in, func(fsm.Receipt, error) {}
	}
	at := fsm.TargetOf(c)
	span.SetAttributes(attribute.String("hoist.tenant", at.Tenant), attribute.String("hoist.environment", at.Environment),
		attribute.String("hoist.request_id", p.RequestID))
	if at.Object == model.ObjectFlag {
		span.SetAttributes(attribute.String("feature_flag.key", at.Key))
	}
	return in, func(r fsm.Receipt, err error) {
		if err != nil {
			span.SetStatus(codes.Error, err.Error())
		} else {
			span.SetAttributes(attribute.Int64("hoist.revision", int64(r.Revision)), attribute.Bool("hoist.changed", r.Changed))
		}
		span.End()
	}
}

// Evaluations creates spans for a sample of evaluations. A nil Evaluations creates none and costs one comparison.
type Evaluations struct{ every uint32 }

// NewEvaluations returns a sampler that traces one in every evaluations, or nil if every is not positive.
func NewEvaluations(every int) *Evaluations {
	if every <= 0 {
		return nil
	}
	return &Evaluations{uint32(every)}
}

// Done records a sampled evaluation as a span in the client's trace. Attribute names follow the OpenTelemetry semantic conventions. The
// evaluation context is not recorded.
func (e *Evaluations) Done(h http.Header, scope model.Scope, flag string, revision uint64, r *evaluator.Result) {
	if e == nil || rand.Uint32()%e.every != 0 {
		return
	}
	_, span := otel.Tracer(name).Start(Joined(context.Background(), h), "feature_flag.evaluation", trace.WithSpanKind(trace.SpanKindServer))
	defer span.End()
	if !span.IsRecording() {
		return
	}
	span.SetAttributes(attribute.String("feature_flag.key", flag), attribute.String("feature_flag.provider.name", "hoist"),
		attribute.String("feature_flag.set.id", scope.Tenant+"/"+scope.Environment),
		attribute.String("feature_flag.version", strconv.FormatUint(revision, 10)),
		attribute.String("feature_flag.result.reason", strings.ToLower(string(r.Reason))))
	if r.Variant != "" {
		span.SetAttributes(attribute.String("feature_flag.result.variant", r.Variant))
	}
	if r.ErrorCode != "" {
		span.SetAttributes(attribute.String("error.type", strings.ToLower(string(r.ErrorCode))))
	}
	// A label looks like rollout/checkout-42. A rollout that compares users has the additional prefix experiment/.
	label := strings.Replace(model.BaseLabel(r.Label), model.OwnerExperiment+model.OwnerRollout, model.OwnerRollout, 1)
	if kind, id, ok := strings.Cut(label, "/"); ok && (kind == string(model.ObjectRollout) || kind == string(model.ObjectExperiment)) {
		span.SetAttributes(attribute.String("hoist."+kind+".id", id))
	}
}
