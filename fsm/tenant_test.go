package fsm_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

var (
	shopDev          = model.Scope{Tenant: "shop", Environment: "dev"}
	deleteShopTenant = fsm.DeleteTenant{Tenant: "shop"}
)

// createShopTenant creates a tenant with work in progress, and returns its admins.
func (n *node) createShopTenant() []model.Actor {
	n.mustApply(fsm.CreateTenant{Tenant: "shop", Name: "The Shop"})
	n.mustApply(fsm.PutFlag{Scope: shopDev, Flag: decodeFlag(n.t, flagServingOff("basket"))})
	n.mustApply(fsm.StartRollout{Scope: shopDev,
		Plan: decodePlan(n.t,
			`{"name":"p","flag":"basket","target":{"variant":"on"},"analysis":"none","steps":[{"setWeight":10},{"hold":{}}]}`)})
	n.mustApply(fsm.Freeze{Scope: shopDev, Of: model.OfTenant, Reason: "closing", For: 60_000})
	admin := model.Grant{Tenant: "shop", Role: model.RoleAdmin}
	return []model.Actor{n.createToken("grocer", admin), n.createToken("baker", admin)}
}

func TestDeleteTenant_KeepsAuditEventsAndReservesKey(t *testing.T) {
	n := newNode(t)
	admins := n.createShopTenant()
	stage := fsm.Stage{
		Scope: shopDev, Change: "on-its-way", Commands: []fsm.Command{fsm.PutFlag{Flag: decodeFlag(t, flagServingOff("search"))}},
	}
	n.mustApply(stage)
	live, _ := n.store.Live("shop", "dev")
	before := n.store.State()
	deleted := n.mustApply(deleteShopTenant).Revision
	require.Zero(t, live.Snapshot().Len(), "who still holds it is served nothing")
	require.Len(t, before.Environments("shop"), 3, "readers of the state before keep it")

	restarted := *n
	restarted.store = fsm.NewStore()
	require.NoError(t, restarted.store.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), restarted.store.State())
	for _, n := range []*node{n, &restarted} {
		state := n.store.State()
		require.Equal(t, []string{fsm.DefaultTenant}, state.Tenants())
		rows := state.Audit(0, 100)
		require.Equal(t, "tenant.delete", rows[len(rows)-1].Verb)
		require.Len(t, state.Tokens("shop"), 1)
		require.Equal(t, deleted, state.TokensRevision(), "edges reject a list of tokens that is older than theirs")
		n.requireRejected(model.KindExists, fsm.BootstrapToken{ID: tokenID("eve"), Digest: tokenDigest("eve"), Owner: "eve"})
		again := fsm.CreateEnvironment{Tenant: "shop", Environment: "dev"}
		for _, admin := range admins {
			n.requireProposalRejected(model.KindUnknownToken, n.proposalFrom(admin, again))
		}
		for _, c := range []fsm.Command{deleteShopTenant, again, stage, fsm.OrderEnvironments{Tenant: "shop"},
			fsm.CreateToken{
				ID: tokenID("late"), Digest: tokenDigest("late"),
				Grant: model.Grant{Tenant: "shop", Kind: model.TokenAdmin, Role: model.RoleAdmin, Owner: "ann"},
			}} {
			n.requireRejected(model.KindNotFound, c)
		}
		for _, key := range []string{"shop", "Shop"} {
			require.Contains(t, n.requireRejected(model.KindExists, fsm.CreateTenant{Tenant: key}).Detail, "was deleted")
		}
		n.now += 60_000 // its freeze would end now
		n.mustApply(fsm.CreateTenant{Tenant: "shop-2"})
	}
	requireSameState(t, n.store.State(), restarted.store.State())
}

