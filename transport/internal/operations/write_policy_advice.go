package operations

import (
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
)

// withPolicyAdvice adds the command that changes the policy to the rejection of a launch, if too few users could approve the request that
// the rejection asks for. Without authentication any caller can approve.
func (wr *writer) withPolicyAdvice(w *checkedWrite, err error) error {
	rejection := apierror.From(err)
	if rejection == nil || rejection.Kind != model.KindProtected || w.Launch == nil || wr.auth.NoAuth {
		return err
	}
	state := wr.store.State()
	env, ok := state.Environment(w.Target.Tenant, w.Target.Environment)
	if !ok || !state.LacksApprovers(env, w.Caller.Actor, time.Now().UnixMilli()) {
		return err
	}
	setting := "--approvals 0"
	if rejection.Code == model.CodeLaunchNeedsApproval {
		setting = "--rollouts " + model.RolloutsDirect
	}
	advice := "too few other users may approve, so an admin must add an approver, or run hoist env policy -e " + env.Key() + " " + setting
	advised := *rejection
	advised.Detail += "; " + advice
	advised.Advice = append(slices.Clip(advised.Advice), advice)
	return &advised
}
