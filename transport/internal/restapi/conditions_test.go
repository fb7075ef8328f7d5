package restapi_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// Every route with an ETag returns 304 for an unchanged response, for each form in which caches and proxies send the tag.
func TestREST_ConditionalReads(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t), apitest.WithCalendars)
	config := web.URL + "/api/v1/config"
	require.Equal(t, 201, apitest.Post(t, config+"/feature-flags", apitest.CheckoutFlagJSON).Status)
	require.Equal(t, 201, apitest.Post(t, config+"/configs", `{"key":"timeout","value":"15s"}`).Status)
	require.Equal(t, 201, apitest.Post(t, config+"/segments", `{"key":"beta","include":["ann"]}`).Status)
	for _, path := range []string{"/feature-flags/checkout", "/feature-flags/checkout/enabled", "/configs/timeout", "/segments/beta",
		"/feature-flags", "/configs/export", "/environments/dev"} {
		t.Run(path, func(t *testing.T) {
			tag := apitest.Do(t, "GET", config+path, "").Header.Get("ETag")
			require.NotEmpty(t, tag)
			for _, known := range []string{tag, "W/" + tag, `"other", ` + tag, "*"} {
				for _, method := range []string{"GET", "HEAD"} {
					got := apitest.Do(t, method, config+path, "", "If-None-Match", known)
					require.Equal(t, 304, got.Status, "%s with %s", method, known)
					require.Empty(t, got.Body)
					require.Equal(t, tag, got.Header.Get("ETag"))
				}
			}
			require.Equal(t, 200, apitest.Do(t, "GET", config+path, "", "If-None-Match", `"other"`).Status)
			require.Equal(t, 200, apitest.Do(t, "HEAD", config+path, "").Status)
		})
	}
}

// A kill changes the response without creating a new version of the flag.
func TestREST_KillChangesETag(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t))
	flag := web.URL + "/api/v1/config/feature-flags/checkout"
	require.Equal(t, 201, apitest.Do(t, "PUT", flag, apitest.CheckoutFlagJSON).Status)
	well := apitest.Do(t, "GET", flag, "").Header.Get("ETag")
	killed := apitest.Post(t, flag+"/kill", `{"reason":"errors"}`).Header.Get("ETag")
	require.Equal(t, true, apitest.JSONField(t, apitest.Do(t, "GET", flag, "", "If-None-Match", well).Body, "killed"))
	seen := apitest.Do(t, "GET", flag, "").Header.Get("ETag")
	require.Equal(t, 200, apitest.Post(t, flag+"/unkill", "").Status)
	for _, tag := range []string{killed, seen} {
		require.Equal(t, false, apitest.JSONField(t, apitest.Do(t, "GET", flag, "", "If-None-Match", tag).Body, "killed"))
		require.Equal(t, 200, apitest.Do(t, "PUT", flag, apitest.CheckoutFlagJSON, "If-Match", tag).Status,
			"the definition is the one that was read")
	}
}

func TestREST_IfMatchStarRequiresObject(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t))
	flag := web.URL + "/api/v1/config/feature-flags/checkout"
	require.Equal(t, 412, apitest.Do(t, "PUT", flag, apitest.CheckoutFlagJSON, "If-Match", "*").Status)
	require.Equal(t, 404, apitest.Do(t, "GET", flag, "").Status)
	made := apitest.Do(t, "PUT", flag, apitest.CheckoutFlagJSON, "If-None-Match", "*")
	require.Equal(t, 201, made.Status)
	require.Equal(t, 200,
		apitest.Do(t, "PUT", flag, strings.Replace(apitest.CheckoutFlagJSON, "payments", "web", 1), "If-Match", "*").Status)
	require.Equal(t, 412, apitest.Do(t, "PUT", flag, apitest.CheckoutFlagJSON, "If-Match", made.Header.Get("ETag")).Status)
	for _, form := range []string{`W/"%"`, `"%-gzip"`, `%`} {
		now := strings.Trim(apitest.Do(t, "GET", flag, "").Header.Get("ETag"), `"`)
		require.Equal(t, 200, apitest.Do(t, "PUT", flag, apitest.CheckoutFlagJSON, "If-Match", strings.Replace(form, "%", now, 1)).Status,
			form)
	}
	require.Equal(t, 200, apitest.Post(t, flag+"/toggle", `{"enabled":false}`, "If-Match", "*").Status)
	require.Equal(t, 200, apitest.Do(t, "DELETE", flag, "", "If-Match", "*").Status)
}
