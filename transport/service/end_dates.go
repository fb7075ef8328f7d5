package service

import (
	"context"
	"strings"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/replay/canonical"
	"github.com/hoistflags/hoist/internal/format/knownfields"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// hideUnknownEndDates removes end dates from the responses to a client that does not name the field. Such a client may decode records
// strictly.
func hideUnknownEndDates(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, request connect.AnyRequest) (connect.AnyResponse, error) {
		response, err := next(ctx, request)
		if err != nil || knownfields.Has(request.Header(), knownfields.EndDates) {
			return response, err
		}
		for _, record := range recordsIn(response.Any()) {
			*record = canonical.WithoutEndDates(*record)
		}
		if !strings.Contains(request.Header().Get("Content-Type"), "json") {
			clearEndDates(response.Any())
		}
		return response, nil
	}
}

func clearEndDates(message any) {
	if got, ok := message.(*hoistv1.GetFlagResponse); ok {
		got.State.Flag.Until = nil
	}
	if got, ok := message.(*hoistv1.GetSegmentResponse); ok {
		got.State.Segment.Until = nil
	}
}

// recordsIn returns the fields of a message that hold the canonical JSON of a flag or segment.
func recordsIn(message any) (records []*[]byte) {
	switch m := message.(type) {
	case *hoistv1.ExportResponse:
		for _, list := range [][][]byte{m.GetManifest().GetFlags(), m.GetManifest().GetSegments()} {
			for i := range list {
				records = append(records, &list[i])
			}
		}
	case *hoistv1.HistoryResponse:
		for _, v := range m.GetVersions() {
			records = append(records, &v.Record)
		}
	case interface{ GetItems() []*hoistv1.ChangedItem }:
		for _, item := range m.GetItems() {
			if kind := fsm.ItemKind(item.GetKind()); kind == fsm.ItemFlag || kind == fsm.ItemSegment {
				records = append(records, &item.Before, &item.After, &item.BeforeStart, &item.AfterStart)
			}
		}
	case *hoistv1.ListChangesResponse:
		for _, c := range m.GetChanges() {
			records = append(records, recordsIn(c)...)
		}
	case interface{ GetChange() *hoistv1.Change }:
		return recordsIn(m.GetChange())
	case interface{ GetPromotion() *hoistv1.Promotion }:
		return recordsIn(m.GetPromotion())
	}
	return records
}
