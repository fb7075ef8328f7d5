package signon

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/freeport"
)

const baseConfigYAML = `issuer: https://login.example.com
client_id: hoist
url: https://flags.example.com/flags/
email_domains: ["*"]
roles:
  - {group: "*", role: viewer}
  - {group: devs, role: editor, environments: [dev, staging]}
  - {group: ops, role: operator, environments: [production]}
`

func readConfig(t *testing.T, text string) (*Config, error) {
	t.Helper()
	if strings.Count(text, "email_domains") > 1 { // a test replaces that of baseConfigYAML
		text = strings.Replace(text, `email_domains: ["*"]`, "", 1)
	}
	path := filepath.Join(t.TempDir(), "oidc.yaml")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return Read(path)
}

func TestRead_ReportsInvalidFields(t *testing.T) {
	_, err := readConfig(t, baseConfigYAML)
	require.NoError(t, err)
	for _, c := range []struct{ old, new, why string }{
		{"https://login", "http://login", "issuer"},
		{"https://flags", "http://flags", "plain http:// works on this machine only"},
		{"client_id: hoist", "", "client_id"},
		{"role: viewer", "role: boss", "roles, entry 1"},
		{"client_id", "client", "client"},
		{"client_id: hoist", "client_id: hoist\nclient_secret_file: /missing", "client_secret_file"},
	} {
		_, err := readConfig(t, strings.Replace(baseConfigYAML, c.old, c.new, 1))
		require.ErrorContains(t, err, c.why, c.new)
	}
}

func TestAccess_MapsGroupsToRoles(t *testing.T) {
	c, err := readConfig(t, baseConfigYAML)
	require.NoError(t, err)
	all := []string{"dev", "staging", "production"}
	grant, more, err := c.Access(&User{User: "ann", Groups: []string{"devs", "ops"}}, all)
	require.NoError(t, err)
	require.Equal(t, model.RoleViewer, grant.Role)
	require.Empty(t, grant.Environments, "viewers see what comes later too")
	require.Equal(t, map[string]model.Role{"dev": model.RoleEditor, "staging": model.RoleEditor, "production": model.RoleOperator}, more)
	require.Equal(t, []string{"devs", "ops"}, grant.Groups)

	c.Roles = c.Roles[1:]
	grant, more, err = c.Access(&User{User: "ann", Groups: []string{"devs", "ops"}}, all)
	require.NoError(t, err)
	require.Equal(t, model.RoleEditor, grant.Role)
	require.Equal(t, all, grant.Environments)
	require.Equal(t, map[string]model.Role{"production": model.RoleOperator}, more)

	_, _, err = c.Access(&User{User: "zed", Groups: []string{"guests"}}, all)
	require.ErrorContains(t, err, "no group of theirs has a role here (groups: guests)")
}

// startIssuer starts a fake OIDC issuer with a custom name and token endpoint.
func startIssuer(t *testing.T, name func(own string) string, token func(w http.ResponseWriter, own string)) *Config {
	t.Helper()
	return startIssuerWithUserInfo(t, name, token, nil, "sub", "email")
}

// startIssuerWithUserInfo is startIssuer with a UserInfo endpoint, which fails if userInfo is nil.
func startIssuerWithUserInfo(
	t *testing.T, name func(own string) string, token func(w http.ResponseWriter, own string), userInfo map[string]any,
	supportedClaims ...string,
) *Config {
	t.Helper()
	mux := http.NewServeMux()
	if userInfo != nil {
		mux.HandleFunc("/userinfo", func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(userInfo) })
	}
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	mux.HandleFunc("/.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]any{
			"issuer": name(s.URL), "authorization_endpoint": s.URL + "/auth",
			"token_endpoint": s.URL + "/token", "jwks_uri": s.URL + "/keys",
			"userinfo_endpoint": s.URL + "/userinfo", "claims_supported": supportedClaims,
		})
	})
	mux.HandleFunc("/keys", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{
			Keys: []jose.JSONWebKey{{Key: signingKey.Public(), KeyID: "k", Algorithm: "RS256", Use: "sig"}},
		})
	})
	mux.HandleFunc("/token", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		token(w, s.URL)
	})
	return &Config{
		Issuer: s.URL, ClientID: "hoist", URL: "http://127.0.0.1/flags", Name: "Example", UserClaim: "email", GroupsClaim: "groups",
	}
}

var signingKey, _ = rsa.GenerateKey(rand.Reader, 2048) // never fails with this reader

func ownURLAsIssuerName(own string) string { return own }

// finishSignIn performs a sign-in and returns its result. The nonce is always "n".
func finishSignIn(t *testing.T, c *Config, query string) (*User, error) {
	t.Helper()
	f := &Flow{Config: c}
	r := httptest.NewRequest(http.MethodGet, "/ui/callback?"+query, nil)
	r.AddCookie(&http.Cookie{Name: flowCookie, Value: "s.n.verifier."})
	user, _, err := f.Finish(httptest.NewRecorder(), r)
	return user, err
}

