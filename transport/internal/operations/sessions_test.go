package operations_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
)

func callerOfSecret(f *fixture, secret string) auth.Caller {
	f.t.Helper()
	token, err := f.cfg.Auth.AuthenticateOnce(http.Header{"Authorization": {"Bearer " + secret}})
	require.NoError(f.t, err)
	return auth.Caller{Tenant: token.Record.Tenant, Token: token, Actor: token.Record.Actor("", "")}
}

func sessionIDsOf(f *fixture, caller auth.Caller) (ids []string) {
	token, _ := f.state().Token(caller.Token.Record.ID)
	for _, s := range token.Sessions {
		ids = append(ids, s.ID)
	}
	return ids
}

// singleSignOn returns the sign-in of a viewer.
func singleSignOn(owner string) fsm.SignIn {
	return fsm.SignIn{Issuer: "https://sso.example.com", Subject: owner,
		Grant: model.Grant{Tenant: dev.Tenant, Kind: model.TokenAdmin, Owner: owner, Role: model.RoleViewer}}
}

func TestSessions_ExpireWithTheirParent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		open := func(caller auth.Caller, r *hoistv1.OpenSessionRequest) (auth.Caller, *hoistv1.Session) {
			out, err := f.Sessions.Open(t.Context(), caller, r)
			require.NoError(t, err)
			return callerOfSecret(f, out.GetSecret()), out.GetSession()
		}
		parent, first := open(f.admin, &hoistv1.OpenSessionRequest{})
		require.Equal(t, 12*time.Hour, time.Until(first.GetExpires().AsTime()))
		time.Sleep(time.Hour)
		_, child := open(parent, &hoistv1.OpenSessionRequest{})
		require.Equal(t, 11*time.Hour, time.Until(child.GetExpires().AsTime()))

		code, _ := open(parent, &hoistv1.OpenSessionRequest{Once: true, ExpiresInMs: 60_000})
		current, exchanged := open(code, &hoistv1.OpenSessionRequest{})
		require.Equal(t, 11*time.Hour, time.Until(exchanged.GetExpires().AsTime()))
		_, err := f.Sessions.Open(t.Context(), code, &hoistv1.OpenSessionRequest{})
		requireRejected(t, err, model.KindNotFound, "was used already")

		_, err = f.Sessions.Close(t.Context(), current, &hoistv1.CloseSessionRequest{})
		require.NoError(t, err)
		_, err = f.Sessions.Close(t.Context(), f.admin, &hoistv1.CloseSessionRequest{Id: child.GetId()})
		require.NoError(t, err)
		require.Equal(t, []string{first.GetId()}, sessionIDsOf(f, f.admin))
	})
}

func TestSessions_RejectInvalidRequests(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	_, err := f.Sessions.Open(t.Context(), auth.Caller{}, &hoistv1.OpenSessionRequest{})
	requireRejected(t, err, model.KindDenied, "authentication is disabled")
	_, err = f.Sessions.Close(t.Context(), auth.Caller{}, &hoistv1.CloseSessionRequest{})
	requireRejected(t, err, model.KindDenied, "authentication is disabled")
	_, err = f.Sessions.Open(t.Context(), f.admin, &hoistv1.OpenSessionRequest{Seed: []byte("short")})
	requireRejected(t, err, model.KindMalformed, "32 random bytes")
	_, err = f.Sessions.Close(t.Context(), f.admin, &hoistv1.CloseSessionRequest{})
	requireRejected(t, err, model.KindMalformed, "a session ID is required")
	_, err = f.Sessions.Close(t.Context(), f.admin, &hoistv1.CloseSessionRequest{Id: "no id"})
	requireRejected(t, err, model.KindInvalid, "id")
}

func TestSessions_BreakGlassTokenNeedsNoComment(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	caller := f.callerWithGrant(model.Grant{Kind: model.TokenBreakGlass, Owner: "on-call"})
	opened, err := f.Sessions.Open(t.Context(), caller, &hoistv1.OpenSessionRequest{})
	require.NoError(t, err)
	_, err = f.Sessions.Close(t.Context(), caller, &hoistv1.CloseSessionRequest{Id: opened.GetSession().GetId()})
	require.NoError(t, err)
	require.Equal(t, []string{"sign in", "sign out"}, []string{f.node.proposals[0].Comment, f.node.proposals[1].Comment})
}

func TestSignIn_OpensSessionsOfOneTokenPerAccount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		var caller auth.Caller
		for once, lifetime := range map[bool]time.Duration{false: 12 * time.Hour, true: time.Minute} {
			c := singleSignOn("viewer")
			c.Session.Once = once
			out, err := f.Sessions.SignIn(t.Context(), c)
			require.NoError(t, err)
			caller = callerOfSecret(f, out.GetSecret())
			require.Equal(t, time.Now().Add(lifetime).UnixMilli(), caller.Token.Session.Expires)
			require.Equal(t, lifetime, time.Until(out.GetSession().GetExpires().AsTime()))
		}
		require.Len(t, sessionIDsOf(f, caller), 2)

		f.apply(fsm.RevokeToken{Tenant: dev.Tenant, ID: caller.Token.Record.ID})
		_, err := f.Sessions.SignIn(t.Context(), singleSignOn("viewer"))
		requireRejected(t, err, model.KindDenied, "was revoked")
		_, _, err = f.Sessions.SignInWorkload(t.Context(),
			fsm.SignInWorkload{Tenant: dev.Tenant, ID: "missing00001", For: 60_000, Session: fsm.Session{Name: "run"}}, "")
		require.Error(t, err)
	})
}

func TestSessions_RejectInvalidUTF8(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	_, err := f.Sessions.Open(t.Context(), f.admin, &hoistv1.OpenSessionRequest{Name: "\xff"})
	require.ErrorContains(t, err, "invalid UTF-8")
	_, err = f.Sessions.Close(t.Context(), f.admin, &hoistv1.CloseSessionRequest{Id: "\xff"})
	require.ErrorContains(t, err, "invalid UTF-8")
	require.Empty(t, f.node.proposals)
}
