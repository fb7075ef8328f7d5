package fsm_test

import (
	"fmt"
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
	n.holdsNothing = true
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
		require.NoError(
			t,
			n.apply(n.proposalFrom(actor, fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionApprove})).Err,
		)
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
	n.mustApplyAsUser("bob", fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionRetry})
	n.transitionAsController(id, model.RolloutActionAdvance)
	approve := fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionApprove}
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

// A run of a workload and a user are never the same author, even if they have the same name.
func TestApproval_WorkloadAuthorIsItsBinding(t *testing.T) {
	binding := deployBinding(model.RoleEditor)
	for name, c := range map[string]struct{ byWorkload bool }{"opened by the workload": {true}, "opened by the user": {false}} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.putFlags(flagServingOn("a", ""))
			run := n.startWorkloadRun(binding, 1)
			namesake := n.createToken("namesake", model.Grant{Role: model.RoleEditor, Owner: run.ID})
			open := changeRequestCommand(fsm.SetEnabled{Key: "a"})
			var id string
			caller := run
			if c.byWorkload {
				id, caller = n.openChangeAs(run, dev, open), namesake
				n.setWorkloads()
			} else {
				id = n.openChangeAs(namesake, dev, open)
				n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: namesake.Token})
			}
			require.Contains(t, n.requireDenied(caller, changeTransition(dev, id, fsm.ChangeActionApply)),
				"its author no longer has the permission")
		})
	}
}

func TestApproval_NamesThePermissionThatTheAuthorLost(t *testing.T) {
	p, ed := newCompletedPromotion(t)
	require.False(t, p.requestRollback(ed, false))
	edit := p.openChangeAs(ed, staging,
		fsm.OpenChange{Scope: staging, Title: "t", Commands: []fsm.Command{fsm.SetEnabled{Key: "a"}}})
	p.revokeToken(ed)
	for id, verb := range map[string]string{p.revertRequest().ID: "change.rollback", edit: "change.open"} {
		p.mustApplyBy(p.bob, changeTransition(staging, id, fsm.ChangeActionApprove))
		require.Contains(t, p.requireDenied(p.bob, changeTransition(staging, id, fsm.ChangeActionApply)),
			"its author no longer has the permission: "+verb+" ", "the cause has no error code")
	}
}

func TestRollback_CollectsNoRequestsIfPolicyNeedsNoApproval(t *testing.T) {
	p, ed := newCompletedPromotion(t)
	p.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(0)}})
	require.True(t, p.requestRollback(ed, false))
	require.Empty(t, p.changeRequest(staging, p.id).Undo)
}

func TestMissingTeams_ListsTeamsThatMustStillApprove(t *testing.T) {
	n := teamApprovalNodeWithPaymentsFAndVIP(t,
		ownedBy("search", flagServingOffToSegments("rank", "vip")), ownedBy("ads", flagServingOffToSegments("banner", "vip")))
	id := n.openChangeAsUser("ann", dev, changeRequestCommand(addToVIP))
	missing := func() []string { return n.store.State().MissingTeams(n.devEnv(), n.changeRequest(dev, id)) }
	require.Equal(t, []string{"ads", "search"}, missing())
	n.mustApplyAs(n.createScopedToken("search", model.RoleApprover, "owner:search"), changeTransition(dev, id, fsm.ChangeActionApprove))
	require.Equal(t, []string{"ads"}, missing())

	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{TeamApproval: new(false)}})
	require.Empty(t, missing(), "the policy needs no team approval")
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{TeamApproval: new(true)}})
	n.mustApply(changeTransition(dev, id, fsm.ChangeActionCancel))
	require.Empty(t, missing(), "the request has ended")
}

func TestApproverShortage_CountsUsersWhoCanApprove(t *testing.T) {
	approver := func(owner string) model.Grant { return model.Grant{Role: model.RoleApprover, Owner: owner} }
	for name, c := range map[string]struct {
		grants  []model.Grant
		missing int
		item    string
	}{
		"two approvers":          {grants: []model.Grant{approver("bob"), approver("cid")}},
		"two tokens of one user": {grants: []model.Grant{approver("bob"), approver("bob")}, missing: 1},
		"the author":             {grants: []model.Grant{approver("bob"), approver("ann")}, missing: 1},
		"an editor":              {grants: []model.Grant{approver("bob"), {Role: model.RoleEditor}}, missing: 1},
		"a break-glass token":    {grants: []model.Grant{approver("bob"), {Kind: model.TokenBreakGlass}}, missing: 1},
		"another tenant":         {grants: []model.Grant{approver("bob"), {Role: model.RoleApprover, Tenant: "acme"}}, missing: 1},
		"the author's gateway":   {grants: []model.Grant{{Role: model.RoleApprover, Owner: "ann", ActAs: true}}, missing: 2},
		"a gateway":              {grants: []model.Grant{{Role: model.RoleApprover, ActAs: true}}},
		"another scope": {
			grants:  []model.Grant{approver("bob"), {Role: model.RoleApprover, Scope: model.Selector{"key:other"}}},
			missing: 1, item: `flag "a"`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(fsm.CreateTenant{Tenant: "acme"})
			n.putFlags(flagServingOn("a", ""))
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(2)}})
			id := n.openChangeAs(n.createToken("ann", model.Grant{Role: model.RoleEditor}), dev,
				changeRequestCommand(fsm.SetEnabled{Key: "a"}))
			for i, g := range c.grants {
				n.createToken(fmt.Sprint("token", i+1), g)
			}
			required, missing, item := n.store.State().ApproverShortage(n.devEnv(), n.changeRequest(dev, id), n.now)
			require.Equal(t, []int{2, c.missing}, []int{required, missing})
			require.Equal(t, c.item == "", item == "")
			require.Contains(t, item, c.item)
		})
	}
}

func TestApproverShortage_GatewayCanApproveRequestsOfItsUsers(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	n.putFlags(flagServingOn("a", ""))
	author := n.createToken("gateway", model.Grant{Role: model.RoleApprover, ActAs: true})
	author.ID = "ann"
	id := n.openChangeAs(author, dev, changeRequestCommand(fsm.SetEnabled{Key: "a"}))
	_, missing, _ := n.store.State().ApproverShortage(n.devEnv(), n.changeRequest(dev, id), n.now)
	require.Zero(t, missing)
}

func TestApproverShortage_IgnoresRevokedTokens(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	approver := model.Grant{Role: model.RoleApprover}
	for _, actor := range []model.Actor{n.createToken("bob", approver), n.createToken("cid", approver)} {
		_, missing, _ := n.store.State().ApproverShortage(n.devEnv(), nil, n.now)
		require.Zero(t, missing)
		n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: actor.Token})
	}
	_, missing, _ := n.store.State().ApproverShortage(n.devEnv(), nil, n.now)
	require.Equal(t, 1, missing)
}

func TestMissingTeams_IsEmptyForTheReviewOfAnEmergencyWrite(t *testing.T) {
	n := teamApprovalNodeWithPaymentsFAndVIP(t)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{TeamApproval: new(false)}})
	n.putFlags(ownedBy("search", flagWithPrerequisites("rank", "f")))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{TeamApproval: new(true)}})
	n.mustApplyAs(n.createToken("brk", model.Grant{Kind: model.TokenBreakGlass}), fsm.Kill{Scope: dev, Key: "f", Reason: "errors"})
	review := n.devEnv().Changes()[0]
	require.Equal(t, fsm.ChangeReview, review.Kind)
	require.Empty(t, n.store.State().MissingTeams(n.devEnv(), review))
}
