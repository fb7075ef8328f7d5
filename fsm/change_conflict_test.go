package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// blockerKinds returns the kinds of a change's blockers, and checks that finding them leaves the state unchanged.
func (n *node) blockerKinds(scope model.Scope, id string) (kinds []model.Kind) {
	n.t.Helper()
	saved := n.saveSnapshot()
	for _, e := range n.store.State().Blockers(n.envAt(scope), n.changeRequest(scope, id), userActor("dan")) {
		kinds = append(kinds, e.Kind)
	}
	require.Equal(n.t, saved, n.saveSnapshot())
	return kinds
}

func scheduleChangeInMillisCommand(n *node, scope model.Scope, id string, ms int64) fsm.TransitionChange {
	c := changeTransition(scope, id, fsm.ChangeActionSchedule)
	c.At = n.now + ms
	return c
}

func TestBlockers_MatchTheErrorOfApplyAndSchedule(t *testing.T) {
	const serveBlue = `{"key":"button","type":"string","enabled":true,"variants":[{"key":"red","value":"r"},{"key":"blue","value":"b"},{"key":"green","value":"g"}],
		"rules":[{"id":"beta","if":[{"operator":"segment","values":["beta"]}],"then":{"variant":"green"}}],"default":{"variant":"blue"}}`
	for name, c := range map[string]struct {
		write fsm.Command
		kind  model.Kind
	}{
		"flag edited":                  {fsm.SetEnabled{Scope: dev, Key: "button"}, model.KindConflict},
		"flag deleted":                 {fsm.DeleteFlag{Scope: dev, Key: "button"}, model.KindConflict},
		"experiment takes the default": {colorExperimentTransition(model.ExperimentStart), model.KindConflict},
		"policy limits the step":       {fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: new(10_000)}}, model.KindInvalid},
		"policy needs more approvals":  {fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(2)}}, model.KindState},
		"approver's token revoked":     {fsm.RevokeToken{Tenant: dev.Tenant, ID: tokenID("bob")}, model.KindState},
		"author's token revoked":       {fsm.RevokeToken{Tenant: dev.Tenant, ID: tokenID("ann")}, model.KindDenied},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithDraftColorExperiment(t)
			n.mustApply(putSegmentCommand(t, segmentJSON("beta")))
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
			ann, bob :=
				n.createToken("ann", model.Grant{Role: model.RoleEditor}), n.createToken("bob", model.Grant{Role: model.RoleApprover})
			out := n.apply(n.proposalFrom(ann, fsm.OpenChange{
				Scope: dev, Title: "t", Commands: []fsm.Command{putFlagCommand(t, serveBlue)},
			}))
			require.NoError(t, out.Err)
			change, _ := n.devEnv().Opened(out.Receipt.Revision)
			require.Empty(t, n.blockerKinds(dev, change.ID), "a missing approval is not a blocker")
			require.NoError(t, n.apply(n.proposalFrom(bob, changeTransition(dev, change.ID, fsm.ChangeActionApprove))).Err)
			require.Empty(t, n.blockerKinds(dev, change.ID))

			n.mustApply(c.write)
			require.Equal(t, []model.Kind{c.kind}, n.blockerKinds(dev, change.ID))
			n.requireProposalRejected(c.kind, n.proposalFrom(userActor("dan"), changeTransition(dev, change.ID, fsm.ChangeActionApply)))
			n.requireProposalRejected(c.kind, n.proposalFrom(userActor("dan"), scheduleChangeInMillisCommand(n, dev, change.ID, 1000)))
		})
	}
}

func TestBlockers_ScheduledRequestIsCheckedAtItsTime(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(2)}})
	id := n.openApprovedRequest(colorExperimentTransition(model.ExperimentStart))
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "short", For: 60_000})
	require.Equal(t, []model.Kind{model.KindFrozen}, n.blockerKinds(dev, id))
	n.requireRejected(model.KindFrozen, scheduleChangeInMillisCommand(n, dev, id, 30_000))
	n.mustApply(scheduleChangeInMillisCommand(n, dev, id, 120_000))
	require.Empty(t, n.blockerKinds(dev, id), "the freeze ends first")
	require.NotNil(t, n.devEnv().Frozen())

	n.mustApply(fsm.Freeze{Scope: dev, Reason: "longer", For: 600_000})
	require.Equal(t, []model.Kind{model.KindFrozen}, n.blockerKinds(dev, id))
}

func TestBlockers_ScheduledPromotion(t *testing.T) {
	for name, c := range map[string]struct {
		write fsm.Command
		kind  model.Kind
	}{
		"source edited":          {putFlagCommand(t, flagServingOn("other", "")), model.KindStale},
		"flag frozen":            {fsm.Freeze{Scope: staging, Of: model.OfFlag, Flag: "f", Reason: "r"}, model.KindFrozen},
		"rollout takes the flag": {fsm.StartRollout{Scope: staging, Plan: planForFlagF(t, stepsWithManualHold)}, model.KindConflict},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOff("f"))})
			n.putFlags(flagServingOn("f", ""))
			id := n.createChangeInStatus(fsm.ChangePromotion, fsm.ChangeScheduled)
			require.Empty(t, n.blockerKinds(staging, id))
			n.mustApply(c.write)
			require.Equal(t, []model.Kind{c.kind}, n.blockerKinds(staging, id))
			n.now += 2 * hourMillis
			require.NoError(t, n.runDueChange(staging, id).Err)
			require.Contains(t, n.changeRequest(staging, id).Cause, string(c.kind))
		})
	}
}

func TestScheduleChange_Version3AcceptsAConflict(t *testing.T) {
	n := nodeAtOldestVersion(t)
	n.raiseStateVersion(3)
	n.putFlags(flagServingOff("f"))
	id := n.openChangeAsUser("ann", dev, fsm.OpenChange{
		Scope: dev, Title: "t", Commands: []fsm.Command{putFlagCommand(t, flagServingOn("f", ""))},
	})
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "f"})
	n.mustApply(scheduleChangeInMillisCommand(n, dev, id, 1000))
	require.Equal(t, []model.Kind{model.KindConflict}, n.blockerKinds(dev, id), "reads report it under every state version")
}
