package fsm_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// ownersOfTarget returns the owners of an event about an object at the current revision.
func (n *node) ownersOfTarget(scope model.Scope, target string) []string {
	return n.store.State().OwnersOf(&model.Audit{Tenant: scope.Tenant, Environment: scope.Environment, Index: n.index(), Target: target})
}

func TestOwnersOf_FollowsObjectsToTheirItems(t *testing.T) {
	n := newNode(t)
	n.mustApply(guardTemplateCommand(dev, "standard", globalMetric("errors")))
	n.putFlags(ownedBy("payments", flagServingOn("f", "")), ownedBy("search", flagServingRed("button")))
	payments, search := []string{"payments"}, []string{"search"}

	n.createToken("ann", model.Grant{Role: model.RoleViewer})
	require.Empty(t, n.notifiedOwners(), "a token")
	require.Empty(t, n.ownersOfTarget(branchEnv, "flag/f"), "an environment that does not exist")
	require.Empty(t, n.ownersOfTarget(dev, "guard/unknown"))
	guard := n.applyWithOneMinuteGuard(fsm.SetEnabled{Scope: dev, Key: "f"})
	require.Equal(t, payments, n.ownersOfTarget(dev, "guard/"+guard))

	n.mustApply(changeRequestCommand(fsm.PutRoute{Scope: dev, Plan: shopRoutePlan()}))
	require.Equal(t, search, n.notifiedOwners(), "a request for a route that does not exist yet")

	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
	n.applyWithComment("ann", "incident", fsm.SetEnabled{Scope: dev, Key: "button"})
	changes := n.devEnv().Changes()
	review := changes[slices.IndexFunc(changes, func(c *fsm.Change) bool { return c.Kind == fsm.ChangeReview })]
	require.Equal(t, search, n.ownersOfTarget(dev, "change/"+review.ID), "the review of an emergency change")
}

func TestOwnersOf_CancelledPromotion(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("payments", flagServingOn("f", "")))
	n.putFlagsIn(staging, ownedBy("search", flagServingOn("f", "")))
	n.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{TeamApproval: new(true)}})
	id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionFull))
	n.mustApply(changeTransition(staging, id, fsm.ChangeActionCancel))
	require.Equal(t, []string{"payments", "search"}, n.ownersOfTarget(staging, "change/"+id))
	n.mustApply(fsm.DeleteEnvironment{Tenant: dev.Tenant, Environment: dev.Environment})
	require.Empty(t, n.ownersOfTarget(staging, "change/"+id), "its items are unknown without the source")
}

func TestOwnerFinder_SeparatesWritesAndEnvironments(t *testing.T) {
	n := newNode(t)
	for _, scope := range []model.Scope{dev, staging} {
		n.mustApply(fsm.PutSegment{Scope: scope, Segment: &evaluator.Segment{Key: "vip", Owner: "payments"}})
	}
	n.putFlags(ownedBy("search", flagServingOffToSegments("rank", "vip")), ownedBy("ads", flagServingOffToSegments("banner", "vip")))
	first := n.mustApply(addToVIP).Revision
	n.mustApply(fsm.SetArchived{Scope: dev, Key: "banner", Archived: true})
	second := n.mustApply(fsm.EditMembers{Scope: dev, Key: "vip", Add: []string{"later"}}).Revision

	find := n.store.State().OwnerFinder()
	owners := func(scope model.Scope, revision uint64) []string {
		return find(&model.Audit{Tenant: scope.Tenant, Environment: scope.Environment, Index: revision, Target: "segment/vip"})
	}
	require.Equal(t, []string{"ads", "payments", "search"}, owners(dev, first))
	require.Equal(t, []string{"payments", "search"}, owners(dev, second), "an archived flag depends on nothing")
	require.Equal(t, []string{"payments"}, owners(staging, second))
}

func TestOwnersOf_IncludesDependentThatDroppedItsReferenceLater(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "vip", Owner: "payments"}})
	n.putFlags(ownedBy("search", flagServingOffToSegments("rank", "vip")))
	edit := model.Audit{Tenant: dev.Tenant, Environment: dev.Environment, Index: n.mustApply(addToVIP).Revision, Target: "segment/vip"}
	n.putFlags(ownedBy("search", flagServingOff("rank")))
	n.mustApply(fsm.EditMembers{Scope: dev, Key: "vip", Add: []string{"later"}})

	require.Equal(t, []string{"payments", "search"}, n.store.State().OwnersOf(&edit))
	require.Equal(t, []string{"payments"}, n.ownersOfTarget(dev, "segment/vip"))
}

func TestOwnersOf_IncludesDependentThatWasDeletedLater(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "vip", Owner: "payments"}})
	n.putFlags(ownedBy("search", flagServingOffToSegments("rank", "vip")))
	first := n.mustApply(addToVIP).Revision
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "rank"})
	second := n.mustApply(fsm.EditMembers{Scope: dev, Key: "vip", Add: []string{"later"}}).Revision
	n.putFlags(flagServingOn("a", ""))
	n.mustApply(segmentDependingOn(t, "a"))

	find := n.store.State().OwnerFinder()
	owners := func(revision uint64) []string {
		return find(&model.Audit{Tenant: dev.Tenant, Environment: dev.Environment, Index: revision, Target: "segment/vip"})
	}
	require.Equal(t, []string{"payments"}, owners(second))
	require.Equal(t, []string{"payments", "search"}, owners(first))
	require.Equal(t, []string{"payments"}, owners(second))
}

// Before state version 6, the ring of a rollout could depend on the rollout's own flag.
func TestOwnerFinder_FollowsTheCycleOfARing(t *testing.T) {
	n := nodeOfVersion(t, 5)
	n.putFlags(ownedBy("payments", flagServingOff("f")))
	n.mustApply(segmentDependingOn(t, "f"))
	n.putFlags(ownedBy("search", flagServingOffToSegments("rank", "s")))
	n.startRollout(decodePlan(t, laterRingPlan))
	revision := n.mustApply(
		devBatch(fsm.EditMembers{Scope: dev, Key: "s", Add: []string{"x"}}, fsm.SetEnabled{Scope: dev, Key: "f"})).Revision
	find := n.store.State().OwnerFinder()
	for _, target := range []string{"segment/s", "flag/f"} {
		require.Equal(t, []string{"payments", "search"},
			find(&model.Audit{Tenant: dev.Tenant, Environment: dev.Environment, Index: revision, Target: target}), target)
	}
}

func TestOwnersOf_IncludesFlagWhoseRolloutEndedLater(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("search", flagServingOff("f")))
	n.mustApply(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "s", Owner: "payments"}})
	id := n.startRollout(decodePlan(t, laterRingPlan))
	revision := n.mustApply(fsm.EditMembers{Scope: dev, Key: "s", Add: []string{"x"}}).Revision
	n.transitionRollout(id, model.RolloutActionAbort)
	require.Equal(t, []string{"payments", "search"},
		n.store.State().OwnersOf(&model.Audit{Tenant: dev.Tenant, Environment: dev.Environment, Index: revision, Target: "segment/s"}))
}
