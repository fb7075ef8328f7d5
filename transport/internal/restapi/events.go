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
