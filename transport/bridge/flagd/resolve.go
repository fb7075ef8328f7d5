package flagd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/evaluator"
	flagdv1 "github.com/hoistflags/hoist/transport/api/hoist/flagd/v1"
	"github.com/hoistflags/hoist/transport/bridge"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/metrics"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// resolved is an evaluation result in flagd's terms. An empty variant means that the caller uses its code default.
type resolved struct {
	value           evaluator.Value
	reason, variant string
	metadata        *structpb.Struct
}

// resolvedOf converts a result. It never returns the reason STATIC, because providers cache such results until an event names the flag, and
// a kill must not depend on an event being delivered.
func resolvedOf(a source.Result) resolved {
	r := resolved{value: a.Value, reason: string(source.ClientReason(a.Reason)), metadata: structOf(evaluator.Object(a.Metadata))}
	if a.HasValue {
		r.variant = cmp.Or(a.Variant, bridge.ConfigVariant)
	}
	if a.Reason == evaluator.ReasonStatic || !a.HasValue && a.Reason != evaluator.ReasonDisabled {
		r.reason = string(evaluator.ReasonDefault)
	}
	return r
}

func structOf(v evaluator.Value) *structpb.Struct { return wire.EncodeValue(v).GetStructValue() }

// optionalValue returns a pointer to v, or nil if the result has no value.
func optionalValue[T any](r resolved, v T) *T {
	if r.variant == "" {
		return nil
	}
	return &v
}

// contextError wraps an error about the evaluation context. It avoids the usual code INVALID_ARGUMENT, which providers report as
// TYPE_MISMATCH.
func contextError(err error) error { return connect.NewError(connect.CodeFailedPrecondition, err) }

func typeMismatchError(key, requested string) error {
	return connect.NewError(connect.CodeInvalidArgument,
		fmt.Errorf("flag %q is not of type %s; use the method for its type", key, requested))
}

func readContext(m *structpb.Struct) (*evaluator.Context, error) {
	// Python's provider sends a missing key as null
	if _, null := m.GetFields()["targetingKey"].GetKind().(*structpb.Value_NullValue); null {
		delete(m.Fields, "targetingKey")
	}
	about := new(evaluator.Context)
	if err := wire.DecodeContext(m, about); err != nil {
		return nil, contextError(err)
	}
	return about, nil
}

// evaluate evaluates one flag and records usage and exposures, unless the caller is an operator.
func (c *call) evaluate(ctx context.Context, key string, about *evaluator.Context) (source.Result, error) {
	if other := c.federated.Of(key); other != nil {
		return other.Evaluate(ctx, c.view, key, about)
	}
	s := c.env.SnapshotWithEarlyKills()
	flag, revision, ok := s.Flag(key)
	if !ok || !c.view.Sees(flag) {
		if !c.caller.IsOperator() {
			c.env.Usage.NotFound(c.application(), key, flag, about)
		}
		c.env.Counts[metrics.Flagd].Count("", evaluator.ErrorFlagNotFound)
		return source.NotFound(key), nil
	}
	result := s.Outcome(flag, about)
	if !c.caller.IsOperator() {
		c.env.RecordUse(c.application(), flag, result, about)
		c.Environments.Exposed(c.env, key, result, about)
	}
	c.Environments.Traces.Done(c.header, c.env.Scope, key, revision, result)
	return c.countResult(flag, result), nil
}

func (c *call) countResult(flag *evaluator.Compiled, result *evaluator.Result) source.Result {
	c.env.Count(metrics.Flagd, flag.Key(), result)
	return source.Result{Key: flag.Key(), Result: c.view.Shown(*result), Metadata: flag.Metadata()}
}

func (c *call) resolve(ctx context.Context, in *flagdv1.ResolveRequest, kind evaluator.ValueKind, word string) (resolved, error) {
	about, err := readContext(in.GetContext())
	if err != nil {
		return resolved{}, err
	}
	a, err := c.evaluate(ctx, in.GetFlagKey(), about)
	switch {
	case err != nil:
		return resolved{}, err
	case a.ErrorCode == evaluator.ErrorFlagNotFound:
		return resolved{}, source.EvaluationError(a.Key, a.Result)
	case a.ErrorCode != "":
		return resolved{}, contextError(errors.New(source.EvaluationDetail(a.Result)))
	case a.HasValue && a.Value.Kind() != kind:
		return resolved{}, typeMismatchError(a.Key, word)
	}
	if err := limit.ResponseOf(ctx).Reserve(ctx, source.SizeOfResult(a.Key, a.Value, a.Metadata).AsMessages()); err != nil {
		return resolved{}, err
	}
	return resolvedOf(a), nil
}

