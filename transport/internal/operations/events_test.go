package operations_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/source"
)

// eventSink keeps the flags of the last batch of exposures, and returns fixed results.
type eventSink struct {
	source.Exposures
	flags   []string
	results []*hoistv1.EventResult
	err     error
}

func (s *eventSink) Record(_ context.Context, _ model.Scope, r *hoistv1.RecordEventsRequest) (*hoistv1.RecordEventsResponse, error) {
	s.flags = nil
	for _, e := range r.GetExposures() {
		s.flags = append(s.flags, e.GetFlag())
	}
	return &hoistv1.RecordEventsResponse{Results: slices.Clone(s.results)}, s.err
}

func TestRecordEvents_ValidatesBatch(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(cfg *operations.Config) { cfg.Events.Events = &eventSink{} })
	invalid := &timestamppb.Timestamp{Nanos: -1}
	for want, r := range map[string]*hoistv1.RecordEventsRequest{
		"sentAt":          {SentAt: invalid},
		"exposures[1].at": {Exposures: []*hoistv1.ExposureEvent{{At: timestamppb.Now()}, {At: invalid}}},
		"outcomes[0].at":  {Outcomes: []*hoistv1.OutcomeEvent{{At: invalid}}},
	} {
		_, err := f.Events.Record(t.Context(), f.admin, dev, r)
		requireRejected(t, err, model.KindMalformed, want)
	}
	full := &hoistv1.RecordEventsRequest{Exposures: make([]*hoistv1.ExposureEvent, 1000)}
	_, err := f.Events.Record(t.Context(), f.admin, dev, full)
	require.NoError(t, err)
	full.Outcomes = []*hoistv1.OutcomeEvent{{}}
	_, err = f.Events.Record(t.Context(), f.admin, dev, full)
	requireRejected(t, err, apierror.KindTooLarge, "1001 events")
	_, err = operations.EventRecorder{}.Record(t.Context(), f.admin, dev, full)
	requireRejected(t, err, apierror.KindUnimplemented, "does not record events")
}

func exposureOf(flag string) *hoistv1.ExposureEvent {
	return &hoistv1.ExposureEvent{Flag: flag, Variant: "on", Label: "experiment/x", Units: map[string]string{"targetingKey": "u"}}
}

func TestRecordEvents_NamesMissingField(t *testing.T) {
	t.Parallel()
	sink := &eventSink{}
	f := newFixture(t, func(cfg *operations.Config) { cfg.Events.Events = sink })
	page := f.callerWithGrant(model.Grant{Kind: model.TokenClient, Owner: "shop", Environments: []string{"dev"}})
	for _, caller := range []auth.Caller{f.admin, page} {
		sink.results = []*hoistv1.EventResult{{Result: "not_compared", Events: 1}, {Result: "unknown_event", Events: 1}}
		unlabelled := exposureOf("f")
		unlabelled.Label = ""
		out, err := f.Events.Record(t.Context(), caller, dev, &hoistv1.RecordEventsRequest{
			Exposures: []*hoistv1.ExposureEvent{exposureOf("f"), unlabelled}, Outcomes: []*hoistv1.OutcomeEvent{{}},
		})
		require.NoError(t, err)
		require.Contains(t, out.GetResults()[0].GetDetail(), "exposures[1] lacks the field label")
		require.Contains(t, out.GetResults()[1].GetDetail(), "outcomes[0] lacks the field event")
	}
}

func TestRecordEvents_HidesWhatTokenMayNotSee(t *testing.T) {
	t.Parallel()
	sink := &eventSink{results: []*hoistv1.EventResult{
		{Result: "recorded", Events: 1}, {Result: "unknown_flag", Events: 10}, {Result: "unknown_variant", Events: 20},
		{Result: "no_unit", Events: 1, Detail: "experiment x"},
	}}
	f := newFixture(t, func(cfg *operations.Config) { cfg.Events.Events = sink })
	visible := booleanFlag(t, "visible")
	visible.ClientVisible = true
	f.putFlags(dev, visible, booleanFlag(t, "internal"))
	record := func(caller auth.Caller, scope model.Scope) (results []string, err error) {
		out, err := f.Events.Record(
			t.Context(),
			caller,
			scope,
			&hoistv1.RecordEventsRequest{
				Exposures: []*hoistv1.ExposureEvent{exposureOf("visible"), exposureOf("internal"), exposureOf("missing")},
			},
		)
		for _, r := range out.GetResults() {
			results = append(results, strings.TrimSpace(fmt.Sprintln(r.GetResult(), r.GetEvents(), r.GetDetail())))
		}
		return results, err
	}
	key := func(kind model.TokenKind, scope ...string) auth.Caller {
		return f.callerWithGrant(model.Grant{Kind: kind, Owner: "shop", Environments: []string{"dev"}, Scope: scope})
	}
	redacted := []string{"recorded 1", "not_compared 32", "no_unit 1"}
	for name, c := range map[string]struct {
		caller         auth.Caller
		flags, results []string
	}{
		"server token": {key(model.TokenServer), []string{"visible", "internal", "missing"},
			[]string{"recorded 1", "unknown_flag 10", "unknown_variant 20", "no_unit 1 experiment x"}},
		"client token": {key(model.TokenClient), []string{"visible"}, redacted},
		"scoped token": {key(model.TokenServer, "key:int*"), []string{"internal"}, redacted},
	} {
		results, err := record(c.caller, dev)
		require.NoError(t, err, name)
		require.Equal(t, c.flags, sink.flags, name)
		require.Equal(t, c.results, results, name)
	}
	_, err := record(key(model.TokenClient), f.admin.Scope("missing"))
	requireRejected(t, err, model.KindNotFound, "missing")
	sink.err = &model.Error{Kind: model.KindOverloaded}
	_, err = record(key(model.TokenClient), dev)
	require.ErrorIs(t, err, sink.err)
}
