package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// The fixture has an editor, three approvers and a promotion into staging.
type pendingPromotion struct {
	*node
	ann, bob model.Actor
	id       string
}

// annsPromotionOfFlagAToStaging returns a validated promotion by ann that waits for approvals.
func annsPromotionOfFlagAToStaging(t *testing.T) *pendingPromotion {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	p := &pendingPromotion{
		node: n, ann: n.createToken("ann", model.Grant{Role: model.RoleEditor}),
		bob: n.createToken("bob", model.Grant{Role: model.RoleApprover}),
	}
	open := p.mustApplyBy(p.ann, promotionCommand(dev, staging, fsm.PromotionFull))
	change, ok := n.envAt(staging).Opened(open.Revision)
	require.True(t, ok)
	p.id = change.ID
	p.mustApplyBy(p.ann, p.transitionCommand(fsm.ChangeActionValidate))
	return p
}

func (p *pendingPromotion) transitionCommand(m fsm.ChangeAction) fsm.TransitionChange {
	return changeTransition(staging, p.id, m)
}

func (p *pendingPromotion) mustApplyBy(actor model.Actor, c fsm.Command) fsm.Receipt {
	p.t.Helper()
	out := p.apply(p.proposalFrom(actor, c))
	require.NoError(p.t, out.Err)
	return out.Receipt
}

func (p *pendingPromotion) revokeToken(actor model.Actor) {
	p.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: actor.Token})
}

// An approver whose token was revoked while the request was open can approve again with a new token.
func TestApproval_CanBeRepeatedWithNewToken(t *testing.T) {
	p := annsPromotionOfFlagAToStaging(t)
	p.mustApplyBy(p.bob, p.transitionCommand(fsm.ChangeActionApprove))
	p.revokeToken(p.bob)
	e := p.requireProposalRejected(model.KindState, p.proposalFrom(p.ann, p.transitionCommand(fsm.ChangeActionApply)))
	require.Contains(t, e.Detail, "request more")
	again := p.createToken("bobB", model.Grant{Role: model.RoleApprover, Owner: "bob"})
	require.True(t, p.mustApplyBy(again, p.transitionCommand(fsm.ChangeActionApprove)).Changed)
	require.Len(t, p.changeRequest(staging, p.id).Approvals, 1, "he is one person")
	require.False(t, p.mustApplyBy(again, p.transitionCommand(fsm.ChangeActionApprove)).Changed)
	p.mustApplyBy(p.ann, p.transitionCommand(fsm.ChangeActionApply))
	require.Equal(t, fsm.ChangeCompleted, p.changeRequest(staging, p.id).Status)
}

// Authorship belongs to the user, not the token, so the author can apply the request with a newer token.
func TestApproval_AuthorAppliesWithNewToken(t *testing.T) {
	p := annsPromotionOfFlagAToStaging(t)
	p.mustApplyBy(p.bob, p.transitionCommand(fsm.ChangeActionApprove))
	p.revokeToken(p.ann)
	again := p.createToken("annB", model.Grant{Role: model.RoleEditor, Owner: "ann"})
	p.requireProposalRejected(model.KindDenied, p.proposalFrom(p.bob, p.transitionCommand(fsm.ChangeActionApply)))
	later := p.transitionCommand(fsm.ChangeActionSchedule)
	later.At = p.now + 60_000
	p.mustApplyBy(again, later)
	p.now += 60_000
	require.NoError(t, p.runDueChange(staging, p.id).Err)
	require.Equal(t, fsm.ChangeCompleted, p.changeRequest(staging, p.id).Status, p.changeRequest(staging, p.id).Cause)
}

// If the author has lost the permission, no user can apply the request.
func TestApproval_RejectsAuthorWithoutPermission(t *testing.T) {
	p := annsPromotionOfFlagAToStaging(t)
	p.mustApplyBy(p.bob, p.transitionCommand(fsm.ChangeActionApprove))
	p.revokeToken(p.ann)
	p.createToken("annB", model.Grant{Role: model.RoleViewer, Owner: "ann"})
	e := p.requireProposalRejected(model.KindDenied, p.proposalFrom(p.bob, p.transitionCommand(fsm.ChangeActionApply)))
	require.Contains(t, e.Detail, "its author no longer has the permission")
}

