package operations_test

import (
	"bytes"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
	"github.com/hoistflags/hoist/internal/system/bootstrap"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

func TestTokenCreate_ChoosesOwner(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "checkout"))
	f.applyAsSystem(fsm.SetWorkloads{Bindings: []fsm.WorkloadBinding{
		{ID: "deploy000001", Tenant: dev.Tenant, Name: "deploy", Issuer: "https://ci.example.com", Role: model.RoleAdmin}}})
	secret, _, err := f.Sessions.SignInWorkload(t.Context(),
		fsm.SignInWorkload{Tenant: dev.Tenant, ID: "deploy000001", For: 60_000, Session: fsm.Session{Name: "run-7"}}, "")
	require.NoError(t, err)
	workload, err := f.cfg.Auth.CallerOf(http.Header{"Authorization": {"Bearer " + secret}})
	require.NoError(t, err)
	for _, c := range []struct {
		caller auth.Caller
		r      *hoistv1.CreateTokenRequest
		owner  string
	}{
		{f.admin, &hoistv1.CreateTokenRequest{Kind: "srv"}, "admin"},
		{f.admin, &hoistv1.CreateTokenRequest{Kind: "srv", Owner: "shop"}, "shop"},
		{f.admin, &hoistv1.CreateTokenRequest{Kind: "trg", Name: "pager", Action: "kill", Flags: []string{"checkout"}}, "pager"},
		{workload, &hoistv1.CreateTokenRequest{Kind: "srv"}, workload.Token.Record.Owner},
	} {
		c.r.Environments = []string{"dev"}
		out, err := f.Tokens.Create(t.Context(), f.request(c.caller), c.r)
		require.NoError(t, err)
		require.Equal(t, c.owner, out.GetToken().GetOwner())
	}
}

func TestTokenCreate_RetryWithSeedReturnsSameSecret(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	r := &hoistv1.CreateTokenRequest{Kind: "adm", Role: "viewer", Seed: bytes.Repeat([]byte{7}, 32)}
	create := func(options *hoistv1.WriteOptions) *hoistv1.TokenSecret {
		out, err := f.Tokens.Create(t.Context(), f.request(f.admin, options), r)
		require.NoError(t, err)
		return out
	}
	require.Empty(t, create(&hoistv1.WriteOptions{DryRun: true}).GetSecret())
	first := create(&hoistv1.WriteOptions{RequestId: "create"})
	require.Equal(t, first.GetToken().GetId(), callerOfSecret(f, first.GetSecret()).Token.Record.ID)

	revoked, err := f.Tokens.Revoke(t.Context(), f.request(f.admin), &hoistv1.RevokeTokenRequest{Id: first.GetToken().GetId()})
	require.NoError(t, err)
	require.NotNil(t, revoked.GetToken().GetRevokedAt())
	retry := create(&hoistv1.WriteOptions{RequestId: "create"})
	require.Equal(t, first.GetSecret(), retry.GetSecret())
	require.Nil(t, retry.GetToken(), "the token has changed since")

	r.Seed = r.GetSeed()[1:]
	_, err = f.Tokens.Create(t.Context(), f.request(f.admin), r)
	requireRejected(t, err, model.KindMalformed, "32 random bytes")
	_, err = f.Tokens.Bootstrap(t.Context(), f.request(auth.Caller{}), &hoistv1.BootstrapTokenRequest{Seed: r.GetSeed()}, nil)
	requireRejected(t, err, model.KindMalformed, "32 random bytes")
}

func TestTokenBootstrap_SecondCallDoesNotReachLog(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	caller := auth.Caller{Tenant: dev.Tenant, Actor: model.Actor{Kind: model.ActorAnonymous}}
	_, err := f.Tokens.Bootstrap(t.Context(), f.request(caller), &hoistv1.BootstrapTokenRequest{}, nil)
	require.ErrorContains(t, err, "token.bootstrap")
	require.Empty(t, f.node.proposals)
}

