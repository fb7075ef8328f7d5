package operations

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/wire"
)

// addLastWrites adds to the items of an open promotion which environment changed each last, and what a forced promotion undoes. It adds
// nothing if the source has been deleted.
func addLastWrites(state *fsm.State, target *fsm.Environment, c *fsm.Change, items []*hoistv1.ChangedItem) {
	source, ok := state.Environment(target.Tenant(), c.Promotion.Source)
	if !ok {
		return
	}
	for _, item := range items {
		kind := fsm.ItemKind(item.GetKind())
		item.LastWrite = encodeItemWrite(fsm.LastWrite(source, target, kind, item.GetKey()))
		if c.IsForced() {
			item.UndoneWrite = encodeItemWrite(fsm.UndoneWrite(source, target, kind, item.GetKey()))
		}
	}
}

// ComparedItems returns the entries of a comparison in state, each with its last write and with what a promotion keeps of it.
func ComparedItems(state *fsm.State, tenant string, r *hoistv1.ComparePromotionRequest, c *fsm.Comparison) (items []*hoistv1.ChangedItem) {
	source, _ := state.Environment(tenant, r.GetSourceEnvironment())
	target, _ := state.Environment(tenant, r.GetTargetEnvironment())
	merged := state.MergeComparison(source, target, c.Entries)
	for i, e := range c.Entries {
		item := ChangedItem(fsm.ChangeItem{Kind: e.Kind, Key: e.Key, Change: e.Change, Before: e.Target, After: e.Source})
		item.LastWrite = encodeItemWrite(fsm.LastWrite(source, target, e.Kind, e.Key))
		item.Kept, item.Merged = merged[i].Reason, merged[i].Definition
		items = append(items, item)
	}
	return items
}

func encodeItemWrite(w *fsm.ItemWrite) *hoistv1.ItemWrite {
	if w == nil {
		return nil
	}
	at := timestamppb.New(time.UnixMilli(w.At))
	return &hoistv1.ItemWrite{Environment: w.Environment, At: at, By: wire.EncodeActor(w.Actor), Rollback: w.IsRollback, Reason: w.Reason}
}
