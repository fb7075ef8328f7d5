package ofrep_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// metadataJSONPrefix returns the start of the metadata JSON of a flag that was last written at revision.
func metadataJSONPrefix(revision string) string { return `"metadata":{"hoist.revision":` + revision }

func TestOFREP_GoldenSingleRequests(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewGoldenNode(t))
	for _, c := range []struct {
		name, key, body string
		status          int
		want            string
	}{
		{
			"1 static", "banner", `{"context":{"targetingKey":"u"}}`, 200,
			`{"key":"banner","value":true,"reason":"STATIC","variant":"on",` + metadataJSONPrefix("42") + `}}`,
		},
		{
			"2 rule", "theme", `{"context":{"targetingKey":"u","country":"FR"}}`, 200,
			`{"key":"theme","value":"blue","reason":"TARGETING_MATCH","variant":"blue",` + metadataJSONPrefix("2") + `,"hoist.rule":"eu"}}`,
		},
		{
			"3 default", "theme", `{"context":{}}`, 200,
			`{"key":"theme","value":"green","reason":"DEFAULT","variant":"green",` + metadataJSONPrefix("2") + `}}`,
		},
		{"4 split first", "split", `{"context":{"targetingKey":"user-1"}}`, 200,
			`{"key":"split","value":true,"reason":"SPLIT","variant":"first",` + metadataJSONPrefix("3") + `}}`},
		{"4 split second", "split", `{"context":{"targetingKey":"user-2"}}`, 200,
			`{"key":"split","value":false,"reason":"SPLIT","variant":"second",` + metadataJSONPrefix("3") + `}}`},
		{
			"5 no targeting key", "split", `{"context":{}}`, 400,
			`{"key":"split","errorCode":"TARGETING_KEY_MISSING","errorDetails":"the flag has a split, but the context has no targetingKey"}`,
		},
		{
			"6 empty targeting key", "split", `{"context":{"targetingKey":""}}`, 400,
			`{"key":"split","errorCode":"TARGETING_KEY_MISSING","errorDetails":"the flag has a split, but the context has no targetingKey"}`,
		},
		{"7 disabled (S2-14)", "dark", `{"context":{"targetingKey":"u"}}`, 200,
			`{"key":"dark","value":false,"reason":"DISABLED","variant":"off",` + metadataJSONPrefix("4") + `}}`},
		{"8 disabled without off variant (S2-14)", "legacy", `{"context":{}}`, 200,
			`{"key":"legacy","reason":"DISABLED","variant":"default",` + metadataJSONPrefix("5") + `}}`},
		{"9 archived (S2-16)", "hidden", `{}`, 404, `{"key":"hidden","errorCode":"FLAG_NOT_FOUND","errorDetails":"flag not found"}`},
		{"9 unknown", "nope", `{}`, 404, `{"key":"nope","errorCode":"FLAG_NOT_FOUND","errorDetails":"flag not found"}`},
		{"9 two segments", "a/b", `{}`, 404, `{"key":"a/b","errorCode":"FLAG_NOT_FOUND","errorDetails":"flag not found"}`},
		{"9 encoded slash", "a%2Fb", `{}`, 404, `{"key":"a/b","errorCode":"FLAG_NOT_FOUND","errorDetails":"flag not found"}`},
		{"9 never cleaned", "x/../banner", `{}`, 404, `{"key":"x/../banner","errorCode":"FLAG_NOT_FOUND","errorDetails":"flag not found"}`},
		{
			"11 empty body object", "banner", `{}`, 200,
			`{"key":"banner","value":true,"reason":"STATIC","variant":"on",` + metadataJSONPrefix("42") + `}}`,
		},
		{"members beside the context are ignored", "banner", `{"extra":[1,{"a":2}],"context":{}}`, 200,
			`{"key":"banner","value":true,"reason":"STATIC","variant":"on",` + metadataJSONPrefix("42") + `}}`},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/"+c.key, c.body)
			require.Equal(t, c.status, a.Status, a.Body)
			require.Equal(t, c.want, a.Body)
			require.Equal(t, []string{"application/json"}, a.Header["Content-Type"])
			require.Equal(t, apitest.Epoch, a.Header.Get("Hoist-Epoch"))
			require.Equal(t, "42", a.Header.Get("Hoist-Revision"))
			require.Equal(t, "0", a.Header.Get("Hoist-Age-Ms"))
			require.Equal(t, "no-store", a.Header.Get("Cache-Control"))
			require.Equal(t, "Origin", a.Header.Get("Vary"))
			require.Equal(t, "nosniff", a.Header.Get("X-Content-Type-Options"))
		})
	}
}