func respondAsAnnWithClaims(t *testing.T, claims map[string]any) func(http.ResponseWriter, string) {
	return func(w http.ResponseWriter, own string) {
		signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: jose.JSONWebKey{Key: signingKey, KeyID: "k"}}, nil)
		require.NoError(t, err)
		all := map[string]any{
			"iss": own, "aud": "hoist", "sub": "1", "nonce": "n", "exp": time.Now().Add(time.Minute).Unix(), "email": "ann@example.com",
		}
		for name, value := range claims {
			all[name] = value
		}
		text, err := json.Marshal(all)
		require.NoError(t, err)
		signed, err := signer.Sign(text)
		require.NoError(t, err)
		token, err := signed.CompactSerialize()
		require.NoError(t, err)
		_ = json.NewEncoder(w).Encode(map[string]any{"access_token": "a", "token_type": "Bearer", "id_token": token})
	}
}

func TestFinish_ExplainsFailedSignIn(t *testing.T) {
	user, err := finishSignIn(t, startIssuer(t, ownURLAsIssuerName, respondAsAnnWithClaims(t, map[string]any{"groups": "ops"})),
		"state=s&code=c")
	require.NoError(t, err)
	require.Equal(t, []string{"ops"}, user.Groups)

	rejects := func(w http.ResponseWriter, _ string) {
		w.WriteHeader(http.StatusBadRequest)
		_, _ = w.Write([]byte(`{"error":"invalid_grant"}`))
	}
	down := startIssuer(t, ownURLAsIssuerName, rejects)
	closed, err := freeport.Addresses(1) // reserved, and refuses connections
	require.NoError(t, err)
	down.Issuer = "http://" + closed[0]
	for name, c := range map[string]struct {
		config     *Config
		query, why string
	}{
		"another issuer": {startIssuer(t, func(string) string { return "https://other.example.com" }, rejects),
			"state=s&code=c", "cannot query"},
		"down":            {down, "state=s&code=c", "tokens keep working"},
		"expired code":    {startIssuer(t, ownURLAsIssuerName, rejects), "state=s&code=c", "was used already, or is too old"},
		"another sign-in": {startIssuer(t, ownURLAsIssuerName, rejects), "state=x&code=c", "belongs to another sign-in"},
		"rejected by the issuer": {startIssuer(t, ownURLAsIssuerName, rejects),
			"state=s&error=access_denied", "denied the sign-in: access_denied"},
		"clock": {
			startIssuer(t, ownURLAsIssuerName, respondAsAnnWithClaims(t, map[string]any{"exp": time.Now().Add(-time.Hour).Unix()})),
			"state=s&code=c", "correct the clock of this server",
		},
		"another audience": {startIssuer(t, ownURLAsIssuerName, respondAsAnnWithClaims(t, map[string]any{"aud": "other"})),
			"state=s&code=c", "cannot be trusted"},
		"replayed": {startIssuer(t, ownURLAsIssuerName, respondAsAnnWithClaims(t, map[string]any{"nonce": "m"})),
			"state=s&code=c", "belongs to another sign-in"},
		"nameless": {startIssuer(t, ownURLAsIssuerName, respondAsAnnWithClaims(t, map[string]any{"email": nil})),
			"state=s&code=c", "has no claim email, and its UserInfo endpoint failed"},
		"unverified": {startIssuer(t, ownURLAsIssuerName, respondAsAnnWithClaims(t, map[string]any{"email_verified": false})),
			"state=s&code=c", "has not verified"},
	} {
		_, err := finishSignIn(t, c.config, c.query)
		require.ErrorContains(t, err, c.why, name)
	}
}

// The URL and the cookie carry all state, even behind a proxy with a path prefix and when another server handles the callback.
func TestFinish_WorksOnAnyServer(t *testing.T) {
	c := startIssuer(t, ownURLAsIssuerName, respondAsAnnWithClaims(t, nil))
	w := httptest.NewRecorder()
	require.NoError(t, (&Flow{Config: c}).Begin(w, httptest.NewRequest(http.MethodGet, "/ui/login", nil), "env=dev"))
	to, err := url.Parse(w.Header().Get("Location"))
	require.NoError(t, err)
	require.Equal(t, "http://127.0.0.1/flags/ui/callback", to.Query().Get("redirect_uri"))
	require.Equal(t, "S256", to.Query().Get("code_challenge_method"))
	r := httptest.NewRequest(http.MethodGet, "/ui/callback?state="+to.Query().Get("state")+"&code=c", nil)
	r.AddCookie(w.Result().Cookies()[0])
	other := &Flow{Config: c}
	_, back, err := other.Finish(httptest.NewRecorder(), r)
	require.ErrorContains(t, err, "another sign-in", "the answer has a nonce of its own")
	require.Equal(t, "http://127.0.0.1/flags/ui/?env=dev", other.Page(back))
}

// The second tab has replaced the cookie, so the response to the first must leave it for the second.
func TestFinish_SpendsOnlyTheCookieOfItsOwnSignIn(t *testing.T) {
	flow := &Flow{Config: startIssuer(t, ownURLAsIssuerName, respondAsAnnWithClaims(t, nil))}
	for state, deletedCookies := range map[string]int{"earlier": 0, "s": 1} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/ui/callback?code=c&state="+state, nil)
		r.AddCookie(&http.Cookie{Name: flowCookie, Value: "s.n.v."})
		_, _, err := flow.Finish(w, r)
		require.Equal(t, state == "s", err == nil, err)
		require.Len(t, w.Result().Cookies(), deletedCookies, state)
	}
}
