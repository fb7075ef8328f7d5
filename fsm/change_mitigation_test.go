package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

const holdAtTenPercent = `[{"setWeight":10},{"hold":{}}]`

// requireStopped asserts that a mitigation has cleared the approvals and the scheduling of a request, with one event.
func (n *node) requireStopped(id string, startAt int64, reason string) {
	n.t.Helper()
	c := n.changeRequest(dev, id)
	if n.store.State().ClusterVersion() >= stateversion.LastingHolds {
		require.True(n.t, c.IsHeld())
		n.requireRejected(model.KindState, fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionApply})
	} else {
		require.Contains(n.t, []fsm.ChangeStatus{fsm.ChangePending, fsm.ChangeValidated}, c.Status)
		require.Empty(n.t, c.Approvals)
	}
	require.Zero(n.t, c.NotBefore)
	require.Equal(n.t, startAt, c.StartAt)
	last := c.Events[len(c.Events)-1]
	require.EqualValues(n.t, "hold", last.Action)
	require.Contains(n.t, last.Comment, reason)
	n.reloadFromSnapshot()
}

// resumeChange resumes a request that must be held.
func (n *node) resumeChange(id string) {
	n.t.Helper()
	c := n.changeRequest(dev, id)
	require.True(n.t, c.IsHeld())
	n.mustApply(fsm.ResumeChange{Scope: dev, ID: id, Stop: c.Hold.Stop})
}

// The flag is at 25 %, and was at 10 %. Monday's requests raise it, lower it and disable it.
func TestMitigation_StopsAllRequestsButReductions(t *testing.T) {
	for reason, mitigation := range map[string]func(n *node, guard string){
		"flag sale was reverted": func(n *node, guard string) { require.Equal(n.t, model.GuardReverted, n.failGuard(guard).Status) },
		"was reverted": func(n *node, _ string) {
			versions := n.devEnv().History(model.ObjectFlag, "sale")
			n.mustApply(fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "sale",
				Revision: min(versions[0].Revision, versions[1].Revision)})
		},
		"took the feature from users": func(n *node, _ string) {
			operator := n.createToken("brk", model.Grant{Kind: model.TokenBreakGlass, Owner: "bea"})
			p := n.proposalFrom(operator, putPercentageCommand(t, true, 10))
			p.Comment = "errors"
			require.NoError(n.t, n.apply(p).Err)
		},
		"failed": func(n *node, _ string) {
			failing := n.openAndApprove(friday, putPercentageCommand(t, true, 50))
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(2)}})
			n.runDueChangeAt(friday, failing, fsm.ChangeFailed)
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
		},
	} {
		t.Run(reason, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
			n.mustApply(putPercentageCommand(t, true, 10))
			guard := n.applyWithOneMinuteGuard(putPercentageCommand(t, true, 25))
			raise := n.openAndApprove(monday, putPercentageCommand(t, true, 100))
			unscheduled := n.openAndApprove(0, putPercentageCommand(t, true, 90))
			lower := n.openAndApprove(monday+1000, putPercentageCommand(t, true, 5))
			disable := n.openAndApprove(monday+2000, fsm.SetEnabled{Key: "sale"})
			other := n.openAndApprove(monday, editDescriptionCommand(t, "a", "new"))
			reviewed := changeTransition(dev, raise, fsm.ChangeActionApprove)
			reviewed.Hash = n.changeRequest(dev, raise).Hash

			mitigation(n, guard)
			n.requireStopped(raise, monday, reason)
			n.requireStopped(unscheduled, 0, reason)
			require.NoError(t, n.apply(n.proposalFrom(userActor("cy"), reviewed)).Err) // an approval does not end the hold
			n.runDueChangeAt(monday, other, fsm.ChangeApplied)
			require.Error(t, n.runDueChange(dev, raise).Err)
			n.runDueChangeAt(monday+1000, lower, fsm.ChangeApplied)
			n.runDueChangeAt(monday+2000, disable, fsm.ChangeApplied)
			require.Equal(t, "off", n.evaluateForUser1("sale").Variant)
		})
	}
}

