package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// validatePromotionIntoStaging validates a promotion, and returns the codes of its findings.
func (n *node) validatePromotionIntoStaging(id string) (codes []string) {
	n.t.Helper()
	n.mustApply(changeTransition(staging, id, fsm.ChangeActionValidate))
	for _, f := range n.changeRequest(staging, id).Promotion.Validation.Findings {
		codes = append(codes, f.Code)
	}
	return codes
}

func (n *node) openFullPromotionIntoStaging() string {
	n.t.Helper()
	return n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionFull))
}

func TestPromotionValidation_ReportsFindings(t *testing.T) {
	full := promotionCommand(dev, staging, fsm.PromotionFull)
	for name, c := range map[string]struct {
		open    fsm.OpenPromotion
		prepare func(n *node) // runs after the promotion was opened
		codes   []string
		status  fsm.ChangeStatus
	}{
		"pattern without a match": {
			promotionCommand(dev, staging, fsm.PromotionPattern, "f", "x*"), func(*node) {}, []string{"pattern-empty"}, fsm.ChangeValidated,
		},
		"listed flag is archived": {promotionCommand(dev, staging, fsm.PromotionSelective, "f"), func(n *node) {
			n.mustApply(fsm.SetArchived{Scope: dev, Key: "f", Archived: true})
		}, []string{"item-missing"}, fsm.ChangeInvalid},
		"source is no longer allowed": {full, func(n *node) {
			n.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{AllowFrom: &[]string{}}})
		}, []string{"pipeline"}, fsm.ChangeInvalid},
		"target has another type": {full, func(n *node) {
			n.putFlagsIn(staging, flagServingRed("f"))
		}, []string{"flag.type.fixed"}, fsm.ChangeInvalid},
		"target has the key in another case": {promotionCommand(dev, staging, fsm.PromotionSelective, "f"), func(n *node) {
			n.putFlagsIn(staging, flagServingOff("F"))
		}, []string{"flag.key.case"}, fsm.ChangeInvalid},
		"segment is named like a flag of the target": {promotionCommand(dev, staging, fsm.PromotionSelective, "f"), func(n *node) {
			n.putFlagsIn(staging, flagServingOff("Beta"))
			n.mustApply(putSegmentCommand(t, segmentJSON("beta")))
			n.putFlags(flagServingOffToSegments("f", "beta"))
		}, nil, fsm.ChangeValidated},
		"segment needs a flag that the target lacks": {promotionCommand(dev, staging, fsm.PromotionSelective, "f"), func(n *node) {
			n.putFlags(flagServingOff("other"))
			n.mustApply(segmentDependingOn(t, "other"))
			n.putFlags(flagServingOffToSegments("f", "s"))
		}, []string{"reference.flag.missing"}, fsm.ChangeInvalid},
		"rollout in the target": {full, func(n *node) {
			n.putFlagsIn(staging, flagServingOff("f"))
			n.mustApply(fsm.StartRollout{Scope: staging, Plan: planForFlagF(t, `[{"setWeight":10},{"hold":{}}]`)})
		}, []string{"exposure-active"}, fsm.ChangeInvalid},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.putFlags(flagServingOn("f", ""))
			id := n.openChangeAsUser("ann", staging, c.open)
			c.prepare(n)
			require.Equal(t, c.codes, n.validatePromotionIntoStaging(id))
			require.Equal(t, c.status, n.changeRequest(staging, id).Status)
		})
	}
}

func TestPromotionValidation_SchedulesAStartTimeThatNeedsNoApproval(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("f", ""))
	n.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(0)}})
	open := promotionCommand(dev, staging, fsm.PromotionFull)
	open.StartAt = n.now
	require.Contains(t, n.requireRejected(model.KindInvalid, open).Detail, "the time has passed")
	open.StartAt = n.now + hourMillis
	id := n.openChangeAsUser("ann", staging, open)
	n.validatePromotionIntoStaging(id)
	require.Equal(t, fsm.ChangeScheduled, n.changeRequest(staging, id).Status)
	require.Equal(t, open.StartAt, n.changeRequest(staging, id).NotBefore)
}

func TestPromotionValidation_NewDiffDropsApprovalsAndRecordsItsEditor(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("f", ""))
	n.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(2)}})
	id := n.openFullPromotionIntoStaging()
	n.validatePromotionIntoStaging(id)
	n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
	n.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{AllowFrom: &[]string{}}})
	require.Equal(t, []string{"pipeline"}, n.validatePromotionIntoStaging(id))

	n.putFlags(flagServingOff("f"))
	n.mustApplyAsUser("cy", changeTransition(staging, id, fsm.ChangeActionValidate))
	require.Empty(t, n.changeRequest(staging, id).Approvals)
	require.Equal(t, []model.Actor{userActor("cy")}, n.changeRequest(staging, id).Editors)
}

