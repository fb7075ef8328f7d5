package ofrep_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// A missing, an unknown and a mistyped token must be indistinguishable.
func TestOFREP_SameErrorForAllInvalidTokens(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	srv := n.CreateToken(t, "srv", apitest.ServerGrant())
	n.CreateToken(t, "gone", apitest.ServerGrant())
	n.RevokeToken(t, "gone")
	require.Equal(t, 200, apitest.EvaluateOverOFREP(t, web.URL, "banner", srv).Status)
	require.Equal(t, 200, apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/banner", apitest.OFREPRequestBody, "X-API-Key", srv).Status)
	message := map[string][]string{}
	changed := srv[:30] + string('A'+(srv[30]-'A'+1)%26) + srv[31:]
	for name, headers := range map[string][]string{
		"no token": nil, "Bearer nothing": apitest.BearerHeader("nothing"), "one character changed": apitest.BearerHeader(changed),
		"unknown":       apitest.BearerHeader(apitest.TokenCredential(model.TokenServer, "eve")),
		"revoked":       apitest.BearerHeader(apitest.TokenCredential(model.TokenServer, "gone")),
		"two different": {"Authorization", "Bearer " + srv, "X-API-Key", "other"},
	} {
		for _, path := range []string{"/ofrep/v1/evaluate/flags/banner", "/ofrep/v1/evaluate/flags"} {
			a := apitest.Post(t, web.URL+path, apitest.OFREPRequestBody, headers...)
			require.Equal(t, http.StatusUnauthorized, a.Status, name)
			require.Equal(t, "GENERAL", apitest.JSONField(t, a.Body, "errorCode"))
			message[path] = append(message[path], a.Body)
			require.Equal(t, "Bearer", a.Header.Get("WWW-Authenticate"), name)
		}
	}
	for path, all := range message {
		require.Len(t, slices.Compact(all), 1, path)
	}
	for _, kind := range []model.TokenKind{model.TokenAdmin, model.TokenEdge, model.TokenBreakGlass} {
		g := model.Grant{Kind: kind, Environments: []string{"dev"}}
		if kind == model.TokenAdmin {
			g.Role = model.RoleAdmin
		}
		a := apitest.EvaluateOverOFREP(t, web.URL, "banner", n.CreateToken(t, "k"+string(kind), g))
		require.Equal(t, http.StatusForbidden, a.Status, kind)
		require.Equal(t, "GENERAL", apitest.JSONField(t, a.Body, "errorCode"))
	}
}

func TestOFREP_TokenDeterminesEnvironment(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	g := apitest.ServerGrant()
	g.Environments = []string{"production"}
	a := apitest.EvaluateOverOFREP(t, web.URL, "banner", n.CreateToken(t, "prod", g),
		"X-Hoist-Environment", "dev", "X-Tenant-ID", "default")
	require.Equal(t, http.StatusNotFound, a.Status, "production has no such flag")
}

// A client token sees only client-visible flags, and only their results.
func TestOFREP_ClientTokenSeesOnlyVisibleResults(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	n.PutFlagJSON(
		t,
		`{"key":"theme","type":"string","enabled":true,"clientVisible":true,"variants":[{"key":"blue","value":"blue"},{"key":"green","value":"green"}],"off":"green",
		"prerequisites":[{"flag":"dark","variants":["on"]}],"rules":[{"id":"eu","if":[{"attribute":"country","operator":"in","values":["DE","FR"]}],"then":{"variant":"blue"}}],"default":{"variant":"blue"}}`,
	)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	cli, srv := n.CreateToken(t, "cli", apitest.ClientGrant()), n.CreateToken(t, "srv", apitest.ServerGrant())
	bulk := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags", `{"context":{}}`, apitest.BearerHeader(cli)...)
	require.Equal(t, 200, bulk.Status)
	flags := apitest.JSONField(t, bulk.Body, "flags").([]any)
	require.Len(t, flags, 1)
	one := flags[0].(map[string]any)
	require.Equal(t, "theme", one["key"])
	require.Equal(t, "DEFAULT", one["reason"], "that a prerequisite failed is not for clients")
	require.NotContains(t, one["metadata"], "hoist.rule")
	output, _, _ := strings.Cut(bulk.Body, `"eventStreams"`) // stream URLs contain a signature, which could match any string
	for _, word := range []string{"banner", "dark", "split", "eu", "PREREQUISITE"} {
		require.NotContains(t, output, word)
	}
	hidden, absent := apitest.EvaluateOverOFREP(t, web.URL, "banner", cli), apitest.EvaluateOverOFREP(t, web.URL, "nope", cli)
	require.Equal(t, http.StatusNotFound, hidden.Status)
	require.Equal(t, absent.Body, strings.ReplaceAll(hidden.Body, "banner", "nope"),
		"a flag it may not see equals one that is not there, byte for byte")
	require.Equal(t,
		"PREREQUISITE_FAILED", apitest.JSONField(t, apitest.EvaluateOverOFREP(t, web.URL, "theme", srv).Body, "metadata", "hoist.reason"))

	require.NotEqual(t, bulk.Header.Get("ETag"),
		apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags", `{"context":{}}`, apitest.BearerHeader(srv)...).Header.Get("ETag"))
	n.Write(t, fsm.SetEnabled{Scope: apitest.DevScope, Key: "banner"})
	again := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags", `{"context":{}}`,
		append(apitest.BearerHeader(cli), "If-None-Match", bulk.Header.Get("ETag"))...)
	require.Equal(t, http.StatusNotModified, again.Status, "what it does not see does not change its answer")
}

// The restrictions on client tokens also apply over Connect.
func TestEvaluate_ClientTokenSeesOnlyVisibleResults(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	n.PutFlagJSON(t,
		`{"key":"theme","type":"string","enabled":true,"clientVisible":true,"variants":[{"key":"blue","value":"blue"}],"off":"blue",
		"rules":[{"id":"eu","if":[{"attribute":"country","operator":"in","values":["DE"]}],"then":{"variant":"blue"}}],"default":{"variant":"blue"}}`)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	cli := n.CreateToken(t, "cli", apitest.ClientGrant())
	call := func(procedure, body string) apitest.Response {
		return apitest.Post(t, web.URL+procedure, body, apitest.BearerHeader(cli)...)
	}
	all := call("/hoist.v1.EvaluationService/EvaluateAll", `{"context":{"country":"DE"}}`)
	require.Equal(t, 200, all.Status, all.Body)
	require.Len(t, apitest.JSONField(t, all.Body, "evaluations"), 1)
	require.NotContains(t, all.Body, `"eu"`)
	require.Equal(t, 404, call("/hoist.v1.EvaluationService/Evaluate", `{"key":"banner"}`).Status)
	require.Equal(t, 403, call("/hoist.v1.EvaluationService/Explain", `{"key":"theme"}`).Status)
	require.Equal(t, 403, call("/hoist.v1.FlagService/List", `{}`).Status)
	require.Equal(t, 403, call("/hoist.v1.EvaluationService/EvaluateAll", `{"environment":"production"}`).Status)
	follow := apitest.Do(t, "POST", web.URL+"/hoist.v1.SyncService/Follow", "\x00\x00\x00\x00\x00",
		"Content-Type", "application/connect+proto", "Authorization", "Bearer "+cli)
	require.Contains(t, follow.Body, `"permission_denied"`)
	apitest.RequireHTTPError(t, apitest.Do(t, "POST", web.URL+"/api/v1/config/feature-flags/theme/evaluate?environment=dev",
		"{}", apitest.BearerHeader(cli)...), 403, "PERM_DENIED")
}

// A preflight has no token, so its origin must be allowed by at least one token.
func TestOFREP_AllowsListedOrigins(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	cli := n.CreateToken(t, "cli", apitest.ClientGrant())
	url := web.URL + "/ofrep/v1/evaluate/flags"
	for origin, allowed := range map[string]bool{
		"https://app.example.com": true, "http://localhost:5173": true, "https://evil.example": false,
		"https://app.example.com.evil.example": false,
		"http://localhost.evil.example:80":     false, "http://127.0.0.1:5173": false, "null": false,
	} {
		a := apitest.Do(t, "OPTIONS", url, "", "Origin", origin, "Access-Control-Request-Method", "POST",
			"Access-Control-Request-Headers", "authorization,traceparent")
		require.Equal(t, allowed, a.Header.Get("Access-Control-Allow-Headers") == "authorization,traceparent", origin)
		require.Equal(t, http.StatusNoContent, a.Status)
		expected := ""
		if allowed {
			expected = origin
		}
		require.Equal(t, expected, a.Header.Get("Access-Control-Allow-Origin"), origin)
		require.Equal(t, allowed, a.Header.Get("Access-Control-Allow-Methods") != "", origin)
		require.Equal(t, "Origin, Access-Control-Request-Headers", a.Header.Get("Vary"))
		require.Empty(t, a.Header.Get("Access-Control-Allow-Credentials"))
		require.Equal(t, expected, apitest.Post(t, url, apitest.OFREPRequestBody, append(apitest.BearerHeader(cli), "Origin", origin)...).
			Header.Get("Access-Control-Allow-Origin"))
		require.Equal(t, expected, apitest.Post(t, url, apitest.OFREPRequestBody, "Origin", origin).
			Header.Get("Access-Control-Allow-Origin"), "an answer of 401 can be read too")
	}
	n.RevokeToken(t, "cli")
	require.Empty(t, apitest.Do(t, "OPTIONS", url, "", "Origin", "https://app.example.com").Header.Get("Access-Control-Allow-Origin"))
}

func TestOFREP_ServerWithoutDataSendsPagesElsewhere(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	cli := n.CreateToken(t, "cli", apitest.ClientGrant())
	empty, err := transport.NewCore(transport.Config{Store: fsm.NewStore(), Node: n})
	require.NoError(t, err)
	defer empty.Close()
	send := func(method string) *httptest.ResponseRecorder {
		request := httptest.NewRequest(method, "/ofrep/v1/evaluate/flags", strings.NewReader(apitest.OFREPRequestBody))
		request.Header = http.Header{"Origin": {"https://app.example.com"}, "Authorization": {"Bearer " + cli}}
		response := httptest.NewRecorder()
		empty.ServeHTTP(response, request)
		require.Equal(t, "https://app.example.com", response.Header().Get("Access-Control-Allow-Origin"), method)
		return response
	}
	send(http.MethodOptions)
	response := send(http.MethodPost)
	require.Equal(t, http.StatusServiceUnavailable, response.Code)
	require.Equal(t, "close", response.Header().Get("Connection"))
}

// An origin that only another token allows must not be able to read this token's responses.
func TestOFREP_OriginsArePerToken(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	page := func(origins ...string) model.Grant {
		g := apitest.ClientGrant()
		g.Origins = origins
		return g
	}
	const a, b, local = "https://a.example", "https://b.example", "http://localhost:5173"
	tokens := map[string]string{"a": n.CreateToken(t, "a", page(a)), "b": n.CreateToken(t, "b", page(b, "http://localhost:*")),
		"app": n.CreateToken(t, "app", page()), "srv": n.CreateToken(t, "srv", apitest.ServerGrant())}
	for name, own := range map[string][]string{"a": {a}, "b": {b, local}, "app": nil, "srv": nil} {
		all := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags", apitest.OFREPRequestBody, apitest.BearerHeader(tokens[name])...)
		stream := apitest.JSONField(t, all.Body,
			"eventStreams").([]any)[0].(map[string]any)["endpoint"].(map[string]any)["requestUri"].(string)
		for _, origin := range []string{a, b, local} {
			expected := ""
			if slices.Contains(own, origin) {
				expected = origin
			}
			for _, path := range []string{"", "/banner", "/none"} {
				got := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags"+path, apitest.OFREPRequestBody,
					append(apitest.BearerHeader(tokens[name]), "Origin", origin)...)
				require.Equal(t, expected, got.Header.Get("Access-Control-Allow-Origin"), "%s from %s: %s", name, origin, path)
			}
			ctx, end := context.WithCancel(t.Context())
			r, err := http.NewRequestWithContext(ctx, http.MethodGet, web.URL+stream, nil)
			require.NoError(t, err)
			r.Header.Set("Origin", origin)
			got, err := http.DefaultClient.Do(r)
			require.NoError(t, err)
			require.Equal(t, http.StatusOK, got.StatusCode)
			require.Equal(t, expected, got.Header.Get("Access-Control-Allow-Origin"), "the events of %s from %s", name, origin)
			end()
			require.NoError(t, got.Body.Close())
		}
	}
}

