package service_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestFlagsREST_Lifecycle(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t))
	flags := web.URL + "/api/v1/config/feature-flags"

	got := apitest.Post(t, flags+"?environment=dev", apitest.CheckoutFlagJSON)
	require.Equal(t, http.StatusCreated, got.Status, got.Body)
	require.Equal(t, "/api/v1/config/feature-flags/checkout", got.Header.Get("Location"))
	require.Regexp(t, `^"2-[0-9a-f]{16}"$`, got.Header.Get("ETag"))
	require.Equal(t, "2", got.Header.Get("Hoist-Revision"))
	require.Equal(t, apitest.Epoch, got.Header.Get("Hoist-Epoch"))
	require.NotEmpty(t, got.Header.Get("Idempotency-Key"))
	require.EqualValues(t, 2, apitest.JSONField(t, got.Body, "revision"))
	require.Equal(t, apitest.Epoch, apitest.JSONField(t, got.Body, "epoch"))

	got = apitest.Post(t, flags, apitest.CheckoutFlagJSON)
	require.Equal(t, http.StatusConflict, got.Status)
	require.Equal(t, "application/problem+json", got.Header.Get("Content-Type"))
	require.Equal(t, "EXISTS", apitest.JSONField(t, got.Body, "code"))

	got = apitest.Do(t, "GET", flags+"/checkout", "")
	require.Equal(t, http.StatusOK, got.Status)
	require.Equal(t, "payments", apitest.JSONField(t, got.Body, "owner"))
	etag := got.Header.Get("ETag")

	changed := strings.Replace(got.Body, `"owner":"payments"`, `"owner":"web"`, 1)
	put := apitest.Do(t, "PUT", flags+"/checkout", changed, "If-Match", etag)
	require.Equal(t, http.StatusOK, put.Status, "what was read can be sent back: %s", put.Body)
	require.Equal(t, "web", apitest.JSONField(t, put.Body, "owner"))
	put = apitest.Do(t, "PUT", flags+"/checkout", changed, "If-Match", etag)
	require.Equal(t, http.StatusPreconditionFailed, put.Status)
	require.Equal(t, "PRECONDITION_FAILED", apitest.JSONField(t, put.Body, "code"))
	put = apitest.Do(t, "PUT", flags+"/checkout", apitest.CheckoutFlagJSON, "If-None-Match", "*")
	require.Equal(t, http.StatusPreconditionFailed, put.Status)

	require.Equal(t, true, apitest.JSONField(t, apitest.Do(t, "GET", flags+"/checkout/enabled", "").Body, "enabled"))
	require.Equal(t, true,
		apitest.JSONField(t, apitest.Post(t, flags+"/checkout/evaluate", `{"context":{"targetingKey":"u"}}`).Body, "value"))
	require.Equal(t, http.StatusNotFound, apitest.Post(t, flags+"/none/evaluate", `{}`).Status)

	require.Equal(t, http.StatusOK, apitest.Post(t, flags+"/checkout/kill", `{"reason":"errors"}`).Status)
	require.Equal(t, true, apitest.JSONField(t, apitest.Do(t, "GET", flags+"/checkout", "").Body, "killed"))
	require.Equal(t, http.StatusOK, apitest.Post(t, flags+"/checkout/unkill", ``).Status)

	require.Equal(t, http.StatusOK, apitest.Do(t, "DELETE", flags+"/checkout", "").Status)
	require.Equal(t, http.StatusNotFound, apitest.Do(t, "GET", flags+"/checkout", "").Status)
	require.Equal(t, http.StatusNotFound, apitest.Do(t, "DELETE", flags+"/checkout", "").Status)
}

// The conformance module checks that a toggle reaches third-party clients.
func TestFlagsREST_ToggleIsIdempotent(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t))
	flags := web.URL + "/api/v1/config/feature-flags"
	apitest.Post(t, flags, apitest.CheckoutFlagJSON)
	first := apitest.Post(t, flags+"/checkout/toggle", "", "Idempotency-Key", "k1")
	require.NotContains(t, first.Body, `"enabled":true`)
	again := apitest.Post(t, flags+"/checkout/toggle", "", "Idempotency-Key", "k1")
	require.Equal(t, "true", again.Header.Get("Idempotent-Replay"))
	require.Equal(t, first.Body, again.Body)
	require.Contains(t, apitest.Post(t, flags+"/checkout/toggle", "", "Idempotency-Key", "k2").Body, `"enabled":true`)
	require.Contains(t, apitest.Post(t, flags+"/checkout/toggle", `{"enabled":true}`).Body, `"enabled":true`)

	require.Equal(t, http.StatusUnprocessableEntity,
		apitest.Post(t, flags+"/checkout/toggle", `{"enabled":true}`, "Idempotency-Key", "k1").Status,
		"one key is one request")
}