func (c *call) resolveBoolean(ctx context.Context, in *flagdv1.ResolveRequest) (*flagdv1.BooleanResponse, error) {
	r, err := c.resolve(ctx, in, evaluator.KindBool, "boolean")
	return &flagdv1.BooleanResponse{
		Value:    optionalValue(r, r.value.AsBool()),
		Reason:   r.reason,
		Variant:  r.variant,
		Metadata: r.metadata,
	}, err
}

func (c *call) resolveString(ctx context.Context, in *flagdv1.ResolveRequest) (*flagdv1.StringResponse, error) {
	r, err := c.resolve(ctx, in, evaluator.KindString, "string")
	return &flagdv1.StringResponse{
		Value:    optionalValue(r, r.value.AsString()),
		Reason:   r.reason,
		Variant:  r.variant,
		Metadata: r.metadata,
	}, err
}

func (c *call) resolveFloat(ctx context.Context, in *flagdv1.ResolveRequest) (*flagdv1.FloatResponse, error) {
	r, err := c.resolve(ctx, in, evaluator.KindNumber, "number")
	return &flagdv1.FloatResponse{
		Value:    optionalValue(r, r.value.AsNumber()),
		Reason:   r.reason,
		Variant:  r.variant,
		Metadata: r.metadata,
	}, err
}

func (c *call) resolveInt(ctx context.Context, in *flagdv1.ResolveRequest) (*flagdv1.IntResponse, error) {
	r, err := c.resolve(ctx, in, evaluator.KindNumber, "integer")
	n := r.value.AsNumber()
	if n != math.Trunc(n) || math.Abs(n) >= 1<<63 {
		return nil, typeMismatchError(in.GetFlagKey(), "integer")
	}
	return &flagdv1.IntResponse{Value: optionalValue(r, int64(n)), Reason: r.reason, Variant: r.variant, Metadata: r.metadata}, err
}

func (c *call) resolveObject(ctx context.Context, in *flagdv1.ResolveRequest) (*flagdv1.ObjectResponse, error) {
	r, err := c.resolve(ctx, in, evaluator.KindObject, "object")
	return &flagdv1.ObjectResponse{Value: structOf(r.value), Reason: r.reason, Variant: r.variant, Metadata: r.metadata}, err
}

// resolveAll omits flags without a value, because the protocol cannot represent their errors.
func (c *call) resolveAll(ctx context.Context, in *flagdv1.ResolveAllRequest) (*flagdv1.ResolveAllResponse, error) {
	about, err := readContext(in.GetContext())
	if err != nil {
		return nil, err
	}
	if !c.caller.IsOperator() {
		c.env.RecordBulkUse(c.application(), about)
	}
	responses, _ := c.federated.EvaluateAll(ctx, c.view, about)
	if err := limit.ResponseOf(ctx).Reserve(ctx, c.env.SizeOfAll(c.view, responses).AsMessages()); err != nil {
		return nil, err
	}
	s := c.env.Live.Snapshot()
	for _, flag := range s.Flags() {
		if c.view.Sees(flag) && c.federated.Of(flag.Key()) == nil {
			responses = append(responses, c.countResult(flag, s.Outcome(flag, about)))
		}
	}
	out := &flagdv1.ResolveAllResponse{Flags: map[string]*flagdv1.AnyFlag{}}
	for _, a := range responses {
		r := resolvedOf(a)
		one := &flagdv1.AnyFlag{Reason: r.reason, Variant: r.variant, Metadata: r.metadata}
		switch r.value.Kind() {
		case evaluator.KindBool:
			one.Value = &flagdv1.AnyFlag_BoolValue{BoolValue: r.value.AsBool()}
		case evaluator.KindString:
			one.Value = &flagdv1.AnyFlag_StringValue{StringValue: r.value.AsString()}
		case evaluator.KindNumber:
			one.Value = &flagdv1.AnyFlag_DoubleValue{DoubleValue: r.value.AsNumber()}
		case evaluator.KindObject:
			one.Value = &flagdv1.AnyFlag_ObjectValue{ObjectValue: structOf(r.value)}
		default:
			continue
		}
		out.Flags[a.Key] = one
	}
	return out, nil
}

// application returns the application under which the call's evaluations are counted.
func (c *call) application() usage.Application {
	return usage.ApplicationOf(c.caller.Record(), c.header)
}

// recordSubscription records that an application may evaluate any flag without naming it.
func (c *call) recordSubscription() {
	if !c.caller.IsOperator() {
		c.env.RecordSubscription(c.application(), nil)
	}
}
