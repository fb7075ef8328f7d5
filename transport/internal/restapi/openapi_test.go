package restapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestOpenAPI_DocumentIsConsistent(t *testing.T) {
	_, document := apitest.OpenAPIDocument(t)
	require.Equal(t, "3.1.0", document["openapi"])
	ids := map[string]bool{}
	var walk func(at string, v any)
	walk = func(at string, v any) {
		switch v := v.(type) {
		case map[string]any:
			if to, ok := v["$ref"].(string); ok {
				require.NotNil(t, resolveRef(document, to), "%s refers to %s, which is not there", at, to)
			}
			if id, ok := v["operationId"].(string); ok {
				require.False(t, ids[id], "%s is there twice", id)
				ids[id] = true
				require.NotEmpty(t, v["summary"], id)
			}
			for name, inner := range v {
				walk(at+"/"+name, inner)
			}
		case []any:
			for i, inner := range v {
				walk(fmt.Sprintf("%s/%d", at, i), inner)
			}
		}
	}
	walk("", document)
	require.Greater(t, len(ids), 30)
}

func resolveRef(document map[string]any, to string) any {
	var at any = document
	for _, name := range strings.Split(strings.TrimPrefix(to, "#/"), "/") {
		object, ok := at.(map[string]any)
		if !ok {
			return nil
		}
		at = object[name]
	}
	return at
}

