package operations

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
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
		if e.Kind == fsm.ItemSegment {
			item.UsedBy = flagsUsingSegment(source, e.Key)
		}
		items = append(items, item)
	}
	return items
}

// flagsUsingSegment returns the sorted keys of the served flags that use a segment, directly or through other segments.
func flagsUsingSegment(env *fsm.Environment, key string) (flags []string) {
	segments := []string{key}
	for i := 0; i < len(segments); i++ { // the list grows
		for _, node := range env.Referrers(model.ObjectSegment, segments[i]) {
			kind, referrer, _ := strings.Cut(node, "/")
			switch {
			case kind == string(model.ObjectSegment) && !slices.Contains(segments, referrer):
				segments = append(segments, referrer)
			case kind == string(model.ObjectFlag) && isServed(env, referrer):
				flags = append(flags, referrer)
			}
		}
	}
	return sortedKeys(flags)
}

func encodeItemWrite(w *fsm.ItemWrite) *hoistv1.ItemWrite {
	if w == nil {
		return nil
	}
	at := timestamppb.New(time.UnixMilli(w.At))
	return &hoistv1.ItemWrite{Environment: w.Environment, At: at, By: wire.EncodeActor(w.Actor), Rollback: w.IsRollback, Reason: w.Reason}
}
