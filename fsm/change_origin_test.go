package fsm_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// applyWithComment applies a command with the comment of a write.
func (n *node) applyWithComment(name, comment string, c fsm.Command) fsm.Receipt {
	n.t.Helper()
	p := n.proposalFrom(userActor(name), c)
	p.Comment = comment
	out := n.apply(p)
	require.NoError(n.t, out.Err)
	return out.Receipt
}

func TestChangeOrigin_NamesAuthorsApproversAndReason(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("f", ""), flagServingOn("deleted", ""))
	n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
	commands := []fsm.Command{
		fsm.DeleteFlag{Scope: dev, Key: "deleted"},
		putSegmentCommand(t, segmentJSON("s")),
		fsm.Unkill{Scope: dev, Key: "f"},
	}
	revision := n.applyWithComment("ann", "ticket 4711", changeRequestCommand(commands[0])).Revision
	opened, _ := n.devEnv().Opened(revision)
	n.applyWithComment("pat", "also the segment", fsm.EditChange{Scope: dev, ID: opened.ID, Commands: commands})
	require.Equal(t, "ticket 4711\nalso the segment", n.changeRequest(dev, opened.ID).Notes)
	n.mustApplyAsUser("bob", changeTransition(dev, opened.ID, fsm.ChangeActionApprove))
	n.mustApplyAsUser("bob", changeTransition(dev, opened.ID, fsm.ChangeActionApply))

	check := func(o *fsm.ChangeOrigin) {
		t.Helper()
		require.NotNil(t, o)
		require.Equal(t, []string{opened.ID, "t", "ticket 4711\nalso the segment"}, []string{o.ChangeID, o.Title, o.Reason})
		require.Equal(t, []model.Actor{userActor("ann"), userActor("pat")}, o.Authors)
		require.Equal(t, []model.Actor{userActor("bob")}, o.Approvers)
	}
	events := n.store.State().NewEvents()
	require.Len(t, events, 4)
	for _, event := range events {
		if o := n.store.State().OriginOf(&event.Audit); event.Verb == "change.apply" {
			require.Nil(t, o, "the request was applied by its actor")
		} else {
			check(o)
		}
	}
	n.mustApply(fsm.EditMembers{Scope: dev, Key: "s", Add: []string{"x"}})

	loaded := fsm.NewStore()
	require.NoError(t, loaded.Load(bytes.NewReader(n.saveSnapshot())))
	env, _ := loaded.State().Environment(dev.Tenant, dev.Environment)
	check(env.History(model.ObjectFlag, "deleted")[0].Origin)
	check(env.History(model.ObjectSegment, "s")[1].Origin)
	require.Nil(t, env.History(model.ObjectSegment, "s")[0].Origin, "a direct write")
}

func TestChangeOrigin_OfPromotion(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("f", ""))
	id := n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull))
	require.Equal(t, id, n.envAt(staging).History(model.ObjectFlag, "f")[0].Origin.ChangeID)
	n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionRollback))
	require.Nil(t, n.envAt(staging).History(model.ObjectFlag, "f")[0].Origin, "the approvers did not approve the rollback")
}

func TestChangeOrigin_IsNotStoredBeforeStateVersion5(t *testing.T) {
	n := nodeAtOldestVersion(t)
	n.raiseStateVersion(4)
	revision := n.applyWithComment("ann", "ticket 4711", changeRequestCommand(putFlagCommand(t, flagServingOn("f", "")))).Revision
	opened, _ := n.devEnv().Opened(revision)
	require.Empty(t, opened.Notes)
	applied := n.mustApplyAsUser("bob", changeTransition(dev, opened.ID, fsm.ChangeActionApply)).Revision
	require.Nil(t, n.devEnv().History(model.ObjectFlag, "f")[0].Origin)
	require.Equal(t, []model.Actor{userActor("ann")}, n.devEnv().AppliedAt(applied).Authors)
}
