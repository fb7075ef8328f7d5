package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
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
	n := teamApprovalNodeWithPaymentsFAndVIP(t, ownedBy("search", flagServingOffToSegments("rank", "vip")),
		ownedBy("ads", flagServingOff("banner")))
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

// describeVIPCommand returns an edit of the segment vip that changes only its description.
func describeVIPCommand(t *testing.T) fsm.Command {
	return putSegmentCommand(t, `{"description":"new",`+ownedBy("payments", segmentJSON("vip"))[1:])
}

func TestTeamApproval_ExemptsKillsEmergenciesAndNewDependents(t *testing.T) {
	n := teamApprovalNodeWithPaymentsFAndVIP(t, flagServingOn("alone", ""))
	n.mustApply(devBatch(addToVIP, putFlagCommand(t, ownedBy("search", flagServingOffToSegments("new", "vip")))))

	n.putFlags(ownedBy("payments", flagServingOn("g", "")), ownedBy("search", flagWithPrerequisites("rank", "f", "g")))
	n.mustApply(devBatch(fsm.Kill{Scope: dev, Key: "f"}, fsm.SetEnabled{Scope: dev, Key: "alone"}))

	disable := fsm.SetEnabled{Scope: dev, Key: "g"}
	n.requireRejected(model.KindProtected, disable)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true), TeamApproval: new(true)}})
	require.True(t, n.applyWithComment("ann", "incident", disable).Changed)
}

func TestTeamApproval_CoversOverrides(t *testing.T) {
	n := teamApprovalNodeWithPaymentsFAndVIP(t)
	n.putFlags(ownedBy("search", flagWithPrerequisites("rank", "f")))
	n.requireRejected(model.KindProtected, fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, `[{"setWeight":10},{"hold":{}}]`)})
	n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
	n.requireRejected(model.KindProtected, fsm.Unkill{Scope: dev, Key: "f"})
}

func TestTeamApproval_CountsAllItemsOfARequestThatCannotBeApplied(t *testing.T) {
	n := teamApprovalNodeWithPaymentsFAndVIP(t, ownedBy("search", flagServingOffToSegments("rank", "vip")))
	describe := describeVIPCommand(t)
	id := n.openChangeAsUser("ann", dev, changeRequestCommand(describe, fsm.SetEnabled{Scope: dev, Key: "f"}))
	require.Equal(t, []string{"payments"}, n.ownersOfTarget(dev, "change/"+id))
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "f"})
	require.Equal(t, []string{"payments", "search"}, n.ownersOfTarget(dev, "change/"+id))
}

func TestTeamApproval_Version4FollowsReferencesOfAnyEdit(t *testing.T) {
	n := nodeOfVersion(t, 4)
	n.mustApply(putSegmentCommand(t, ownedBy("payments", segmentJSON("vip"))))
	n.mustApply(putSegmentCommand(t, ownedBy("search", segmentJSON("outer", "vip"))))
	n.putFlags(ownedBy("search", flagServingOffToSegments("rank", "outer")), ownedBy("payments", flagServingOffToSegments("own", "vip")))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{TeamApproval: new(true)}})
	describe := describeVIPCommand(t)
	require.Contains(t, n.requireRejected(model.KindProtected, describe).Detail, `flag "rank" (owner search) uses segment "vip"`)
	n.mustApplyAs(n.createScopedToken("both", model.RoleEditor, "owner:payments", "owner:search"), addToVIP)
	n.mustApply(fsm.SetArchived{Scope: dev, Key: "rank", Archived: true})
	n.mustApply(describe)
}

func TestAffectedTeams_ListsOnlyChangedItemsThatOtherTeamsUsed(t *testing.T) {
	n := newNode(t)
	n.mustApply(putSegmentCommand(t, ownedBy("payments", segmentJSON("vip"))))
	n.mustApply(putSegmentCommand(t, ownedBy("search", segmentJSON("own"))))
	n.mustApply(putSegmentCommand(t, segmentJSON("unowned")))
	n.putFlags(ownedBy("search", flagServingOffToSegments("rank", "vip", "own", "unowned")))
	unrestricted, scoped := userActor("ann"), n.createScopedToken("scoped", model.RoleEditor, "key:unowned")
	addTo := func(key, member string) fsm.Command {
		return fsm.EditMembers{Scope: dev, Key: key, Add: []string{member}}
	}
	for name, c := range map[string]struct {
		author model.Actor
		write  fsm.Command
		want   string // the item through which search is affected
	}{
		"another team's segment":     {unrestricted, addTo("vip", "a"), "segment/vip"},
		"the team's own segment":     {unrestricted, addTo("own", "a"), ""},
		"no owner and no scope":      {unrestricted, addTo("unowned", "a"), ""},
		"no owner and scoped author": {scoped, addTo("unowned", "a"), "segment/unowned"},
		"description":                {unrestricted, describeVIPCommand(t), ""},
	} {
		want := map[string]map[string][]string{}
		if c.want != "" {
			want[c.want] = map[string][]string{"search": {"rank"}}
		}
		after, err := n.store.State().AfterCommands(n.devEnv(), c.author, []fsm.Command{c.write})
		require.NoError(t, err, name)
		assert.Equal(t, want, n.store.State().AffectedTeams(fsm.EffectBetween(n.devEnv(), after), c.author), name)
	}
	require.Empty(t, n.store.State().OtherTeams(n.devEnv(), unrestricted, model.ObjectSegment, "unowned"))
}

