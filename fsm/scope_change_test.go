package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestScope_RollbackNeedsThePreviousOwner(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("payments", flagServingOn("f", "")))
	n.putFlagsIn(staging, ownedBy("search", flagServingOn("f", "")))
	id := n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull))
	rollback := changeTransition(staging, id, fsm.ChangeActionRollback)
	require.Contains(t, n.requireDenied(n.createScopedToken("payments", model.RoleEditor, "owner:payments"), rollback),
		`flag "f" (owner search) would be outside your scope`)
	n.mustApplyAs(n.createScopedToken("both", model.RoleEditor, "owner:payments", "owner:search"), rollback)
}

func TestScope_ListedFlagThatLeavesTheScopeInvalidatesThePromotion(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("payments", flagServingOn("f", "")))
	editor := n.createScopedToken("editor", model.RoleEditor, "owner:payments")
	id := n.openChangeAs(editor, staging, promotionCommand(dev, staging, fsm.PromotionSelective, "f"))
	n.putFlags(ownedBy("search", flagServingOn("f", "")))
	require.Equal(t, []string{"out-of-scope"}, n.validatePromotionIntoStaging(id))
	require.Equal(t, fsm.ChangeInvalid, n.changeRequest(staging, id).Status)
}

func TestApproverScopes_EmptyPromotionAcceptsAnyScope(t *testing.T) {
	n := newNode(t)
	id := n.openFullPromotionIntoStaging()
	n.validatePromotionIntoStaging(id)
	n.mustApplyAs(n.createScopedToken("bob", model.RoleApprover, "owner:payments"), changeTransition(staging, id, fsm.ChangeActionApprove))
	require.Equal(t, fsm.ChangeApproved, n.changeRequest(staging, id).Status)
}

func TestApproverScopes_DoNotApplyWithoutAuthentication(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("search", flagServingOn("f", "")))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{
		RequiredApprovals: new(1), Approvers: &[]string{"pay"}, ApproverScopes: &map[string]model.Selector{"pay": {"owner:payments"}},
	}})
	id := n.openChangeAsUser("ann", dev, changeRequestCommand(fsm.SetEnabled{Scope: dev, Key: "f"}))
	n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
	require.Equal(t, fsm.ChangeApproved, n.changeRequest(dev, id).Status)
}

func TestApproverScopes_OneItemSufficesToReturnOrReject(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	n.putFlags(ownedBy("payments", flagServingOn("pay", "")), ownedBy("search", flagServingOn("rank", "")))
	payments := n.createScopedToken("payments", model.RoleApprover, "owner:payments")
	ads := n.createScopedToken("ads", model.RoleApprover, "owner:ads")
	for action, want := range map[fsm.ChangeAction]fsm.ChangeStatus{
		fsm.ChangeActionReturn: fsm.ChangeRequested, fsm.ChangeActionReject: fsm.ChangeRejected,
	} {
		id := n.openChangeAsUser("ann", dev,
			changeRequestCommand(fsm.SetEnabled{Scope: dev, Key: "pay"}, fsm.SetEnabled{Scope: dev, Key: "rank"}))
		n.requireDenied(ads, changeTransition(dev, id, action))
		n.mustApplyAs(payments, changeTransition(dev, id, action))
		require.Equal(t, want, n.changeRequest(dev, id).Status)
	}
}

func TestApproverScopes_DependentTeamsDoNotCountWithoutTeamApproval(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	n.mustApply(putSegmentCommand(t, ownedBy("payments", segmentJSON("vip"))))
	n.putFlags(ownedBy("search", flagServingOffToSegments("rank", "vip")))
	id := n.openChangeAsUser("ann", dev, changeRequestCommand(addToVIP))
	approve := changeTransition(dev, id, fsm.ChangeActionApprove)
	n.requireDenied(n.createScopedToken("search", model.RoleApprover, "owner:search"), approve)
	n.mustApplyAs(n.createScopedToken("payments", model.RoleApprover, "owner:payments"), approve)
	require.Equal(t, fsm.ChangeApproved, n.changeRequest(dev, id).Status)
}

func TestApproverScopes_RollbackNeedsAnApproverWhoCoversEveryItem(t *testing.T) {
	for name, c := range map[string]struct {
		scopes     []string
		rolledBack bool
	}{
		"one item":   {[]string{"owner:payments"}, false},
		"every item": {[]string{"owner:payments", "owner:search"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.putFlags(ownedBy("payments", flagServingOn("pay", "")), ownedBy("search", flagServingOn("rank", "")))
			id := n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull))
			completed := n.changeRequest(staging, id).Status
			n.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{
				Protected: new(true), Approvers: &[]string{"leads"}, ApproverScopes: &map[string]model.Selector{"leads": c.scopes},
			}})
			rollback := changeTransition(staging, id, fsm.ChangeActionRollback)
			n.mustApplyAs(n.createToken("ed", model.Grant{Role: model.RoleEditor}), rollback)
			require.Equal(t, completed, n.changeRequest(staging, id).Status)
			n.mustApplyAs(n.createToken("bob", model.Grant{Role: model.RoleApprover, Groups: []string{"leads"}}), rollback)
			require.Equal(t, c.rolledBack, n.changeRequest(staging, id).Status == fsm.ChangeRolledBack)
		})
	}
}

func TestScope_DoesNotLimitComments(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("payments", flagServingOn("f", "")))
	id := n.openChangeAsUser("ann", dev, changeRequestCommand(fsm.SetEnabled{Key: "f"}))
	stranger := n.createScopedToken("search", model.RoleAdmin, "owner:search")
	n.requireDenied(stranger, changeTransition(dev, id, fsm.ChangeActionCancel))
	n.mustApplyAs(stranger, fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionComment, Comment: "why now?"})
	events := n.changeRequest(dev, id).Events
	require.Equal(t, "why now?", events[len(events)-1].Comment)
}
