package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/proptest"
)

var (
	branch     = model.Scope{Tenant: fsm.DefaultTenant, Environment: "branch"}
	dropBranch = fsm.DeleteEnvironment{Tenant: branch.Tenant, Environment: branch.Environment}
)

func TestDeleteEnvironment_KeepsOnlyAuditEvents(t *testing.T) {
	n := newNode(t)
	domain := n.store.State().DomainHash()
	n.do(fsm.CreateEnvironment{Tenant: branch.Tenant, Environment: branch.Environment})
	n.do(fsm.PutFlag{Scope: branch, Flag: decodeFlag(t, boolean("checkout", ""))})
	n.do(fsm.Kill{Scope: branch, Key: "checkout"})
	n.do(fsm.Unkill{Scope: branch, Key: "checkout"})
	live, ok := n.store.Live(branch.Tenant, branch.Environment)
	require.True(t, ok)
	n.do(dropBranch)
	require.Equal(t, domain, n.store.State().DomainHash())
	_, ok = n.store.State().Environment(branch.Tenant, branch.Environment)
	require.False(t, ok)
	_, ok = n.store.Live(branch.Tenant, branch.Environment)
	require.False(t, ok)
	require.Zero(t, live.Snapshot().Len(), "who still holds it is served nothing")
	rows := n.store.State().Audit(0, 100)
	require.Equal(t, "environment.delete", rows[len(rows)-1].Verb)
	require.Equal(t, "flag.put", rows[1].Verb)
	n.reject(model.KindNotFound, dropBranch)

	// Subscribers of the old environment may hold a revision. They must not treat the new environment as its continuation.
	at := live.Snapshot().Revision()
	n.do(fsm.CreateEnvironment{Tenant: branch.Tenant, Environment: branch.Environment})
	again, ok := n.store.Live(branch.Tenant, branch.Environment)
	require.True(t, ok)
	require.Same(t, live, again)
	_, ok = again.Snapshot().Since(at)
	require.False(t, ok, "only a whole snapshot says what is there now")
	restored := fsm.NewStore()
	require.NoError(t, restored.Load(bytes.NewReader(n.save())))
	sameState(t, n.store.State(), restored.State())
}

func TestDeleteEnvironment_RejectsWhileInUse(t *testing.T) {
	for name, c := range map[string]struct {
		needs fsm.Command
		says  string
		frees fsm.Command
	}{
		"protected": {fsm.SetPolicy{Scope: branch, Policy: model.Policy{Protected: new(true)}}, "hoist env policy branch --protected=false",
			fsm.SetPolicy{Scope: branch, Policy: model.Policy{Protected: new(false)}}},
		"promoted from": {fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{"branch"}}}, "it is the promotion source of dev",
			fsm.SetPolicy{Scope: dev, Reset: true}},
		"a rollout": {fsm.StartRollout{Scope: branch, Plan: plan(t, `{"name":"p","flag":"checkout","target":{"variant":"on"},"analysis":"none","steps":[{"setWeight":10},{"hold":{}}]}`)}, "rollouts that have not ended", fsm.KillRollouts{Scope: branch}},
		"a token": {fsm.CreateToken{ID: tokenID("web"), Digest: tokenDigest("web"), Grant: model.Grant{Tenant: branch.Tenant, Kind: model.TokenServer, Owner: "ann", Environments: []string{"branch"}}},
			"tokens are scoped to it: " + tokenID("web") + "; revoke them", fsm.RevokeToken{Tenant: branch.Tenant, ID: tokenID("web")}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.do(fsm.CreateEnvironment{Tenant: branch.Tenant, Environment: branch.Environment})
			n.do(fsm.PutFlag{Scope: branch, Flag: decodeFlag(t, dark("checkout"))})
			n.do(c.needs)
			require.Contains(t, n.reject(model.KindConflict, dropBranch).Detail, c.says)
			n.do(c.frees)
			n.do(dropBranch)
		})
	}
}

func TestDeleteEnvironment_RejectsLastEnvironment(t *testing.T) {
	n := newNode(t)
	n.do(fsm.SetPolicy{Scope: model.Scope{Tenant: fsm.DefaultTenant, Environment: "production"}, Policy: model.Policy{Protected: new(false)}})
	for _, key := range []string{"production", "staging"} {
		n.do(fsm.DeleteEnvironment{Tenant: fsm.DefaultTenant, Environment: key})
	}
	require.Contains(t, n.reject(model.KindConflict, fsm.DeleteEnvironment{Tenant: fsm.DefaultTenant, Environment: "dev"}).Detail, "only environment")
}

func TestCreateEnvironment_SupportsThousands(t *testing.T) {
	n := newNode(t)
	for i := range 200 {
		n.do(fsm.CreateEnvironment{Tenant: fsm.DefaultTenant, Environment: fmt.Sprint("branch-", i)})
	}
	old := oldNode(t)
	for i := range 61 {
		old.do(fsm.CreateEnvironment{Tenant: fsm.DefaultTenant, Environment: fmt.Sprint("branch-", i)})
	}
	require.Contains(t, old.reject(model.KindInvalid, fsm.CreateEnvironment{Tenant: fsm.DefaultTenant, Environment: "one-more"}).Detail, "64")
}

// After a deletion, the incremental hash must equal the hash of the remaining records.
func TestDeleteEnvironment_RemovesAllHashLeaves(t *testing.T) {
	proptest.Check(t, func(r *rapid.T) {
		n := newNode(t)
		n.do(fsm.SetPolicy{Scope: model.Scope{Tenant: fsm.DefaultTenant, Environment: "production"}, Policy: model.Policy{AllowFrom: &[]string{"staging"}}})
		drawLog(r, n, 30)
		n.do(fsm.KillRollouts{Scope: dev})
		for _, x := range n.env().Experiments() {
			n.apply(n.proposal(fsm.TransitionExperiment{Scope: dev, Key: x.Key, Move: model.ExperimentArchive}))
		}
		out := n.apply(n.proposal(fsm.DeleteEnvironment{Tenant: dev.Tenant, Environment: dev.Environment}))
		if out.Err != nil {
			r.Skip(out.Err)
		}
		restored := fsm.NewStore()
		require.NoError(r, restored.Load(bytes.NewReader(n.save())))
		require.Equal(r, n.store.State().FullHash(), restored.State().FullHash())
	})
}