func TestOFREP_GoldenBadRequests(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewGoldenNode(t))
	deep := `{"a":` + strings.Repeat("[", 40) + strings.Repeat("]", 40) + `}`
	for _, c := range []struct {
		name, body string
		status     int
		code       string
	}{
		{"10 not JSON", `{`, 400, "PARSE_ERROR"},
		{"10 context is a number", `{"context":1}`, 400, "INVALID_CONTEXT"},
		{"10 targeting key is a number", `{"context":{"targetingKey":7}}`, 400, "INVALID_CONTEXT"},
		{"context is null", `{"context":null}`, 400, "INVALID_CONTEXT"},
		{"context is a list", `{"context":[]}`, 400, "INVALID_CONTEXT"},
		{"context is a text that looks like the end", `{"context":"}"}`, 400, "INVALID_CONTEXT"},
		{"empty", ``, 400, "PARSE_ERROR"},
		{"a list", `[]`, 400, "PARSE_ERROR"},
		{"two contexts", `{"context":{},"context":{}}`, 400, "PARSE_ERROR"},
		{"the same attribute twice", `{"context":{"a":1,"a":2}}`, 400, "PARSE_ERROR"},
		{"something follows", `{"context":{}} x`, 400, "PARSE_ERROR"},
		{"another object follows", `{"context":{}}{}`, 400, "PARSE_ERROR"},
		{"deep beside the context", `{"context":{},"x":` + deep + `}`, 400, "PARSE_ERROR"},
		{"deep in the context", `{"context":` + deep + `}`, 400, "PARSE_ERROR"},
		{"long targeting key", `{"context":{"targetingKey":"` + strings.Repeat("k", 513) + `"}}`, 400, "INVALID_CONTEXT"},
		{"15 body of 65 KiB", `{"context":{"a":"` + strings.Repeat("x", 65<<10) + `"}}`, 413, "INVALID_CONTEXT"},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/banner", c.body)
			require.Equal(t, c.status, a.Status, a.Body)
			require.Equal(t, c.code, apitest.JSONField(t, a.Body, "errorCode"))
			require.Equal(t, "banner", apitest.JSONField(t, a.Body, "key"))
			require.NotEmpty(t, apitest.JSONField(t, a.Body, "errorDetails"))
		})
	}
	t.Run("bulk errors have no key", func(t *testing.T) {
		a := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags", `{"context":1}`)
		require.Equal(t, 400, a.Status)
		require.NotContains(t, apitest.JSONField(t, a.Body), "key")
	})
	t.Run("12 content type", func(t *testing.T) {
		for media, status := range map[string]int{
			"text/plain": 415, "": 415, "application/jsonx": 415, "application/json; charset=utf-8": 200, "Application/JSON": 200,
		} {
			require.Equal(t, status, apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/banner", `{}`, "Content-Type", media).Status, media)
		}
	})
	t.Run("13 method", func(t *testing.T) {
		a := apitest.Do(t, http.MethodGet, web.URL+"/ofrep/v1/evaluate/flags/banner", "")
		require.Equal(t, 405, a.Status)
		require.Equal(t, "POST, OPTIONS", a.Header.Get("Allow"))
		a = apitest.Do(t, http.MethodPost, web.URL+"/ofrep/v1/stream", "")
		require.Equal(t, 405, a.Status)
		require.Equal(t, "GET, OPTIONS", a.Header.Get("Allow"))
	})
	t.Run("an environment that does not exist", func(t *testing.T) {
		a := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/banner", `{}`, "X-Hoist-Environment", "nowhere")
		require.Equal(t, 404, a.Status)
		require.Contains(t, a.Body, "FLAG_NOT_FOUND")
	})
	t.Run("a revision that is not here yet", func(t *testing.T) {
		a := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/banner", `{}`, "Hoist-Min-Revision", apitest.Epoch+".42")
		require.Equal(t, 200, a.Status)
		a = apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/banner", `{}`, "Hoist-Min-Revision", "x.42")
		require.Equal(t, 503, a.Status)
		require.Equal(t, "1", a.Header.Get("Retry-After"))
	})
}

