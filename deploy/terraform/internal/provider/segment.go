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
	old, err := evaluator.DecodeSegment(segmentFields.encode(declared))
	if err != nil {
		return nil, err
	}
	ended, err := findEndedKeys(ctx, a.segments.History, declared, state.GetRevision(), old, segment)
	if err != nil {
		return nil, err
	}
	shown := hideEndDates(old, segment, ended, merge.Segment)
	return &snapshot{definition: segmentFields.decode(shown.Canonical()), revision: state.GetRevision(), ended: ended,
		segment: segment, memo: memo{Unknown: hasUnknownFields(state.GetSegment()), Dropped: shown.Unlisted(old.Until)}}, nil
}

func putSegment(ctx context.Context, a *api, w *write) error {
	segment, err := evaluator.DecodeSegment(segmentFields.encode(w.planned))
	if err != nil {
		return err
	}
	if w.current != nil {
		prior, err := evaluator.DecodeSegment(segmentFields.encode(w.prior))
		if err != nil {
			return err
		}
		kept, err := w.keepExpiries(enddate.Of(segment), enddate.Of(prior))
		if err != nil {
			return err
		}
		if segment, err = withFormerDates(ctx, a.segments.History, w, kept.Segment, w.current.segment); err != nil {
			return err
		}
		if w.isStored(enddate.Of(segment), enddate.Of(w.current.segment)) {
			return nil
		}
	} else if segment, err = withFormerDates(ctx, a.segments.History, w, segment, nil); err != nil {
		return err
	}
	done, err := a.segments.Put(ctx, &hoistv1.PutSegmentRequest{
		Environment: w.planned.text("environment"),
		Segment:     wire.EncodeSegment(segment),
		Write:       w.options(),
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