// Since state version 4 messages are not compared, so any write to the target counts as a change of the findings.
func TestPromotionValidation_RepeatsWarningsAfterAWriteSinceVersion4(t *testing.T) {
	for version, changed := range map[int]bool{3: false, 4: true} {
		n := nodeOfVersion(t, version)
		n.putFlagsIn(staging, flagServingOn("other", ""))
		id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionPattern, "a", "x*"))
		n.validatePromotionIntoStaging(id)
		n.mustApply(fsm.Kill{Scope: staging, Key: "other"})
		require.Equal(t, changed, n.mustApply(changeTransition(staging, id, fsm.ChangeActionValidate)).Changed, version)
	}
}

// A fork can reopen a promotion whose source has since been deleted.
func TestPromotionValidation_FailsWithoutTheSource(t *testing.T) {
	n := newNode(t)
	id := n.openFullPromotionIntoStaging()
	draft := n.changeRequest(staging, id)
	n.mustApply(changeTransition(staging, id, fsm.ChangeActionCancel))
	n.mustApply(fsm.DeleteEnvironment{Tenant: dev.Tenant, Environment: dev.Environment})
	fork, ok := n.store.State().Fork(n.envAt(staging).EffectAt(n.index()).After, n.now, nil, []*fsm.Change{draft})
	require.True(t, ok)
	require.ErrorContains(t, fork.Run(changeTransition(staging, id, fsm.ChangeActionValidate)), `environment "dev" no longer exists`)
	require.ErrorContains(t, fork.Run(changeTransition(staging, id, fsm.ChangeActionApply)), `environment "dev" no longer exists`)
}

func TestPromotionExecution_IsBlockedByALaterRollout(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("f", ""))
	n.putFlagsIn(staging, flagServingOff("f"))
	id := n.openFullPromotionIntoStaging()
	n.validatePromotionIntoStaging(id)
	n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
	n.mustApply(fsm.StartRollout{Scope: staging, Plan: planForFlagF(t, `[{"setWeight":10},{"hold":{}}]`)})
	require.Contains(t, n.requireRejected(model.KindConflict, changeTransition(staging, id, fsm.ChangeActionApply)).Detail,
		"f: a rollout or an experiment controls it in staging")
}

func TestPromotionItems_KeepKindsAndRecordsAfterExecution(t *testing.T) {
	n := newNode(t)
	n.putFlags(configCWithTypeAndValue("number", "2", ""), `{"key":"d","kind":"config","type":"number","value":3}`, flagServingOn("f", ""))
	n.mustApply(putSegmentCommand(t, segmentJSON("s")))
	n.putFlagsIn(staging, configCWithTypeAndValue("number", "1", ""))
	before, _ := n.envAt(staging).Flag("c")
	promotion := n.changeRequest(staging, n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull)))
	after, _ := n.envAt(staging).Flag("c")
	kinds := func() map[string]fsm.ItemKind {
		byKey := map[string]fsm.ItemKind{}
		for _, item := range n.store.State().Items(n.envAt(staging), promotion) {
			byKey[item.Key] = item.Kind
		}
		return byKey
	}
	want := map[string]fsm.ItemKind{"c": fsm.ItemConfig, "d": fsm.ItemConfig, "f": fsm.ItemFlag, "s": fsm.ItemSegment}
	require.Equal(t, want, kinds())
	require.Contains(t, n.store.State().Items(n.envAt(staging), promotion),
		fsm.ChangeItem{Kind: fsm.ItemConfig, Key: "c", Change: fsm.ChangeModified, Before: before.Record, After: after.Record})

	// The histories then start with a flag for c, and with the deletion for f.
	n.mustApply(fsm.DeleteFlag{Scope: staging, Key: "c"})
	n.mustApply(fsm.DeleteFlag{Scope: staging, Key: "f"})
	for i := range 20 {
		n.putFlagsIn(staging, flagServingOn("c", fmt.Sprintf(`,"description":"%d"`, i)))
		if i < 19 {
			n.putFlagsIn(staging, flagServingOn("f", fmt.Sprintf(`,"description":"%d"`, i)))
		}
	}
	require.Equal(t, want, kinds())
}

func TestPromotionDrift_NeedsAnExecutedPromotion(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("f", ""))
	cancelled := n.openFullPromotionIntoStaging()
	n.mustApply(changeTransition(staging, cancelled, fsm.ChangeActionCancel))
	n.reloadFromSnapshot()
	require.Empty(t, n.store.State().Items(n.envAt(staging), n.changeRequest(staging, cancelled)))
	_, kept := n.envAt(staging).Drift(n.changeRequest(staging, cancelled))
	require.False(t, kept)

	request := n.openChangeAsUser("ann", dev, changeRequestCommand(fsm.SetEnabled{Scope: dev, Key: "f"}))
	n.mustApply(changeTransition(dev, request, fsm.ChangeActionApply))
	_, kept = n.devEnv().Drift(n.changeRequest(dev, request))
	require.False(t, kept)

	id := n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull))
	promoted, _ := n.envAt(staging).Flag("f")
	n.putFlagsIn(staging, flagServingOff("f"))
	edited, _ := n.envAt(staging).Flag("f")
	drift, _ := n.envAt(staging).Drift(n.changeRequest(staging, id))
	require.Equal(t,
		[]fsm.ChangeItem{{Kind: fsm.ItemFlag, Key: "f", Change: fsm.ChangeModified, Before: promoted.Record, After: edited.Record}}, drift)

	n.mustApply(fsm.DeleteFlag{Scope: staging, Key: "f"})
	drift, kept = n.envAt(staging).Drift(n.changeRequest(staging, id))
	require.True(t, kept)
	require.Equal(t, []fsm.ChangeItem{{Kind: fsm.ItemFlag, Key: "f", Change: fsm.ChangeRemoved, Before: promoted.Record}}, drift)
}

