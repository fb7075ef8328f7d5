package operations

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/wire"
)

// AddLastWrites adds to the items of a comparison or an open promotion which environment changed each last, and what promoting it undoes.
// It adds nothing if one of the environments has been deleted.
func AddLastWrites(state *fsm.State, tenant, source, target string, items []*hoistv1.ChangedItem) {
	from, hasSource := state.Environment(tenant, source)
	to, hasTarget := state.Environment(tenant, target)
	if !hasSource || !hasTarget {
		return
	}
	for _, item := range items {
		last, undone := fsm.CompareWrites(from, to, fsm.ItemKind(item.GetKind()), item.GetKey())
		item.LastWrite, item.UndoneWrite = encodeItemWrite(last), encodeItemWrite(undone)
	}
}

func encodeItemWrite(w *fsm.ItemWrite) *hoistv1.ItemWrite {
	if w == nil {
		return nil
	}
	at := timestamppb.New(time.UnixMilli(w.At))
	return &hoistv1.ItemWrite{Environment: w.Environment, At: at, By: wire.EncodeActor(w.Actor), Rollback: w.IsRollback, Reason: w.Reason}
}
