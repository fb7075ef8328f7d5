package service_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestTemplatesREST_ManagesTemplatesAndStartsRollouts(t *testing.T) {
	n := apitest.NewNode(t)
	n.ProposeAsSystem(t, fsm.RaiseVersion{Version: fsm.StateVersion})
	n.PutFlagJSON(t, `{"key":"limit","kind":"config","type":"number","value":10}`)
	web, _ := apitest.StartServer(t, n, func(c *transport.Config) { c.Plans = apitest.JSONPlans{} })
	_, document := apitest.OpenAPIDocument(t)
	step := func(method, path, body string, status int) string {
		t.Helper()
		a := apitest.Do(t, method, web.URL+"/api/v1"+path, body)
		require.Equal(t, status, a.Status, a.Body)
		if status < 300 {
			apitest.RequireMatchesOpenAPI(t, document, method+" /api/v1"+strings.Replace(path, "/standard", "/{key}", 1), a)
		}
		return a.Body
	}
	const plan = `{"target":{"by":"host"},"steps":[{"setWeight":10},{"hold":{}}],"analysis":"none"}`
	const start = `{"flag":"limit","value":20}`
	step(http.MethodPost, "/rollouts/from-template", start, http.StatusConflict)
	step(http.MethodPut, "/templates/standard", `{}`, http.StatusUnprocessableEntity)
	step(http.MethodPut, "/templates/standard", `{"key":"other","plan":`+plan+`}`, http.StatusUnprocessableEntity)
	step(http.MethodPut, "/templates/standard", `{"defualt":true,"plan":`+plan+`}`, http.StatusBadRequest)
	step(http.MethodPut, "/templates/standard", `{"default":true,"plan":`+plan+`}`, http.StatusOK)
	stored := `{"key":"standard","default":true,"plan":` + plan + `}`
	require.Contains(t, step(http.MethodGet, "/templates/standard", "", http.StatusOK), stored)
	require.Contains(t, step(http.MethodGet, "/templates", "", http.StatusOK), stored)

	for _, body := range []string{`{"flag":"limit","value":20,"variant":"on"}`, `{"flag":"limit"}`} {
		require.Contains(t, step(http.MethodPost, "/rollouts/from-template", body, http.StatusUnprocessableEntity),
			"give either the variant of a flag or")
	}
	started := step(http.MethodPost, "/rollouts/from-template", start, http.StatusCreated)
	require.Equal(t, "standard", apitest.JSONField(t, started, "rollout", "template"))
	require.EqualValues(t, 20, apitest.JSONField(t, started, "rollout", "value"))
	require.Equal(t, "host", apitest.JSONField(t, started, "rollout", "plan", "target", "by"))
	step(http.MethodDelete, "/templates/standard", "", http.StatusOK)
	step(http.MethodGet, "/templates/standard", "", http.StatusNotFound)
}