func TestPromotionRollback_WorksForTheLast32AppliedRequests(t *testing.T) {
	for name, c := range map[string]struct {
		version int
		end     fsm.ChangeAction
		kept    bool
	}{
		"applied":                    {fsm.StateVersion, fsm.ChangeActionApply, false},
		"cancelled":                  {fsm.StateVersion, fsm.ChangeActionCancel, true},
		"cancelled before version 7": {6, fsm.ChangeActionCancel, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, c.version)
			id := n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull))
			n.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(0)}})
			for i := range 32 {
				_, kept := n.envAt(staging).Drift(n.changeRequest(staging, id))
				require.True(t, kept)
				edit := fsm.OpenChange{Scope: staging, Title: "t", Commands: []fsm.Command{
					fsm.PutSegment{Scope: staging, Segment: &evaluator.Segment{Key: fmt.Sprint("s", i)}},
				}}
				n.mustApply(changeTransition(staging, n.openChangeAsUser("ann", staging, edit), c.end))
			}
			_, kept := n.envAt(staging).Drift(n.changeRequest(staging, id))
			require.Equal(t, c.kept, kept)
			require.Equal(t, c.kept, slices.Contains(n.changeRequest(staging, id).ActionNames(), "rollback"))
			if rollback := changeTransition(staging, id, fsm.ChangeActionRollback); c.kept {
				n.mustApply(rollback)
			} else {
				require.Contains(t, n.requireRejected(model.KindState, rollback).Detail, "it is too old")
			}
		})
	}
}

func TestPromotionRollback_CannotChangeTheTypeOfARecreatedFlag(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("f", ""))
	n.putFlagsIn(staging, flagServingOff("f"))
	before := n.envAt(staging).DeclaredHash()
	force := changeTransition(staging, n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull)),
		fsm.ChangeActionRollback)
	force.Force = true
	n.mustApply(fsm.DeleteFlag{Scope: staging, Key: "f"})
	n.putFlagsIn(staging, flagServingRed("f"))
	require.Contains(t, n.requireRejected(model.KindConflict, force).Detail,
		"f was recreated as a flag of type string; it was a flag of type boolean")
	n.mustApply(fsm.DeleteFlag{Scope: staging, Key: "f"})
	n.mustApply(force)
	require.Equal(t, before, n.envAt(staging).DeclaredHash())
}

func TestValidatePromotion_NewContentCountsTowardsTheLimitOfEditors(t *testing.T) {
	p := annsPromotionOfFlagAToStaging(t)
	revalidate := func(i int) error {
		p.mustApply(editDescriptionCommand(t, "a", fmt.Sprint(i)))
		return p.apply(p.proposalFrom(userActor(fmt.Sprint("editor", i)), p.transitionCommand(fsm.ChangeActionValidate))).Err
	}
	for i := range 100 {
		require.NoError(t, revalidate(i))
	}
	require.ErrorContains(t, revalidate(100), "already has 100 editors")
}

// The leader tries the promotion after the earlier requests for its flags, before the state machine checks its status.
func TestSchedulePromotion_NeedsAPassedValidation(t *testing.T) {
	for status, prepare := range map[fsm.ChangeStatus]func(n *node, id string){
		fsm.ChangeDraft: func(*node, string) {},
		fsm.ChangeInvalid: func(n *node, id string) {
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{}}})
			n.mustApply(changeTransition(dev, id, fsm.ChangeActionValidate))
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{"staging"}}})
		},
	} {
		t.Run(string(status), func(t *testing.T) {
			n := nodeOfVersion(t, fsm.StateVersion)
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{"staging"}}})
			n.putFlagsIn(staging, flagServingOff("a"))
			n.openEdit(friday, fsm.SetEnabled{Key: "a", Enabled: true}, editDescriptionCommand(t, "b", "new"))
			id := n.openChangeAsUser("ann", dev, promotionCommand(staging, dev, fsm.PromotionSelective, "a"))
			prepare(n, id)

			schedule := scheduleChangeInMillisCommand(n, dev, id, monday-n.now)
			require.Equal(t, "the promotion is "+string(status)+", so schedule is not possible; possible now: validate, cancel",
				n.requireRejected(model.KindState, schedule).Detail)
		})
	}
}
