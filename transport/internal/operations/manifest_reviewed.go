package operations

import (
	"context"
	"errors"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

// This file has the API's part of the applies of a reviewed binding. The state machine decides which of them need no approval.

// checkReviewedOptions rejects the options with which a reviewed binding would overwrite drift. Drift includes the cuts of an incident,
// and no reviewer of a pull request has seen it.
func (p *filesPlan) checkReviewedOptions() error {
	denied := func(detail string) error {
		return &model.Error{Kind: model.KindDenied, Op: "apply", Target: "environment " + p.env.Key(), Detail: detail}
	}
	o := p.options
	switch {
	case p.isDiff, !p.state.IsReviewed(o.Actor):
		return nil
	case !o.KeepsDrift:
		return denied("a reviewed binding cannot overwrite drift; pass --keep-drift, without --force")
	case o.IsOneTime: // it would ignore the records
		return denied("a reviewed binding cannot import, because that can overwrite drift; apply files")
	}
	return nil
}

// skipRequestIfReviewed turns the change request of a reviewed binding into a direct write, unless that needs an approval. It rejects a
// direct apply that repeats a rejected edit, which the state machine does not know.
func (wr *writer) skipRequestIfReviewed(ctx context.Context, state *fsm.State, w *checkedWrite, apply fsm.Command) error {
	env, exists := state.Environment(w.Target.Tenant, w.Target.Environment)
	if !exists || !w.IsFromFiles || !state.IsReviewed(w.Caller.Actor) {
		return nil
	}
	o := w.Options
	switch {
	case !goesIntoRequest(o):
		return checkNoRejectedEdits(state, env, apply)
	case !w.OpensRequest, !o.GetAutoApply(), o.GetStartAt() != "": // such a request is meant to wait
		return nil
	}
	p := w.proposal
	p.ExpectedRevision = nil // the write itself compares it
	err := wr.tryReviewedApply(ctx, state, env, p, apply)
	if rejection, ok := errors.AsType[*model.Error](err); ok && rejection.Kind == model.KindProtected {
		w.approvalWarnings = warnings.OfReviewedRequest(rejection)
		return nil
	}
	// No approval would remedy any other error, and the write reports it.
	o.ChangeTitle, o.AutoApply, w.OpensRequest = "", false, false
	return nil
}

// tryReviewedApply returns the error of an apply as a direct write, without writing it.
func (wr *writer) tryReviewedApply(ctx context.Context, state *fsm.State, env *fsm.Environment, p fsm.Proposal, apply fsm.Command) error {
	if _, err := wr.simulate(ctx, p, apply, &checkedWrite{}); err != nil {
		return err
	}
	return checkNoRejectedEdits(state, env, apply)
}

// checkNoRejectedEdits rejects a reviewed apply that repeats an edit which an approver has rejected. The files keep that edit, so any later
// merge would otherwise release it.
func checkNoRejectedEdits(state *fsm.State, env *fsm.Environment, apply fsm.Command) error {
	commands := unbatched(apply)
	rejected := warnings.OfRejectedEdits(env, commands, state.Index(), "")
	if len(rejected) == 0 || env.OnlyReducesExposure(commands) { // nothing may delay a stop
		return nil
	}
	return fsm.TargetOf(apply).Annotate(&model.Error{
		Kind: model.KindProtected,
		Op:   apply.Verb(),
		Detail: "this apply needs an approval although its binding is reviewed, because it repeats an edit that an approver has rejected; " +
			"revert the commit of that edit, or open a change request with --change TITLE",
	})
}
