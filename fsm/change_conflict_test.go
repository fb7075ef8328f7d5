package fsm_test

import (
	"fmt"
	"strings"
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
			n.holdsNothing = true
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
	n.mustApply(scheduleChangeInMillisCommand(n, dev, id, 30_000))
	require.Equal(t, []model.Kind{model.KindFrozen}, n.blockerKinds(dev, id), "it waits for the end of the freeze")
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

// blockerTexts returns the details of the blockers of a request, as a caller sees them.
func (n *node) blockerTexts(scope model.Scope, id string, caller model.Actor) string {
	var details []string
	for _, e := range n.store.State().Blockers(n.envAt(scope), n.changeRequest(scope, id), caller) {
		details = append(details, e.Detail)
	}
	return strings.Join(details, "\n")
}

func TestBlockers_NoneForRequestThatCannotBeAppliedAnyway(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	ann := n.createToken("ann", model.Grant{Role: model.RoleEditor})
	open := func(c fsm.Command) string { return n.openChangeAs(ann, staging, c) }
	draft, validated := open(promotionCommand(dev, staging, fsm.PromotionFull)), open(promotionCommand(dev, staging, fsm.PromotionFull))
	cancelled := open(promotionCommand(dev, staging, fsm.PromotionFull))
	invalid := open(promotionCommand(dev, staging, fsm.PromotionSelective, "missing"))
	n.mustApplyAs(ann, changeTransition(staging, validated, fsm.ChangeActionValidate))
	n.mustApplyAs(ann, changeTransition(staging, invalid, fsm.ChangeActionValidate))
	n.mustApplyAs(ann, changeTransition(staging, cancelled, fsm.ChangeActionCancel))
	n.mustApplyAs(n.createToken("brk", model.Grant{Kind: model.TokenBreakGlass}), fsm.Kill{Scope: dev, Key: "b", Reason: "errors"})
	n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: ann.Token})

	require.Equal(t, []model.Kind{model.KindDenied}, n.blockerKinds(staging, validated))
	for name, id := range map[string]string{"draft": draft, "invalid": invalid, "cancelled": cancelled} {
		require.Empty(t, n.blockerKinds(staging, id), name)
	}
	require.Empty(t, n.blockerKinds(dev, n.devEnv().Changes()[0].ID), "review")
}

func TestBlockers_NewTokenOfAuthorDoesNotHelpScheduledRequest(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	ann := n.createToken("ann", model.Grant{Role: model.RoleEditor})
	approved := n.openChangeAs(ann, dev, changeRequestCommand(fsm.SetEnabled{Key: "a"}))
	scheduled := n.openChangeAs(ann, dev,
		fsm.OpenChange{Scope: dev, Title: "t", StartAt: monday, Commands: []fsm.Command{fsm.SetEnabled{Key: "b"}}})
	n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: ann.Token})
	again := n.createToken("annB", model.Grant{Role: model.RoleEditor, Owner: "ann"})
	require.Empty(t, n.blockerTexts(dev, approved, again))
	require.Contains(t, n.blockerTexts(dev, scheduled, again), "its author no longer has the permission")
}

func TestBlockers_ReportMissingAndLapsedApprovals(t *testing.T) {
	const missing = "dev requires 2 approvals, and only 1 of those given are still valid; request more"
	for name, c := range map[string]struct {
		startAt          int64
		required, raised int
		approvers        []string
		revoked          bool // the token of bob
		want             string
	}{
		"approved, then a stricter policy":  {required: 1, raised: 2, approvers: []string{"bob"}, want: missing},
		"scheduled, then a stricter policy": {startAt: monday, required: 1, raised: 2, approvers: []string{"bob"}, want: missing},
		"pending":                           {required: 2, approvers: []string{"bob"}},
		"spare approval has lapsed":         {required: 1, approvers: []string{"bob", "cid"}, revoked: true},
		"pending with a lapsed approval": {
			required: 2, approvers: []string{"bob"}, revoked: true,
			want: "dev requires 2 approvals, and only 0 of those given are still valid; request more; " +
				"approvals by bob no longer count (token revoked or expired, or no longer an approver)",
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, fsm.StateVersion)
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: &c.required}})
			id := n.openChangeAsUser("ann", dev,
				fsm.OpenChange{Scope: dev, Title: "t", StartAt: c.startAt, Commands: []fsm.Command{fsm.SetEnabled{Key: "a"}}})
			for _, user := range c.approvers {
				n.mustApplyAs(n.createToken(user, model.Grant{Role: model.RoleApprover}),
					changeTransition(dev, id, fsm.ChangeActionApprove))
			}
			if c.revoked {
				n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: tokenID("bob")})
			}
			if c.raised > 0 {
				n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: &c.raised}})
			}
			require.Equal(t, c.want, n.blockerTexts(dev, id, userActor("dan")))
		})
	}
}

