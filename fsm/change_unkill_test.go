package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// killedFlagTeam has the killed flags a and b, and one user of each role.
type killedFlagTeam struct {
	*node
	editor, approver, operator model.Actor
}

func newKilledFlagTeam(t *testing.T, version, approvals int) *killedFlagTeam {
	n := nodeOfVersion(t, version)
	for _, key := range []string{"a", "b"} {
		n.putFlags(flagServingOn(key, ""))
		n.mustApply(fsm.Kill{Scope: dev, Key: key})
	}
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: &approvals}})
	return &killedFlagTeam{
		node:     n,
		editor:   n.createToken("ed", model.Grant{Role: model.RoleEditor}),
		approver: n.createToken("bob", model.Grant{Role: model.RoleApprover}),
		operator: n.createToken("olga", model.Grant{Role: model.RoleOperator}),
	}
}

func (team *killedFlagTeam) proposeUnkill(startAt int64) string {
	open := changeRequestCommand(fsm.Unkill{Scope: dev, Key: "a"})
	open.StartAt = startAt
	return team.openChangeAs(team.editor, dev, open)
}

func (team *killedFlagTeam) requireServed(variant string) {
	team.t.Helper()
	require.Equal(team.t, variant, team.variantOfA())
}

func TestProposedUnkill_RunsAfterOperatorApprovesOrApplies(t *testing.T) {
	for approvals := range 2 {
		for _, action := range []fsm.ChangeAction{fsm.ChangeActionApprove, fsm.ChangeActionApply} {
			n := newKilledFlagTeam(t, fsm.StateVersion, approvals)
			n.requireDenied(n.editor, fsm.Batch{Scope: dev, Commands: []fsm.Command{fsm.Unkill{Scope: dev, Key: "a"}}})
			id := n.proposeUnkill(0)
			apply := changeTransition(dev, id, fsm.ChangeActionApply)
			n.mustApplyAs(n.approver, changeTransition(dev, id, fsm.ChangeActionApprove))
			require.Contains(t, n.requireDenied(n.editor, apply), "needs an operator")
			n.requireDenied(n.approver, apply)
			n.requireServed("off")
			n.requireSnapshotLoads()

			n.mustApplyAs(n.operator, changeTransition(dev, id, action))
			if action == fsm.ChangeActionApprove {
				n.mustApplyAs(n.editor, apply)
			}
			n.requireServed("on")
		}
	}
}

func TestProposedUnkill_IsScheduledOnlyByOperator(t *testing.T) {
	for _, action := range []fsm.ChangeAction{fsm.ChangeActionApprove, fsm.ChangeActionSchedule} {
		for _, isRevoked := range []bool{false, true} {
			n := newKilledFlagTeam(t, fsm.StateVersion, 0)
			at := n.now + 3_600_000
			id := n.proposeUnkill(at)
			move := fsm.TransitionChange{Scope: dev, ID: id, Action: action, At: at}
			n.mustApplyAs(n.approver, move)
			require.Equal(t, fsm.ChangePending, n.changeRequest(dev, id).Status)
			n.mustApplyAs(n.operator, move)
			require.Empty(t, n.blockerKinds(dev, id))
			if !isRevoked {
				n.runDueChangeAt(at, id, fsm.ChangeApplied)
				n.requireServed("on")
				continue
			}
			n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: n.operator.Token})
			require.Contains(t, n.blockerTexts(dev, id, n.editor), "needs an operator")
			n.runDueChangeAt(at, id, fsm.ChangeFailed)
			n.requireServed("off")
		}
	}
}

func TestProposedUnkill_EarlierTimeNeedsOperatorAgain(t *testing.T) {
	for _, action := range []fsm.ChangeAction{fsm.ChangeActionApprove, fsm.ChangeActionSchedule} {
		n := newKilledFlagTeam(t, fsm.StateVersion, 0)
		at := n.now + 3_600_000
		id := n.proposeUnkill(at)
		n.mustApplyAs(n.operator, fsm.TransitionChange{Scope: dev, ID: id, Action: action, At: at})
		n.mustApplyAs(n.editor, fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionSchedule, At: at - 60_000})
		require.Equal(t, fsm.ChangePending, n.changeRequest(dev, id).Status)
	}
}

func TestProposedUnkill_CannotBeAddedUnderOperatorsName(t *testing.T) {
	n := newKilledFlagTeam(t, fsm.StateVersion, 0)
	id := n.openChangeAs(n.operator, dev, changeRequestCommand(fsm.Unkill{Scope: dev, Key: "b"}))
	require.Equal(t, fsm.ChangeApproved, n.changeRequest(dev, id).Status)
	n.mustApplyAs(n.editor, fsm.EditChange{Scope: dev, ID: id, Commands: []fsm.Command{fsm.Unkill{Scope: dev, Key: "a"}}})
	n.requireDenied(n.editor, changeTransition(dev, id, fsm.ChangeActionApply))
	n.requireDenied(n.editor, fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionSchedule, At: n.now + 60_000})
	n.requireServed("off")
}

