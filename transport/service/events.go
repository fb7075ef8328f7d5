package service

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/surrogate"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// Events records exposures and outcomes, or forwards them upstream.
type Events interface {
	source.Exposures
	// Record never blocks on a full buffer. It returns an OVERLOADED error, after which the caller should retry.
	Record(ctx context.Context, scope model.Scope, r *hoistv1.RecordEventsRequest) (*hoistv1.RecordEventsResponse, error)
}

// EventService implements hoist.v1.EventService and its REST equivalent, POST /api/v1/events.
type EventService struct {
	Auth   *auth.Authenticator
	Places *source.Places
	Events Events
}

// EventsPath is the REST path for event batches.
const EventsPath = "/api/v1/events"

// maxEvents is the maximum number of events in a batch.
const maxEvents = 1000

// Record implements hoistv1connect.EventServiceHandler.
func (s EventService) Record(ctx context.Context, r *hoistv1.RecordEventsRequest) (*hoistv1.RecordEventsResponse, error) {
	who, err := s.Auth.CallerFrom(ctx)
	if err != nil {
		return nil, err
	}
	return s.record(ctx, who, who.Scope(r.GetEnvironment()), r)
}

func (s EventService) record(ctx context.Context, who auth.Caller, scope model.Scope, r *hoistv1.RecordEventsRequest) (*hoistv1.RecordEventsResponse, error) {
	if s.Events == nil {
		return nil, &model.Error{Kind: apierror.KindUnimplemented, Op: "record events", Detail: "this server does not record events; send them to another server"}
	}
	if n := len(r.GetExposures()) + len(r.GetOutcomes()); n > maxEvents {
		return nil, &model.Error{Kind: apierror.KindTooLarge, Op: "record events", Detail: fmt.Sprintf("%d events in one batch; send at most %d", n, maxEvents)}
	}
	if err := validateTimestamps(r); err != nil {
		return nil, err
	}
	view := who.View()
	if !view.Client && view.Filter == nil {
		return s.Events.Record(ctx, scope, r)
	}
	hidden, err := s.dropHiddenExposures(view, scope, r)
	if err != nil {
		return nil, err
	}
	out, err := s.Events.Record(ctx, scope, r)
	if err != nil {
		return nil, err
	}
	if hidden > 0 {
		out.Results = append(out.Results, &hoistv1.EventResult{Result: "not_compared", Events: int32(hidden)})
	}
	return redactForClient(out), nil
}

// dropHiddenExposures removes the exposures of flags that a client token or a scoped token cannot see, so that it cannot affect their
// experiments.
func (s EventService) dropHiddenExposures(view source.View, scope model.Scope, r *hoistv1.RecordEventsRequest) (hidden int, err error) {
	place, err := s.Places.For(scope, view.Filter)
	if err != nil {
		return 0, err
	}
	snapshot, all := place.Live.Snapshot(), len(r.GetExposures())
	r.Exposures = slices.DeleteFunc(r.GetExposures(), func(e *hoistv1.ExposureEvent) bool {
		flag, _, found := snapshot.Flag(e.GetFlag())
		return !found || view.Client && !view.Sees(flag)
	})
	return all - len(r.GetExposures()), nil
}

// validateTimestamps rejects timestamps outside protobuf's range, which the binary decoder does not check.
func validateTimestamps(r *hoistv1.RecordEventsRequest) error {
	bad := func(t *timestamppb.Timestamp) bool { return t != nil && !t.IsValid() }
	if bad(r.GetSentAt()) {
		return rest.Malformed("sentAt", "must be a valid timestamp")
	}
	for i, e := range r.GetExposures() {
		if bad(e.GetAt()) {
			return rest.Malformed(fmt.Sprintf("exposures[%d].at", i), "must be a valid timestamp")
		}
	}
	for i, e := range r.GetOutcomes() {
		if bad(e.GetAt()) {
			return rest.Malformed(fmt.Sprintf("outcomes[%d].at", i), "must be a valid timestamp")
		}
	}
	return nil
}