// If the policy is relaxed while a request is open, its existing approvals may suffice.
func TestApproval_FollowsRelaxedPolicy(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOn("b", ""))})
	needs := func(approvals int) {
		n.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: &approvals}})
	}
	needs(2)
	edit := n.openChangeAsUser("ann", staging, fsm.OpenChange{
		Scope: staging, Title: "t", Commands: []fsm.Command{fsm.SetEnabled{Scope: staging, Key: "b"}},
	})
	n.mustApplyAsUser("bob", changeTransition(staging, edit, fsm.ChangeActionApprove))
	needs(1)
	n.mustApplyAsUser("ann", changeTransition(staging, edit, fsm.ChangeActionApply))

	needs(2)
	id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionSelective, "a"))
	n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionValidate))
	n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
	needs(1)
	require.Contains(t, n.store.State().WithRequiredApprovals(n.envAt(staging), n.changeRequest(staging, id)).ActionNames(),
		"execute", "readers see the reason")
	n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionApply))
	require.Equal(t, fsm.ChangeCompleted, n.changeRequest(staging, id).Status)

	needs(1)
	edit = n.openChangeAsUser("ann", staging, fsm.OpenChange{
		Scope: staging, Title: "t", Commands: []fsm.Command{fsm.SetEnabled{Scope: staging, Key: "b", Enabled: true}},
	})
	needs(0)
	n.mustApplyAsUser("ann", changeTransition(staging, edit, fsm.ChangeActionApply))
}

// requestRollback requests a rollback and reports whether it was executed.
func (p *pendingPromotion) requestRollback(actor model.Actor, force bool) bool {
	p.t.Helper()
	c := p.transitionCommand(fsm.ChangeActionRollback)
	c.Force = force
	p.mustApplyBy(actor, c)
	return p.changeRequest(staging, p.id).Status == fsm.ChangeRolledBack
}

func newCompletedPromotion(t *testing.T) (p *pendingPromotion, ed model.Actor) {
	p = annsPromotionOfFlagAToStaging(t)
	p.mustApplyBy(p.bob, p.transitionCommand(fsm.ChangeActionApprove))
	p.mustApplyBy(p.ann, p.transitionCommand(fsm.ChangeActionApply))
	return p, p.createToken("ed", model.Grant{Role: model.RoleEditor})
}

// A rollback needs as many approvers as the promotion did. Two editors are not enough.
func TestRollback_NeedsAnApprover(t *testing.T) {
	p, ed := newCompletedPromotion(t)
	require.False(t, p.requestRollback(p.ann, false))
	require.False(t, p.requestRollback(ed, false))
	require.True(t, p.requestRollback(p.bob, false))

	p, ed = newCompletedPromotion(t)
	require.False(t, p.requestRollback(p.bob, false), "there is only one approver")
	require.False(t, p.requestRollback(p.bob, false))
	require.True(t, p.requestRollback(ed, false), "the order does not matter")
}

func TestRollback_IgnoresApprovalOfRevokedUser(t *testing.T) {
	p, ed := newCompletedPromotion(t)
	require.False(t, p.requestRollback(p.bob, false))
	p.revokeToken(p.bob)
	require.False(t, p.requestRollback(ed, false))
	require.True(t, p.requestRollback(p.createToken("bobB", model.Grant{Role: model.RoleApprover, Owner: "bob"}), false))
}

// Consent to a rollback does not cover losing later edits.
func TestRollback_LaterEditInvalidatesApproval(t *testing.T) {
	p, ed := newCompletedPromotion(t)
	require.False(t, p.requestRollback(p.bob, false))
	p.mustApplyBy(ed, fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOn("a", `,"owner":"ed"`))})
	p.requireProposalRejected(model.KindDrift, p.proposalFrom(ed, p.transitionCommand(fsm.ChangeActionRollback)))
	require.False(t, p.requestRollback(ed, true))
	require.True(t, p.requestRollback(p.bob, true))
}

// An approved unkill applies to the kill that its approvers saw, not to a later one.
func TestUnkill_InChangeRequestConflictsWithLaterKill(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOn("a", ""))})
	unkill := fsm.Unkill{Scope: staging, Key: "a"}
	n.mustApply(fsm.Kill{Scope: staging, Key: "a", Reason: "one"})
	id := n.openChangeAsUser("ann", staging, fsm.OpenChange{Scope: staging, Title: "t", Commands: []fsm.Command{unkill}})
	n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
	n.mustApply(unkill)
	n.mustApply(fsm.Kill{Scope: staging, Key: "a", Reason: "two"})
	e := n.requireProposalRejected(model.KindConflict,
		n.proposalFrom(userActor("ann"), changeTransition(staging, id, fsm.ChangeActionApply)))
	require.Contains(t, e.Problems.Error(), "killed again")
	n.mustApplyAsUser("ann", fsm.EditChange{Scope: staging, ID: id, Commands: []fsm.Command{unkill}})
	n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
	n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionApply))
	require.Empty(t, n.envAt(staging).Overrides("a"))
}