func TestMitigation_KeepsReductionThatWasMadeBeforeOtherEdits(t *testing.T) {
	flag := func(description, targets string, percent int) fsm.Command {
		return putFlagCommand(t, fmt.Sprintf(`{"key":"f","type":"boolean","enabled":true,"description":%q,"off":"off",
			"variants":[{"key":"on","value":true},{"key":"off","value":false}],"default":{"variant":"off"},"rules":[
			{"id":"pro","if":[{"attribute":"plan","operator":"in","values":["pro"]}],
				"then":{"split":{"weights":[{"variant":"on","weight":%d},{"variant":"off","weight":%d}]}}},
			{"id":"targets","if":[{"attribute":"targetingKey","operator":"in","values":[%s]}],"then":{"variant":"on"}}]}`,
			description, 1000*percent, 1000*(100-percent), targets))
	}
	const both = `"trial","keep"`
	for name, c := range map[string]struct {
		restored, request fsm.Command
		isKept            bool
	}{
		"the end of a trial":          {flag("old", both, 50), flag("new", `"keep"`, 50), true},
		"a lower percentage":          {flag("old", both, 50), flag("new", both, 25), true},
		"a further target":            {flag("old", both, 40), flag("new", both+`,"more"`, 40), false},
		"a percentage that is higher": {flag("old", both, 0), flag("new", both, 25), false},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			restored := n.mustApply(c.restored).Revision
			n.mustApply(flag("new", both, 50))
			id := n.openEdit(friday, c.request)
			n.mustApply(fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "f", Revision: restored})
			if !c.isKept {
				n.requireStopped(id, friday, "was reverted")
				return
			}
			n.runDueChangeAt(friday, id, fsm.ChangeApplied)
			record, _ := n.devEnv().Flag("f")
			require.Equal(t, "old", record.Flag().Description)
			isTrialOff := n.devEnv().Snapshot().Evaluate("f", evaluator.NewContext("trial")).Variant == "off"
			require.Equal(t, name == "the end of a trial", isTrialOff)
		})
	}
}

func TestMitigation_RollbackStopsRequestsAndPromotionsUntilTheyAreResumed(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	n.putFlags(flagServingOff("f"))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{"staging"}}})
	n.putFlagsIn(staging, flagServingOn("f", ""))
	open := promotionCommand(staging, dev, fsm.PromotionSelective, "f")
	open.StartAt = monday
	promotion := n.openChangeAsUser("ann", dev, open)
	n.mustApply(changeTransition(dev, promotion, fsm.ChangeActionValidate))
	n.mustApplyAsUser("bob", changeTransition(dev, promotion, fsm.ChangeActionApprove))
	request := n.openAndApprove(friday, putFlagCommand(t, flagServingOn("f", "")))
	id := n.startRollout(planForFlagF(t, holdAtTenPercent))

	n.transitionAsController(id, model.RolloutActionRollback)
	n.requireStopped(request, friday, "was stopped")
	n.requireStopped(promotion, monday, "was stopped")
	n.resumeChange(promotion)
	n.runDueChangeAt(monday, promotion, fsm.ChangeCompleted)
}

func TestMitigation_UnschedulesRequestThatNeedsNoApproval(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.openAndApprove(friday, putFlagCommand(t, flagServingOn("f", "")))
	n.transitionAsController(n.startRollout(planForFlagF(t, holdAtTenPercent)), model.RolloutActionRollback)
	n.requireStopped(id, friday, "was stopped")
	n.resumeChange(id)
	n.runDueChangeAt(friday, id, fsm.ChangeApplied)
	require.Equal(t, "on", n.evaluateForUser1("f").Variant)
}

func TestMitigation_KillRolloutsStopsLaunchesButNoEdits(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	n.putFlags(flagServingOff("f"), flagServingOff("g"))
	launch := n.openAndApprove(friday, fsm.StartRollout{Plan: planForFlagF(t, holdAtTenPercent)})
	edit := n.openAndApprove(friday, putFlagCommand(t, flagServingOn("g", "")))
	n.mustApply(fsm.KillRollouts{Scope: dev})
	n.requireStopped(launch, friday, "all rollouts")
	require.Len(t, n.changeRequest(dev, edit).Approvals, 1)
	require.Equal(t, fsm.ChangeScheduled, n.changeRequest(dev, edit).Status)
}

func TestMitigation_StopsNoRequestBeforeStateVersion7(t *testing.T) {
	n := nodeOfVersion(t, 6)
	n.putFlags(flagServingOff("f"), flagServingOff("g"))
	edit := n.openAndApprove(friday, putFlagCommand(t, flagServingOn("f", "")))
	plan := planForFlagF(t, holdAtTenPercent)
	n.transitionAsController(n.startRollout(plan), model.RolloutActionRollback)
	require.Equal(t, fsm.ChangeScheduled, n.changeRequest(dev, edit).Status)

	plan.Flag = "g"
	launch := n.openAndApprove(friday, fsm.StartRollout{Plan: plan})
	n.mustApply(fsm.KillRollouts{Scope: dev})
	require.Equal(t, fsm.ChangeScheduled, n.changeRequest(dev, launch).Status)
}

