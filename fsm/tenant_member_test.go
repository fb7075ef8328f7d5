package fsm_test

import (
	"bytes"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/fieldchange"
)

func offboardCommand(user string) fsm.OffboardMember {
	return fsm.OffboardMember{Tenant: dev.Tenant, User: user, Reason: "left"}
}

func (n *node) requireRevoked(revoked bool, names ...string) {
	n.t.Helper()
	for _, name := range names {
		token, _ := n.store.State().Token(tokenID(name))
		require.Equal(n.t, revoked, token.RevokedAt > 0, name)
	}
}

func addSampleOffboarding(n *node) {
	n.createToken("leaver", model.Grant{Role: model.RoleEditor})
	n.mustApply(offboardCommand("Leaver"))
}

func TestOffboardMember_RevokesPersonalTokensInOneEntry(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.CreateTenant{Tenant: "shop"})
	n.createToken("laptop", model.Grant{Owner: "ann", Email: "Ann@example.com", Role: model.RoleEditor})
	n.createToken("glass", model.Grant{Owner: "ANN ", Kind: model.TokenBreakGlass})
	n.createToken("backend", model.Grant{Owner: "ann", Kind: model.TokenServer, Environments: []string{"dev"}})
	n.createToken("edge", model.Grant{Owner: "ann", Kind: model.TokenEdge})
	n.createToken("inShop", model.Grant{Tenant: "shop", Owner: "ann", Role: model.RoleAdmin})
	n.createToken("anne", model.Grant{Role: model.RoleEditor})
	signIn := signInWithRoleAndDevEditor("sso", model.RoleViewer)
	signIn.Owner = "ann@example.com"
	require.NoError(t, n.signIn(signIn))
	head, _ := n.store.State().AuditHead()

	receipt := n.mustApplyAsUser("root", offboardCommand("ann@EXAMPLE.com"))
	n.requireRevoked(true, "laptop", "glass", "sso")
	n.requireRevoked(false, "backend", "edge", "inShop", "anne")
	var events []string
	for _, row := range n.store.State().Audit(head, math.MaxInt) {
		_, comment := fieldchange.Split(row.Reason)
		require.Equal(t, []any{receipt.Revision, "root", "left"}, []any{row.Index, row.Actor.ID, comment})
		events = append(events, row.Verb+" "+row.Target)
	}
	require.ElementsMatch(t, []string{
		"token.revoke token/" + tokenID("laptop"), "token.revoke token/" + tokenID("glass"), "token.revoke token/" + tokenID("sso"),
		"member.offboard member/ann",
	}, events)
	require.Error(t, n.signIn(signIn))
	require.Empty(t, n.auditVerbsOf(func() { require.False(t, n.mustApply(offboardCommand("ann")).Changed) }))
}

func TestOffboardMember_RejectsUnknownAndAmbiguousUsers(t *testing.T) {
	n := newNode(t)
	n.createToken("ann", model.Grant{Email: "team@example.com", Role: model.RoleEditor})
	n.createToken("ci", model.Grant{Email: "team@example.com", Role: model.RoleEditor})
	n.requireRejected(model.KindNotFound, offboardCommand("bob"))
	n.requireRejected(model.KindInvalid, offboardCommand(""))
	require.Contains(t, n.requireRejected(model.KindInvalid, offboardCommand("team@example.com")).Detail, "ann, ci")
	n.mustApply(offboardCommand("ann"))
	n.requireRevoked(false, "ci")
}

func TestOffboardMember_KeepsAnAdminAndOtherTenants(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.CreateTenant{Tenant: "shop"})
	root := n.createToken("root", model.Grant{Role: model.RoleAdmin, Everywhere: true})
	admin := n.createToken("admin", model.Grant{Role: model.RoleAdmin})
	shop := n.createToken("shop", model.Grant{Tenant: "shop", Role: model.RoleAdmin})
	n.createToken("devOnly", model.Grant{Tenant: "shop", Role: model.RoleAdmin, Environments: []string{"dev"}})
	n.createToken("scoped", model.Grant{Tenant: "shop", Role: model.RoleAdmin, Scope: model.Selector{"owner:a"}})
	leaveShop := fsm.OffboardMember{Tenant: "shop", User: "shop"}

	require.Contains(t, n.requireProposalRejected(model.KindState, n.proposalFrom(root, offboardCommand("root"))).Detail,
		"last admin of the cluster")
	require.Contains(t, n.requireProposalRejected(model.KindState, n.proposalFrom(shop, leaveShop)).Detail, "last admin of the tenant")
	n.requireProposalRejected(model.KindDenied, n.proposalFrom(admin, offboardCommand("root")))
	n.requireProposalRejected(model.KindNotFound, n.proposalFrom(admin, leaveShop))
	n.requireProposalRejected(model.KindNotFound, n.proposalFrom(admin, offboardCommand("shop")))
	n.requireProposalRejected(model.KindDenied,
		n.proposalFrom(n.createToken("operator", model.Grant{Role: model.RoleOperator}), offboardCommand("admin")))

	require.NoError(t, n.apply(n.proposalFrom(admin, offboardCommand("admin"))).Err, "root is an admin of this tenant")
	require.NoError(t, n.apply(n.proposalFrom(root, leaveShop)).Err, "root can appoint another admin")
	n.requireRevoked(true, "admin", "shop")
}

func TestOffboardMember_VoidsPendingApprovals(t *testing.T) {
	for _, throughGateway := range []bool{false, true} {
		p := annsPromotionOfFlagAToStaging(t)
		approver := p.bob
		if throughGateway {
			approver = p.createToken("gateway", model.Grant{Role: model.RoleApprover, ActAs: true})
			approver.ID = "Bob"
		}
		p.mustApplyBy(approver, p.transitionCommand(fsm.ChangeActionApprove))
		p.putFlags(configCWithTypeAndValue("number", "1", ""))
		gated := planForFlagF(t, `[{"approval":{"count":2}},{"setWeight":100},{"hold":{}}]`)
		gated.Flag, gated.Target = "c", valueTarget(t, "2")
		id := p.startRollout(gated)
		approve := fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionApprove}
		p.mustApplyBy(approver, approve)

		p.mustApply(offboardCommand("bob"))
		require.NoError(t, p.store.Load(bytes.NewReader(p.saveSnapshot())))
		require.Contains(t, p.requireProposalRejected(model.KindState, p.proposalFrom(p.ann, p.transitionCommand(fsm.ChangeActionApply))).
			Detail, "request more")
		p.mustApplyBy(p.createToken("cy", model.Grant{Role: model.RoleApprover}), approve)
		require.Len(t, p.rollout(id).Approvals, 1)
		require.Zero(t, p.rollout(id).Step)
	}
}

func TestOffboardMember_RejectsAnExpectedRevision(t *testing.T) {
	n := newNode(t)
	n.createToken("bob", model.Grant{Role: model.RoleEditor})
	e := n.requireProposalRejected(model.KindInvalid, n.proposalExpectingRevision(n.index(), offboardCommand("bob")))
	require.Contains(t, e.Detail, "a member has no revision")
}

func TestOffboardMember_WithdrawsConsentToARollback(t *testing.T) {
	p, _ := newCompletedPromotion(t)
	cy := p.createToken("gateway", model.Grant{Role: model.RoleApprover, ActAs: true})
	cy.ID = "cy"
	require.False(t, p.requestRollback(cy, false))
	require.Len(t, p.changeRequest(staging, p.id).Undo, 1)
	p.mustApply(offboardCommand("cy"))
	require.Empty(t, p.changeRequest(staging, p.id).Undo)
}
