package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestPromotion_WhoMayExecuteAfterRevalidation(t *testing.T) {
	for name, c := range map[string]struct {
		revalidator string // empty if the diff is that of the first validation
		approvers   []string
		allowed     bool
	}{
		"never revalidated":             {"", []string{"bob"}, true},
		"revalidated by the approver":   {"bob", []string{"bob"}, false},
		"revalidated by another user":   {"cid", []string{"bob"}, true},
		"one more approval than needed": {"bob", []string{"bob", "cid"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, fsm.StateVersion)
			n.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(2)}})
			id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionFull))
			// A policy that changes before the first validation does not make that a revalidation.
			n.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(1)}})
			n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionValidate))
			if c.revalidator != "" {
				n.putFlags(flagServingOff("a"))
				n.mustApplyAsUser(c.revalidator, changeTransition(staging, id, fsm.ChangeActionValidate))
			}
			for _, user := range c.approvers {
				n.mustApplyAsUser(user, changeTransition(staging, id, fsm.ChangeActionApprove))
			}
			execute := n.proposalFrom(userActor("bob"), changeTransition(staging, id, fsm.ChangeActionApply))
			if !c.allowed {
				n.requireProposalRejected(model.KindSelfApproval, execute)
				return
			}
			require.NoError(t, n.apply(execute).Err)
		})
	}
}

func TestChangeAllowed_DecidedReviewHasNoActions(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.mustApplyAs(n.createToken("brk", model.Grant{Kind: model.TokenBreakGlass}), fsm.Kill{Scope: dev, Key: "a", Reason: "errors"})
	review := n.devEnv().Changes()[0]
	require.Equal(t, []fsm.ChangeAction{fsm.ChangeActionApprove, fsm.ChangeActionReject}, review.Allowed())
	n.mustApplyAsUser("bob", changeTransition(dev, review.ID, fsm.ChangeActionApprove))
	require.Empty(t, n.changeRequest(dev, review.ID).Allowed())
}

func TestTransitionChange_CommentChangesNothingElse(t *testing.T) {
	p := annsPromotionOfFlagAToStaging(t)
	comment := p.transitionCommand(fsm.ChangeActionComment)
	comment.Comment = " "
	p.requireProposalRejected(model.KindInvalid, p.proposalFrom(p.ann, comment))

	comment.Comment = "checked in dev"
	p.mustApplyBy(p.bob, comment)
	require.Empty(t, p.changeRequest(staging, p.id).Approvals)
	p.mustApplyBy(p.bob, p.transitionCommand(fsm.ChangeActionApprove))
	p.mustApplyBy(p.ann, comment)
	c := p.changeRequest(staging, p.id)
	require.Equal(t, fsm.ChangeApproved, c.Status)
	require.Equal(t, "checked in dev", c.Events[len(c.Events)-1].Comment)

	p.mustApplyBy(p.ann, p.transitionCommand(fsm.ChangeActionApply))
	p.mustApplyBy(p.ann, comment)
	require.Equal(t, fsm.ChangeCompleted, p.changeRequest(staging, p.id).Status)

	comment.Scope, comment.ID = dev, p.openEdit(0, fsm.SetEnabled{Key: "a"})
	p.mustApply(changeTransition(dev, comment.ID, fsm.ChangeActionCancel))
	p.requireProposalRejected(model.KindState, p.proposalFrom(p.ann, comment))
}

func TestTransitionChange_CommentCannotSetAGuard(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	comment := changeTransition(dev, n.openEdit(0, fsm.SetEnabled{Key: "a"}), fsm.ChangeActionComment)
	e := n.requireProposalRejected(model.KindInvalid, n.guardedProposal(comment, model.GuardOptions{For: guardMinute}))
	require.Contains(t, e.Problems.Error(), "/guard: change.comment cannot be guarded")
}

func TestChangeEvent_HasNoPreviousValuesIfNothingWasReplaced(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	events := n.changeRequest(dev, n.openAndApprove(0, fsm.SetEnabled{Key: "a"})).Events
	require.Equal(t, fsm.ChangeActionApprove, events[1].Action)
	require.Nil(t, events[1].Previous)
}
