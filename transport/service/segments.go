package service

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/wire"
)

// segmentService implements hoist.v1.SegmentService.
type segmentService struct {
	handler
	ops operations.Items
}

// List returns a page of segments with member counts instead of members, since a segment can have a million.
func (s segmentService) List(ctx context.Context, r *hoistv1.ListSegmentsRequest) (*hoistv1.ListSegmentsResponse, error) {
	state, env, err := s.readEnvironment(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	size, err := rest.PageSize("pageSize", r.GetPageSize())
	if err != nil {
		return nil, err
	}
	records, budget := env.Segments(), s.ops.NewResponseBudget(ctx)
	mention := operations.Mention{Key: r.GetMentions(), IgnoreCase: r.GetIgnoreCase()}
	out := &hoistv1.ListSegmentsResponse{Position: s.position(state)}
	for _, record := range records[operations.PageStart(len(records), r.GetPageToken(), func(i int) string { return records[i].Key }):] {
		if len(out.Segments) == size {
			out.NextPageToken = operations.PageToken(out.Segments[size-1].GetState().GetSegment().GetKey())
			break
		}
		if err := budget.Reserve(operations.SentSize, record.Record); err != nil { // decoding in place takes about as much memory
			return nil, err
		}
		segment := record.Segment()
		if !operations.ContainsQuery(r.GetQuery(), segment.Key, segment.Name, segment.Description) ||
			mention.Key != "" && !mention.IsInSegment(segment) {
			continue
		}
		summary := &hoistv1.SegmentSummary{Included: int32(len(segment.Include)), Excluded: int32(len(segment.Exclude))}
		segment.Include, segment.Exclude, segment.Until = nil, nil, nil
		summary.State = wire.EncodeSegmentState(record, segment, env.Referrers(model.ObjectSegment, record.Key))
		out.Segments = append(out.Segments, summary)
	}
	return out, nil
}

// Get returns one segment with all its members.
func (s segmentService) Get(ctx context.Context, r *hoistv1.GetSegmentRequest) (*hoistv1.GetSegmentResponse, error) {
	state, env, err := s.readEnvironment(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	record, ok := env.Segment(r.GetKey())
	if !ok {
		return nil, operations.KeyNotFound("get segment", model.ObjectSegment, r.GetKey(), env)
	}
	if err := s.ops.NewResponseBudget(ctx).Reserve(operations.ShownSize, record.Record); err != nil {
		return nil, err
	}
	return &hoistv1.GetSegmentResponse{
		State:    wire.EncodeSegmentState(record, record.Segment(), env.Referrers(model.ObjectSegment, record.Key)),
		Position: s.position(state),
	}, nil
}

// Put creates or replaces a segment. The response omits the segment, because it can be large.
func (s segmentService) Put(ctx context.Context, r *hoistv1.PutSegmentRequest) (*hoistv1.SegmentReceipt, error) {
	if err := operations.ReserveForSegment(ctx, r.GetSegment()); err != nil {
		return nil, err
	}
	segment, err := wire.DecodeSegment(r.GetSegment())
	if err != nil {
		return nil, err
	}
	req, scope, err := s.scopedRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	receipt, err := s.ops.PutSegment(ctx, req, scope, segment)
	return &hoistv1.SegmentReceipt{Receipt: receipt}, err
}

// Delete deletes a segment. It fails if another object refers to the segment.
func (s segmentService) Delete(ctx context.Context, r *hoistv1.DeleteSegmentRequest) (*hoistv1.SegmentReceipt, error) {
	req, scope, err := s.scopedRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	receipt, err := s.ops.Delete(ctx, req, operations.ItemRef{Scope: scope, Object: model.ObjectSegment, Key: r.GetKey()})
	return &hoistv1.SegmentReceipt{Receipt: receipt}, err
}

// EditMembers edits the include list.
func (s segmentService) EditMembers(ctx context.Context, r *hoistv1.EditMembersRequest) (*hoistv1.SegmentReceipt, error) {
	req, scope, err := s.scopedRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	edit := fsm.EditMembers{Scope: scope, Key: r.GetKey(), Add: r.GetAdd(), Remove: r.GetRemove(), Until: r.GetUntil()}
	receipt, err := s.ops.EditMembers(ctx, req, edit)
	return &hoistv1.SegmentReceipt{Receipt: receipt}, err
}

func (s segmentService) Restore(ctx context.Context, r *hoistv1.RestoreRequest) (*hoistv1.SegmentReceipt, error) {
	req, scope, err := s.scopedRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	receipt, err := s.ops.Restore(ctx, req, operations.ItemRef{Scope: scope, Object: model.ObjectSegment, Key: r.GetKey()}, r.GetRevision())
	return &hoistv1.SegmentReceipt{Receipt: receipt}, err
}

func (s segmentService) History(ctx context.Context, r *hoistv1.HistoryRequest) (*hoistv1.HistoryResponse, error) {
	return itemHistory(ctx, s.handler, s.ops, model.ObjectSegment, r)
}

// Merge applies an edit to a version that was stored meanwhile. It writes nothing.
func (s segmentService) Merge(ctx context.Context, r *hoistv1.MergeSegmentRequest) (*hoistv1.MergeSegmentResponse, error) {
	if _, _, err := s.readEnvironment(ctx, r.GetEnvironment(), nil); err != nil {
		return nil, err
	}
	return operations.MergeSegment(r)
}
