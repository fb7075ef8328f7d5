// Package warnings finds the probable mistakes in a write. It reads the states before and after the write, and changes neither.
//
// Checker.Check runs the list warningChecks for every write. The other exported functions return the warnings of single operations.
// informational.go decides which warnings clients hide.
package warnings

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/impact"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// Checker runs the checks of one server. It is safe for concurrent use.
type Checker struct {
	Impact   *impact.Checker
	Clients  *clients.Directory
	Auth     *auth.Authenticator
	Analyzer Analyzer // nil: experiments have no results
	// DescribeProposal returns the diff of one command of a change request.
	DescribeProposal func(*fsm.Environment, *fsm.Change, fsm.Command) *hoistv1.ChangedItem
}

// Analyzer computes the results of an experiment at now, in unix ms.
type Analyzer interface {
	Results(x *model.Experiment, now int64, history bool) *hoistv1.ExperimentResults
}

// warningCheck returns one kind of warning for a write or a dry run that has succeeded. It is not called for a replay.
type warningCheck func(checker *Checker, ctx context.Context, w *Write) problem.List

// warningChecks lists the checks in the order of their warnings.
var warningChecks = []warningCheck{
	(*Checker).failureWarnings,
	(*Checker).unresolvedAlertWarnings,
	(*Checker).shortGuardWarnings,
	(*Checker).clusterTimeWarnings,
	(*Checker).driftWarnings,
	(*Checker).blockedWarnings,
	(*Checker).frozenPlanWarnings,
	(*Checker).newFreezeWarnings,
	(*Checker).conflictWarnings,
	(*Checker).commandWarnings,
	(*Checker).haltedByKillWarnings,
	(*Checker).routeWarnings,
	(*Checker).anonymousTargetWarnings,
	(*Checker).scheduleWarnings,
	(*Checker).changeWarnings,
	(*Checker).emptyScheduleWarnings,
	(*Checker).outdatedWarnings,
	(*Checker).heldWarnings,
	(*Checker).planChoiceWarnings,
	(*Checker).defaultPolicyWarnings,
	(*Checker).clientWarnings,
	(*Checker).approverWarnings,
	(*Checker).unknownLoginWarnings,
	(*Checker).rollbackWarnings,
}

// Check returns the warnings of a write. A retry sees the state after its first attempt, so it gets only those that do not depend on the
// earlier state.
func (checker *Checker) Check(ctx context.Context, w *Write) problem.List {
	warnings := append(checker.deliveryWarnings(w), emergencyWarnings(w)...)
	switch isReplay := w.Receipt.GetReplayed(); {
	case isReplay && w.IsUrgent: // each hold records the revision of its stop
		return append(warnings, checker.heldWarnings(ctx, w)...)
	case isReplay:
		return warnings
	}
	for _, check := range warningChecks {
		warnings = append(warnings, check(checker, ctx, w)...)
	}
	return w.deferAdvice(warnings)
}

func (*Checker) commandWarnings(_ context.Context, w *Write) problem.List {
	return w.commandWarnings
}
