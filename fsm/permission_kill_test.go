package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func letEditorsKill(allowed bool) fsm.SetPolicy {
	return fsm.SetPolicy{Scope: dev, Policy: model.Policy{EditorsMayKill: &allowed}}
}

func TestEditorsMayKill_GrantsOnlyKillsInScope(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("payments", flagServingOn("f", "")), ownedBy("payments", flagServingOn("g", "")),
		ownedBy("search", flagServingOn("rank", "")))
	editor := n.createScopedToken("editor", model.RoleEditor, "owner:payments")
	kill := fsm.Kill{Scope: dev, Key: "f"}
	require.Contains(t, n.requireDenied(editor, kill), "this needs operator")

	n.mustApply(letEditorsKill(true))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true), TeamApproval: new(true)}})
	require.Contains(t, n.requireDenied(n.createScopedToken("viewer", model.RoleViewer), kill), "this needs editor")
	require.Contains(t, n.requireDenied(editor, fsm.Kill{Scope: dev, Key: "rank"}), "outside your scope")
	require.Contains(t, n.requireDenied(editor, fsm.Kill{Scope: staging, Key: "f"}), "this needs operator")
	n.mustApplyAs(editor, kill)
	n.mustApplyAs(editor, fsm.Batch{Scope: dev, Commands: []fsm.Command{kill, fsm.Kill{Scope: dev, Key: "g"}}})
	require.True(t, model.Killed(n.envAt(dev).Overrides("f")) && model.Killed(n.envAt(dev).Overrides("g")))

	update := fsm.Kill{Scope: dev, Key: "f", Update: true}
	for _, c := range []fsm.Command{
		fsm.Unkill{Scope: dev, Key: "f"}, update, fsm.Batch{Scope: dev, Commands: []fsm.Command{update}}, changeRequestCommand(update),
	} {
		require.Contains(t, n.requireDenied(editor, c), "this needs operator", c.Verb())
	}
	n.mustApplyAs(n.createScopedToken("operator", model.RoleOperator), update)

	n.mustApply(letEditorsKill(false))
	n.requireDenied(editor, kill)
}

func TestEditorsMayKill_UsesScopesOfSignInRoles(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("payments", flagServingOn("f", "")), ownedBy("search", flagServingOn("rank", "")), flagServingOn("other", ""))
	user := signInWithRoleAndDevEditor("ann", model.RoleViewer)
	user.Roles, user.ScopedRoles = nil, []model.ScopedRole{
		{Role: model.RoleEditor, Scope: model.Selector{"owner:payments"}},
		{Role: model.RoleOperator, Scope: model.Selector{"owner:search"}},
	}
	require.NoError(t, n.signIn(user))
	token, _ := n.store.State().Token(tokenID("ann"))
	ann := token.Actor("", "")
	n.requireDenied(ann, fsm.Kill{Scope: dev, Key: "f"})

	n.mustApply(letEditorsKill(true))
	n.mustApplyAs(ann, fsm.Kill{Scope: dev, Key: "f"})
	n.requireDenied(ann, fsm.Kill{Scope: dev, Key: "other"})
	n.requireDenied(ann, fsm.Kill{Scope: dev, Key: "f", Update: true})
	n.mustApplyAs(ann, fsm.Kill{Scope: dev, Key: "rank", Update: true})
}
