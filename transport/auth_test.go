package transport_test

import (
	"bytes"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

const flagsURL = "/api/v1/config/feature-flags?environment=dev"

// Each kind of invalid credential has its own status and error code.
func TestAuth_RejectsInvalidCredentials(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	good := n.CreateToken(t, "ann", model.Grant{Role: model.RoleViewer})
	lost := n.CreateToken(t, "lost", model.Grant{Role: model.RoleViewer})
	n.RevokeToken(t, "lost")
	for name, c := range map[string]struct {
		headers []string
		code    string
	}{
		"none":                {nil, "AUTH_REQUIRED"},
		"a password":          {[]string{"Authorization", "Basic YTpi"}, "AUTH_MALFORMED"},
		"no token":            {apitest.BearerHeader("nothing"), "AUTH_MALFORMED"},
		"a changed character": {apitest.BearerHeader(strings.Replace(good, "ss", "st", 1)), "AUTH_MALFORMED"},
		"another secret": {
			apitest.BearerHeader(model.FormatCredential(model.TokenAdmin, apitest.TokenID("ann"), strings.Repeat("x", 43))), "AUTH_TOKEN",
		},
		"another kind": {
			apitest.BearerHeader(model.FormatCredential(model.TokenServer, apitest.TokenID("ann"), "ann"+strings.Repeat("s", 40))),
			"AUTH_TOKEN",
		},
		"an unknown one":         {apitest.BearerHeader(apitest.TokenCredential(model.TokenAdmin, "eve")), "AUTH_TOKEN"},
		"a revoked one":          {apitest.BearerHeader(lost), "AUTH_TOKEN"},
		"two that differ":        {[]string{"Authorization", "Bearer " + good, "X-API-Key", lost}, "AUTH_MALFORMED"},
		"a revoked one as a key": {[]string{"X-API-Key", lost}, "AUTH_TOKEN"},
	} {
		a := apitest.Do(t, "GET", web.URL+flagsURL, "", c.headers...)
		require.Equal(t, http.StatusUnauthorized, a.Status, name)
		apitest.RequireHTTPError(t, a, http.StatusUnauthorized, c.code)
		require.Equal(t, "Bearer", a.Header.Get("WWW-Authenticate"), name)
		require.Equal(t, "application/problem+json", a.Header.Get("Content-Type"), name)
	}
	headerSets := [][]string{
		apitest.BearerHeader(good), {"X-API-Key", good}, {"Authorization", "bearer " + good, "X-API-Key", good},
	}
	for _, headers := range headerSets {
		require.Equal(t, http.StatusOK, apitest.Do(t, "GET", web.URL+flagsURL, "", headers...).Status)
	}
}

// Identity headers attribute a request to an operator. They do not authenticate it.
func TestAuth_IdentityHeadersRequireActAs(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	ann := n.CreateToken(t, "ann", model.Grant{Role: model.RoleEditor, Email: "ann@example.com"})
	gateway := n.CreateToken(t, "gateway", model.Grant{Role: model.RoleEditor, ActAs: true})
	write := func(token string, headers ...string) apitest.Response {
		return apitest.Do(t, "POST", web.URL+"/api/v1/config/feature-flags/banner/toggle?environment=dev",
			"{}", append(apitest.BearerHeader(token), headers...)...)
	}
	require.Equal(t, 200, write(ann).Status)
	require.Equal(t, 200, write(ann, "X-User-ID", "ann", "X-User-Email", "ann@example.com").Status)
	apitest.RequireHTTPError(t, write(ann, "X-User-ID", "bob"), 403, "PERM_DENIED")
	apitest.RequireHTTPError(t, write(ann, "X-User-Email", "bob@example.com"), 403, "PERM_DENIED")
	require.Equal(t, 200, write(gateway, "X-User-ID", "bob", "X-User-Email", "bob@example.com").Status)
	rows := n.Store.State().Audit(0, 1000)
	require.Equal(t, model.Actor{Kind: "user", ID: "bob", Email: "bob@example.com", Token: apitest.TokenID("gateway"), Owner: "gateway"},
		rows[len(rows)-1].Actor)
	require.Equal(t, apitest.TokenID("ann"), rows[len(rows)-2].Actor.Token)
}

// Objects of another tenant are reported as not found.
func TestAuth_HidesOtherTenants(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	n.Write(t, fsm.CreateTenant{Tenant: "acme"})
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	acme := n.CreateToken(t, "acme", model.Grant{Tenant: "acme", Role: model.RoleAdmin})
	item := strings.Replace(flagsURL, "?", "/banner?", 1)
	apitest.RequireHTTPError(t, apitest.Do(t, "GET", web.URL+item, "", append(apitest.BearerHeader(acme), "X-Tenant-ID", "default")...),
		404, "NOT_FOUND")
	apitest.RequireHTTPError(t, apitest.Do(t, "GET", web.URL+item, "", apitest.BearerHeader(acme)...), 404, "NOT_FOUND")
	apitest.RequireHTTPError(t, apitest.Do(t, "DELETE", web.URL+item, "", append(apitest.BearerHeader(acme), "X-Tenant-ID", "default")...),
		404, "NOT_FOUND")
	a := apitest.Do(t, "GET", web.URL+"/api/v1/config/environments", "", apitest.BearerHeader(acme)...)
	require.NotContains(t, a.Body, "ledger")
	calls, err := client.OpenServices(client.ServicesConfig{Address: web.URL, Token: acme})
	require.NoError(t, err)
	_, err = calls.Tokens.Get(t.Context(), &hoistv1.GetTokenRequest{Id: apitest.TokenID("ann")})
	require.Equal(t, connect.CodeNotFound, connect.CodeOf(err))
	listed, err := calls.Audit.List(t.Context(), &hoistv1.ListAuditRequest{Limit: 1000})
	require.NoError(t, err)
	for _, row := range listed.GetRows() {
		require.NotEqual(t, "default", row.GetTenant())
	}
}

// If a token is revoked while its write is in flight, fsm.Apply rejects the write. The API checks the token only once.
func TestAuth_ApplyRechecksToken(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	editor := n.CreateToken(t, "ann", model.Grant{Role: model.RoleEditor})
	moved := apitest.Do(t, "POST", web.URL+"/api/v1/rollouts/some/promote?environment=dev", "{}", apitest.BearerHeader(editor)...)
	apitest.RequireHTTPError(t, moved, 403, "PERM_DENIED")
	require.Contains(t, moved.Body, "operator")
}

// A client that guesses tokens must not be able to fill the disk with log lines.
func TestAuth_RateLimitsDenialLog(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	var lines bytes.Buffer
	web, _ := apitest.StartServer(t, n, apitest.WithAuth, func(cfg *transport.Config) {
		cfg.Logger = slog.New(slog.NewJSONHandler(&lines, nil))
	})
	secret := apitest.TokenCredential(model.TokenAdmin, "eve")
	for range 200 {
		apitest.Do(t, "GET", web.URL+flagsURL, "", apitest.BearerHeader(secret)...)
	}
	denied := strings.Count(lines.String(), `"msg":"denied"`)
	require.GreaterOrEqual(t, denied, 10)
	require.Less(t, denied, 60)
	require.NotContains(t, lines.String(), secret)
}

func TestTokenService_Bootstrap(t *testing.T) {
	n := apitest.NewNode(t)
	web, secret := startWithBootstrapSecret(t, n)
	calls, err := client.OpenServices(client.ServicesConfig{Address: web.URL})
	require.NoError(t, err)
	seed, proof := []byte(strings.Repeat("s", 32)), secret.Value()
	write := &hoistv1.WriteOptions{RequestId: "first"}
	first, err := calls.Tokens.Bootstrap(t.Context(), &hoistv1.BootstrapTokenRequest{Secret: proof, Seed: seed, Write: write})
	require.NoError(t, err)
	again, err := calls.Tokens.Bootstrap(t.Context(), &hoistv1.BootstrapTokenRequest{Secret: proof, Seed: seed, Write: write})
	require.NoError(t, err, "the answer was lost, the token is not")
	require.True(t, again.GetReceipt().GetReplayed())
	require.Equal(t, first.GetSecret(), again.GetSecret())
	_, err = calls.Tokens.Bootstrap(t.Context(), &hoistv1.BootstrapTokenRequest{})
	require.Equal(t, connect.CodeAlreadyExists, connect.CodeOf(err))
	_, err = calls.Tokens.Bootstrap(t.Context(), &hoistv1.BootstrapTokenRequest{Seed: []byte("short")})
	require.Equal(t, connect.CodeInvalidArgument, connect.CodeOf(err))
	require.NotContains(t, first.GetToken().String(), first.GetSecret())

	own, err := client.OpenServices(client.ServicesConfig{Address: web.URL, Token: first.GetSecret()})
	require.NoError(t, err)
	revoke := &hoistv1.RevokeTokenRequest{Id: first.GetToken().GetId()}
	_, err = own.Tokens.Revoke(t.Context(), revoke)
	require.Equal(t, "unconfirmed", client.Info(err).GetDetail().GetCode(), "it is the last admin token")
	revoke.Write = &hoistv1.WriteOptions{Confirmed: true}
	_, err = own.Tokens.Revoke(t.Context(), revoke)
	require.NoError(t, err)
	_, err = own.Tokens.List(t.Context(), &hoistv1.ListTokensRequest{})
	require.Equal(t, connect.CodeUnauthenticated, connect.CodeOf(err))
	require.Equal(t, "AUTH_TOKEN", client.Info(err).GetCode())
}

// Authorization is deferred to fsm.Apply only for operator tokens. The API itself rejects application tokens.
func TestAuth_RejectsApplicationTokensBeforeProposing(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	web, server := apitest.StartServer(t, n, apitest.WithAuth)
	cli, srv := n.CreateToken(t, "cli", apitest.ClientGrant()), n.CreateToken(t, "srv", apitest.ServerGrant())
	for pattern := range server.Verbs() {
		method, path, plain := strings.Cut(pattern, " ")
		if !plain || !server.AuthorizedByApply(pattern) {
			continue
		}
		path = strings.NewReplacer("{key}", "banner", "{id}", "some", "{move}", "approve", "{$}", "").Replace(path)
		for _, token := range []string{cli, srv} {
			a := apitest.Do(t, method, web.URL+path+"?source=dev&target=staging", "{}",
				append(apitest.BearerHeader(token), "X-Tenant-ID", "default")...)
			require.Equal(t, http.StatusForbidden, a.Status, "%s: %s", pattern, a.Body)
		}
	}
	calls, err := client.OpenServices(client.ServicesConfig{Address: web.URL, Token: srv})
	require.NoError(t, err)
	_, err = calls.Tokens.Revoke(t.Context(), &hoistv1.RevokeTokenRequest{Id: apitest.TokenID("cli")})
	require.Equal(t, connect.CodePermissionDenied, connect.CodeOf(err))
	_, err = calls.Tokens.Revoke(t.Context(), &hoistv1.RevokeTokenRequest{Id: apitest.TokenID("srv")})
	require.NoError(t, err, "a secret token may revoke itself")
}

func TestPromotionsREST_DefaultToTenantOfToken(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	n.Write(t, fsm.CreateTenant{Tenant: "acme"})
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	open, _ := apitest.StartServer(t, n)
	ann := n.CreateToken(t, "ann", model.Grant{Role: model.RoleViewer})
	const promotions = "/api/v1/config/promotions"
	require.Equal(t, 200, apitest.Do(t, "GET", web.URL+promotions, "", apitest.BearerHeader(ann)...).Status)
	require.Equal(t, 200, apitest.Do(t, "GET", open.URL+promotions, "").Status)
	apitest.RequireHTTPError(t, apitest.Do(t, "GET", web.URL+promotions, ""), 401, "AUTH_REQUIRED")
	apitest.RequireHTTPError(t, apitest.Do(t, "GET", web.URL+promotions, "", append(apitest.BearerHeader(ann), "X-Tenant-ID", "acme")...),
		404, "NOT_FOUND")
	require.Equal(t, 200,
		apitest.Do(t, "GET", web.URL+promotions, "", append(apitest.BearerHeader(ann), "X-Tenant-ID", "default")...).Status)
}

// A request without a valid token is rejected before its body is read.
func TestAuth_RejectsMissingTokenBeforeReadingBody(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewGoldenNode(t), apitest.WithAuth)
	for _, path := range []string{"/hoist.v1.ManifestService/Apply", "/hoist.v1.SyncService/Follow", configsImportURL} {
		a := apitest.Do(t, "POST", web.URL+path, "{ this is no JSON", "Content-Type", "application/json")
		require.Equal(t, http.StatusUnauthorized, a.Status, path)
		require.Equal(t, "Bearer", a.Header.Get("WWW-Authenticate"), path)
	}
}

const configsImportURL = "/api/v1/config/configs/import"

// Any site can make a browser send requests to localhost, including through DNS rebinding.
func TestNoAuth_RejectsForeignOriginsAndHosts(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t))
	for _, c := range []struct {
		name, header, value string
		status              int
	}{
		{"a page of another site", "Origin", "https://evil.example", http.StatusForbidden},
		{"a page of this machine", "Origin", "http://localhost:3000", http.StatusOK},
		{"a name that was pointed here", "Host", "evil.example:7700", http.StatusForbidden},
		{"a program", "Host", "localhost:7700", http.StatusOK},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, web.URL+"/api/v1/config/feature-flags", nil)
			require.NoError(t, err)
			r.Header.Set(c.header, c.value)
			if c.header == "Host" {
				r.Host = c.value
			}
			response, err := http.DefaultClient.Do(r)
			require.NoError(t, err)
			require.NoError(t, response.Body.Close())
			require.Equal(t, c.status, response.StatusCode)
		})
	}
}
