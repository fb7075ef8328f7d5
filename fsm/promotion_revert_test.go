package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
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

// promoteAllForRollback executes a full promotion into staging, and returns it with an editor and an approver.
func promoteAllForRollback(n *node) *pendingPromotion {
	return &pendingPromotion{
		node: n, id: n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull)),
		ann: n.createToken("ann", model.Grant{Role: model.RoleEditor}), bob: n.createToken("bob", model.Grant{Role: model.RoleApprover}),
	}
}

func TestRevertRequest_DescribesEveryKindOfItem(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("added", ""), flagServingOn("edited", ""))
	n.putFlagsIn(staging, flagServingOff("edited"))
	n.mustApply(putSegmentCommand(t, segmentJSON("new")))
	n.mustApply(fsm.PutSegment{Scope: staging, Segment: &evaluator.Segment{Key: "removed"}})
	p := promoteAllForRollback(n)
	require.False(t, p.requestRollback(p.ann, false))
	var verbs []string
	for _, c := range p.revertRequest().Commands() {
		verbs = append(verbs, c.Verb())
	}
	require.ElementsMatch(t, []string{"flag.delete", "flag.put", "segment.delete", "segment.put"}, verbs)
}

func TestRevertRequest_IsNotOpened(t *testing.T) {
	applyInParts := func(n *node, c fsm.Command) {
		for _, p := range n.proposalsOf(c) {
			require.NoError(t, n.apply(p).Err)
		}
	}
	for name, build := range map[string]func() *node{
		"before state version 6": func() *node { return nodeOfVersion(t, 5) },
		"without items":          func() *node { return newNode(t) },
		"for more than 4 MiB": func() *node {
			n := newNode(t)
			applyInParts(n, fsm.PutSegment{Scope: staging, Segment: &evaluator.Segment{Key: "s", Include: longKeysInRange(0, 14_000)}})
			return n
		},
		"for more than 10,000 items": func() *node {
			n, batch := newNode(t), devBatch()
			for i := range 10_001 {
				batch.Commands = append(batch.Commands, fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: fmt.Sprint("s", i)}})
			}
			applyInParts(n, batch)
			return n
		},
	} {
		p := promoteAllForRollback(build())
		require.False(t, p.requestRollback(p.ann, false), name)
		require.Len(t, p.envAt(staging).Changes(), 1, name)
		require.True(t, p.changeRequest(staging, p.id).AwaitsRollback(), name)
	}
}

func TestRevertRequest_CollectsApprovalsFromBothCommands(t *testing.T) {
	p, ed := newCompletedPromotion(t)
	p.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(2)}})
	require.False(t, p.requestRollback(ed, false))
	id := p.revertRequest().ID
	require.False(t, p.requestRollback(p.bob, false))
	require.Equal(t, id, p.revertRequest().ID, "the rollback opens no second request")
	require.Equal(t, 1, p.revertRequest().ValidApprovals())

	p.mustApplyBy(p.createToken("cy", model.Grant{Role: model.RoleApprover}), changeTransition(staging, id, fsm.ChangeActionApprove))
	require.Len(t, p.changeRequest(staging, p.id).Undo, 2, "an approval keeps the requests for the rollback")
	require.True(t, p.requestRollback(ed, false))
	require.Equal(t, fsm.ChangeApplied, p.changeRequest(staging, id).Status)
	require.Empty(t, p.changeRequest(staging, p.id).RevertedBy)
}

func TestRevertRequest_RepeatedCancellationKeepsItsSuccessor(t *testing.T) {
	p, ed := newCompletedPromotion(t)
	require.False(t, p.requestRollback(ed, false))
	cancel := changeTransition(staging, p.revertRequest().ID, fsm.ChangeActionCancel)
	p.mustApplyBy(ed, cancel)
	require.False(t, p.requestRollback(ed, false))
	successor := p.revertRequest().ID
	require.False(t, p.mustApplyBy(ed, cancel).Changed)
	require.Equal(t, successor, p.changeRequest(staging, p.id).RevertedBy)
	p.requireSnapshotLoads()
}

