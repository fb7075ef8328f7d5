package operations

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

// This file rejects the writes that need WriteOptions.confirmed.

// usageTimeout limits how long a removal waits for the usage counts of other servers. Without them, the flag's usage is unknown.
const usageTimeout = 2 * time.Second

// checkConfirmed rejects a write that needs a confirmation and lacks it. built is the write's own command, and shaped the one that would be
// proposed. A dry run gets warnings instead. So does a change request, for its approver, unless it lifts a stop: a repeated job can open a
// request too.
func (wr *writer) checkConfirmed(ctx context.Context, w *checkedWrite, p fsm.Proposal, built, shaped fsm.Command) error {
	o := w.Options
	if o.GetConfirmed() || o.GetDryRun() {
		return nil
	}
	risks := append(liftedStops(w, built), wr.releasesToConfirm(ctx, w, p, built, shaped)...)
	if o.GetChangeTitle() == "" && o.GetChangeId() == "" {
		risks = append(risks, wr.risksToConfirm(ctx, w, p, built, shaped)...)
	}
	if len(risks) == 0 {
		return nil
	}
	// A write that would fail anyway gets that error, so that a caller without the permission learns nothing about the flag.
	if err := wr.awaitAcknowledged(ctx); err != nil {
		return err
	}
	if _, err := wr.simulate(ctx, p, shaped, &checkedWrite{}); err != nil {
		return err
	}
	rejection := &model.Error{Kind: model.KindState, Op: built.Verb(), Code: phrase.CodeUnconfirmed}
	var messages []string
	for _, risk := range risks {
		messages = append(messages, risk.Message)
		if risk.Command != "" {
			rejection.Command, rejection.Purpose = risk.Command, risk.Remedy
		}
	}
	rejection.Detail = strings.Join(messages, "; ")
	const advice = "to write it anyway, set write.confirmed, or the header Hoist-Confirm: true"
	rejection.Boilerplate = []string{"; " + advice}
	return w.Target.Annotate(problem.WithAdvice(rejection, advice))
}

// liftedStops describes the abort, the kills or the failed guardrail that a command would override without naming them.
func liftedStops(w *checkedWrite, cmd fsm.Command) problem.List {
	env, ok := w.EnvironmentBefore()
	if !ok {
		return nil
	}
	if aborted := abortedRolloutOf(w.Before, w.Caller, cmd); aborted != nil {
		return problem.List{warnings.OfAbortedRollout(aborted).WithCommand("to run that rollout again", "hoist rollout retry "+aborted.ID)}
	}
	if ship, ok := cmd.(fsm.TransitionExperiment); ok && ship.Action == model.ExperimentShip {
		return failedGuardrails(env, ship)
	}
	if batch, ok := cmd.(fsm.Batch); ok {
		return warnings.OfSeveralKills(env, batch.Commands)
	}
	return nil
}

// failedGuardrails describes the guardrails that have been proven worse with the shipped variant.
func failedGuardrails(env *fsm.Environment, ship fsm.TransitionExperiment) (failed problem.List) {
	x, ok := env.Experiment(ship.Key)
	if !ok {
		return nil
	}
	arm := slices.IndexFunc(x.Arms, func(a model.ExperimentArm) bool { return a.Variant == ship.Variant })
	for i := 1; i < len(x.Metrics); i++ { // the first is the primary metric
		if slices.ContainsFunc(x.Metrics[i].Decisions, func(d model.OutcomeDecision) bool { return d.Worse && d.Arm == arm }) {
			failed = append(failed, problem.New(problem.UnsafeToShip, "this ships %s, with which guardrail %s is significantly worse",
				ship.Variant, x.Metrics[i].Metric.Key))
		}
	}
	return failed
}

// risksToConfirm describes the flags in use that a command removes, the kills that it weakens, and the last admin token that it revokes.
func (wr *writer) risksToConfirm(ctx context.Context, w *checkedWrite, p fsm.Proposal, cmd, shaped fsm.Command) (risks problem.List) {
	if revoke, ok := cmd.(fsm.RevokeToken); ok {
		return warnings.OfLastAdmin(wr.store.State(), revoke.ID, w.Caller.Actor)
	}
	env, ok := w.EnvironmentBefore() // a kill or a disable has none
	if !ok {
		return nil
	}
	_, isUndo := cmd.(fsm.Restore)
	var after *fsm.Environment
	if transition, ok := cmd.(fsm.TransitionChange); w.IsRevert || ok && transition.Action == fsm.ChangeActionRollback {
		var trial checkedWrite
		receipt, err := wr.simulate(ctx, p, shaped, &trial)
		if err != nil || receipt.Items == 0 { // the write fails too, or only requests a rollback
			return nil
		}
		isUndo = true
		after, _ = trial.simulated.Environment(env.Tenant(), env.Key())
	} else {
		after = wr.tryWrite(ctx, w, env, p, cmd, shaped)
	}
	if isUndo {
		for _, risk := range w.Before.UndoRisksOf(cmd) {
			risks = append(risks, problem.New(problem.WeakenedKill, "%s", risk))
		}
	}
	if after != nil {
		risks = append(risks, wr.removalsInUse(ctx, env, after, w.request.confirmedRemovals)...)
	}
	return risks
}
