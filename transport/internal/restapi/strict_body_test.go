package restapi_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/internal/apitest"
	"github.com/hoistflags/hoist/transport/rest"
)

// Sends valid JSON of the wrong type to every route that reads a body. No route may return 500.
func TestREST_WrongBodyTypeIsNoServerError(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, apitest.PayFlagJSON)
	web, _ := apitest.StartServer(t, n, apitest.WithCalendars)
	members := []string{
		"items", "context", "environments", "configIds", "enabled", "reason", "version", "key", "flagId", "rules", "variants", "metadata",
		"include", "approvers", "proposedValue", "value", "default", "name", "comment", "startTime",
	}
	bodies := []string{`null`, ` null `, `[]`, `[null]`, `5`, `"x"`, `true`}
	for _, member := range members {
		for _, value := range []string{`null`, `[null]`, `[[]]`, `{"a":null}`, `5`, `"x"`} {
			bodies = append(bodies, `{"`+member+`":`+value+`}`)
		}
	}
	fill := strings.NewReplacer("{key}", "pay", "{id}", "x", "{move}", "approve", "{part}", "versions", "{tag}", "x")
	for _, operation := range apitest.OpenAPIOperations(t) {
		method, path, _ := strings.Cut(operation, " ")
		if method == http.MethodGet || method == http.MethodDelete || path == rest.TriggerPath { // a trigger accepts any body
			continue
		}
		for _, body := range bodies {
			a := apitest.Do(t, method, web.URL+fill.Replace(path), body, "X-Tenant-ID", "default")
			require.NotEqual(t, http.StatusInternalServerError, a.Status, "%s %s: %s", operation, body, a.Body)
			if strings.TrimSpace(body) == "null" && a.Status != http.StatusNotFound && a.Status != http.StatusNotImplemented {
				require.Contains(t, []int{400, 422}, a.Status, "%s %s: %s", operation, body, a.Body)
			}
		}
	}
}

// Evaluations ignore unknown fields, so that newer clients work with older servers. Writes reject them.
func TestREST_OnlyEvaluationsIgnoreUnknownFields(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, apitest.PayFlagJSON)
	web, _ := apitest.StartServer(t, n)
	for call, status := range map[string]int{"evaluate": 200, "toggle": 400, "kill": 400, "unkill": 400, "rollback": 400} {
		a := apitest.Do(t, http.MethodPost, web.URL+"/api/v1/config/feature-flags/pay/"+call, `{"context":{"targetingKey":"u"},"since":2}`)
		require.Equal(t, status, a.Status, "%s: %s", call, a.Body)
	}
}

func TestWrites_RejectDuplicateKeys(t *testing.T) {
	n := apitest.NewNode(t)
	web, _ := apitest.StartServer(t, n)
	config := func(key, value string) string {
		return `{"key":"` + key + `","kind":"config","type":"string","value":"` + value + `"}`
	}
	manifest := func(lists map[string][]string) string {
		raw := map[string][][]byte{}
		for name, list := range lists {
			for _, one := range list {
				raw[name] = append(raw[name], []byte(one))
			}
		}
		text, err := json.Marshal(map[string]any{"manifest": raw})
		require.NoError(t, err)
		return string(text)
	}
	segment := func(member string) string { return `{"key":"staff","include":["` + member + `"]}` }
	schedule := func(at string) string {
		return `{"flag":"limit","variant":"on","base":"off","levels":[{"at":"` + at + `","weight":1000}]}`
	}
	for body, call := range map[string][2]string{
		`{"items":[` + config("limit", "first") + `,` + config("limit", "second") +
			`]}`: {"/api/v1/config/configs/import", "/items/1/key"},
		`{"items":[` + config("limit", "first") + `,` + config("Limit", "first") +
			`]}`: {"/api/v1/config/configs/import", "/items/1/key"},
		manifest(map[string][]string{"flags": {config("limit", "first"), config("limit", "second")}}): {"/hoist.v1.ManifestService/Apply",
			"/flags/1/key"},
		manifest(map[string][]string{"segments": {segment("ann"), segment("bob")}}): {"/hoist.v1.ManifestService/Apply",
			"/segments/1/key"},
		manifest(map[string][]string{"schedules": {schedule("2030-01-01T00:00:00.000Z"), schedule("2031-01-01T00:00:00.000Z")}}): {
			"/hoist.v1.ManifestService/Diff", "/schedules/1/key"},
	} {
		a := apitest.Do(t, http.MethodPost, web.URL+call[0], body, "Content-Type", "application/json")
		require.Contains(t, []int{400, 422}, a.Status, a.Body)
		require.Contains(t, a.Body, "manifest.duplicate", body)
		require.Contains(t, a.Body, call[1], body)
	}
	require.Empty(t, apitest.ItemKeys(t, apitest.Do(t, http.MethodGet, web.URL+"/api/v1/config/configs", "").Body))
	a := apitest.Do(t, http.MethodPost, web.URL+"/api/v1/config/configs/import",
		`{"items":[`+config("a", "first")+`,`+config("b", "first")+`]}`)
	require.Equal(t, http.StatusOK, a.Status, a.Body)
}