func TestMitigation_ResetsApprovedRequestThatNeedsNoApproval(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.openAndApprove(0, putFlagCommand(t, flagServingOn("f", "")))
	n.transitionAsController(n.startRollout(planForFlagF(t, holdAtTenPercent)), model.RolloutActionRollback)
	n.requireStopped(id, 0, "was stopped")
}

func TestMitigation_KeepsHashOfRequestWithoutApprovals(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	n.putFlags(flagServingOff("f"))
	rollout := n.startRollout(planForFlagF(t, holdAtTenPercent))
	id := n.openEdit(0, putFlagCommand(t, ownedBy("search", flagServingOff("f"))))
	hash := n.changeRequest(dev, id).Hash
	n.transitionAsController(rollout, model.RolloutActionRollback)
	require.Equal(t, hash, n.changeRequest(dev, id).Hash)
}

func TestMitigation_RestoreOfASegmentStopsNoRequest(t *testing.T) {
	n := newNode(t)
	created := n.mustApply(putSegmentCommand(t, segmentJSON("s"))).Revision
	n.mustApply(fsm.EditMembers{Scope: dev, Key: "s", Add: []string{"x"}})
	id := n.openAndApprove(friday, fsm.EditMembers{Key: "s", Add: []string{"y"}})
	n.mustApply(fsm.Restore{Scope: dev, Object: model.ObjectSegment, Key: "s", Revision: created})
	n.runDueChangeAt(friday, id, fsm.ChangeApplied)
}

func TestScheduledEnd_OutlastsTheTokenOfItsAuthor(t *testing.T) {
	for name, c := range map[string]struct {
		version int
		enables bool
		status  fsm.ChangeStatus
		variant string
	}{
		"disable":                  {fsm.StateVersion, false, fsm.ChangeApplied, "off"},
		"enable":                   {fsm.StateVersion, true, fsm.ChangeFailed, "off"},
		"disable before version 7": {6, false, fsm.ChangeFailed, "on"},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, c.version)
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
			n.mustApply(putPercentageCommand(t, !c.enables, 100))
			author := n.createToken("ann", model.Grant{Role: model.RoleEditor, Owner: "ann"})
			open := changeRequestCommand(fsm.SetEnabled{Key: "sale", Enabled: c.enables})
			open.StartAt = friday
			id := n.openChangeAs(author, dev, open)
			n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
			n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: author.Token})
			n.runDueChangeAt(friday, id, c.status)
			require.Equal(t, c.variant, n.evaluateForUser1("sale").Variant)
		})
	}
}

func TestGovernance_ProtectedEnvironmentNeedsAnApprovalInAnyPosition(t *testing.T) {
	for version, want := range map[int]int{6: 0, fsm.StateVersion: 1} {
		n := nodeOfVersion(t, version)
		n.mustApply(fsm.OrderEnvironments{Tenant: dev.Tenant, Environments: []string{"production", "staging", "dev"}})
		g, _ := n.store.State().Governance(dev.Tenant, "production")
		require.Equal(t, want, g.RequiredApprovals)
		n.mustApply(fsm.SetPolicy{Scope: production, Policy: model.Policy{RequiredApprovals: new(0)}})
		g, _ = n.store.State().Governance(dev.Tenant, "production")
		require.Zero(t, g.RequiredApprovals)
	}
}

func TestMitigation_CertainFailureOfAnEarlierRequestIsReportedInAdvance(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	describe := editDescriptionCommand(t, "a", "new")
	n.openAndApprove(friday, describe, fsm.DeleteFlag{Key: "b"})
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "b"})
	require.Contains(t, n.blockerTexts(dev, n.openAndApprove(monday, describe), userActor("ann")), "will fail; cancel or repair")
}

// The lowering runs first, although it was opened last. The raise then exceeds the maximum step, and the lowering does not fail.
func TestBlockers_ReductionRunsFirstAmongRequestsOfOneTime(t *testing.T) {
	n := newNode(t)
	n.mustApply(putPercentageCommand(t, true, 50))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: new(20_000)}})
	raise, lower := n.openAndApprove(friday, putPercentageCommand(t, true, 70)), n.openAndApprove(friday, putPercentageCommand(t, true, 45))
	require.Contains(t, n.blockerTexts(dev, raise, userActor("ann")), "leaves it invalid")
	require.Empty(t, n.blockerKinds(dev, lower))
}