func TestDeleteTenant_RejectsWhileInUse(t *testing.T) {
	n := newNode(t)
	require.Contains(t, n.requireRejected(model.KindConflict, fsm.DeleteTenant{Tenant: fsm.DefaultTenant}).Detail, "name no tenant")
	n.requireProposalRejected(model.KindDenied, n.proposalFrom(n.createShopTenant()[0], deleteShopTenant))
	n.mustApply(fsm.SetPolicy{Scope: shopDev, Policy: model.Policy{Protected: new(true)}})
	root := n.createToken("root", model.Grant{Tenant: "shop", Role: model.RoleAdmin, Everywhere: true})
	detail := n.requireRejected(model.KindConflict, deleteShopTenant).Detail
	require.Contains(t, detail, "hoist env policy dev --tenant shop --protected=false")
	require.Contains(t, detail, "hoist token revoke "+root.Token+" --tenant shop")
	require.NotContains(t, detail, "production", "it is empty")
	n.mustApply(fsm.SetPolicy{Scope: shopDev, Reset: true})
	n.mustApply(fsm.RevokeToken{Tenant: "shop", ID: root.Token})
	n.mustApply(deleteShopTenant)
}

func TestDeleteTenant_ChecksExpectedRevision(t *testing.T) {
	n := newNode(t)
	at := func(revision uint64) *fsm.Proposal {
		p := n.proposalFromAnn(deleteShopTenant)
		p.ExpectedRevision = &revision
		return p
	}
	seen := n.mustApply(fsm.CreateTenant{Tenant: "shop"}).Revision
	changed := n.mustApply(fsm.PutFlag{Scope: shopDev, Flag: decodeFlag(t, flagServingOff("basket"))}).Revision
	n.requireProposalRejected(model.KindConflict, at(seen))
	require.NoError(t, n.apply(at(changed)).Err)
}

// proposalExpectingRevision returns a conditional write.
func (n *node) proposalExpectingRevision(revision uint64, c fsm.Command) *fsm.Proposal {
	p := n.proposalFromAnn(c)
	p.ExpectedRevision = &revision
	return p
}

func TestCreateEnvironment_IsIdempotentAndConditional(t *testing.T) {
	n := newNode(t)
	create := fsm.CreateEnvironment{Tenant: dev.Tenant, Environment: "qa", Name: "QA"}
	require.NoError(t, n.apply(n.proposalExpectingRevision(0, create)).Err)
	created := n.index()
	again := n.mustApply(create)
	require.False(t, again.Changed)
	require.Equal(t, created, again.Object)
	n.requireProposalRejected(model.KindExists, n.proposalExpectingRevision(0, create))
	create.Name = "Quality"
	e := n.requireRejected(model.KindExists, create)
	require.Contains(t, e.Detail, "under another name")
	require.Equal(t, created, e.Revision)
}

func TestTenant_LookupsFailAfterDeletion(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.CreateTenant{Tenant: "shop", Name: "The Shop"})
	name, ok := n.store.State().TenantName("shop")
	require.True(t, ok)
	require.Equal(t, "The Shop", name)
	n.mustApply(deleteShopTenant)
	_, ok = n.store.State().TenantName("shop")
	require.False(t, ok)
	_, ok = n.store.State().Governance("shop", "dev")
	require.False(t, ok)
}

func TestMoving_ListsEnvironmentsWithWorkForTheController(t *testing.T) {
	for name, c := range map[string]fsm.Command{
		"freeze":         fsm.Freeze{Scope: dev, Reason: "incident", For: 60_000},
		"error budget":   fsm.PutBudget{Scope: dev, Budget: errorBudget()},
		"schedule":       fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("a")},
		"change request": changeRequestCommand(fsm.SetEnabled{Scope: dev, Key: "a"}),
		"rollout":        fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, `[{"hold":"1h"},{"setWeight":10},{"hold":{}}]`)},
	} {
		n := newNode(t)
		n.putFlags(flagServingOn("a", ""), flagServingOff("f"))
		require.Empty(t, n.store.State().Moving())
		n.mustApply(c)
		require.Equal(t, []*fsm.Environment{n.devEnv()}, n.store.State().Moving(), name)
	}
}

func TestEnvironments_AreEmptyForUnknownTenant(t *testing.T) {
	require.Empty(t, newNode(t).store.State().Environments("unknown"))
}