func TestRevertRequest_NeedsNoTeamApproval(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("payments", flagServingOn("f", "")), ownedBy("search", flagWithPrerequisites("rank", "f")))
	n.putFlagsIn(staging, ownedBy("payments", flagServingOff("f")), ownedBy("search", flagWithPrerequisites("rank", "f")))
	p := promoteAllForRollback(n)
	p.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{TeamApproval: new(true)}})
	require.False(t, p.requestRollback(p.ann, false))
	p.mustApplyBy(p.bob, changeTransition(staging, p.revertRequest().ID, fsm.ChangeActionApprove))
	require.Equal(t, fsm.ChangeApproved, p.revertRequest().Status)
}

func TestPromotion_OpeningAndRollbackRespectTheLimitOfOpenRequests(t *testing.T) {
	p, ed := newCompletedPromotion(t)
	var last string
	for range 1000 {
		last = p.openChangeAsUser("ann", staging, fsm.OpenChange{Scope: staging, Title: "t", Commands: []fsm.Command{fsm.Kill{Key: "a"}}})
	}
	rollback := p.proposalFrom(ed, p.transitionCommand(fsm.ChangeActionRollback))
	require.ErrorContains(t, p.apply(rollback).Err, "1000 change requests are already open")
	promote := p.proposalFrom(ed, promotionCommand(dev, staging, fsm.PromotionFull))
	require.ErrorContains(t, p.apply(promote).Err, "1000 change requests are already open")
	p.mustApply(changeTransition(staging, last, fsm.ChangeActionCancel))
	require.False(t, p.requestRollback(ed, false))
	require.NotNil(t, p.revertRequest())
}

func (p *pendingPromotion) protectStaging(rollouts string) {
	p.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{Protected: new(true), Rollouts: &rollouts}})
}

// openReviews returns the open reviews of staging.
func (p *pendingPromotion) openReviews() []*fsm.Change {
	return slices.DeleteFunc(p.envAt(staging).Changes(), func(c *fsm.Change) bool { return c.Kind != fsm.ChangeReview || !c.Open() })
}

func TestRollback_ByOperatorOpensReviewOrRequest(t *testing.T) {
	const a, b, off = `{"variant":"a"}`, `{"variant":"b"}`, `{"variant":"off"}`
	serving := func(otherwise string) string { return flagWithVariantsAB(true, otherwise) }
	pilot := flagWithVariantsAB(true, off, ruleWithClause("r", `{"operator":"segment","values":["s"]}`, a))
	const one, two = `{"key":"s","include":["1"]}`, `{"key":"s","include":["1","2"]}`
	for name, c := range map[string]struct {
		before, promoted, segmentBefore, segmentPromoted string
		later                                            string // written after the promotion
		exposed                                          string
	}{
		"released":            {serving(off), serving(a), one, one, "", ""},
		"raised":              {serving(splitJSON("a=10 off=90", "")), serving(splitJSON("a=50 off=50", "")), one, one, "", ""},
		"lowered":             {serving(splitJSON("a=50 off=50", "")), serving(splitJSON("a=10 off=90", "")), one, one, "", "f"},
		"other variant":       {serving(a), serving(b), one, one, "", ""},
		"disabled":            {serving(a), flagWithVariantsAB(false, a), one, one, "", "f"},
		"other off value":     {strings.Replace(serving(off), `"value":"off"`, `"value":"x"`, 1), serving(off), one, one, "", "f"},
		"widened segment":     {pilot, pilot, one, two, "", ""},
		"narrowed segment":    {pilot, pilot, two, one, "", "f"},
		"dependent needs off": {serving(off), serving(a), one, one, dependentFlagJSON("d", prerequisiteField("f", "off"), a), "d"},
		"later edit":          {serving(b), serving(a), one, one, serving(off), "f"},
	} {
		for _, rollouts := range []string{model.RolloutsDirect, model.RolloutsTemplates, model.RolloutsApproval} {
			for _, version := range []int{stateversion.ReviewedRollbacks - 1, stateversion.ReviewedRollbacks} {
				t.Run(fmt.Sprint(name, "/", rollouts, "/", version), func(t *testing.T) {
					n := nodeOfVersion(t, version)
					n.mustApply(fsm.PutSegment{Scope: staging, Segment: putSegmentCommand(t, c.segmentBefore).(fsm.PutSegment).Segment})
					n.mustApply(putSegmentCommand(t, c.segmentPromoted))
					n.putFlagsIn(staging, c.before)
					n.putFlags(c.promoted)
					p, otto := promoteAllForRollback(n), n.createToken("otto", model.Grant{Role: model.RoleOperator})
					if c.later != "" {
						n.putFlagsIn(staging, c.later)
					}
					p.protectStaging(rollouts)
					isGated := version == stateversion.ReviewedRollbacks
					if isGated && rollouts != model.RolloutsDirect && c.exposed != "" {
						promotion := n.changeRequest(staging, p.id)
						require.Equal(t, c.exposed, n.store.State().FlagExposedByRollback(n.envAt(staging), promotion, otto))
						require.False(t, p.requestRollback(otto, true))
						require.False(t, p.requestRollback(otto, true), "the operator cannot approve the request")
						require.True(t, p.requestRollback(p.bob, true))
						require.Empty(t, p.openReviews())
						return
					}
					require.True(t, p.requestRollback(otto, true))
					require.Equal(t, isGated, len(p.openReviews()) == 1)
					requireSameStateAfterReload(t, n)
				})
			}
		}
	}
}

