package operations

import (
	"context"
	"fmt"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// A ledger is written after the state, and a write can have more events than the state keeps. For some seconds, its first events are then
// in neither of them.

const (
	ledgerPoll = 5 * time.Millisecond
	// ledgerStall is how long a ledger may make no progress before callers stop waiting. It exceeds the pause after a large write.
	ledgerStall = 2 * time.Second
)

// awaitLedger waits until the ledger has the event with a sequence number. It returns false if the ledger stalls or ctx ends first.
func awaitLedger(ctx context.Context, ledger Ledger, seq uint64) bool {
	stored, _ := ledger.Head()
	for moved := time.Now(); stored < seq; {
		select {
		case <-time.After(ledgerPoll):
		case <-ctx.Done():
			return false
		}
		if now, _ := ledger.Head(); now != stored {
			stored, moved = now, time.Now()
		} else if time.Since(moved) >= ledgerStall {
			return false
		}
	}
	return true
}

// awaitArchived waits until the ledger has an audit event. It returns an error rather than let a query skip events.
func (l *AuditLog) awaitArchived(ctx context.Context, seq uint64) error {
	if awaitLedger(ctx, l.ledger, seq) {
		return nil
	}
	stored, _ := l.ledger.Head()
	return &model.Error{Kind: model.KindBehind, Op: "read audit log",
		Detail: fmt.Sprintf(
			"this server has archived audit events up to %d, and the query needs those up to %d; try again or ask another server",
			stored, seq)}
}

// lastDroppedEvent returns the sequence number of the newest audit event that the state has dropped, or 0.
func lastDroppedEvent(state *fsm.State) uint64 {
	if oldest := state.Audit(0, 1); len(oldest) > 0 {
		return oldest[0].Seq - 1
	}
	head, _ := state.AuditHead()
	return head
}
