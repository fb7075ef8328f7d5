package transport_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/api/hoist/flagd/v1"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

const (
	flagdEvaluationPath = "/flagd.evaluation.v1.Service/"
	flagdFetchPath      = "/flagd.sync.v1.FlagSyncService/FetchAllFlags"
	unleashFeaturesPath = "/api/client/features"
)

func putNumberConfig(t *testing.T, n *apitest.Node, key string, value float64, visible bool) {
	n.PutFlagJSON(t, fmt.Sprintf(`{"key":%q,"kind":"config","type":"number","value":%v,"clientVisible":%t}`, key, value, visible))
}

func TestBridges_EnforceTokens(t *testing.T) {
	n := apitest.NewNode(t)
	putNumberConfig(t, n, "open", 1.5, true)
	putNumberConfig(t, n, "secret", 2, false)
	slow := apitest.ServerGrant()
	slow.Rate = 1
	backend, page, limited :=
		n.CreateToken(t, "backend", apitest.ServerGrant()), n.CreateToken(t, "page", apitest.ClientGrant()), n.CreateToken(t, "slow", slow)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	for _, c := range []struct{ path, key, selector, want string }{
		{flagdEvaluationPath + "ResolveInt", "secret", "token=" + backend, `"2"`},
		{flagdEvaluationPath + "ResolveInt", "open", "token=" + backend, "invalid_argument"},
		{flagdEvaluationPath + "ResolveString", "open", "token=" + backend, "invalid_argument"},
		{flagdEvaluationPath + "ResolveInt", "secret", "token=" + page, "not_found"},
		{flagdEvaluationPath + "ResolveInt", "secret", "", "unauthenticated"},
		{flagdEvaluationPath + "ResolveAll", "", "token=" + page, "1.5"},
		{flagdFetchPath, "", "token=" + backend, "secret"},
		{flagdFetchPath, "", "token=" + page, "permission_denied"},
		{flagdFetchPath, "", "token=" + backend + ", environment=production", "permission_denied"},
		{flagdFetchPath, "", "token=" + backend + ",tenant=other", "not_found"},
		{flagdFetchPath, "", backend, "write token="},
	} {
		got := apitest.Post(t, web.URL+c.path, `{"flagKey":"`+c.key+`"}`, "Flagd-Selector", c.selector)
		require.Contains(t, got.Body, c.want, c)
		require.NotContains(t, got.Body, backend)
	}
	require.NotContains(t, apitest.Post(t, web.URL+flagdEvaluationPath+"ResolveAll", `{}`, apitest.BearerHeader(page)...).Body, "secret")
	for token, want := range map[string][2]int{backend: {200, 202}, page: {403, 403}, "*:dev.old": {401, 401}} {
		require.Equal(t, want[0], apitest.Do(t, "GET", web.URL+unleashFeaturesPath, "", "Authorization", token).Status)
		for _, path := range []string{"register", "metrics"} {
			const body = `{"appName":"shop","bucket":{"toggles":{"open":{"yes":1},"unknown":{"no":2}}}}`
			require.Equal(t, want[1], apitest.Post(t, web.URL+"/api/client/"+path, body, "Authorization", token).Status)
		}
	}
	require.Equal(t, 400, apitest.Post(t, web.URL+"/api/client/metrics", `[`, apitest.BearerHeader(backend)...).Status)
	for _, path := range []string{flagdFetchPath, "/api/client/metrics"} {
		require.Eventually(t, func() bool {
			return apitest.Post(t, web.URL+path, `{}`, apitest.BearerHeader(limited)...).Status == 429
		}, time.Minute, time.Millisecond)
	}
}

func TestBridges_EventStreamEnforcesTokensAndLimits(t *testing.T) {
	n := apitest.NewNode(t)
	page := n.CreateToken(t, "page", apitest.ClientGrant())
	web, _ := apitest.StartServer(t, n, apitest.WithAuth, func(c *transport.Config) { c.MaxStreams = 1 })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	open := func(selector string) *connect.ServerStreamForClient[flagdv1.Event] {
		r := connect.NewRequest(&flagdv1.SyncRequest{})
		r.Header().Set("Flagd-Selector", selector)
		s, err := connect.NewClient[flagdv1.SyncRequest, flagdv1.Event](web.Client(), web.URL+flagdEvaluationPath+"EventStream").
			CallServerStream(ctx, r)
		require.NoError(t, err)
		t.Cleanup(func() { s.Close() })
		s.Receive()
		return s
	}
	events, anonymous := open("token="+page), open("")
	require.Equal(t, "provider_ready", anonymous.Msg().GetType())
	require.False(t, anonymous.Receive())
	require.Equal(t, connect.CodeResourceExhausted, connect.CodeOf(open("token="+page).Err()))

	putNumberConfig(t, n, "secret", 1, false)
	putNumberConfig(t, n, "open", 1, true)
	require.True(t, events.Receive())
	require.Equal(t, map[string]any{"flags": map[string]any{"open": map[string]any{"type": "write"}}}, events.Msg().GetData().AsMap())
	n.RevokeToken(t, "page")
	require.False(t, events.Receive())
	require.Equal(t, connect.CodeUnauthenticated, connect.CodeOf(events.Err()))
}

func TestBridges_ReportOmittedFlags(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewGoldenNode(t))
	edge := apitest.StartEdge(t, web.URL)
	features := apitest.Do(t, "GET", web.URL+unleashFeaturesPath, "")
	require.Contains(t, apitest.JSONField(t, features.Body, "hoistLeftOut", "split"), "murmur3-32")
	require.NotContains(t, features.Body, `"name":"split"`)
	require.Equal(t, 304, apitest.Do(t, "GET", edge+unleashFeaturesPath, "", "If-None-Match", features.Header.Get("ETag")).Status)
	flags := apitest.JSONField(t, apitest.Post(t, edge+flagdFetchPath, `{}`).Body, "flagConfiguration").(string)
	require.Equal(t, "the default: flagd cannot compute the hash murmur3-32", apitest.JSONField(t, flags, "hoistLeftOut", "split"))
	require.Regexp(t, `hoist_flags_left_out{.*protocol="flagd".*} [1-9]`, apitest.Do(t, "GET", edge+"/metrics", "").Body)
}

func TestBridges_CanBeDisabled(t *testing.T) {
	for _, flagd := range []bool{false, true} {
		web, _ := apitest.StartServer(t, apitest.NewNode(t), func(c *transport.Config) { c.NoFlagd, c.NoUnleash = !flagd, flagd })
		require.Equal(t, flagd, apitest.Post(t, web.URL+flagdFetchPath, `{}`).Status == 200)
		require.Equal(t, !flagd, apitest.Do(t, "GET", web.URL+unleashFeaturesPath, "").Status == 200)
	}
}
