package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestCheckScope_RestoreNeedsTheRestoredOwner(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("search", flagServingOff("f")))
	foreign := n.index()
	deletion := n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "f"}).Revision
	n.putFlags(ownedBy("payments", flagServingOff("f")))
	editor := n.createScopedToken("editor", model.RoleEditor, "owner:payments")
	const evicted = 1
	for name, c := range map[string]struct {
		revision uint64
		record   string
		want     model.Kind
	}{
		"kept version of another team":     {foreign, "", model.KindDenied},
		"supplied version of another team": {evicted, ownedBy("search", flagServingOn("f", "")), model.KindDenied},
		"supplied version of the own team": {evicted, ownedBy("payments", flagServingOn("f", "")), ""},
		"unknown version":                  {evicted, "", ""},
		"deletion":                         {deletion, "", ""},
	} {
		restore := fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "f", Revision: c.revision, Record: c.record}
		assert.Equal(t, c.want, errorKind(n.store.State().CheckScope(n.devEnv(), editor, restore)), name)
	}
}

func TestCheckScope_EndedGuards(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	passedGuard := func(flags int) string {
		batch := devBatch()
		for i := range flags {
			batch.Commands = append(batch.Commands,
				putFlagCommand(t, ownedBy("payments", flagServingOn(fmt.Sprint("f", flags, "-", i), ""))))
		}
		return n.passGuard(n.applyWithOneMinuteGuard(batch)).ID
	}
	listed, truncated := passedGuard(20), passedGuard(21)
	payments := n.createScopedToken("payments", model.RoleAdmin, "owner:payments")
	search := n.createScopedToken("search", model.RoleAdmin, "owner:search")
	check := func(a model.Actor, c fsm.Command) error { return n.store.State().CheckScope(n.devEnv(), a, c) }
	require.NoError(t, check(payments, fsm.ResolveGuard{Scope: dev, ID: listed}))
	require.ErrorContains(t, check(search, fsm.ResolveGuard{Scope: dev, ID: listed}), "(owner payments) is outside your scope")
	require.ErrorContains(t, check(payments, fsm.ResolveGuard{Scope: dev, ID: truncated}), "affects all teams")
	require.NoError(t, check(search, fsm.EndGuard{Scope: dev, ID: listed, Cancel: true}), "there is nothing left to cancel")
	n.requireProposalRejected(model.KindNotFound, n.proposalFrom(search, fsm.EndGuard{Scope: dev, ID: model.GuardID(1), Cancel: true}))
}

func TestCheckScope_GuardTemplateOfThePolicyAffectsAllTeams(t *testing.T) {
	n := newNode(t)
	editor := n.createScopedToken("editor", model.RoleEditor, "key:pay.*")
	put := guardTemplateCommand(dev, "pay.guard", globalMetric("errors"))
	n.mustApplyAs(editor, put)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(guardMinute), GuardTemplate: new("pay.guard")}})
	require.Contains(t, n.requireDenied(editor, put), "affects all teams")
}

func TestCheckScope_InsufficientScopedRoleMatchesNothing(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("payments", flagServingOn("f", "")))
	signIn := signInWithRoleAndDevEditor("ann", model.RoleViewer)
	signIn.Roles, signIn.ScopedRoles = nil, []model.ScopedRole{{Role: model.RoleEditor, Scope: model.Selector{"owner:payments"}}}
	require.NoError(t, n.signIn(signIn))
	token, _ := n.store.State().Token(signIn.ID)
	check := func(c fsm.Command) error { return n.store.State().CheckScope(n.devEnv(), token.Actor("", ""), c) }
	require.NoError(t, check(fsm.SetEnabled{Scope: dev, Key: "f"}))
	require.ErrorContains(t, check(fsm.Kill{Scope: dev, Key: "f"}), "outside your scope")
}

func TestCheckScope_SuggestsAnOwnerForAFlagWithoutOne(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("f", ""))
	editor := n.createScopedToken("editor", model.RoleEditor, "owner:payments")
	require.Contains(t, n.requireDenied(editor, fsm.SetEnabled{Scope: dev, Key: "f"}), "or to make your team its owner")
}

func TestCheckScope_RouteFollowsTheOwnerOfAFlagFromTheSameRequest(t *testing.T) {
	n := newNode(t)
	editor := n.createScopedToken("editor", model.RoleEditor, "owner:payments")
	route := fsm.PutRoute{Scope: dev, Plan: shopRoutePlan()}
	n.requireDenied(editor, changeRequestCommand(route))
	n.mustApplyAs(editor, changeRequestCommand(putFlagCommand(t, ownedBy("payments", flagServingRed("button"))), route))
}

func TestCheckScope_IgnoresKeysThatAPromotionDoesNotUse(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("search", flagServingOn("f", "")))
	editor := n.createScopedToken("editor", model.RoleEditor, "owner:payments")
	open := promotionCommand(dev, staging, fsm.PromotionSelective, "f")
	n.requireDenied(editor, open)
	open.Type = fsm.PromotionFull
	n.mustApplyAs(editor, open)
}
