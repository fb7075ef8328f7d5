package service_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

const historyPath = "/api/v1/config/history"

func TestHistoryREST_EvaluatesListsAndReverts(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	web, _ := apitest.StartServer(t, n)
	_, document := apitest.OpenAPIDocument(t)
	call := func(method, path, query, body string, headers ...string) apitest.Response {
		got := apitest.Do(t, method, web.URL+historyPath+path+query, body, headers...)
		apitest.RequireMatchesOpenAPI(t, document, method+" "+historyPath+path, got)
		return got
	}
	good := n.PutFlagJSON(t, apitest.BoolFlagServing("pay", "on")).Revision
	n.PutFlagJSON(t, apitest.BoolFlagServing("pay", "off"))
	at := fmt.Sprintf(`{"at":"%d"}`, good)

	require.Contains(t, call("POST", "/evaluate", "", at).Body, `"on"`)
	require.Contains(t, call("POST", "/changes", "", fmt.Sprintf(`{"since":"%d","context":{"targetingKey":"u"}}`, good)).Body, `"flag/pay"`)
	diff := call("GET", "/revert", fmt.Sprint("?at=", good), "")
	require.Contains(t, diff.Body, `"update"`)

	n.PutFlagJSON(t, apitest.BoolFlagServing("other", "on"))
	require.Equal(t, http.StatusPreconditionFailed, call("POST", "/revert", "", at, "If-Match", diff.Header.Get("ETag")).Status)
	require.Equal(t, http.StatusAccepted, call("POST", "/revert", "", at, "Hoist-Change", "revert").Status)
	require.Equal(t, "off", n.Flag(t, "pay").Default.Variant)
	diff = call("GET", "/revert", fmt.Sprint("?at=", good), "")
	require.Equal(t, http.StatusConflict, call("POST", "/revert", "", at).Status, "it ends another user's stop")
	require.Equal(t, "off", n.Flag(t, "pay").Default.Variant)
	require.Equal(t, http.StatusOK, call("POST", "/revert", "", at, "If-Match", diff.Header.Get("ETag"), "Hoist-Confirm", "true").Status)
	require.Equal(t, "on", n.Flag(t, "pay").Default.Variant)

	before := n.Store.State().DomainHash()
	for point, want := range map[string]string{"": "expected a time", "0": "expected a time", "14:00": "expected a time",
		"2001-01-01T00:00:00Z": "the retained history begins at", "2999-01-01T00:00:00Z": "is in the future",
		"99999": "does not exist yet"} {
		for _, path := range []string{"/evaluate", "/revert"} {
			require.Contains(t, call("POST", path, "", fmt.Sprintf(`{"at":%q}`, point)).Body, want, point)
		}
	}
	require.Equal(t, before, n.Store.State().DomainHash())
}

func TestHistory_RequiresAViewerOfTheEnvironment(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	revision := n.PutFlagJSON(t, apitest.PayFlagJSON).Revision
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	for name, c := range map[string]struct {
		grant model.Grant
		want  int
	}{
		"viewer":  {model.Grant{Role: model.RoleViewer}, http.StatusOK},
		"limited": {model.Grant{Role: model.RoleViewer, Environments: []string{"dev"}}, http.StatusOK},
		"other":   {model.Grant{Role: model.RoleEditor, Environments: []string{"staging"}}, http.StatusForbidden},
		"server":  {apitest.ServerGrant(), http.StatusForbidden},
	} {
		token := apitest.BearerHeader(n.CreateToken(t, name, c.grant))
		for path, field := range map[string]string{historyPath + "/evaluate": "at", historyPath + "/changes": "since",
			"/hoist.v1.HistoryService/EvaluateAt": "at", "/hoist.v1.HistoryService/Changes": "since"} {
			got := apitest.Do(t, http.MethodPost, web.URL+path, fmt.Sprintf(`{%q:"%d"}`, field, revision),
				append(token, "Content-Type", "application/json", "X-Hoist-Environment", "dev")...)
			require.Equal(t, c.want, got.Status, "%s by %s: %s", path, name, got.Body)
		}
	}
}

// A server that has lost its leader may have missed writes before a recent time.
func TestHistory_StaleServerRejectsTimeAfterItsData(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	revision := n.PutFlagJSON(t, apitest.PayFlagJSON).Revision
	n.Write(t, fsm.Kill{Scope: apitest.DevScope, Key: "pay"})
	n.NoLeader, n.DataAge = true, time.Minute
	web, _ := apitest.StartServer(t, n)
	history := apitest.NewConnectClient(t, web.URL).History
	_, err := history.EvaluateAt(t.Context(), &hoistv1.EvaluateAtRequest{At: time.Now().Add(time.Second).Format(time.RFC3339Nano)})
	apitest.RequireConnectError(t, err, connect.CodeUnavailable, "NO_QUORUM")
	got, err := history.EvaluateAt(t.Context(), &hoistv1.EvaluateAtRequest{At: fmt.Sprint(revision)})
	require.NoError(t, err)
	require.Equal(t, "on", got.GetEvaluations()[0].GetVariant())
}