func TestOFREP_RateLimitsPerToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		web, _, stop := apitest.StartInMemoryServer(t, n, apitest.WithAuth)
		defer stop()
		g := apitest.ServerGrant()
		g.Rate = 5
		srv, free := n.CreateToken(t, "srv", g), n.CreateToken(t, "free", apitest.ServerGrant())
		request := func(token, path, body string) *http.Response {
			req, err := http.NewRequestWithContext(t.Context(), "POST", "http://hoist"+path, strings.NewReader(body))
			require.NoError(t, err)
			req.Header.Set("Content-Type", "application/json")
			req.Header.Set("Authorization", "Bearer "+token)
			res, err := web.Do(req)
			require.NoError(t, err)
			require.NoError(t, res.Body.Close())
			return res
		}
		for range 5 {
			require.Equal(t, 200, request(srv, "/ofrep/v1/evaluate/flags/banner", apitest.OFREPRequestBody).StatusCode)
		}
		over := request(srv, "/ofrep/v1/evaluate/flags/banner", apitest.OFREPRequestBody)
		require.Equal(t, http.StatusTooManyRequests, over.StatusCode)
		require.NotZero(t, over.ContentLength)
		wait, err := strconv.Atoi(over.Header.Get("Retry-After"))
		require.NoError(t, err)
		require.GreaterOrEqual(t, wait, 1)
		require.Equal(t, http.StatusTooManyRequests, request(srv, "/ofrep/v1/evaluate/flags", apitest.OFREPRequestBody).StatusCode,
			"bulk counts too")
		require.Equal(t, http.StatusTooManyRequests,
			request(srv, "/hoist.v1.EvaluationService/Evaluate", `{"key":"banner"}`).StatusCode, "and Connect")
		byREST := request(srv, "/api/v1/config/feature-flags/banner/evaluate", `{}`)
		require.Equal(t, http.StatusTooManyRequests, byREST.StatusCode, "and REST")
		require.NotEmpty(t, byREST.Header.Get("Retry-After"))
		require.Equal(t, 200, request(free, "/ofrep/v1/evaluate/flags/banner", apitest.OFREPRequestBody).StatusCode,
			"others are not slowed")
		n.CreateToken(t, "another", apitest.ServerGrant()) // a token change must not reset the rate limits
		require.Equal(t, http.StatusTooManyRequests, request(srv, "/ofrep/v1/evaluate/flags/banner", apitest.OFREPRequestBody).StatusCode)
		time.Sleep(time.Duration(wait) * time.Second)
		require.Equal(t, 200, request(srv, "/ofrep/v1/evaluate/flags/banner", apitest.OFREPRequestBody).StatusCode)
	})
}
