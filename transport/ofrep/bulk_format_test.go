package ofrep_test

import (
	"net/http"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// The expected bodies are exact, because OpenFeature's Kotlin provider rejects a response with any other field.
func TestOFREP_MinimalBulkFormat(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	n.PutFlagJSON(t, `{"key":"limits","type":"object","enabled":true,"metadata":{"ratio":0.5},
		"variants":[{"key":"a","value":{"max":9007199254740991,"metadata":null}}],"default":{"variant":"a"}}`)
	web, _ := apitest.StartServer(t, n)
	post := func(url string, headers ...string) apitest.Response {
		return apitest.Post(t, url+"/ofrep/v1/evaluate/flags", `{"context":{}}`, headers...)
	}
	const header = "Hoist-Bulk-Format"

	for name, url := range map[string]string{"server": web.URL, "edge": apitest.StartEdge(t, web.URL)} {
		t.Run(name, func(t *testing.T) {
			full := post(url)
			minimal := post(url, header, "minimal", "If-None-Match", full.Header.Get("ETag"))
			require.Equal(t, http.StatusOK, minimal.Status, "each format has its own ETag")
			failure := apitest.JSONField(t, full.Body, "flags").([]any)[4].(map[string]any)
			require.JSONEq(t, `{"flags":[
				{"key":"banner","value":true,"reason":"STATIC","variant":"on"},
				{"key":"dark","value":false,"reason":"DISABLED","variant":"off"},
				{"key":"legacy","reason":"DISABLED","variant":"default"},
				{"key":"limits","value":{"max":9007199254740991,"metadata":null},"reason":"STATIC","variant":"a"},
				{"key":"split","errorCode":"TARGETING_KEY_MISSING","errorDetails":`+strconv.Quote(failure["errorDetails"].(string))+`},
				{"key":"theme","value":"green","reason":"DEFAULT","variant":"green"}]}`, minimal.Body)
			require.Equal(t, http.StatusNotModified, post(url, header, "minimal", "If-None-Match", minimal.Header.Get("ETag")).Status)
			require.Contains(t, post(url, "If-None-Match", minimal.Header.Get("ETag")).Body, `"eventStreams"`)

			invalid := post(url, header, "small")
			require.Equal(t, http.StatusBadRequest, invalid.Status)
			require.Equal(t, `invalid Hoist-Bulk-Format "small": expected "minimal", or omit the header`,
				apitest.JSONField(t, invalid.Body, "errorDetails"))
		})
	}

	t.Run("a change reaches a polling client", func(t *testing.T) {
		tag := post(web.URL, header, "minimal").Header.Get("ETag")
		n.Write(t, fsm.SetEnabled{Scope: apitest.DevScope, Key: "dark", Enabled: true})
		require.Contains(t, post(web.URL, header, "minimal", "If-None-Match", tag).Body, `{"key":"dark","value":true,`)
	})
}
