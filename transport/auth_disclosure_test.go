package transport_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// A token gets the same error for every environment outside its scope, whether or not it exists, and whether it is named in the body, query
// or path.
func TestAuth_DoesNotRevealOtherEnvironments(t *testing.T) {
	n := apitest.NewNode(t)
	n.Write(t, fsm.CreateEnvironment{Tenant: "default", Environment: "hidden"})
	flag, err := evaluator.DecodeFlag([]byte(`{"key":"merger","type":"string","enabled":true,
		"variants":[{"key":"a","value":"acme"},{"key":"off","value":""}],"off":"off","default":{"variant":"a"}}`))
	require.NoError(t, err)
	n.Write(t, fsm.PutFlag{Scope: model.Scope{Tenant: "default", Environment: "hidden"}, Flag: flag})
	editor := n.CreateToken(t, "editor", model.Grant{Role: model.RoleEditor, Environments: []string{"dev"}})
	web, _ := apitest.StartServer(t, n, apitest.WithAuth, apitest.WithCalendars)
	path := web.URL + "/api/v1/config"
	for _, request := range []func(environment string) apitest.Response{
		func(e string) apitest.Response {
			return apitest.Do(t, http.MethodPost, path+"/schedules/one-time", `{"flagId":"merger","environment":"`+e+
				`","action":"SET_VALUE","targetValue":"other","startTime":"2040-01-01T00:00:00Z"}`, authHeaders(editor)...)
		},
		func(e string) apitest.Response {
			return apitest.Do(t, http.MethodPost, path+"/promotions",
				`{"sourceEnvironment":"dev","targetEnvironment":"`+e+`","promotionType":"FULL"}`, authHeaders(editor)...)
		},
		func(e string) apitest.Response {
			return apitest.Do(t, http.MethodGet, path+"/promotions/diff?source=dev&target="+e, "", authHeaders(editor)...)
		},
		func(e string) apitest.Response {
			return apitest.Do(t, http.MethodGet, path+"/environments/"+e, "", authHeaders(editor)...)
		},
		func(e string) apitest.Response {
			return apitest.Post(t, web.URL+"/hoist.v1.ChangeService/List", `{"environment":"`+e+`"}`, authHeaders(editor)...)
		},
		func(e string) apitest.Response {
			return apitest.Post(t, web.URL+"/hoist.v1.PromotionService/Drift", `{"targetEnvironment":"`+e+`"}`, authHeaders(editor)...)
		},
	} {
		for _, environment := range []string{"hidden", "nowhere"} {
			a := request(environment)
			require.Equal(t, http.StatusForbidden, a.Status, a.Body)
			require.Contains(t, a.Body, "PERM_DENIED")
		}
	}
}

func authHeaders(token string) []string {
	return append(apitest.BearerHeader(token), "X-Tenant-ID", "default")
}

func TestRolloutStart_AuthorizesBeforeParsingPlan(t *testing.T) {
	n := apitest.NewNode(t)
	viewer := n.CreateToken(t, "viewer", model.Grant{Role: model.RoleViewer, Environments: []string{"dev"}})
	web, _ := apitest.StartServer(t, n, apitest.WithAuth, func(cfg *transport.Config) { cfg.Plans = apitest.JSONPlans{} })
	apitest.RequireHTTPError(t, apitest.Post(t, web.URL+"/api/v1/rollouts", "this is no plan", authHeaders(viewer)...),
		http.StatusForbidden, "PERM_DENIED")
	apitest.RequireHTTPError(t, apitest.Post(t, web.URL+"/hoist.v1.RolloutService/Start", `{"plan":"neither is this"}`,
		authHeaders(viewer)...), http.StatusForbidden, "permission_denied")
}

// U+009B starts a terminal escape sequence like ESC [, and request IDs appear in the server's log.
func TestRequestID_RejectsTerminalControlCharacters(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t))
	for _, id := range []string{`\u009b2J`, `\u202eabc`, `\u001b[2J`} {
		a := apitest.Post(t, web.URL+"/hoist.v1.FlagService/Kill", `{"key":"a","reason":"b","write":{"requestId":"`+id+`"}}`)
		require.Contains(t, a.Body, "write.requestId", id)
	}
	a := apitest.Post(t, web.URL+"/hoist.v1.FlagService/Kill", `{"key":"a","reason":"b","write":{"requestId":"größe-1"}}`)
	require.NotContains(t, a.Body, "write.requestId")
}

// Metric series are never removed, so unauthenticated callers must not control their labels.
func TestMetrics_UnauthenticatedCallersCreateNoSeries(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t), apitest.WithAuth)
	a := apitest.Post(t, web.URL+"/hoist.v1.FlagService/Invented", "{}")
	require.NotContains(t, apitest.Do(t, http.MethodGet, web.URL+"/metrics", "").Body, "Invented")
	require.Equal(t, http.StatusNotFound, a.Status, a.Body)
}
