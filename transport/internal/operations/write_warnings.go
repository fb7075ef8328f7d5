package operations

import (
	"context"
	"slices"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// warningCheck returns one kind of warning for a write or a dry run that has succeeded. It is not called for a replay.
type warningCheck func(wr *writer, ctx context.Context, w *checkedWrite) problem.List

// warningChecks lists the checks in the order of their warnings.
var warningChecks = []warningCheck{
	(*writer).failureWarnings,
	(*writer).unresolvedAlertWarnings,
	(*writer).shortGuardWarnings,
	(*writer).clusterTimeWarnings,
	(*writer).driftWarnings,
	(*writer).blockedWarnings,
	(*writer).conflictWarnings,
	(*writer).commandWarnings,
	(*writer).haltedByKillWarnings,
	(*writer).routeWarnings,
	(*writer).scheduleWarnings,
	(*writer).changeWarnings,
	(*writer).emptyScheduleWarnings,
	(*writer).outdatedWarnings,
	(*writer).stoppedWarnings,
	(*writer).defaultPolicyWarnings,
	(*writer).clientWarnings,
	(*writer).approverWarnings,
	(*writer).promotionWarnings,
}

// warningsOf returns the warnings of a write. A retry sees the state after its first attempt, so it gets only those that
// do not depend on the earlier state.
func (wr *writer) warningsOf(ctx context.Context, w *checkedWrite) (warnings problem.List) {
	if w.receipt.GetReplayed() {
		return slices.Concat(wr.deliveryWarnings(w), emergencyWarnings(w), w.guard.warnings)
	}
	for _, check := range warningChecks {
		warnings = append(warnings, check(wr, ctx, w)...)
	}
	return slices.Concat(wr.deliveryWarnings(w), emergencyWarnings(w), warnings, w.guard.warnings, w.text.warnings)
}

func (*writer) commandWarnings(_ context.Context, w *checkedWrite) problem.List {
	return w.commandWarnings
}

// addWarnings adds the warnings of one operation to the receipt of its write, unless that is a replay.
func addWarnings(receipt *hoistv1.Receipt, warnings ...problem.Problem) {
	if !receipt.GetReplayed() {
		problem.AddWarnings(receipt, warnings...)
	}
}
