package ofrep_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// evaluateAllFlags evaluates all flags and returns the JSON of each result by key.
func evaluateAllFlags(t *testing.T, url string, headers ...string) map[string]string {
	t.Helper()
	a := apitest.Post(t, url+"/ofrep/v1/evaluate/flags", apitest.OFREPRequestBody, headers...)
	require.Equal(t, 200, a.Status, a.Body)
	var whole struct{ Flags []json.RawMessage }
	require.NoError(t, json.Unmarshal([]byte(a.Body), &whole))
	out := map[string]string{}
	for _, raw := range whole.Flags {
		out[apitest.JSONField(t, string(raw), "key").(string)] = string(raw)
	}
	return out
}

// nodeWithEveryResultKind returns a node with one flag for each kind of evaluation result.
func nodeWithEveryResultKind(t *testing.T) *apitest.Node {
	t.Helper()
	n := apitest.NewGoldenNode(t)
	n.Write(t, fsm.PutSegment{Scope: apitest.DevScope, Segment: &evaluator.Segment{Key: "staff", Include: []string{"user-1"}}})
	for _, flag := range []string{
		`{"key":"timeout","kind":"config","type":"string","value":"15s"}`,
		`{"key":"needs-dark","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off",
		  "prerequisites":[{"flag":"dark","variants":["on"]}],"default":{"variant":"on"}}`,
		`{"key":"needs-dark-without-off","type":"string","enabled":true,"variants":[{"key":"on","value":"on"}],
		  "prerequisites":[{"flag":"dark","variants":["on"]}],"default":{"variant":"on"}}`,
		`{"key":"for-staff","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],
		  "rules":[{"id":"staff","if":[{"operator":"segment","values":["staff"]}],"then":{"variant":"on"}}],"default":{"variant":"off"}}`,
		`{"key":"no-value","type":"string","enabled":true,"variants":[{"key":"in-code"}],"default":{"variant":"in-code"}}`,
	} {
		n.PutFlagJSON(t, flag)
	}
	return n
}

// Python's provider parses reason as an enum and requires variant. If either fails, it serves the default from the code.
func TestOFREP_ResultsAreReadableByTypedClients(t *testing.T) {
	web, _ := apitest.StartServer(t, nodeWithEveryResultKind(t))
	for _, round := range []string{"flag by flag", "prepared", "from a page"} {
		all := evaluateAllFlags(t, web.URL)
		require.Len(t, all, 10)
		for key, one := range all {
			require.Contains(t, []any{"STATIC", "DEFAULT", "TARGETING_MATCH", "SPLIT", "DISABLED", "UNKNOWN"},
				apitest.JSONField(t, one, "reason"), "%s, %s", key, round)
			require.NotEmpty(t, apitest.JSONField(t, one, "variant"), "%s, %s", key, round)
			require.Equal(t, one, apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/"+key, apitest.OFREPRequestBody).Body,
				"alone it is the same")
		}
		require.Equal(t, "PREREQUISITE_FAILED", apitest.JSONField(t, all["needs-dark"], "metadata", "hoist.reason"))
		require.Equal(t, false, apitest.JSONField(t, all["needs-dark"], "value"))
	}
}

// A web application re-renders for every flag whose result differs.
func TestOFREP_ResultChangesOnlyWithItsFlag(t *testing.T) {
	n := nodeWithEveryResultKind(t)
	n.CreateToken(t, "cli", apitest.ClientGrant())
	web, _ := apitest.StartServer(t, n)
	before := evaluateAllFlags(t, web.URL)
	for what, change := range map[string]fsm.Command{
		"another flag": fsm.SetEnabled{Scope: apitest.DevScope, Key: "theme", Enabled: false},
		"a segment":    fsm.PutSegment{Scope: apitest.DevScope, Segment: &evaluator.Segment{Key: "others", Include: []string{"user-9"}}},
		"its own segment": fsm.PutSegment{
			Scope: apitest.DevScope, Segment: &evaluator.Segment{Key: "staff", Include: []string{"user-1", "user-2"}},
		},
		"an environment": fsm.CreateEnvironment{Tenant: "default", Environment: "qa"},
	} {
		n.Write(t, change)
		after := evaluateAllFlags(t, web.URL)
		delete(before, "theme")
		delete(after, "theme")
		require.Equal(t, before, after, what)
	}
}

// Java's provider parses the body before it checks the status.
func TestOFREP_EveryErrorHasBody(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	slow := apitest.ServerGrant()
	slow.Rate = 1
	limited, admin := n.CreateToken(t, "slow", slow), n.CreateToken(t, "admin", model.Grant{
		Kind: model.TokenAdmin, Role: model.RoleAdmin, Environments: []string{"dev"},
	})
	srv := n.CreateToken(t, "srv", apitest.ServerGrant())
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	require.Equal(t, 200, apitest.EvaluateOverOFREP(t, web.URL, "banner", limited).Status)
	for _, path := range []string{"/ofrep/v1/evaluate/flags/banner", "/ofrep/v1/evaluate/flags"} {
		for _, c := range []struct {
			name, method, body string
			headers            []string
			status             int
		}{
			{"no token", "POST", apitest.OFREPRequestBody, nil, 401},
			{"a token that does not evaluate", "POST", apitest.OFREPRequestBody, apitest.BearerHeader(admin), 403},
			{"over the rate", "POST", apitest.OFREPRequestBody, apitest.BearerHeader(limited), 429},
			{"another method", "GET", "", apitest.BearerHeader(srv), 405},
			{"not JSON", "POST", "x", apitest.BearerHeader(srv), 400},
			{"another type", "POST", apitest.OFREPRequestBody, append(apitest.BearerHeader(srv), "Content-Type", "text/plain"), 415},
			{"a revision that is not here", "POST", apitest.OFREPRequestBody,
				append(apitest.BearerHeader(srv), "Hoist-Min-Revision", "x.1"), 503},
		} {
			a := apitest.Do(t, c.method, web.URL+path, c.body, append([]string{"Content-Type", "application/json"}, c.headers...)...)
			require.Equal(t, c.status, a.Status, "%s, %s", path, c.name)
			require.Equal(t, "application/json", a.Header.Get("Content-Type"), c.name)
			require.Contains(t, []any{"GENERAL", "PARSE_ERROR"}, apitest.JSONField(t, a.Body, "errorCode"), c.name)
			require.NotEmpty(t, apitest.JSONField(t, a.Body, "errorDetails"), c.name)
			require.Equal(t, path != "/ofrep/v1/evaluate/flags", apitest.JSONField(t, a.Body, "key") == "banner", c.name)
		}
	}
}