func TestFlagsREST_PaginationIsStableAcrossWrites(t *testing.T) {
	n := apitest.NewNode(t)
	web, _ := apitest.StartServer(t, n)
	flags := web.URL + "/api/v1/config/feature-flags"
	for i := range 10 {
		require.Equal(t, 201,
			apitest.Post(t, flags, strings.Replace(apitest.CheckoutFlagJSON, "checkout", fmt.Sprintf("flag-%d", i), 1)).Status)
	}
	page := apitest.Do(t, "GET", flags+"?limit=4", "")
	require.Equal(t, []string{"flag-0", "flag-1", "flag-2", "flag-3"}, apitest.ItemKeys(t, page.Body))
	apitest.Do(t, "DELETE", flags+"/flag-3", "")
	apitest.Do(t, "DELETE", flags+"/flag-5", "")
	apitest.Post(t, flags, strings.Replace(apitest.CheckoutFlagJSON, "checkout", "flag-00", 1))
	page = apitest.Do(t, "GET", flags+"?limit=4&cursor="+apitest.JSONField(t, page.Body, "nextCursor").(string), "")
	require.Equal(t, []string{"flag-4", "flag-6", "flag-7", "flag-8"}, apitest.ItemKeys(t, page.Body), "nothing twice, nothing missed")
	page = apitest.Do(t, "GET", flags+"?limit=1&cursor="+apitest.JSONField(t, page.Body, "nextCursor").(string), "")
	require.Equal(t, []string{"flag-9"}, apitest.ItemKeys(t, page.Body))
	require.NotContains(t, page.Body, "nextCursor", "a full last page is the last")

	require.Equal(t, []string{"flag-7"}, apitest.ItemKeys(t, apitest.Do(t, "GET", flags+"?key=*-7", "").Body))
	require.Empty(t, apitest.ItemKeys(t, apitest.Do(t, "GET", flags+"?owner=nobody", "").Body))
	require.Len(t, apitest.ItemKeys(t, apitest.Do(t, "GET", flags+"/tag/shop", "").Body), 9)
	require.Empty(t, apitest.ItemKeys(t, apitest.Do(t, "GET", flags+"?enabled=false", "").Body))
	require.Equal(t, 400, apitest.Do(t, "GET", flags+"?enabled=maybe", "").Status)
	require.Equal(t, 400, apitest.Do(t, "GET", flags+"?limit=0", "").Status)
	require.Equal(t, 404, apitest.Do(t, "GET", flags+"?environment=moon", "").Status)
	require.Equal(t, 503, apitest.Do(t, "GET", flags+"?minRevision=99999", "").Status)
}

func TestConfigsREST_Lifecycle(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t))
	configs := web.URL + "/api/v1/config/configs"
	require.Equal(t, 201, apitest.Post(t, configs, `{"key":"query.timeout","value":"180s"}`).Status)
	first := apitest.Do(t, "GET", configs+"/query.timeout", "")
	require.Equal(t, "180s", apitest.JSONField(t, first.Body, "value"))
	require.Equal(t, "string", apitest.JSONField(t, first.Body, "type"))
	require.Equal(t, 404, apitest.Do(t, "GET", web.URL+"/api/v1/config/feature-flags/query.timeout", "").Status,
		"a config is no feature flag")
	require.Equal(t, 200, apitest.Do(t, "PUT", configs+"/query.timeout", `{"value":"120s"}`).Status)

	var versions struct {
		Items []struct {
			Version uint64
			Value   struct{ Value string }
		}
	}
	require.NoError(t, json.Unmarshal([]byte(apitest.Do(t, "GET", configs+"/query.timeout/versions", "").Body), &versions))
	require.Len(t, versions.Items, 2)
	require.Equal(t, "180s", versions.Items[1].Value.Value)
	diff := apitest.Do(t, "GET",
		fmt.Sprintf("%s/query.timeout/versions/diff?from=%d&to=%d", configs, versions.Items[1].Version, versions.Items[0].Version), "")
	require.Contains(t, diff.Body, `flag query.timeout: value \"180s\" → \"120s\"`)
	require.Equal(t, 400, apitest.Do(t, "GET", configs+"/query.timeout/versions/diff", "").Status)
	back := apitest.Post(t, configs+"/query.timeout/rollback", fmt.Sprintf(`{"version":%d}`, versions.Items[1].Version))
	require.Equal(t, 200, back.Status, back.Body)
	require.Equal(t, "180s", apitest.JSONField(t, back.Body, "value"))

	exported := apitest.Do(t, "GET", configs+"/export", "")
	require.Equal(t, []string{"query.timeout"}, apitest.ItemKeys(t, exported.Body))
	imported := apitest.Post(t, configs+"/import", `{"items":[{"key":"query.timeout","value":"1s"},{"key":"limit","value":5}]}`)
	require.EqualValues(t, 2, apitest.JSONField(t, imported.Body, "changed"), imported.Body)
	require.EqualValues(t, 5, apitest.JSONField(t, apitest.Do(t, "GET", configs+"/limit", "").Body, "value"))
}