func TestTeamApproval_IsNotNeededForANewSegment(t *testing.T) {
	n := teamApprovalNodeWithPaymentsFAndVIP(t, ownedBy("search", flagServingOff("rank")))
	receipt := n.mustApply(devBatch(putSegmentCommand(t, ownedBy("payments", segmentJSON("new"))),
		putFlagCommand(t, ownedBy("search", flagServingOffToSegments("rank", "new")))))
	require.Equal(t, 2, receipt.Items)
}

// The effect of a request above 8 MiB is not computed, so every item counts as changed.
func TestTeamApproval_OversizedRequestNeedsEveryDependentTeam_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("writes segments of 8 MiB")
	}
	for members, oversized := range map[int]bool{16_600: false, 16_700: true} {
		n := newNode(t)
		segment := evaluator.Segment{Key: "vip", Owner: "payments"}
		for i := range members {
			segment.Include = append(segment.Include, fmt.Sprintf("%0500d", i))
		}
		n.mustApply(fsm.PutSegment{Scope: dev, Segment: &segment})
		n.putFlags(ownedBy("search", flagServingOffToSegments("rank", "vip")))
		n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{TeamApproval: new(true)}})
		segment.Description = "affects no flag"
		id := n.openChangeAsUser("ann", dev, changeRequestCommand(fsm.PutSegment{Scope: dev, Segment: &segment}))
		require.Equal(t, oversized, n.changeRequest(dev, id).Oversized())
		apply := changeTransition(dev, id, fsm.ChangeActionApply)
		if oversized {
			require.Contains(t, n.requireRejected(model.KindState, apply).Detail, "its team must approve")
			n.mustApplyAs(n.createScopedToken("search", model.RoleApprover, "owner:search"),
				changeTransition(dev, id, fsm.ChangeActionApprove))
		}
		n.mustApply(apply)
	}
}

func TestTeamApproval_CoversSegmentThatRequestEditsTwice(t *testing.T) {
	n := teamApprovalNodeWithPaymentsFAndVIP(t, ownedBy("search", flagServingOffToSegments("rank", "vip")))
	id := n.openChangeAsUser("ann", dev, changeRequestCommand(addToVIP, fsm.EditMembers{Key: "vip", Add: []string{"second"}}))
	apply := changeTransition(dev, id, fsm.ChangeActionApply)
	require.Contains(t, n.requireRejected(model.KindState, apply).Detail, "its team must approve")
	n.mustApplyAs(n.createScopedToken("search", model.RoleApprover, "owner:search"), changeTransition(dev, id, fsm.ChangeActionApprove))
	n.mustApply(apply)
}

func TestTeamApproval_ErrorNamesRemedyForFlagWithoutOwner(t *testing.T) {
	n := teamApprovalNodeWithPaymentsFAndVIP(t, flagServingOffToSegments("rank", "vip"))
	id := n.openChangeAs(n.createScopedToken("editor", model.RoleEditor, "owner:payments"), dev, changeRequestCommand(addToVIP))
	require.Contains(t, n.requireRejected(model.KindState, changeTransition(dev, id, fsm.ChangeActionApply)).Detail,
		"give that flag an owner and ask that team, or ask an approver whose scope matches its key, such as key:rank")
}

// The references of archived flags are not validated, so they can form a cycle.
func TestTeamApproval_Version4IgnoresCycleOfArchivedFlags(t *testing.T) {
	n := nodeOfVersion(t, 4)
	n.mustApply(putSegmentCommand(t, ownedBy("payments", segmentJSON("vip"))))
	n.putFlags(flagServingOn("old", `,"archived":true,"owner":"search","prerequisites":[{"flag":"older","variants":["on"]}],
		"rules":[{"id":"r","if":[{"operator":"segment","values":["vip"]}],"then":{"variant":"off"}}]`),
		flagServingOn("older", `,"archived":true,"owner":"search","prerequisites":[{"flag":"old","variants":["on"]}]`))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{TeamApproval: new(true)}})
	require.True(t, n.mustApply(addToVIP).Changed)
}
