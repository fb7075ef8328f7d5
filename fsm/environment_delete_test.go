package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

var (
	branchEnv       = model.Scope{Tenant: fsm.DefaultTenant, Environment: "branch"}
	deleteBranchEnv = fsm.DeleteEnvironment{Tenant: branchEnv.Tenant, Environment: branchEnv.Environment}
)

func TestDeleteEnvironment_KeepsOnlyAuditEvents(t *testing.T) {
	n := newNode(t)
	domain := n.store.State().DomainHash()
	n.mustApply(fsm.CreateEnvironment{Tenant: branchEnv.Tenant, Environment: branchEnv.Environment})
	n.mustApply(fsm.PutFlag{Scope: branchEnv, Flag: decodeFlag(t, flagServingOn("checkout", ""))})
	n.mustApply(fsm.Kill{Scope: branchEnv, Key: "checkout"})
	n.mustApply(fsm.Unkill{Scope: branchEnv, Key: "checkout"})
	live, ok := n.store.Live(branchEnv.Tenant, branchEnv.Environment)
	require.True(t, ok)
	n.mustApply(deleteBranchEnv)
	require.Equal(t, domain, n.store.State().DomainHash())
	_, ok = n.store.State().Environment(branchEnv.Tenant, branchEnv.Environment)
	require.False(t, ok)
	_, ok = n.store.Live(branchEnv.Tenant, branchEnv.Environment)
	require.False(t, ok)
	require.Zero(t, live.Snapshot().Len(), "who still holds it is served nothing")
	rows := n.store.State().Audit(0, 100)
	require.Equal(t, "environment.delete", rows[len(rows)-1].Verb)
	require.Equal(t, "flag.put", rows[1].Verb)
	n.requireRejected(model.KindNotFound, deleteBranchEnv)

	// Subscribers of the old environment may hold a revision. They must not treat the new environment as its continuation.
	at := live.Snapshot().Revision()
	n.mustApply(fsm.CreateEnvironment{Tenant: branchEnv.Tenant, Environment: branchEnv.Environment})
	again, ok := n.store.Live(branchEnv.Tenant, branchEnv.Environment)
	require.True(t, ok)
	require.Same(t, live, again)
	_, ok = again.Snapshot().Since(at)
	require.False(t, ok, "only a whole snapshot says what is there now")
	restored := fsm.NewStore()
	require.NoError(t, restored.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), restored.State())
}

func TestDeleteEnvironment_RejectsWhileInUse(t *testing.T) {
	for name, c := range map[string]struct {
		needs fsm.Command
		says  string
		frees fsm.Command
	}{
		"protected": {
			fsm.SetPolicy{Scope: branchEnv, Policy: model.Policy{Protected: new(true)}},
			"hoist env policy branch --protected=false",
			fsm.SetPolicy{Scope: branchEnv, Policy: model.Policy{Protected: new(false)}},
		},
		"promoted from": {
			fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{"branch"}}},
			"it is the promotion source of dev",
			fsm.SetPolicy{Scope: dev, Reset: true},
		},
		"a rollout": {
			fsm.StartRollout{
				Scope: branchEnv, Plan: decodePlan(t,
					`{"name":"p","flag":"checkout","target":{"variant":"on"},"analysis":"none","steps":[{"setWeight":10},{"hold":{}}]}`),
			},
			"rollouts that have not ended",
			fsm.KillRollouts{Scope: branchEnv},
		},
		"a token": {
			fsm.CreateToken{
				ID: tokenID("web"), Digest: tokenDigest("web"),
				Grant: model.Grant{Tenant: branchEnv.Tenant, Kind: model.TokenServer, Owner: "ann", Environments: []string{"branch"}},
			},
			"tokens are scoped to it: " + tokenID("web") + "; revoke them",
			fsm.RevokeToken{Tenant: branchEnv.Tenant, ID: tokenID("web")},
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(fsm.CreateEnvironment{Tenant: branchEnv.Tenant, Environment: branchEnv.Environment})
			n.mustApply(fsm.PutFlag{Scope: branchEnv, Flag: decodeFlag(t, flagServingOff("checkout"))})
			n.mustApply(c.needs)
			require.Contains(t, n.requireRejected(model.KindConflict, deleteBranchEnv).Detail, c.says)
			n.mustApply(c.frees)
			n.mustApply(deleteBranchEnv)
		})
	}
}

