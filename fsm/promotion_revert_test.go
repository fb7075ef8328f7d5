package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// revertRequest returns the open request that rolls back the promotion.
func (p *pendingPromotion) revertRequest() *fsm.Change {
	return p.changeRequest(staging, p.changeRequest(staging, p.id).RevertedBy)
}

func TestRevertRequest_IsReviewedLikeAnyOther(t *testing.T) {
	p, ed := newCompletedPromotion(t)
	require.False(t, p.requestRollback(ed, false))
	request := p.revertRequest()
	require.Equal(t, fsm.ChangePending, request.Status)
	require.NotContains(t, request.Allowed(), fsm.ChangeActionEdit)
	for _, id := range []string{request.ID, p.id} {
		after, err := p.store.State().AfterChange(p.envAt(staging), id)
		require.NoError(t, err)
		require.Zero(t, after.Snapshot().Len(), "both preview the rollback")
	}
	p.reloadFromSnapshot()
	apply := changeTransition(staging, request.ID, fsm.ChangeActionApply)
	p.requireProposalRejected(model.KindState, p.proposalFrom(ed, apply))
	p.mustApplyBy(p.bob, changeTransition(staging, request.ID, fsm.ChangeActionApprove))
	p.mustApplyBy(ed, apply)
	require.Zero(t, p.envAt(staging).Snapshot().Len())
	require.Equal(t, fsm.ChangeRolledBack, p.changeRequest(staging, p.id).Status)
	requireSameStateAfterReload(t, p.node)
}

func TestRevertRequest_EndsWithTheRollback(t *testing.T) {
	for role, want := range map[model.Role]fsm.ChangeStatus{model.RoleApprover: fsm.ChangeApplied, model.RoleOperator: fsm.ChangeCancelled} {
		p, ed := newCompletedPromotion(t)
		require.False(t, p.requestRollback(ed, false))
		id := p.revertRequest().ID
		if role == model.RoleOperator { // not eligible, so that only the role permits the rollback
			p.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{Approvers: &[]string{"release"}}})
		}
		require.True(t, p.requestRollback(p.createToken("cy", model.Grant{Role: role}), false))
		require.Equal(t, want, p.changeRequest(staging, id).Status)
		requireSameStateAfterReload(t, p.node)
	}
}

// Ending the revert request can evict the details of the promotion that is being rolled back.
func TestRevertRequest_KeepsHashWhenDetailsAreEvicted(t *testing.T) {
	p, ed := newCompletedPromotion(t)
	require.False(t, p.requestRollback(ed, false))
	for range 31 {
		id := p.openChangeAsUser("ann", staging, fsm.OpenChange{
			Scope: staging, Title: "t", Commands: []fsm.Command{fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOn("b", ""))}},
		})
		p.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionCancel))
	}
	require.True(t, p.requestRollback(p.bob, false))
	requireSameStateAfterReload(t, p.node)
}

func TestRevertRequest_RejectionDiscardsTheRollbackRequests(t *testing.T) {
	p, ed := newCompletedPromotion(t)
	require.False(t, p.requestRollback(ed, false))
	p.mustApplyBy(p.bob, changeTransition(staging, p.revertRequest().ID, fsm.ChangeActionReject))
	require.False(t, p.changeRequest(staging, p.id).AwaitsRollback())
	require.False(t, p.requestRollback(p.bob, false), "the rejected request of ed does not count")
	require.Equal(t, p.bob, p.revertRequest().Author)
}

func TestRevertRequest_ConflictsWithLaterEdit(t *testing.T) {
	p, ed := newCompletedPromotion(t)
	require.False(t, p.requestRollback(ed, false))
	first := p.revertRequest().ID
	p.mustApplyBy(p.bob, changeTransition(staging, first, fsm.ChangeActionApprove))
	p.putFlagsIn(staging, flagServingOff("a"))
	p.requireRejected(model.KindConflict, changeTransition(staging, first, fsm.ChangeActionApply))
	require.False(t, p.requestRollback(ed, true))
	require.Equal(t, fsm.ChangeCancelled, p.changeRequest(staging, first).Status)
	require.True(t, p.requestRollback(p.bob, true))
}
