package transport_test

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/oauth2"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

const tokenSelfProcedure = hoistv1connect.TokenServiceSelfProcedure

func TestSession_CookieAuthenticatesWebUI(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	n.PutFlagJSON(
		t,
		`{"key":"checkout","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"default":{"variant":"on"}}`,
	)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	page := apitest.OpenBrowserSession(t, web, n.CreateToken(t, "ann", model.Grant{Role: model.RoleOperator}))

	a := apitest.Post(t, web.URL+tokenSelfProcedure, "{}", page...)
	require.Equal(t, http.StatusOK, a.Status, a.Body)
	require.Equal(t, "ann", apitest.JSONField(t, a.Body, "actor", "id"))
	// The fast paths accept the cookie too.
	for path, body := range map[string]string{
		hoistv1connect.EvaluationServiceEvaluateProcedure: `{"environment":"dev","key":"checkout","context":{"targetingKey":"u"}}`,
		hoistv1connect.FlagServiceKillProcedure:           `{"environment":"dev","key":"checkout"}`,
	} {
		a := apitest.Post(t, web.URL+path, body, page...)
		require.Equal(t, http.StatusOK, a.Status, "%s: %s", path, a.Body)
	}
	killed := n.Proposals[len(n.Proposals)-1].Actor
	require.Equal(t, "ann", killed.ID)
	require.Equal(t, apitest.TokenID("ann"), killed.Token, "it is the token that acts, so approvals count as before")
}

func TestSession_CookieIsValidOnlyForWebUI(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	page := apitest.OpenBrowserSession(t, web, n.CreateToken(t, "ann", model.Grant{Role: model.RoleOperator}))
	for _, from := range []string{"same-site", "cross-site", "none", ""} {
		a := apitest.Post(t, web.URL+tokenSelfProcedure, "{}", "Cookie", page[1], "Sec-Fetch-Site", from)
		require.Equal(t, http.StatusUnauthorized, a.Status, from)
	}
	bob := n.CreateToken(t, "bob", model.Grant{Role: model.RoleViewer})
	a := apitest.Post(t, web.URL+tokenSelfProcedure, "{}", append(apitest.BearerHeader(bob), page...)...)
	require.Equal(t, "bob", apitest.JSONField(t, a.Body, "actor", "id"), "a token goes before the cookie")

	a = apitest.Do(t, http.MethodPost, web.URL+"/ui/session", "{}", "Authorization", "Bearer "+bob, "Sec-Fetch-Site", "cross-site")
	require.Equal(t, http.StatusForbidden, a.Status)
	a = apitest.Do(t, http.MethodDelete, web.URL+"/ui/session", "", "Cookie", page[1], "Sec-Fetch-Site", "cross-site")
	require.Empty(t, a.Header.Get("Set-Cookie"), "other sites cannot end a session")
	require.Equal(t, http.StatusOK, apitest.Post(t, web.URL+tokenSelfProcedure, "{}", page...).Status)
	a = apitest.Do(t, http.MethodPost, web.URL+"/ui/session", "{}",
		apitest.BearerHeader(n.CreateToken(t, "backend", apitest.ServerGrant()))...)
	require.Equal(t, http.StatusForbidden, a.Status)
}

func TestSession_EndsWithToken(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	ann := n.CreateToken(t, "ann", model.Grant{Role: model.RoleOperator})
	first, second := apitest.OpenBrowserSession(t, web, ann), apitest.OpenBrowserSession(t, web, ann)
	a := apitest.Post(t, web.URL+hoistv1connect.SessionServiceListProcedure, "{}", second...)
	require.Len(t, apitest.JSONField(t, a.Body, "sessions"), 2, a.Body)

	a = apitest.Do(t, http.MethodDelete, web.URL+"/ui/session", "", first...)
	require.Equal(t, http.StatusOK, a.Status, a.Body)
	require.Contains(t, a.Header.Get("Set-Cookie"), "Max-Age=0")
	a = apitest.Post(t, web.URL+tokenSelfProcedure, "{}", first...)
	require.Equal(t, http.StatusUnauthorized, a.Status)
	require.Contains(t, a.Body, "sign in again")
	require.Equal(t, http.StatusOK, apitest.Post(t, web.URL+tokenSelfProcedure, "{}", second...).Status, "the other session stays valid")

	n.RevokeToken(t, "ann")
	require.Equal(t, http.StatusUnauthorized, apitest.Post(t, web.URL+tokenSelfProcedure, "{}", second...).Status)
}

func TestSession_LinkCodeWorksOnceOnAnyServer(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	one, _ := apitest.StartServer(t, n, apitest.WithAuth)
	other, _ := apitest.StartServer(t, n, apitest.WithAuth) // two servers behind one load balancer
	ann := n.CreateToken(t, "ann", model.Grant{Role: model.RoleOperator})
	code, _ := apitest.JSONField(t, apitest.Do(t, http.MethodPost, one.URL+"/ui/codes", "", apitest.BearerHeader(ann)...).Body,
		"code").(string)
	require.NotEmpty(t, code)
	require.Equal(t, http.StatusForbidden, apitest.Post(t, other.URL+tokenSelfProcedure, "{}", apitest.BearerHeader(code)...).Status,
		"it is no token")
	page := apitest.OpenBrowserSession(t, other, code)
	require.Equal(t, http.StatusOK, apitest.Post(t, one.URL+tokenSelfProcedure, "{}", page...).Status)
	a := apitest.Do(t, http.MethodPost, one.URL+"/ui/session", "{}", apitest.BearerHeader(code)...)
	require.Equal(t, http.StatusUnauthorized, a.Status, a.Body)
}