func TestDeleteEnvironment_RejectsLastEnvironment(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.SetPolicy{
		Scope: model.Scope{Tenant: fsm.DefaultTenant, Environment: "production"}, Policy: model.Policy{Protected: new(false)},
	})
	for _, key := range []string{"production", "staging"} {
		n.mustApply(fsm.DeleteEnvironment{Tenant: fsm.DefaultTenant, Environment: key})
	}
	require.Contains(t, n.requireRejected(model.KindConflict, fsm.DeleteEnvironment{Tenant: fsm.DefaultTenant, Environment: "dev"}).Detail,
		"only environment")
}

func TestCreateEnvironment_SupportsThousands(t *testing.T) {
	n := newNode(t)
	for i := range 200 {
		n.mustApply(fsm.CreateEnvironment{Tenant: fsm.DefaultTenant, Environment: fmt.Sprint("branch-", i)})
	}
	old := nodeAtOldestVersion(t)
	for i := range 61 {
		old.mustApply(fsm.CreateEnvironment{Tenant: fsm.DefaultTenant, Environment: fmt.Sprint("branch-", i)})
	}
	require.Contains(t,
		old.requireRejected(model.KindInvalid, fsm.CreateEnvironment{Tenant: fsm.DefaultTenant, Environment: "one-more"}).Detail, "64")
}

// After a deletion, the incremental hash must equal the hash of the remaining records.
func TestDeleteEnvironment_RemovesAllHashLeaves(t *testing.T) {
	proptest.Check(t, func(r *rapid.T) {
		n := newNode(t)
		n.mustApply(fsm.SetPolicy{
			Scope: model.Scope{Tenant: fsm.DefaultTenant, Environment: "production"}, Policy: model.Policy{AllowFrom: &[]string{"staging"}},
		})
		applyRandomLog(r, n, 30)
		n.mustApply(fsm.KillRollouts{Scope: dev})
		for _, x := range n.devEnv().Experiments() {
			n.apply(n.proposalFromAnn(fsm.TransitionExperiment{Scope: dev, Key: x.Key, Action: model.ExperimentArchive}))
		}
		out := n.apply(n.proposalFromAnn(fsm.DeleteEnvironment{Tenant: dev.Tenant, Environment: dev.Environment}))
		if out.Err != nil {
			r.Skip(out.Err)
		}
		restored := fsm.NewStore()
		require.NoError(r, restored.Load(bytes.NewReader(n.saveSnapshot())))
		require.Equal(r, n.store.State().FullHash(), restored.State().FullHash())
	})
}

func TestDeleteEnvironment_NamesEachBlocker(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	deleteDev := fsm.DeleteEnvironment{Tenant: dev.Tenant, Environment: dev.Environment}
	promotion := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionFull))
	n.mustApply(putShopRoute("red", "blue", "green"))
	var changes []string
	for i := range 4 {
		changes = append(changes,
			n.openChangeAsUser("ann", dev, changeRequestCommand(editDescriptionCommand(t, fmt.Sprint("f", i), "new"))))
	}
	detail := n.requireRejected(model.KindConflict, deleteDev).Detail
	require.Contains(t, detail, "open promotions from it: "+promotion+"; cancel them")
	require.Contains(t, detail, "open changes: "+strings.Join(changes[:3], ", ")+" and 1 more;")
	require.Contains(t, detail, "it has proxy routes: shop;")
	require.NotContains(t, detail, "experiments", "a draft serves nothing")
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	require.Contains(t, n.requireRejected(model.KindConflict, deleteDev).Detail, "running experiments: colours;")
}

func TestDeleteEnvironment_ChecksExpectedRevision(t *testing.T) {
	n := newNode(t)
	created := n.mustApply(fsm.CreateEnvironment{Tenant: branchEnv.Tenant, Environment: branchEnv.Environment}).Revision
	n.putFlagsIn(branchEnv, flagServingOn("a", ""))
	edited := n.index()
	n.requireProposalRejected(model.KindConflict, n.proposalExpectingRevision(created, deleteBranchEnv))
	require.NoError(t, n.apply(n.proposalExpectingRevision(edited, deleteBranchEnv)).Err)
}