func TestTokenRecover_HasItsOwnVerbAndPassesAFullDisk(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	secret, err := bootstrap.New(t.TempDir(), slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	caller := auth.Caller{Tenant: dev.Tenant, Actor: model.Actor{Kind: model.ActorAnonymous}}
	_, err = f.Tokens.Bootstrap(
		t.Context(),
		f.request(caller),
		&hoistv1.BootstrapTokenRequest{Recover: true, Secret: secret.Value()},
		secret,
	)
	require.NoError(t, err)
	command, err := fsm.DecodeCommand(f.node.proposals[0].Command)
	require.NoError(t, err)
	require.Equal(t, "token.recover", command.Verb())
	require.Equal(t, priority.Urgent, priority.Of(nil, command))
}

func TestTokenCreate_WarnsOfScopeThatMatchesNothingInItsEnvironments(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "shop-cart"))
	for environment, want := range map[string]string{
		"dev":     "",
		"staging": `scope term "key:shop-*" matches no flag or segment in staging; check its spelling and case`,
	} {
		out, err := f.Tokens.Create(t.Context(), f.request(f.admin),
			&hoistv1.CreateTokenRequest{Kind: "adm", Role: "editor", Environments: []string{environment}, Scope: []string{"key:shop-*"}})
		require.NoError(t, err)
		requireWarning(t, want, out.GetReceipt(), problem.NoMatch)
	}
}

func TestTokenCreate_NamedOperatorTokenNeedsOwner(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	create := func(r *hoistv1.CreateTokenRequest) error {
		_, err := f.Tokens.Create(t.Context(), f.request(f.admin), r)
		return err
	}
	requireRejected(t, create(&hoistv1.CreateTokenRequest{Kind: "adm", Role: "editor", Name: "bob"}), model.KindInvalid, `--owner "bob"`)
	requireRejected(t, create(&hoistv1.CreateTokenRequest{Kind: "brk", Name: "safe"}), model.KindInvalid, `--owner "admin"`)
	require.NoError(t, create(&hoistv1.CreateTokenRequest{Kind: "adm", Role: "editor", Name: "laptop", Owner: "bob"}))
	require.NoError(t, create(&hoistv1.CreateTokenRequest{Kind: "adm", Role: "editor"}))
	require.NoError(t, create(&hoistv1.CreateTokenRequest{Kind: "edg", Name: "berlin"}))
}

func TestTokenCreate_OperatorTokenCannotOutlastItsCreator(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const hour = 3_600_000
	// The fixture's cluster time is not the server's, so the creator's lifetime is long, and the test reads its end.
	out, err := f.Tokens.Create(t.Context(), f.request(f.admin),
		&hoistv1.CreateTokenRequest{Kind: "adm", Role: "admin", Owner: "contractor", ExpiresInMs: 1_000_000 * hour})
	require.NoError(t, err)
	contractor, remaining := callerOfSecret(f, out.GetSecret()), time.Until(out.GetToken().GetExpires().AsTime()).Milliseconds()
	create := func(kind, role string, lifetime int64) error {
		_, err := f.Tokens.Create(t.Context(), f.request(contractor),
			&hoistv1.CreateTokenRequest{Kind: kind, Role: role, ExpiresInMs: lifetime})
		return err
	}
	requireRejected(t, create("adm", "viewer", 0), model.KindDenied, "--expires")
	requireRejected(t, create("adm", "admin", remaining+hour), model.KindDenied, "--expires")
	requireRejected(t, create("brk", "", 0), model.KindDenied, "--expires")
	require.NoError(t, create("adm", "admin", remaining-hour))
	require.NoError(t, create("edg", "", 0))
}

func TestTokenRevoke_ListsCreatedTokensAndLeavesThemValid(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	create := func(by auth.Caller, kind, role string) auth.Caller {
		out, err := f.Tokens.Create(t.Context(), f.request(by), &hoistv1.CreateTokenRequest{Kind: kind, Role: role, Owner: "ann"})
		require.NoError(t, err)
		return callerOfSecret(f, out.GetSecret())
	}
	revoke := func(by, token auth.Caller) []*hoistv1.Problem {
		out, err := f.Tokens.Revoke(t.Context(), f.request(by), &hoistv1.RevokeTokenRequest{Id: token.Actor.Token})
		require.NoError(t, err)
		return out.GetReceipt().GetWarningDetails()
	}
	leaked, unrelated := create(f.admin, "adm", "admin"), create(f.admin, "adm", "admin")
	child, own := create(leaked, "adm", "admin"), create(leaked, "adm", "admin")
	grandchild, edge := create(child, "adm", "editor"), create(child, "edg", "")
	require.Empty(t, revoke(f.admin, unrelated))
	require.Len(t, revoke(f.admin, child), 1)

	warnings := revoke(own, leaked)
	require.Len(t, warnings, 1)
	require.Equal(t, "tokens that were created with this token stay valid: "+own.Actor.Token+" (admin of ann), "+
		grandchild.Actor.Token+" (admin of ann), "+edge.Actor.Token+" (edge of ann)", warnings[0].GetMessage())
	require.Equal(t, "hoist token revoke "+grandchild.Actor.Token+" --tenant default", warnings[0].GetCommand())
	create(own, "adm", "viewer")
}