// A code that leaks from the browser's address bar is useless without the terminal's verifier.
func TestSession_CodeIsBoundToRequestingTerminal(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	verifier, code := oauth2.GenerateVerifier(),
		model.FormatCredential(model.CredentialSession, apitest.TokenID("ann"), strings.Repeat("a", model.TokenSecretLength))
	digest, unused := model.CredentialDigest(code), model.CredentialDigest("unused")
	n.ProposeAsSystem(t, fsm.SignIn{
		ID: apitest.TokenID("ann"), Digest: hex.EncodeToString(unused[:]), Issuer: "https://login.example.com", Subject: "ann", For: 60_000,
		Grant: model.Grant{Tenant: "default", Kind: model.TokenAdmin, Owner: "ann", Role: model.RoleViewer},
		Session: fsm.Session{
			ID: apitest.TokenID("code"), Digest: hex.EncodeToString(digest[:]), Once: true,
			Challenge: oauth2.S256ChallengeFromVerifier(verifier),
		},
	})
	exchange := func(with string) apitest.Response {
		return apitest.Do(t, http.MethodPost, web.URL+"/ui/session",
			`{"noCookies":true,"verifier":"`+with+`"}`, apitest.BearerHeader(code)...)
	}
	for _, wrong := range []string{"", oauth2.GenerateVerifier()} {
		a := exchange(wrong)
		require.Equal(t, http.StatusForbidden, a.Status, a.Body)
		require.Contains(t, a.Body, "hoist login")
	}
	require.Equal(t, http.StatusOK, exchange(verifier).Status)
	require.Equal(t, http.StatusUnauthorized, exchange(verifier).Status, "once")
}

func TestSession_OpenFailsWithoutQuorum(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	ann := n.CreateToken(t, "ann", model.Grant{Role: model.RoleOperator})
	n.ProposeErr = &model.Error{Kind: model.KindNoQuorum, Detail: "no leader"}
	apitest.RequireHTTPError(t, apitest.Do(t, http.MethodPost, web.URL+"/ui/session", "{}", apitest.BearerHeader(ann)...),
		http.StatusServiceUnavailable, "NO_QUORUM")
	code, _ := apitest.JSONField(t, apitest.Do(t, http.MethodPost, web.URL+"/ui/codes", "", apitest.BearerHeader(ann)...).Body,
		"code").(string)
	require.Equal(t, ann, apitest.JSONField(t, apitest.Do(t, http.MethodPost, web.URL+"/ui/codes/take", `{"code":"`+code+`"}`).Body,
		"token"), "for reading, as before")
	n.ProposeErr = errors.New("lost")
	require.Equal(t, http.StatusInternalServerError,
		apitest.Do(t, http.MethodPost, web.URL+"/ui/session", "{}", apitest.BearerHeader(ann)...).Status)
}

// Any client can open a session, as the web UI does. The new session cannot outlive the session that opened it.
func TestSession_CannotOutliveParent(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	ann := n.CreateToken(t, "ann", model.Grant{Kind: model.TokenBreakGlass})
	open := func(token, body string) apitest.Response {
		a := apitest.Post(t, web.URL+hoistv1connect.SessionServiceOpenProcedure, body, apitest.BearerHeader(token)...)
		require.Equal(t, http.StatusOK, a.Status, a.Body)
		return a
	}
	short := open(ann, `{"expiresInMs":60000,"name":"laptop"}`)
	secret, _ := apitest.JSONField(t, short.Body, "secret").(string)
	long := open(secret, `{}`)
	require.LessOrEqual(t, apitest.JSONField(t, long.Body, "session", "expires"), apitest.JSONField(t, short.Body, "session", "expires"))
	link, _ := apitest.JSONField(t, open(secret, `{"once":true}`).Body, "secret").(string)
	apitest.OpenBrowserSession(t, web, link)
	token, _ := n.Store.State().Token(apitest.TokenID("ann"))
	require.Len(t, token.Sessions, 3)
	require.LessOrEqual(t, token.Sessions[2].Expires, token.Sessions[0].Expires, "nor by a link")
	a := apitest.Post(t, web.URL+hoistv1connect.SessionServiceCloseProcedure, `{}`, apitest.BearerHeader(secret)...)
	require.Equal(t, http.StatusOK, a.Status, a.Body)
	require.Equal(t, http.StatusUnauthorized, apitest.Post(t, web.URL+tokenSelfProcedure, "{}", apitest.BearerHeader(secret)...).Status)
}

func TestSession_RetryReturnsSameSession(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	ann := n.CreateToken(t, "ann", model.Grant{Role: model.RoleViewer})
	body := `{"seed":"` + base64.StdEncoding.EncodeToString([]byte(strings.Repeat("s", 32))) + `","write":{"requestId":"one"}}`
	first := apitest.Post(t, web.URL+hoistv1connect.SessionServiceOpenProcedure, body, apitest.BearerHeader(ann)...)
	again := apitest.Post(t, web.URL+hoistv1connect.SessionServiceOpenProcedure, body, apitest.BearerHeader(ann)...)
	require.NotEmpty(t, apitest.JSONField(t, first.Body, "secret"), first.Body)
	require.Equal(t, apitest.JSONField(t, first.Body, "secret"), apitest.JSONField(t, again.Body, "secret"))
	require.Equal(t, true, apitest.JSONField(t, again.Body, "receipt", "replayed"))
	token, _ := n.Store.State().Token(apitest.TokenID("ann"))
	require.Len(t, token.Sessions, 1)
}