func TestREST_SegmentsAndEnvironments(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t))
	base := web.URL + "/api/v1/config"
	require.Equal(t, 201, apitest.Do(t, "PUT", base+"/segments/beta", `{"include":["user-7"]}`).Status)
	require.Equal(t, "user-7", apitest.JSONField(t, apitest.Do(t, "GET", base+"/segments/beta", "").Body, "include").([]any)[0])
	require.Equal(t, []string{"beta"}, apitest.ItemKeys(t, apitest.Do(t, "GET", base+"/segments", "").Body))
	require.Equal(t, 200, apitest.Do(t, "DELETE", base+"/segments/beta", "").Status)

	require.Equal(t, []string{"dev", "staging", "production"}, apitest.ItemKeys(t, apitest.Do(t, "GET", base+"/environments", "").Body))
	require.Equal(t, 201, apitest.Post(t, base+"/environments", `{"key":"qa","name":"Quality"}`).Status)
	require.Equal(t, "Quality", apitest.JSONField(t, apitest.Do(t, "GET", base+"/environments/qa", "").Body, "name"))
	require.Equal(t, 409, apitest.Post(t, base+"/environments", `{"key":"qa"}`).Status)
	require.Equal(t, 404, apitest.Do(t, "GET", base+"/environments/none", "").Status)
}

func TestREST_ReportsInvalidBodyFields(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t))
	flags := web.URL + "/api/v1/config/feature-flags"
	got := apitest.Post(t, flags, `{"key":"a","type":"boolean","colour":"red"}`)
	require.Equal(t, 400, got.Status)
	require.Contains(t, got.Body, "colour")
	got = apitest.Post(t, flags, `{"key":"a","type":"boolean"}`)
	require.Equal(t, 422, got.Status)
	require.Contains(t, got.Body, `"field":"/default"`)
	require.Equal(t, 400, apitest.Post(t, flags, `[1]`).Status)
	require.Equal(t, 400, apitest.Post(t, flags, `{"key":`).Status)
	require.Equal(t, 413, apitest.Post(t, flags, strings.Repeat(" ", 2<<20)).Status)
	require.Equal(t, 422, apitest.Do(t, "PUT", flags+"/b", apitest.CheckoutFlagJSON).Status, "another key than the path's")
	require.Equal(t, 400, apitest.Do(t, "PUT", flags+"/checkout", apitest.CheckoutFlagJSON, "If-Match", "new").Status)
	require.Equal(t, 400, apitest.Post(t, flags, apitest.CheckoutFlagJSON, "Idempotency-Key", strings.Repeat("k", 65)).Status)
	require.Empty(t, apitest.ItemKeys(t, apitest.Do(t, "GET", flags, "").Body), "nothing of this was stored")
	require.Equal(t, 200, apitest.Post(t, flags+"?dryRun=true", apitest.CheckoutFlagJSON).Status)
	require.Empty(t, apitest.ItemKeys(t, apitest.Do(t, "GET", flags, "").Body))
}

func TestConfigREST_IfMatchAnyAppliesOnlyToPut(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t))
	flags := web.URL + "/api/v1/config/feature-flags"
	require.Equal(t, http.StatusPreconditionFailed,
		apitest.Do(t, "PUT", flags+"/checkout", apitest.CheckoutFlagJSON, "If-Match", "*").Status)
	require.Equal(t, http.StatusCreated, apitest.Do(t, "POST", flags, apitest.CheckoutFlagJSON, "If-Match", "*").Status)
	require.Equal(t, http.StatusOK, apitest.Do(t, "PUT", flags+"/checkout", apitest.CheckoutFlagJSON, "If-Match", "*").Status)
}