func TestOFREP_GoldenBulk(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	web, _ := apitest.StartServer(t, n)
	url := web.URL + "/ofrep/v1/evaluate/flags"
	user1 := `{"context":{"targetingKey":"user-1"}}`
	first := apitest.Post(t, url, user1)
	require.Equal(t, 200, first.Status)
	e1 := first.Header.Get("ETag")
	require.Regexp(t, `^"[A-Za-z0-9_-]{22}"$`, e1)

	t.Run("16 order and form", func(t *testing.T) {
		var keys []string
		for _, item := range apitest.JSONField(t, first.Body, "flags").([]any) {
			keys = append(keys, item.(map[string]any)["key"].(string))
		}
		require.Equal(t, []string{"banner", "dark", "legacy", "split", "theme"}, keys)
		require.EqualValues(t, 42, apitest.JSONField(t, first.Body, "metadata", "hoist.revision"))
		stream := apitest.JSONField(t, first.Body, "eventStreams").([]any)[0].(map[string]any)
		require.Equal(t, "sse", stream["type"])
		require.EqualValues(t, 120, stream["inactivityDelaySec"])
		require.Contains(t, stream["endpoint"].(map[string]any)["requestUri"], "&since="+apitest.Epoch+".42")
		require.Equal(t, first.Body, apitest.Post(t, url+"/", user1).Body, "one trailing slash is the same route")
	})
	t.Run("17 not modified", func(t *testing.T) {
		for _, header := range []string{e1, "W/" + e1, `"x", ` + e1, "*", strings.Trim(e1, `"`)} {
			a := apitest.Post(t, url, user1, "If-None-Match", header)
			require.Equal(t, 304, a.Status, header)
			require.Empty(t, a.Body)
			require.Equal(t, e1, a.Header.Get("ETag"))
			require.Equal(t, "42", a.Header.Get("Hoist-Revision"))
		}
	})
	t.Run("18 another context", func(t *testing.T) {
		for _, body := range []string{`{"context":{"targetingKey":"user-2"}}`, `{"context":{"targetingKey":"user-1","plan":"pro"}}`} {
			a := apitest.Post(t, url, body, "If-None-Match", e1)
			require.Equal(t, 200, a.Status)
			require.NotEqual(t, e1, a.Header.Get("ETag"))
		}
		a := apitest.Post(t, url, `{ "context" : {"targetingKey" : "user-1"} }`, "If-None-Match", e1)
		require.Equal(t, 304, a.Status, "the same context in another spelling")
	})
	t.Run("19 a change that nobody sees", func(t *testing.T) {
		n.Write(t, fsm.PutFlag{Scope: model.Scope{Tenant: "default", Environment: "staging"}, Flag: n.Flag(t, "banner")})
		require.Equal(t, 304, apitest.Post(t, url, user1, "If-None-Match", e1).Status)
		hidden := n.Flag(t, "hidden")
		hidden.Description = "still hidden"
		n.Write(t, fsm.PutFlag{Scope: apitest.DevScope, Flag: hidden})
		require.Equal(t, 304, apitest.Post(t, url, user1, "If-None-Match", e1).Status)
	})
	t.Run("21 one flag fails alone", func(t *testing.T) {
		a := apitest.Post(t, url, `{"context":{}}`)
		require.Equal(t, 200, a.Status)
		for _, item := range apitest.JSONField(t, a.Body, "flags").([]any) {
			item := item.(map[string]any)
			require.Equal(t, item["key"] == "split", item["errorCode"] == "TARGETING_KEY_MISSING", item)
		}
	})
	t.Run("20 a change of theme", func(t *testing.T) {
		receipt := n.Write(t, fsm.SetEnabled{Scope: apitest.DevScope, Key: "theme", Enabled: false})
		a := apitest.Post(t, url, user1, "If-None-Match", e1)
		require.Equal(t, 200, a.Status)
		require.NotEqual(t, e1, a.Header.Get("ETag"))
		require.EqualValues(t, receipt.Revision, apitest.JSONField(t, a.Body, "metadata", "hoist.revision"))
	})
	t.Run("an empty environment", func(t *testing.T) {
		n.Write(t, fsm.CreateEnvironment{Tenant: "default", Environment: "qa"})
		a := apitest.Post(t, url, `{}`, "X-Hoist-Environment", "production")
		require.Equal(t, 200, a.Status)
		require.Empty(t, apitest.JSONField(t, a.Body, "flags"))
		require.Contains(t, a.Body, `"flags":[]`)
		fresh := apitest.Post(t, url, `{}`, "X-Hoist-Environment", "production", "If-None-Match",
			apitest.Post(t, url, `{}`, "X-Hoist-Environment", "qa").Header.Get("ETag"))
		require.Equal(t, 200, fresh.Status, "the tag of another environment that looks the same")
	})
}

func TestOFREP_GoldenCrossOrigin(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewGoldenNode(t))
	url := web.URL + "/ofrep/v1/evaluate/flags/banner"
	t.Run("29 preflight", func(t *testing.T) {
		a := apitest.Do(t, http.MethodOptions, url, "", "Origin", "http://localhost:5173", "Access-Control-Request-Method", "POST")
		require.Equal(t, 204, a.Status)
		require.Equal(t, "http://localhost:5173", a.Header.Get("Access-Control-Allow-Origin"))
		require.Equal(t, "POST, GET, OPTIONS", a.Header.Get("Access-Control-Allow-Methods"))
		require.Equal(t, "600", a.Header.Get("Access-Control-Max-Age"))
		for _, origin := range []string{"https://evil.example", "null", "http://localhost.evil.example", "http://127.0.0.1.evil.example"} {
			a = apitest.Do(t, http.MethodOptions, url, "", "Origin", origin)
			require.Equal(t, 204, a.Status)
			require.Empty(t, a.Header.Get("Access-Control-Allow-Origin"), origin)
		}
	})
	t.Run("the same on every answer", func(t *testing.T) {
		for _, body := range []string{`{}`, `{`} {
			a := apitest.Post(t, url, body, "Origin", "http://127.0.0.1:3000")
			require.Equal(t, "http://127.0.0.1:3000", a.Header.Get("Access-Control-Allow-Origin"))
			require.Equal(t, "ETag, Retry-After, Hoist-Epoch, Hoist-Revision, Hoist-Age-Ms", a.Header.Get("Access-Control-Expose-Headers"))
			require.Empty(t, a.Header.Get("Access-Control-Allow-Credentials"))
		}
	})
}
