package fsm_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func nodeOfVersion(t *testing.T, version int) *node {
	n := bootstrapNode(t, []fsm.Command{fsm.BootstrapCommands("a", clusterID, epoch)[0], fsm.RaiseVersion{Version: version}})
	n.putFlags(flagServingOn("a", ""), flagServingOn("b", ""))
	return n
}

// The snapshot's hash would differ if the amendment stored anything that its state version lacks.
func TestAmend_KeepsKillOfDeletedFlagInEveryVersion(t *testing.T) {
	for version := 4; version <= fsm.StateVersion; version++ {
		n := nodeOfVersion(t, version)
		backup := n.store.State()
		n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
		if version > 5 {
			editor := n.createToken("editor", model.Grant{Kind: model.TokenAdmin, Role: model.RoleEditor, Owner: "ann"})
			require.NoError(t, n.apply(n.proposalFrom(editor, fsm.DeleteFlag{Scope: dev, Key: "a"})).Err)
		}
		_, result := n.devEnv().KillOf("a")
		require.Equal(t, "off", result.Variant)

		amended, outcomes, err := backup.WithNewEpoch("other", clusterID).Amend(fsm.Amendment{
			Actor: model.Actor{Kind: model.ActorSystem, ID: "restore"}, At: backup.Now() + 1, Verb: "cluster.restore",
			Replaced: n.store.State(), Commands: []fsm.Command{fsm.Kill{Scope: dev, Key: "a"}, fsm.Kill{Scope: dev, Key: "missing"}},
		})
		require.NoError(t, err)
		require.NoError(t, outcomes[0].Err)
		require.Error(t, outcomes[1].Err)
		require.Equal(t, version, amended.ClusterVersion())
		require.Equal(t, "cluster.restore", amended.NewEvents()[0].Verb)
		require.Equal(t, n.store.State().Index()+1, amended.Discarded()[0].UntilRevision)
		var saved bytes.Buffer
		require.NoError(t, amended.Save(&saved))
		require.NoError(t, n.store.Load(&saved))
		require.Equal(t, "off", n.evaluateForUser1("a").Variant)
	}
}

func TestAdmit_NamesVersionThatKillsSeveralFlags(t *testing.T) {
	n := nodeOfVersion(t, 4)
	kills := devBatch(fsm.Kill{Scope: dev, Key: "a", Reason: "outage"}, fsm.Kill{Scope: dev, Key: "b", Reason: "outage"})
	breakGlass := n.createToken("brk", model.Grant{Kind: model.TokenBreakGlass, Owner: "bea"})
	require.ErrorContains(t, n.store.State().Admit(n.proposalFrom(breakGlass, kills)), "kill one flag at a time")
	viewer := n.createToken("viewer", model.Grant{Kind: model.TokenAdmin, Role: model.RoleViewer, Owner: "ann"})
	require.ErrorContains(t, n.store.State().Admit(n.proposalFrom(viewer, kills)), "the token has the role viewer")
}