// As with change requests, a step approval counts only while the approver has the permission.
func TestRolloutApproval_IgnoresRevokedApprover(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFlagF(t, `[{"setWeight":10},{"approval":{"count":2}},{"setWeight":50},{"hold":{}}]`))
	n.transitionAsController(id, model.RolloutActionAdvance)
	approver := func(name, owner string) model.Actor {
		return n.createToken(name, model.Grant{Role: model.RoleApprover, Owner: owner})
	}
	approve := func(actor model.Actor) {
		require.NoError(t, n.apply(n.proposalFrom(actor, fsm.TransitionRollout{Scope: dev, ID: id, Move: model.RolloutActionApprove})).Err)
	}
	bob := approver("bob", "bob")
	approve(bob)
	n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: bob.Token})
	approve(approver("cid", "cid"))
	require.Equal(t, model.ReasonApproval, n.rollout(id).Reason, "bob has left")
	approve(approver("bobB", "bob"))
	require.Equal(t, 2, n.rollout(id).Step)
}

// The user who retries a rollout cannot approve it, just like the user who started it.
func TestRolloutApproval_RejectsUserWhoRetried(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFlagF(t, `[{"setWeight":10},{"approval":{"count":1}},{"setWeight":50},{"hold":{}}]`))
	n.transitionRollout(id, model.RolloutActionAbort)
	n.mustApplyAsUser("bob", fsm.TransitionRollout{Scope: dev, ID: id, Move: model.RolloutActionRetry})
	n.transitionAsController(id, model.RolloutActionAdvance)
	approve := fsm.TransitionRollout{Scope: dev, ID: id, Move: model.RolloutActionApprove}
	n.requireRejected(model.KindDenied, approve)
	n.requireProposalRejected(model.KindDenied, n.proposalFrom(userActor("bob"), approve))
	for range 110 { // more events than a rollout keeps
		n.transitionRollout(id, model.RolloutActionPause)
		n.transitionRollout(id, model.RolloutActionResume)
	}
	n.requireProposalRejected(model.KindDenied, n.proposalFrom(userActor("bob"), approve))
	n.mustApplyAsUser("cid", approve)
	require.Equal(t, 2, n.rollout(id).Step)
}

// An emergency kill works at the limit of open requests, and its review closes once approved.
func TestEmergency_IgnoresOpenRequestLimit(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	for range 1000 {
		n.mustApply(fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{fsm.SetEnabled{Scope: dev, Key: "a"}}})
	}
	bea := n.createToken("brk", model.Grant{Kind: model.TokenBreakGlass, Owner: "bea"})
	require.NoError(t, n.apply(n.proposalFrom(bea, fsm.Kill{Scope: dev, Key: "a", Reason: "errors"})).Err)
	review := n.envAt(dev).Changes()[0]
	require.Equal(t, fsm.ChangeReview, review.Kind)
	require.True(t, review.Open())
	n.mustApplyAsUser("bob", changeTransition(dev, review.ID, fsm.ChangeActionApprove))
	require.False(t, n.changeRequest(dev, review.ID).Open())
	n.mustApplyAsUser("ann", changeTransition(dev, n.envAt(dev).Changes()[1].ID, fsm.ChangeActionCancel))
	n.mustApply(fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{fsm.SetEnabled{Scope: dev, Key: "a"}}})
	restored := fsm.NewStore()
	require.NoError(t, restored.Load(bytesReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), restored.State())
}

// The allowed sources are those in effect at execution, like the number of approvals.
func TestPromotion_UsesCurrentAllowedSources(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	from := func(env string) {
		n.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{AllowFrom: &[]string{env}}})
	}
	id := n.createChangeInStatus(fsm.ChangePromotion, fsm.ChangeApproved)
	from("production")
	e := n.requireProposalRejected(model.KindPipeline,
		n.proposalFrom(userActor("ann"), changeTransition(staging, id, fsm.ChangeActionApply)))
	require.Contains(t, e.Detail, "allowed from production into staging, not from dev")
	from("dev")
	n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionApply))
}