func TestProposedUnkill_NeedsOperatorOfEachFlag(t *testing.T) {
	n := newKilledFlagTeam(t, fsm.StateVersion, 0)
	open := changeRequestCommand(fsm.Unkill{Scope: dev, Key: "a"}, fsm.Unkill{Scope: dev, Key: "b"})
	n.requireDenied(n.createScopedToken("eda", model.RoleEditor, "key:a"), open)
	id := n.openChangeAs(n.editor, dev, open)
	for _, key := range []string{"a", "b"} {
		require.Contains(t, n.requireDenied(n.editor, changeTransition(dev, id, fsm.ChangeActionApply)), `flag "`+key+`"`)
		n.mustApplyAs(n.createScopedToken("op"+key, model.RoleOperator, "key:"+key), changeTransition(dev, id, fsm.ChangeActionApprove))
	}
	n.mustApplyAs(n.editor, changeTransition(dev, id, fsm.ChangeActionApply))
	n.requireServed("on")
}

func TestProposedUnkill_IsDeniedInEarlierVersion(t *testing.T) {
	n := newKilledFlagTeam(t, stateversion.ProposedUnkills-1, 0)
	n.requireDenied(n.editor, changeRequestCommand(fsm.Unkill{Scope: dev, Key: "a"}))
}

func TestProposedUnkill_IsNoDirectWriteWithStartTime(t *testing.T) {
	n := newKilledFlagTeam(t, fsm.StateVersion, 0)
	open := changeRequestCommand(fsm.Unkill{Scope: dev, Key: "a"})
	open.Direct, open.StartAt = true, n.now+3_600_000
	n.requireDenied(n.editor, open)
	n.runDueChangeAt(open.StartAt, n.openChangeAs(n.operator, dev, open), fsm.ChangeApplied)
	n.requireServed("on")
}

// Whatever users do with a request, its unkill runs only if an operator has consented since another user last added that unkill.
func TestProposedUnkill_NeverRunsWithoutOperator(t *testing.T) {
	unkills := 0
	proptest.Check(t, func(r *rapid.T) {
		n := newKilledFlagTeam(t, fsm.StateVersion, rapid.IntRange(0, 1).Draw(r, "approvals"))
		actors := rapid.SampledFrom([]model.Actor{n.editor, n.approver, n.operator})
		keys, delays := rapid.SampledFrom([]string{"a", "b"}), rapid.SampledFrom([]int64{600_000, 3_600_000})
		author, proposed := actors.Draw(r, "author"), keys.Draw(r, "flag")
		open := changeRequestCommand(fsm.Unkill{Scope: dev, Key: proposed})
		if rapid.Bool().Draw(r, "has a start time") {
			open.StartAt = n.now + delays.Draw(r, "start")
		}
		id, hasConsent := n.openChangeAs(author, dev, open), author == n.operator
		for i := 0; i < 20 && n.variantOfA() == "off"; i++ {
			actor, key := actors.Draw(r, "actor"), proposed
			move := changeTransition(dev, id, rapid.SampledFrom([]fsm.ChangeAction{
				fsm.ChangeActionApprove, fsm.ChangeActionApply, fsm.ChangeActionSchedule, fsm.ChangeActionEdit, fsm.ChangeActionDue,
			}).Draw(r, "action"))
			var command fsm.Command = move
			switch move.Action {
			case fsm.ChangeActionSchedule:
				move.At = n.now + delays.Draw(r, "delay")
				command = move
			case fsm.ChangeActionEdit:
				key = keys.Draw(r, "new flag")
				command = fsm.EditChange{Scope: dev, ID: id, Commands: []fsm.Command{fsm.Unkill{Scope: dev, Key: key}}}
			case fsm.ChangeActionDue:
				actor, n.now = model.Actor{Kind: model.ActorSystem}, n.now+delays.Draw(r, "wait")
			}
			if n.apply(n.proposalFrom(actor, command)).Err == nil {
				hasConsent, proposed = actor == n.operator || hasConsent && key == proposed, key
			}
		}
		if n.variantOfA() == "on" {
			unkills++
			require.True(r, hasConsent && proposed == "a", "flag a was unkilled without an operator")
		}
		n.requireSnapshotLoads()
	})
	require.Positive(t, unkills)
}
