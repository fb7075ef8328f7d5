package restapi

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/surrogate"
	"github.com/hoistflags/hoist/transport/rest"
)

// EventsPath is the REST path for event batches.
const EventsPath = "/api/v1/events"

// eventBatch is a batch of exposures and outcomes. IDs can be numbers, as in evaluation contexts.
type eventBatch struct {
	// When the batch was sent, by the sender's clock. The server uses it to correct the times of the events for clock skew.
	SentAt time.Time `json:"sentAt,omitzero"`
	// Events that record that a user was served a variant.
	Exposures []exposureBody `json:"exposures,omitempty" jsonschema:"maxItems=1000"`
	// Events that record what a user did, such as a purchase.
	Outcomes []outcomeBody `json:"outcomes,omitempty" jsonschema:"maxItems=1000"`
}

type exposureBody struct {
	Flag    string `json:"flag,omitempty"`
	Variant string `json:"variant,omitempty"`
	// The value of `hoist.label` in the metadata of the evaluation result. An exposure without it is not counted.
	Label string `json:"label,omitempty"`
	// The user's IDs by context attribute, such as {"targetingKey": "user-1"}. An ID is a string, an integer or a boolean.
	Units units `json:"units,omitempty"`
	// When the event occurred. Default: now.
	At time.Time `json:"at,omitzero"`
	// Values of the context attributes that the experiment names in its fields `covariate` and `breakdown`.
	Attributes attributes `json:"attributes,omitempty"`
}

type outcomeBody struct {
	Event string `json:"event,omitempty"` // Event name that metrics refer to, such as purchase.
	// The user's IDs by context attribute, such as {"targetingKey": "user-1"}. An ID is a string, an integer or a boolean.
	Units units   `json:"units,omitempty"`
	Value float64 `json:"value,omitzero"`
	// When the event occurred. Default: now.
	At time.Time `json:"at,omitzero"`
	ID string    `json:"id,omitempty"` // Deduplication key: events with the same id count once.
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

func (b *eventBatch) message() *hoistv1.RecordEventsRequest {
	at := func(t time.Time) *timestamppb.Timestamp {
		if t.IsZero() {
			return nil
		}
		return timestamppb.New(t)
	}
	r := &hoistv1.RecordEventsRequest{SentAt: at(b.SentAt)}
	for _, e := range b.Exposures {
		r.Exposures = append(r.Exposures, &hoistv1.ExposureEvent{
			Flag:       e.Flag,
			Variant:    e.Variant,
			Label:      e.Label,
			Units:      e.Units.asStrings(),
			At:         at(e.At),
			Attributes: e.Attributes.asStrings(),
		})
	}
	for _, o := range b.Outcomes {
		r.Outcomes = append(r.Outcomes, &hoistv1.OutcomeEvent{
			Event: o.Event,
			Units: o.Units.asStrings(),
			Value: o.Value,
			At:    at(o.At),
			Id:    o.ID,
		})
	}
	return r
}

// EventRoute returns the route that records events.
func EventRoute(recorder operations.EventRecorder) rest.Route {
	return rest.On("POST "+EventsPath, auth.Permission{Verb: fsm.VerbRecordEvents},
		func(ctx context.Context, c *rest.Call) (*rest.Reply, error) {
			b, unreadable, err := decodeBatch(surrogate.Repair(c.Body))
			if err != nil {
				return nil, err
			}
			out, err := recorder.Record(ctx, c.Caller, c.Scope, b.message())
			if err != nil {
				return nil, err
			}
			unreadable.explain(out)
			return replyProto(out, &rest.Reply{})
		})
}
