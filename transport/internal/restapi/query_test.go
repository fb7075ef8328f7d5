package restapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/internal/apitest"
	"github.com/hoistflags/hoist/transport/rest"
)

// Tries the common spellings of true and false on every kind of write.
func TestREST_DryRunNeverWrites(t *testing.T) {
	n := apitest.NewNode(t)
	web, _ := apitest.StartServer(t, n)
	n.PutFlagJSON(t, apitest.PayFlagJSON) // the usage of a flag that is older than its server is unknown, which blocks its deletion
	flag := web.URL + "/api/v1/config/feature-flags/pay"
	statusByValue := map[string]int{
		"true": 200, "True": 200, "TRUE": 200, "1": 200, "yes": 200, "on": 200, "": 400, "maybe": 400, "true&dryRun=false": 400,
	}
	for text, status := range statusByValue {
		for _, write := range []struct{ method, url, body string }{
			{http.MethodDelete, flag, ""}, {http.MethodPost, flag + "/toggle", ""}, {http.MethodPost, flag + "/kill", ""},
			{http.MethodPut, web.URL + "/api/v1/config/environments/dev/policy", `{"protected":true}`},
		} {
			a := apitest.Do(t, write.method, write.url+"?dryRun="+text, write.body)
			require.Equal(t, status, a.Status, "%s %s?dryRun=%s: %s", write.method, write.url, text, a.Body)
		}
	}
	got := apitest.Do(t, http.MethodGet, flag, "")
	require.Equal(t, http.StatusOK, got.Status)
	require.Equal(t, true, apitest.JSONField(t, got.Body, "enabled"))
	require.Equal(t, false, apitest.JSONField(t, got.Body, "killed"))
	require.Equal(t, http.StatusOK, apitest.Do(t, http.MethodDelete, flag+"?dryRun=False", "").Status)
	require.Equal(t, http.StatusNotFound, apitest.Do(t, http.MethodGet, flag, "").Status)
}

func TestREST_ParsesBooleanParametersConsistently(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, apitest.PayFlagJSON)
	n.PutFlagJSON(t, strings.Replace(apitest.PayFlagJSON, `"key":"pay"`, `"key":"old","archived":true`, 1))
	web, _ := apitest.StartServer(t, n)
	flags := web.URL + "/api/v1/config/feature-flags"
	expectedByQuery := map[string][]string{
		"archived=True": {"old", "pay"}, "archived=1": {"old", "pay"}, "archived=no": {"pay"},
		"archived=&enabled=": {"pay"}, "enabled=False": {}, "enabled=Yes": {"pay"},
	}
	for query, want := range expectedByQuery {
		require.Equal(t, want, append([]string{}, apitest.ItemKeys(t, apitest.Do(t, http.MethodGet, flags+"?"+query, "").Body)...), query)
	}
	paths := []string{
		"/api/v1/config/feature-flags?archived=x", "/api/v1/config/feature-flags?enabled=x", "/api/v1/rollouts?live=x",
	}
	for _, path := range paths {
		require.Equal(t, http.StatusBadRequest, apitest.Do(t, http.MethodGet, web.URL+path, "").Status, path)
	}
	require.Equal(t, http.StatusBadRequest, apitest.Do(t, http.MethodPost, web.URL+"/api/v1/rollouts?supersede=x", "{}").Status)
	require.Equal(t, http.StatusBadRequest,
		apitest.Do(t, http.MethodPut, web.URL+"/api/v1/config/environments/dev/policy?defaults=x", "{}").Status)
	n.DataAge = 1 << 40
	require.Equal(t, http.StatusServiceUnavailable, apitest.Do(t, http.MethodGet, web.URL+"/readyz?current", "").Status)
	require.Equal(t, http.StatusOK, apitest.Do(t, http.MethodGet, web.URL+"/readyz?current=false", "").Status)
}

