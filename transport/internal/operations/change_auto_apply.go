package operations

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// applyIfApproved applies a request with AutoApply that a write has left approved, and returns the receipt of that. It returns nil if the
// request is not ready. After an error, the request stays approved.
//
// The apply is a second write, so it has every check of an apply by hand. Its request ID derives from that of the first, so a client that
// retries after the failure of a server completes both.
func (wr *writer) applyIfApproved(ctx context.Context, req Request, id string, first *hoistv1.Receipt) (*hoistv1.Receipt, error) {
	env, c, exists := wr.store.State().Change(req.Caller.Tenant, id)
	if !exists || !c.AutoApply || first.GetDryRun() {
		return nil, nil
	}
	if c.IsHeld() && first.GetChangeId() != "" { // an edit has succeeded once it is stored, whereas an approver expects the apply
		return nil, nil
	}
	isReady := c.Status == fsm.ChangeApproved
	mayBeReplayed := c.Status == fsm.ChangeApplied && first.GetReplayed()
	if !isReady && !mayBeReplayed {
		return nil, nil
	}
	receipt, err := wr.applyAfter(ctx, req, env, id, first)
	if err == nil {
		return receipt, nil
	}
	if _, now, exists := wr.store.State().Change(req.Caller.Tenant, id); exists && now.Status == fsm.ChangeApplied {
		return nil, nil // another user was first
	}
	return nil, err
}

// applyAfter applies a request or promotion as the second write of an operation, whose request ID its receipt carries.
func (wr *writer) applyAfter(
	ctx context.Context, req Request, env *fsm.Environment, id string, first *hoistv1.Receipt,
) (*hoistv1.Receipt, error) {
	req.Options = &hoistv1.WriteOptions{RequestId: partID("apply "+first.GetRequestId(), 0), OmitEffect: req.Options.GetOmitEffect(),
		Confirmed: req.Options.GetConfirmed()}
	receipt, err := wr.writeOnce(ctx, req, computedCommand(func(state *fsm.State) (fsm.Command, error) {
		current, c, err := FindChange(state, req.Caller, id)
		if err != nil {
			return nil, err
		}
		if err := checkFreezeAllowsApply(current, c); err != nil {
			return nil, err
		}
		return fsm.TransitionChange{Scope: req.Caller.Scope(env.Key()), ID: id, Action: fsm.ChangeActionApply}, nil
	}))
	if err != nil {
		return nil, err
	}
	receipt.RequestId = first.GetRequestId()
	return receipt, nil
}

// checkFreezeAllowsApply keeps a frozen flag from gaining users as a side effect of another action. An apply by hand is deliberate, so a
// freeze does not stop it.
func checkFreezeAllowsApply(env *fsm.Environment, c *fsm.Change) error {
	if c.Kind != fsm.ChangeEdit || !c.Open() || env.FreezeOf(c) == nil || c.OnlyReducesExposure(env) {
		return nil
	}
	return &model.Error{Kind: model.KindFrozen, Op: "change.apply", Target: "change request " + c.ID,
		Detail:  "a freeze in " + env.Key() + " keeps it from being applied automatically, because it can give users a feature",
		Command: "hoist change apply " + c.ID, Purpose: "to apply it, now or after the freeze"}
}
