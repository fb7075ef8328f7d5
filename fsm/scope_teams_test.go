package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// teamApprovalNodeWithPaymentsFAndVIP returns a node with team approval, in which payments owns the segment vip and the flag f.
func teamApprovalNodeWithPaymentsFAndVIP(t *testing.T, flags ...string) *node {
	n := newNode(t)
	n.mustApply(putSegmentCommand(t, ownedBy("payments", segmentJSON("vip"))))
	n.putFlags(append(flags, ownedBy("payments", flagServingOff("f")))...)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{TeamApproval: new(true)}})
	return n
}

var addToVIP = fsm.EditMembers{Scope: dev, Key: "vip", Add: []string{"added"}}

// notifiedOwners returns the owners that the last audit event matches.
func (n *node) notifiedOwners() []string {
	events := n.store.State().NewEvents()
	return n.store.State().OwnersOf(&events[len(events)-1].Audit)
}

func TestTeamApproval_CoversRings(t *testing.T) {
	n := teamApprovalNodeWithPaymentsFAndVIP(t, ownedBy("search", flagServingOff("rank")))
	n.mustApply(ringRolloutCommand(t, dev, "rank", "vip"))
	require.Contains(t, n.requireRejected(model.KindProtected, addToVIP).Detail, `flag "rank" (owner search) uses segment "vip"`)
	id := n.openChangeAsUser("ann", dev, changeRequestCommand(addToVIP))
	require.Contains(t, n.requireRejected(model.KindState, changeTransition(dev, id, fsm.ChangeActionApply)).Detail,
		"its team must approve")
	n.mustApplyAs(n.createScopedToken("search", model.RoleApprover, "owner:search"), changeTransition(dev, id, fsm.ChangeActionApprove))
	n.mustApply(changeTransition(dev, id, fsm.ChangeActionApply))
}

func TestTeamApproval_DoesNotShrinkWithTheAuthor(t *testing.T) {
	definitions := map[string]string{
		"owned": ownedBy("search", flagServingOffToSegments("rank", "vip")), "without an owner": flagServingOffToSegments("rank", "vip"),
	}
	for name, flag := range definitions {
		t.Run(name, func(t *testing.T) {
			n := teamApprovalNodeWithPaymentsFAndVIP(t, flag)
			colleague, editor := n.createScopedToken("colleague", model.RoleEditor, "key:*"),
				n.createScopedToken("editor", model.RoleEditor, "owner:payments")
			id := n.openChangeAs(colleague, dev, changeRequestCommand(fsm.SetEnabled{Scope: dev, Key: "f"}))
			n.mustApplyAs(editor, fsm.EditChange{Scope: dev, ID: id, Commands: []fsm.Command{addToVIP}})
			n.mustApplyAs(colleague, fsm.EditChange{
				Scope: dev, ID: id, Commands: []fsm.Command{addToVIP, fsm.SetEnabled{Scope: dev, Key: "f"}},
			})
			require.Contains(t, n.requireRejected(model.KindState, changeTransition(dev, id, fsm.ChangeActionApply)).Detail, `flag "rank"`)
		})
	}
	n := teamApprovalNodeWithPaymentsFAndVIP(t, ownedBy("search", flagServingOffToSegments("rank", "vip")))
	n.requireProposalRejected(model.KindProtected,
		n.proposalFrom(n.createScopedToken("both", model.RoleEditor, "owner:payments", "owner:search"), addToVIP))
}

func TestTeamApproval_FollowsTheEffect(t *testing.T) {
	n := teamApprovalNodeWithPaymentsFAndVIP(t, ownedBy("search", flagServingOffToSegments("rank", "vip")))
	described := func(text string) fsm.Command {
		return putSegmentCommand(t, `{"description":"`+text+`",`+ownedBy("payments", segmentJSON("vip"))[1:])
	}
	n.mustApply(described("direct"))
	require.Equal(t, []string{"payments"}, n.notifiedOwners())
	n.mustApply(changeTransition(dev, n.openChangeAsUser("ann", dev, changeRequestCommand(described("requested"))), fsm.ChangeActionApply))
	// Otherwise an editor could give the segment to search, and then edit it alone.
	n.requireRejected(model.KindProtected, putSegmentCommand(t, ownedBy("search", segmentJSON("vip"))))
}

func TestTeamApproval_FollowsReferencesThatPromotionAdds(t *testing.T) {
	n := teamApprovalNodeWithPaymentsFAndVIP(t, ownedBy("search", flagServingOff("rank")))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{TeamApproval: new(true), AllowFrom: &[]string{"staging"}}})
	n.mustApply(fsm.PutSegment{Scope: staging, Segment: &evaluator.Segment{Key: "vip", Owner: "payments", Include: []string{"added"}}})
	n.putFlagsIn(staging, ownedBy("search", flagServingOffToSegments("rank", "vip")))
	id := n.openChangeAsUser("ann", dev, promotionCommand(staging, dev, fsm.PromotionSelective, "rank"))
	n.mustApply(changeTransition(dev, id, fsm.ChangeActionValidate))
	require.Contains(t, n.requireRejected(model.KindState, changeTransition(dev, id, fsm.ChangeActionApply)).Detail,
		`flag "rank" (owner search) uses segment "vip"`)
}

func TestOwnersOf_IncludesAffectedTeams(t *testing.T) {
	n := teamApprovalNodeWithPaymentsFAndVIP(
		t,
		ownedBy("search", flagServingOffToSegments("rank", "vip")),
		ownedBy("ads", flagServingOff("banner")),
	)
	both := []string{"payments", "search"}
	id := n.openChangeAsUser("ann", dev, changeRequestCommand(addToVIP))
	require.Equal(t, both, n.notifiedOwners())
	n.mustApply(changeTransition(dev, id, fsm.ChangeActionCancel))
	require.Equal(t, both, n.notifiedOwners())

	id = n.openChangeAsUser("ann", dev, changeRequestCommand(addToVIP))
	opening := n.store.State().NewEvents()[0].Audit
	n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
	n.mustApply(changeTransition(dev, id, fsm.ChangeActionApply))
	require.Equal(t, both, n.store.State().OwnersOf(&opening), "the notifier can lag behind")

	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{TeamApproval: new(false)}})
	n.mustApply(fsm.EditMembers{Scope: dev, Key: "vip", Add: []string{"later"}})
	require.Equal(t, both, n.notifiedOwners())
}