func TestRollback_NamesOnlyItsOwnApprovers(t *testing.T) {
	approversOfRollback := func(p *pendingPromotion) string {
		events := p.store.State().Audit(0, 1000)
		return events[len(events)-1].Approvals
	}
	p, _ := newCompletedPromotion(t)
	require.True(t, p.requestRollback(p.createToken("otto", model.Grant{Role: model.RoleOperator}), false))
	require.Empty(t, approversOfRollback(p))
	require.Empty(t, p.openReviews(), "staging is not protected")

	p, ed := newCompletedPromotion(t)
	require.False(t, p.requestRollback(ed, false))
	require.True(t, p.requestRollback(p.createToken("cy", model.Grant{Role: model.RoleApprover}), false))
	require.Equal(t, "cy", approversOfRollback(p))
}

func TestRollback_ReviewOfSegmentNeedsWideScope(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("payments", flagServingOn("f", "")))
	n.putFlagsIn(staging, ownedBy("payments", flagServingOff("f")))
	n.mustApply(putSegmentCommand(t, `{"key":"s","include":["1"]}`))
	p := promoteAllForRollback(n)
	p.protectStaging(model.RolloutsDirect)
	require.True(t, p.requestRollback(p.createToken("otto", model.Grant{Role: model.RoleOperator}), false))
	approve := changeTransition(staging, p.openReviews()[0].ID, fsm.ChangeActionApprove)
	pia := p.createToken("pia", model.Grant{Role: model.RoleApprover, Scope: model.Selector{"owner:payments"}})
	p.requireProposalRejected(model.KindDenied, p.proposalFrom(pia, approve))
	p.mustApplyBy(p.bob, approve)
	require.Empty(t, p.openReviews())
}

func TestRollback_ByOperatorDeletesFlagUnlessItIsKilled(t *testing.T) {
	for _, isKilled := range []bool{false, true} {
		p, _ := newCompletedPromotion(t)
		p.protectStaging(model.RolloutsApproval)
		if isKilled {
			p.mustApply(fsm.Kill{Scope: staging, Key: "a"})
		}
		require.Equal(t, !isKilled, p.requestRollback(p.createToken("otto", model.Grant{Role: model.RoleOperator}), false))
	}
}