func TestREST_WriteRejectsUnknownParameter(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, apitest.PayFlagJSON)
	web, _ := apitest.StartServer(t, n)
	flag := web.URL + "/api/v1/config/feature-flags/pay"
	for _, query := range []string{"dryrun=true", "dry_run=true", "enviroment=staging", "force"} {
		a := apitest.Do(t, http.MethodDelete, flag+"?"+query, "")
		require.Equal(t, http.StatusBadRequest, a.Status, query)
		name, _, _ := strings.Cut(query, "=")
		require.Contains(t, a.Body, "?"+name, query)
	}
	require.Equal(t, http.StatusOK, apitest.Do(t, http.MethodGet, flag+"?_=123", "").Status)
}

func TestREST_RejectsNearMisses(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, apitest.PayFlagJSON)
	web, _ := apitest.StartServer(t, n)
	flags := web.URL + "/api/v1/config/feature-flags"
	for query, meant := range map[string]string{
		"/pay/enabled?env=production": "environment", "/pay?Environment=production": "environment", "?enviroment=a": "environment",
		"?environment_key=a": "environment", "?tags=a": "tag", "?enable=true": "enabled", "?min_revision=1": "minRevision",
	} {
		a := apitest.Do(t, http.MethodGet, flags+query, "")
		require.Equal(t, http.StatusBadRequest, a.Status, query)
		require.Contains(t, a.Body, "use "+meant, query)
	}
	for _, name := range strings.Fields("_ _t t ts v cb r rnd rand random nocache cacheBust time timestamp version env=a&environment=dev&x") {
		for _, url := range []string{flags, web.URL + "/api/v1/config/audit"} {
			a := apitest.Do(t, http.MethodGet, url+"?"+name+"=1", "")
			require.NotEqual(t, http.StatusBadRequest, a.Status, a.Body)
		}
	}

	for header, meant := range map[string]string{
		"Hoist-Environment": "X-Hoist-Environment", "X-Hoist-Env": "X-Hoist-Environment", "Hoist-Tenant": "X-Tenant-Id",
		"X-Dry-Run":     "dryRun=true",
		"Hoist-Dry-Run": "dryRun=true", "X-Hoist-DryRun": "dryRun=true", "X-Hoist-Change": "Hoist-Change", "Hoist-StartAt": "Hoist-Start-At",
	} {
		a := apitest.Do(t, http.MethodPost, flags+"/pay/kill", "", header, "production")
		require.Equal(t, http.StatusBadRequest, a.Status, header)
		require.Contains(t, a.Body, " "+meant, header)
	}
	require.Contains(t, apitest.Do(t, http.MethodPost, flags+"/pay/kill?environment=", "").Body, "is empty; name an environment")
	require.Equal(t, false, apitest.JSONField(t, apitest.Do(t, http.MethodGet, flags+"/pay", "").Body, "killed"))
	require.Equal(t, http.StatusOK, apitest.Do(t, http.MethodPost, flags+"/pay/evaluate?env=a", "{}", "Hoist-Environment", "a").Status)
	a := apitest.Do(t, http.MethodPost, flags+"/pay/kill", "", "X-Environment", "a", "Hoist-Variant", "on", "Hoist-Application", "shop")
	require.Equal(t, http.StatusOK, a.Status, "the headers of gateways do not stop a kill: %s", a.Body)
}

// Writes accept every query parameter that the OpenAPI document lists for them.
func TestREST_WritesAcceptDocumentedParameters(t *testing.T) {
	url, document := apitest.OpenAPIDocument(t)
	described := map[string]bool{"minRevision": true}
	for name, path := range document["paths"].(map[string]any) {
		for method, operation := range path.(map[string]any) {
			if method == "get" || name == rest.TriggerPath { // only a trigger takes its token in the query
				continue
			}
			for _, p := range operation.(map[string]any)["parameters"].([]any) {
				p := p.(map[string]any)
				if to, ok := p["$ref"].(string); ok {
					p = resolveRef(document, to).(map[string]any)
				}
				if p["in"] == "query" {
					described[p["name"].(string)] = true
				}
			}
		}
	}
	for name := range described {
		path := "/api/v1/config/feature-flags"
		if name == "enable" { // only the start of a rollout takes it
			path = "/api/v1/rollouts"
		}
		require.NotContains(t, apitest.Do(t, http.MethodPost, url+path+"?"+name+"=x", "{}").Body, "unknown query parameter", name)
	}
}
