package service_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// A route shows its desired split and the status of each proxy.
func TestRoutesREST_ReportsSplitAndProxyStatus(t *testing.T) {
	n := apitest.NewNode(t)
	n.ProposeAsSystem(t, fsm.RaiseVersion{Version: fsm.StateVersion})
	n.PutFlagJSON(t, buttonFlag)
	web, _ := apitest.StartServer(t, n)
	_, document := apitest.OpenAPIDocument(t)
	const plan = `{"key":"shop","flag":"button","user":"cookie:uid","targets":[{"variant":"red","target":"v1"},{"variant":"blue","target":"v2"}]}`
	routes := web.URL + "/api/v1/routes"
	step := func(method, url, body string, status int) apitest.Response {
		t.Helper()
		a := apitest.Do(t, method, url, body)
		require.Equal(t, status, a.Status, a.Body)
		if status < 300 {
			apitest.RequireMatchesOpenAPI(t, document,
				method+" "+strings.NewReplacer(web.URL, "", "/web-1", "/{output}", "/shop", "/{key}").Replace(url), a)
		}
		return a
	}
	step(http.MethodPost, routes, strings.Replace(plan, "blue", "pink", 1), http.StatusUnprocessableEntity)
	step(http.MethodPost, routes, strings.Replace(plan, "user", "users", 1), http.StatusBadRequest)
	step(http.MethodPost, routes, plan, http.StatusCreated)
	step(http.MethodPost, routes, plan, http.StatusConflict)
	require.Equal(t, http.StatusOK,
		apitest.Do(t, http.MethodPut, web.URL+"/api/v1/splits/button", `{"weights":{"red":75,"blue":25}}`).Status)

	got := step(http.MethodGet, routes+"/shop", "", http.StatusOK)
	require.Equal(t, []any{map[string]any{"target": "v1", "share": 75.0}, map[string]any{"target": "v2", "share": 25.0}},
		apitest.JSONField(t, got.Body, "wanted"))
	require.Equal(t, http.StatusOK, apitest.ReportRouteStatus(t, web.URL,
		`{"name":"web-1","kind":"haproxy","revision":"1","applied":[{"target":"v1","percent":100}]}`).Status)
	require.Contains(t, step(http.MethodGet, routes, "", http.StatusOK).Body, "it has reported revision 1, and the split is of revision")
	require.Equal(t, http.StatusOK, apitest.ReportRouteStatus(t, web.URL, `{"name":"web-1","kind":"haproxy","revision":"1000"}`).Status)
	require.NotContains(t, step(http.MethodGet, routes, "", http.StatusOK).Body, "problem")
	step(http.MethodDelete, routes+"/shop/outputs/web-1", "", http.StatusOK)
	step(http.MethodDelete, routes+"/shop/outputs/web-1", "", http.StatusNotFound)
	step(http.MethodDelete, routes+"/shop", "", http.StatusOK)
	step(http.MethodGet, routes+"/shop", "", http.StatusNotFound)
}