// The table is a sequence of requests that build on each other. Each response must match the document.
func TestOpenAPI_ResponsesMatchSchemas(t *testing.T) {
	url, document := apitest.OpenAPIDocument(t)
	const flags, configs, segments, schedules = "/api/v1/config/feature-flags", "/api/v1/config/configs",
		"/api/v1/config/segments", "/api/v1/config/schedules"
	split := `{"key":"search","type":"string","variants":[{"key":"new","value":"n"},{"key":"old"}],"off":"old","metadata":{"tier":1},
		"rules":[{"id":"beta","if":[{"attribute":"plan","operator":"in","values":["pro"]}],"then":{"variant":"new"}}],
		"default":{"split":{"weights":[{"variant":"new","weight":25000},{"variant":"old","weight":75000}]}}}`
	for _, c := range []struct {
		operation, path, body string
		status                int
	}{
		{"POST " + flags, flags, apitest.CheckoutFlagJSON, 201},
		{"POST " + flags, flags, split, 201},
		{"POST " + flags, flags, `{"key":"checkout"}`, 422},
		{"POST " + flags, flags, `{"nope":1}`, 400},
		{"POST " + flags, flags, apitest.CheckoutFlagJSON, 409},
		{"GET " + flags, flags, "", 200},
		{"GET " + flags + "/{key}", flags + "/search", "", 200},
		{"GET " + flags + "/{key}", flags + "/none", "", 404},
		{"GET " + flags + "/tag/{tag}", flags + "/tag/shop", "", 200},
		{"GET " + flags + "/{key}/enabled", flags + "/checkout/enabled", "", 200},
		{"POST " + flags + "/{key}/evaluate", flags + "/checkout/evaluate", `{"context":{"targetingKey":"u"}}`, 200},
		{"POST " + flags + "/{key}/toggle", flags + "/checkout/toggle", "", 200},
		{"POST " + flags + "/{key}/kill", flags + "/checkout/kill", `{"reason":"r"}`, 200},
		{"POST " + flags + "/{key}/unkill", flags + "/checkout/unkill", "", 200},
		{"GET " + flags + "/{key}/versions", flags + "/checkout/versions", "", 200},
		{"GET " + flags + "/{key}/versions/diff", flags + "/checkout/versions/diff?from=2&to=5", "", 200},
		{"POST " + flags + "/{key}/rollback", flags + "/checkout/rollback", `{"version":2}`, 200},
		{"DELETE " + flags + "/{key}", flags + "/search", "", 200},
		{"POST " + configs, configs, `{"key":"query.timeout","value":"180s"}`, 201},
		{"PUT " + configs + "/{key}", configs + "/query.timeout", `{"value":"60s"}`, 200},
		{"GET " + configs, configs, "", 200},
		{"GET " + configs + "/export", configs + "/export", "", 200},
		{"POST " + configs + "/import", configs + "/import", `{"items":[{"key":"a","value":1}]}`, 200},
		{
			"POST " + segments, segments,
			`{"key":"beta","include":["user-1"],"rules":[{"if":[{"attribute":"plan","operator":"in","values":["pro"]}]}]}`, 201,
		},
		{"GET " + segments, segments, "", 200},
		{
			"POST " + schedules + "/one-time", schedules + "/one-time",
			`{"flagId":"checkout","action":"ENABLE","startTime":"2190-01-01T00:00:00Z","name":"n","metadata":{"a":"b"}}`, 201,
		},
		{
			"POST " + schedules + "/window", schedules + "/window",
			`{"flagId":"checkout","action":"SET_PERCENTAGE","targetPercentage":12.5,"startTime":"2190-01-01T00:00","endTime":"2190-01-02T00:00","timezone":"Europe/Berlin"}`,
			201,
		},
		{
			"POST " + schedules + "/recurring", schedules + "/recurring",
			`{"flagId":"query.timeout","action":"SET_VALUE","targetValue":"1s","cron":"0 9 * * 1-5","timezone":"Europe/Berlin"}`, 201,
		},
		{"GET " + schedules, schedules, "", 200},
		{"POST " + schedules + "/one-time", schedules + "/one-time",
			`{"flagId":"checkout","action":"DISABLE","startTime":"2190-01-01T00:00:00Z"}`, 202},
		{"POST " + configs + "/import", configs + "/import", `{"items":[{"key":"a","value":2}]}`, 202},
		{"DELETE " + flags + "/{key}", flags + "/checkout", "", 202},
		{"GET /api/v1/config/audit", "/api/v1/config/audit", "", 200},
		{"GET /api/v1/config/audit", "/api/v1/config/audit?page=-1", "", 400},
		{"GET /api/v1/config/audit", "/api/v1/config/audit?page=9223372036854775807", "", 400},
		{"GET /api/v1/config/audit/flags/{key}", "/api/v1/config/audit/flags/checkout", "", 200},
		{"GET /api/v1/config/audit/config/{key}", "/api/v1/config/audit/config/query.timeout", "", 200},
		{"GET /api/v1/config/audit/user/{id}", "/api/v1/config/audit/user/nobody", "", 200},
		{"GET /api/v1/config/audit/range", "/api/v1/config/audit/range?start=2020-01-01T00:00:00Z", "", 200},
		{"GET /api/v1/config/audit/search", "/api/v1/config/audit/search?key=query.*", "", 200},
		{"GET /api/v1/config/audit/versions/{key}", "/api/v1/config/audit/versions/beta", "", 200},
		{"GET /api/v1/config/audit/versions/{key}/diff", "/api/v1/config/audit/versions/checkout/diff?from=2&to=5", "", 200},
		{"GET /api/v1/config/audit/verify", "/api/v1/config/audit/verify", "", 200},
		{"GET /api/v1/config/environments", "/api/v1/config/environments", "", 200},
		{"POST /api/v1/config/environments", "/api/v1/config/environments", `{"key":"qa"}`, 201},
		{"GET /api/v1/config/environments/{key}", "/api/v1/config/environments/qa", "", 200},
		{"POST /api/v1/config/approvals/flags/{key}/toggle", "/api/v1/config/approvals/flags/checkout/toggle",
			`{"justification":"j"}`, 201},
		{"POST /api/v1/config/promotions", "/api/v1/config/promotions", apitest.PromotionBody("dev", "staging", "FULL", ""), 201},
		{"GET /api/v1/config/promotions", "/api/v1/config/promotions", "", 200},
		{"GET /api/v1/config/promotions/diff", "/api/v1/config/promotions/diff?source=dev&target=staging", "", 200},
		{"GET /api/v1/config/approvals", "/api/v1/config/approvals", "", 200},
		{"GET /api/v1/config/stale", "/api/v1/config/stale", "", 200},
		{"GET /api/v1/config/tenants", "/api/v1/config/tenants", "", 200},
		{"GET /api/v1/splits/{flag}", "/api/v1/splits/checkout", "", 200},
	} {
		method, _, _ := strings.Cut(c.operation, " ")
		headers := []string{"X-Tenant-ID", "default"}
		if c.status == http.StatusAccepted {
			headers = append(headers, "Hoist-Change", "it waits")
		}
		if method != http.MethodGet {
			apitest.RequireMatchesOpenAPI(t, document, c.operation, apitest.Do(t, method, url+c.path+"?dryRun=true", c.body, headers...))
		}
		got := apitest.Do(t, method, url+c.path, c.body, headers...)
		require.Equal(t, c.status, got.Status, "%s: %s", c.operation, got.Body)
		apitest.RequireMatchesOpenAPI(t, document, c.operation, got)
		if c.body != "" && method == http.MethodPost && c.status != http.StatusConflict {
			err := apitest.ValidateAgainstSchema(t, document,
				apitest.OperationPointer(c.operation)+"/requestBody"+apitest.JSONSchemaPointer, c.body)
			require.Equal(t, c.status >= 400, err != nil, "the schema and the server disagree on %s: %v", c.body, err)
		}
	}
}

// A schedule action that needs approval returns the change request's ID instead of the unchanged schedule.
func TestSchedulesREST_PendingActionReturnsChangeID(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, apitest.PayFlagJSON)
	web, _ := apitest.StartServer(t, n, apitest.WithCalendars)
	made := apitest.Post(t, web.URL+"/api/v1/config/schedules/one-time",
		`{"flagId":"pay","action":"DISABLE","startTime":"2190-01-01T00:00:00Z"}`)
	at := web.URL + "/api/v1/config/schedules/" + apitest.JSONField(t, made.Body, "id").(string)
	for _, call := range [][2]string{{http.MethodPost, "/pause"}, {http.MethodPost, "/resume"}, {http.MethodDelete, ""}} {
		a := apitest.Do(t, call[0], at+call[1], "", "Hoist-Change", "it waits")
		require.Equal(t, http.StatusAccepted, a.Status, a.Body)
		require.NotEmpty(t, apitest.JSONField(t, a.Body, "changeId"), a.Body)
		require.NotContains(t, a.Body, "flagId")
	}
}
