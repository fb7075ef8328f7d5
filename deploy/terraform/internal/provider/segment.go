package provider

import (
	"context"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/wire"
)

var segmentFields = append(fieldsOf[evaluator.Segment](map[string]trait{"key": required | replaces}), tenantField, environmentField)

var segmentType = &objectType{
	name:        "segment",
	description: "A named set of users.",
	fields:      segmentFields,
	identity:    []string{"tenant", "environment", "key"},
	reviewable:  true,
	canonical:   canonicalSegment,
	check:       checkSegment,
	decodeItem:  decodeSegmentItem,
	read:        readSegment,
	put:         putSegment,
	remove:      removeSegment,
}

func canonicalSegment(d, reference document) (document, error) {
	segment, err := evaluator.DecodeSegment(segmentFields.encode(d))
	if err != nil {
		return nil, err
	}
	if reference != nil {
		old, err := evaluator.DecodeSegment(segmentFields.encode(reference))
		if err != nil {
			return nil, err
		}
		segment = merge.SegmentInStoredOrder(segment, old)
	}
	return segmentFields.decode(segment.Canonical()), nil
}

func decodeSegmentItem(d document) (enddate.Item, error) {
	segment, err := evaluator.DecodeSegment(segmentFields.encode(d))
	return enddate.Of(segment), err
}

func checkSegment(d document) error {
	segment, err := evaluator.DecodeSegment(segmentFields.encode(d))
	if err != nil {
		return err
	}
	return problemsError(segment.Check())
}

func readSegment(ctx context.Context, a *api, declared document) (*snapshot, error) {
	got, err := a.segments.Get(ctx, &hoistv1.GetSegmentRequest{
		Environment: declared.text("environment"),
		Key:         declared.text("key"),
		Read:        linearizable(),
	})
	if err != nil {
		return nil, ignoreNotFound(err)
	}
	state := got.GetState()
	segment, err := wire.DecodeSegment(state.GetSegment())
	if err != nil {
		return nil, err
	}
	return itemSnapshot(enddate.Of(segment), state.GetRevision(), hasUnknownFields(state.GetSegment())), nil
}

func putSegment(ctx context.Context, a *api, w *write) error {
	segment, err := evaluator.DecodeSegment(w.merge.GetMerged())
	if err != nil {
		return err
	}
	options := w.options()
	options.KeepPlans = new(false) // like an apply of flag files, it holds the plans of a flag that loses its last user
	done, err := a.segments.Put(ctx, &hoistv1.PutSegmentRequest{
		Environment: w.planned.text("environment"),
		Segment:     wire.EncodeSegment(segment),
		Write:       options,
	})
	w.record(done.GetReceipt())
	return err
}

func removeSegment(ctx context.Context, a *api, w *write) error {
	done, err := a.segments.Delete(ctx, &hoistv1.DeleteSegmentRequest{
		Environment: w.prior.text("environment"),
		Key:         w.prior.text("key"),
		Write:       w.options(),
	})
	w.record(done.GetReceipt())
	return err
}