func TestBlockers_RollbackRequestCannotBeEdited(t *testing.T) {
	p, ed := newCompletedPromotion(t)
	require.False(t, p.requestRollback(ed, false))
	p.putFlagsIn(staging, flagServingOff("a"))
	text := p.blockerTexts(staging, p.revertRequest().ID, ed)
	require.Contains(t, text, "cancel the request and roll back again")
	require.NotContains(t, text, "replace its content")
}

func TestBlockers_NameTheReasonOfALaterKill(t *testing.T) {
	for reason, want := range map[string]string{"errors": ": errors,", "": ": no reason given,"} {
		n := nodeOfVersion(t, fsm.StateVersion)
		n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
		id := n.openChangeAsUser("ann", dev, changeRequestCommand(fsm.Unkill{Key: "a"}))
		n.mustApply(fsm.Unkill{Scope: dev, Key: "a"})
		n.mustApply(fsm.Kill{Scope: dev, Key: "a", Reason: reason})
		require.Contains(t, n.blockerTexts(dev, id, userActor("dan")), want)
	}
}

func TestConflict_IgnoresFlagWithTheKeyOfATemplate(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	id := n.openChangeAsUser("ann", dev, changeRequestCommand(putTemplateCommand(t, "a", false)))
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a"})
	require.True(t, n.mustApply(changeTransition(dev, id, fsm.ChangeActionApply)).Changed)
}

// The flag is created after the request. Before state version 3, only the length of its history shows whether it existed then.
func TestConflict_DescribesAbsentBaseVersionByStateVersion(t *testing.T) {
	for _, c := range []struct {
		version, writes int
		want            string
	}{{2, 19, "(absent)"}, {2, 20, "(no longer kept)"}, {3, 20, "(absent)"}} {
		n := nodeOfVersion(t, c.version)
		id := n.openChangeAsUser("ann", dev, changeRequestCommand(editDescriptionCommand(t, "new", "requested")))
		for i := range c.writes {
			n.mustApply(editDescriptionCommand(t, "new", fmt.Sprint(i)))
		}
		e := n.requireRejected(model.KindConflict, changeTransition(dev, id, fsm.ChangeActionApply))
		require.Contains(t, e.Problems.Error(), "was "+c.want+" at", "%+v", c)
	}
}

func TestCertainConflict_NeedsAStartTimeInTheFuture(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	timed := n.openAndApprove(monday, editDescriptionCommand(t, "a", "one"))
	untimed := n.openAndApprove(0, editDescriptionCommand(t, "a", "two"))
	n.mustApply(editDescriptionCommand(t, "a", "direct"))
	require.NotNil(t, n.store.State().CertainConflict(n.devEnv(), n.changeRequest(dev, timed)))
	require.Nil(t, n.store.State().CertainConflict(n.devEnv(), n.changeRequest(dev, untimed)))
}

func TestScheduleBlocker_NamesTheOwnerOfTheTarget(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	waiting := n.scheduleOverride(
		n.createSchedule(model.Schedule{Flag: "f", Action: model.ActionValue, Variant: "on", Start: instantAfterMinutes(10)}))
	require.Empty(t, n.devEnv().ScheduleBlocker(waiting))
	id := n.startRollout(planForFlagF(t, stepsWithManualHold))
	require.Contains(t, n.devEnv().ScheduleBlocker(waiting), id+` controls the default of flag "f"`)

	done, fromFile := waiting, waiting
	done.Progress.Reached, fromFile.Schedule = 1, scheduleHalfOffAt10mAllAt20m("f")
	for name, x := range map[string]model.Override{"no run left": done, "from a file": fromFile, "no schedule": {Flag: "f"}} {
		require.Empty(t, n.devEnv().ScheduleBlocker(x), name)
	}
}

func TestConflict_LaterEditDoesNotStopAKillSinceStateVersion7(t *testing.T) {
	for version, want := range map[int]string{6: "on", 7: "off"} {
		n := nodeOfVersion(t, version)
		id := n.openEdit(0, fsm.Kill{Key: "a"})
		n.mustApply(editDescriptionCommand(t, "a", "later"))
		if apply := changeTransition(dev, id, fsm.ChangeActionApply); version < 7 {
			n.requireRejected(model.KindConflict, apply)
		} else {
			n.mustApply(apply)
		}
		require.Equal(t, want, n.evaluateForUser1("a").Variant)
	}
}

func TestBlockers_RemedyDependsOnWhetherTheRequestMerges(t *testing.T) {
	for version, want := range map[int]string{
		6: "cancel the request and open a new one, or replace its content",
		7: "set the value again in the request (--edit-change on the command line), or cancel the request",
	} {
		n := nodeOfVersion(t, version)
		id := n.openEdit(0, editDescriptionCommand(t, "a", "requested"))
		n.mustApply(editDescriptionCommand(t, "a", "direct"))
		blockers := n.store.State().Blockers(n.devEnv(), n.changeRequest(dev, id), userActor("ann"))
		require.Len(t, blockers, 1)
		require.Equal(t, want, blockers[0].Hint)
	}
}
