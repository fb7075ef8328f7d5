package operations

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// EventRecorder checks batches of exposures and outcomes, and passes them on. Servers and edges have one.
type EventRecorder struct {
	ServedEnvironments *source.ServedEnvironments
	Events             Events // nil: events are rejected
}

// MaxEvents is the maximum number of events in a batch.
const MaxEvents = 1000

// Record records a batch of events in a scope. The response reveals nothing that the caller's token may not see.
func (er EventRecorder) Record(
	ctx context.Context, caller auth.Caller, scope model.Scope, r *hoistv1.RecordEventsRequest,
) (*hoistv1.RecordEventsResponse, error) {
	if er.Events == nil {
		return nil, &model.Error{
			Kind:   apierror.KindUnimplemented,
			Op:     "record events",
			Detail: "this server does not record events; send them to another server",
		}
	}
	if n := len(r.GetExposures()) + len(r.GetOutcomes()); n > MaxEvents {
		return nil, &model.Error{
			Kind:   apierror.KindTooLarge,
			Op:     "record events",
			Detail: fmt.Sprintf("%d events in one batch; send at most %d", n, MaxEvents),
		}
	}
	if err := validateTimestamps(r); err != nil {
		return nil, err
	}
	view := caller.View()
	r.FromClient = r.GetFromClient() || view.Client // an edge forwards the batch with its own token
	if caller.Token == nil {
		r.FromAnyone = false // without authentication, this server trusts every sender
	}
	missing := findMissingFields(r)
	if !view.Client && view.Filter == nil {
		out, err := er.Events.Record(ctx, scope, r)
		return missing.addTo(out), err
	}
	hidden, err := er.dropHiddenExposures(view, scope, r)
	if err != nil {
		return nil, err
	}
	out, err := er.Events.Record(ctx, scope, r)
	if err != nil {
		return nil, err
	}
	if hidden > 0 {
		out.Results = append(out.Results, &hoistv1.EventResult{Result: "not_compared", Events: int32(hidden)})
	}
	return missing.addTo(redactForClient(out)), nil
}

// dropHiddenExposures removes the exposures of flags that a client token or a scoped token cannot see, so that it cannot affect their
// experiments.
func (er EventRecorder) dropHiddenExposures(view source.View, scope model.Scope, r *hoistv1.RecordEventsRequest) (hidden int, err error) {
	place, err := er.ServedEnvironments.For(scope, view.Filter)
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