// redactForClient merges the results that would reveal to a client or scoped token which flags, variants, experiments or metrics exist.
func redactForClient(all *hoistv1.RecordEventsResponse) *hoistv1.RecordEventsResponse {
	out := &hoistv1.RecordEventsResponse{}
	var hidden *hoistv1.EventResult
	for _, r := range all.GetResults() {
		switch r.GetResult() {
		case "unknown_flag", "unknown_variant", "unknown_experiment", "not_compared":
			if hidden == nil {
				hidden = &hoistv1.EventResult{Result: "not_compared"}
				out.Results = append(out.Results, hidden)
			}
			hidden.Events += r.GetEvents()
		case "no_unit", "bad_value", "bad_attribute", "wrong_variant": // the detail names an experiment or a metric
			out.Results = append(out.Results, &hoistv1.EventResult{Result: r.GetResult(), Events: r.GetEvents()})
		default:
			out.Results = append(out.Results, r)
		}
	}
	return out
}

// batch is a batch of exposures and outcomes. IDs can be numbers, as in evaluation contexts.
type batch struct {
	SentAt    time.Time      `json:"sentAt,omitzero"` // Send time by the sender's clock. It corrects the other times for clock skew.
	Exposures []exposureBody `json:"exposures,omitempty" jsonschema:"maxItems=1000"`
	Outcomes  []outcomeBody  `json:"outcomes,omitempty" jsonschema:"maxItems=1000"`
}

type exposureBody struct {
	Flag       string     `json:"flag,omitempty"`
	Variant    string     `json:"variant,omitempty"`
	Label      string     `json:"label,omitempty"`      // hoist.label from the evaluation's metadata. Without it, nothing is counted.
	Units      units      `json:"units,omitempty"`      // Ids by attribute, such as targetingKey: strings, integers or booleans.
	At         time.Time  `json:"at,omitzero"`          // Default: now.
	Attributes attributes `json:"attributes,omitempty"` // Context attributes that the experiment declares as covariate or breakdown.
}

type outcomeBody struct {
	Event string    `json:"event,omitempty"` // Event name that metrics refer to, such as purchase.
	Units units     `json:"units,omitempty"` // Ids by attribute, as in exposures.
	Value float64   `json:"value,omitzero"`
	At    time.Time `json:"at,omitzero"`  // Default: now.
	ID    string    `json:"id,omitempty"` // Deduplication key: events with the same id count once.
}

type units map[string]evaluator.Value

// asStrings converts the IDs to the strings that splits hash. Like an evaluation, it skips values that cannot be IDs.
func (u units) asStrings() map[string]string {
	out := make(map[string]string, len(u))
	for name, v := range u {
		if key, ok := v.Key(); ok {
			out[name] = key
		}
	}
	return out
}

// attributes are the context attributes of an exposure.
type attributes map[string]evaluator.Value

// asStrings returns strings as they are and other values as JSON. Null means that the attribute is missing.
func (a attributes) asStrings() map[string]string {
	if len(a) == 0 {
		return nil
	}
	out := make(map[string]string, len(a))
	for name, v := range a {
		if v.Kind() == evaluator.KindString {
			out[name] = v.AsString()
		} else if v.Kind() != evaluator.KindNull {
			out[name] = string(v.AppendJSON(nil))
		}
	}
	return out
}

func (b *batch) message() *hoistv1.RecordEventsRequest {
	at := func(t time.Time) *timestamppb.Timestamp {
		if t.IsZero() {
			return nil
		}
		return timestamppb.New(t)
	}
	r := &hoistv1.RecordEventsRequest{SentAt: at(b.SentAt)}
	for _, e := range b.Exposures {
		r.Exposures = append(r.Exposures, &hoistv1.ExposureEvent{Flag: e.Flag, Variant: e.Variant, Label: e.Label, Units: e.Units.asStrings(), At: at(e.At),
			Attributes: e.Attributes.asStrings()})
	}
	for _, o := range b.Outcomes {
		r.Outcomes = append(r.Outcomes, &hoistv1.OutcomeEvent{Event: o.Event, Units: o.Units.asStrings(), Value: o.Value, At: at(o.At), Id: o.ID})
	}
	return r
}

// Route returns the REST route of Record.
func (s EventService) Route() rest.Route {
	return rest.On("POST "+EventsPath, auth.Right{Verb: fsm.VerbRecordEvents}, func(ctx context.Context, c *rest.Call) (*rest.Reply, error) {
		b, unreadable, err := decodeBatch(surrogate.Repair(c.Body))
		if err != nil {
			return nil, err
		}
		out, err := s.record(ctx, c.Caller, c.Scope, b.message())
		if err != nil {
			return nil, err
		}
		unreadable.explain(out)
		return replyProto(out, &rest.Reply{})
	})
}
