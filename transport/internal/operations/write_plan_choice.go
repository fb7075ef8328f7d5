package operations

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

// This file implements WriteOptions.keep_plans: the author of a write that only removes rules or users chooses whether plans continue.

// setPlanChoice copies the option into the proposal of a command that can use it. A kill, for example, always holds.
func setPlanChoice(w *checkedWrite, p *fsm.Proposal, cmd fsm.Command) error {
	if !w.Options.GetKeepPlans() {
		return nil
	}
	switch c := cmd.(type) {
	case fsm.PutFlag, fsm.PutSegment, fsm.EditMembers, fsm.Batch, fsm.OpenChange, fsm.EditChange, fsm.OpenPromotion:
		p.KeepsPlans = true
	case fsm.TransitionChange:
		p.KeepsPlans = c.Action == fsm.ChangeActionApprove
		if _, request, exists := w.Before.Change(c.Tenant, c.ID); exists && !p.KeepsPlans && !request.KeepsPlans {
			return FieldProblem("/write/keepPlans", "change.keep-plans",
				"approvers must see this choice; make it when you open, edit or approve the request")
		}
	}
	return nil
}

// checkPlanChoice stores the caller's choice in p, and rejects a direct write that would hold a plan which its author could keep, unless
// the author has chosen. For a dry run, it notes those plans.
func (wr *writer) checkPlanChoice(ctx context.Context, w *checkedWrite, p *fsm.Proposal, cmd fsm.Command) error {
	if err := setPlanChoice(w, p, cmd); err != nil {
		return err
	}
	env, exists := w.Before.Environment(w.Target.Tenant, w.Target.Environment)
	if !exists || !w.Options.GetDryRun() && w.hasPlanChoice(p, cmd) {
		return nil
	}
	if env.Policy().Protects(env.Key()) { // a direct write is an emergency change or fails, and a request has its own warnings
		return nil
	}
	if w.Caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, env.Key()) != nil {
		return nil
	}
	w.KeepablePlans = w.Before.KeepablePlans(env, p.Actor, unbatched(cmd))
	if len(w.KeepablePlans) == 0 || w.Options.GetDryRun() {
		return nil
	}
	if _, err := wr.simulate(ctx, *p, cmd, &checkedWrite{}); err != nil { // a write that would fail anyway gets that error
		return err
	}
	const advice = "set write.keepPlans, or the header " + auth.HeaderKeepPlans + ", to true to keep the plans, or to false to hold them"
	return w.Target.Annotate(problem.WithAdvice(&model.Error{Kind: model.KindState, Op: cmd.Verb(), Code: phrase.CodeHoldsPlans,
		Detail: warnings.OfKeepablePlans(w.KeepablePlans, false)[0].Message, Boilerplate: []string{"; " + advice}}, advice))
}

// hasPlanChoice reports whether the caller has chosen, or must not be stopped by the question.
func (w *checkedWrite) hasPlanChoice(p *fsm.Proposal, cmd fsm.Command) bool {
	switch {
	case w.Options != nil && w.Options.KeepPlans != nil, w.Options.GetConfirmed():
		return true
	case w.IsFromFiles: // a pipeline cannot answer, and its commit may be a mitigation
		return true
	}
	return w.Before.DeclaresEmergency(p, cmd)
}
