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

func TestREST_RolloutThroughAChangeRequest(t *testing.T) {
	n := apitest.NewNode(t)
	n.ProposeAsSystem(t, fsm.RaiseVersion{Version: fsm.StateVersion})
	n.PutFlagJSON(t, buttonFlag)
	web, _ := apitest.StartServer(t, n, apitest.WithCalendars, func(c *transport.Config) { c.Plans = apitest.JSONPlans{} })
	_, document := apitest.OpenAPIDocument(t)
	// call sends a request, and checks the status and that a successful response matches the OpenAPI operation.
	call := func(status int, method, operation, path, body string, headers ...string) apitest.Response {
		t.Helper()
		a := apitest.Do(t, method, web.URL+"/api/v1"+path, body, append(headers, "X-Tenant-ID", "default")...)
		require.Equal(t, status, a.Status, a.Body)
		if status < 300 {
			apitest.RequireMatchesOpenAPI(t, document, method+" /api/v1"+operation, a)
		}
		return a
	}
	const (
		policy, devPolicy = "/config/environments/{key}/policy", "/config/environments/dev/policy"
		approvals         = "/config/approvals"
		plan              = `{"name":"p","flag":"button","target":{"variant":"blue"},"analysis":"none","steps":[{"setWeight":10},{"hold":"1h"}]}`
	)
	call(http.StatusUnprocessableEntity, "PUT", policy, devPolicy, `{"rollouts":"always"}`)
	require.Equal(t, "approval",
		apitest.JSONField(t, call(http.StatusOK, "PUT", policy, devPolicy, `{"rollouts":"approval"}`).Body, "policy", "rollouts"))
	require.Contains(t, call(http.StatusConflict, "POST", "/rollouts", "/rollouts", plan).Body, "ENV_PROTECTED")

	open := func(plan string) string {
		return approvals + "/" + apitest.JSONField(t,
			call(http.StatusAccepted, "POST", "/rollouts", "/rollouts", plan, "Hoist-Change", "launch").Body, "changeId").(string)
	}
	first, second := open(plan), open(strings.Replace(plan, "1h", "2h", 1))
	shown := call(http.StatusOK, "GET", approvals+"/{id}", first, "")
	require.Equal(t, "blue", apitest.JSONField(t, shown.Body, "proposedValue", "target", "variant"))
	require.NotContains(t, shown.Body, "blockers")

	call(http.StatusOK, "POST", approvals+"/{id}/{move}", second+"/schedule", `{"scheduledAt":"2099-01-01T00:00:00Z"}`)
	require.Contains(t, call(http.StatusOK, "POST", approvals+"/{id}/{move}", first+"/apply", "").Header.Get("Hoist-Warning"),
		"is held")
	require.Contains(t, call(http.StatusOK, "GET", approvals+"/{id}", second, "").Body, `"blockers":[{"code":"CONFLICT"`)
	require.Contains(t, call(http.StatusOK, "GET", approvals, approvals, "").Body, `"blockers":[{"code":"CONFLICT"`)

	env, _ := n.Store.State().Environment(fsm.DefaultTenant, "dev")
	promote := "/rollouts/" + env.LiveRollouts()[0].ID + "/promote"
	call(http.StatusConflict, "POST", "/rollouts/{id}/{move}", promote, `{"full":true,"reason":"r"}`)
	call(http.StatusAccepted, "POST", "/rollouts/{id}/{move}", promote, `{"full":true,"reason":"r"}`, "Hoist-Change", "finish")
}
