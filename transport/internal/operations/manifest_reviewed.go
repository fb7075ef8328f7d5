package operations

import (
	"context"
	"errors"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file has the API's part of the applies of a reviewed binding. The state machine decides which of them need no approval.

// checkReviewedOptions rejects the options with which a reviewed binding would overwrite drift. Drift includes the cuts of an incident,
// and no reviewer of a pull request has seen it.
func (p *filesPlan) checkReviewedOptions() error {
	o := p.options
	switch {
	case p.isDiff, !p.state.IsReviewed(o.Actor):
		return nil
	case !o.KeepsDrift:
		return FieldProblem("/keepDrift", "manifest.options",
			"a reviewed binding cannot overwrite drift; pass --keep-drift, without --force")
	case o.IsOneTime: // it would ignore the records
		return FieldProblem("/oneTime", "manifest.options",
			"a reviewed binding cannot import, because that can overwrite drift; apply files")
	}
	return nil
}

// skipRequestIfReviewed turns the change request of a reviewed binding into a direct write, unless the policy requires an approval. A
// request without auto_apply, or with a start time, is meant to wait.
func (wr *writer) skipRequestIfReviewed(ctx context.Context, state *fsm.State, w *checkedWrite, apply fsm.Command) {
	o := w.Options
	if !w.IsFromFiles || !w.OpensRequest || !state.IsReviewed(w.Caller.Actor) {
		return
	}
	if !o.GetAutoApply() || o.GetStartAt() != "" {
		return
	}
	p := w.proposal
	p.ExpectedRevision = nil // the write itself compares it
	_, err := wr.simulate(ctx, p, apply, &checkedWrite{})
	if rejection, ok := errors.AsType[*model.Error](err); ok && rejection.Kind == model.KindProtected {
		return
	}
	// No approval would remedy any other error, and the write reports it.
	o.ChangeTitle, o.AutoApply, w.OpensRequest = "", false, false
}
