package server

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// manifestWithValueForConfigs returns a manifest whose configs all have the same value.
func manifestWithValueForConfigs(value string, keys ...string) string {
	text := "flags:\n"
	for _, key := range keys {
		text += fmt.Sprintf("  - {key: %s, kind: config, type: string, value: %s}\n", key, value)
	}
	return text
}

func TestEdge_ServesFromMultipleSources(t *testing.T) {
	keys := []string{"plain", "old.a", "old.moved", "old.pay.a", "site"}
	second := startDevServer(t, writeTempFile(t, "second.yaml", manifestWithValueForConfigs("second", keys...)))
	secondToken := writeTempFile(t, "token", hoisttest.Getenv(t, "TEST_SERVER_TOKEN")+"\r\n")
	target, err := url.Parse(second)
	require.NoError(t, err)
	old := httptest.NewServer(httputil.NewSingleHostReverseProxy(target)) // a real OFREP server that the test can stop
	defer old.Close()
	upstream := startDevServer(t,
		writeTempFile(t, "first.yaml", manifestWithValueForConfigs("first", append(keys, "old.only-upstream")...)))
	site := writeTempFile(t, "site.yaml", manifestWithValueForConfigs("file", keys...))
	edge, log, _ := startEdge(t, "--upstream", upstream, "--data-dir", t.TempDir(),
		"--sources-file", writeTempFile(t, "sources.yaml", fmt.Sprintf(`
old: {keys: ["old.*"], ofrep: {url: %q, bearer_token_file: %q, timeout: 5s}}
pay: {keys: ["old.pay.*"], hoist: {urls: [%q], bearer_token_file: %[2]q}}
moved: {keys: [old.moved], upstream: true}
site: {keys: [site], file: %[4]q}`, old.URL, secondToken, second, site)))
	askAs := func(token, key string, bulkFormat ...string) string {
		r, err := http.NewRequest(http.MethodPost, strings.TrimSuffix(edge+"/ofrep/v1/evaluate/flags/"+key, "/"), strings.NewReader(`{}`))
		require.NoError(t, err)
		r.Header, r.Close = http.Header{
			"Content-Type": {"application/json"}, "Authorization": {"Bearer " + hoisttest.Getenv(t, token)},
			"Hoist-Bulk-Format": bulkFormat,
		}, true
		got, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		defer got.Body.Close()
		body, err := io.ReadAll(got.Body)
		require.NoError(t, err)
		return got.Status + " " + string(body)
	}
	ask := func(key string) string { return askAs("TEST_SERVER_TOKEN", key) }
	serves := func(key, value string) {
		t.Helper()
		item := fmt.Sprintf(`{"key":%q,"value":%q`, key, value)
		waitFor(t, item, func() bool { return strings.Contains(ask(key), item) && strings.Contains(ask(""), item) })
		require.Equal(t, 1, strings.Count(ask(""), fmt.Sprintf(`"key":%q`, key)))
		require.Contains(t, mustRun(t, "eval", key, "--addr", edge), value)
	}

	expectedValues := map[string]string{
		"plain": "first", "old.a": "second", "old.moved": "first", "old.pay.a": "second", "site": "file",
	}
	for key, value := range expectedValues {
		serves(key, value)
		require.Contains(t, askAs("TEST_CLIENT_TOKEN", key), "404 Not Found")
	}
	require.Contains(t, askAs("TEST_CLIENT_TOKEN", ""), `"flags":[]`)
	require.Contains(t, askAs("TEST_NO_TOKEN", "old.a"), "401 Unauthorized")
	require.Contains(t, ask("old.pay.a"), `"hoist.source":"pay"`)
	require.Contains(t, ask("old.only-upstream"), "404 Not Found", "no source stands in for another")
	mustFail(t, failure.ExitFailed, `source "site"`, "eval", "site", "--explain", "--addr", edge)

	old.Close()
	const failed = `{"key":"old.a","errorCode":"GENERAL","errorDetails":"source \"old\" of this edge is unavailable: its server cannot be reached"}`
	require.Equal(t, "503 Service Unavailable "+failed, ask("old.a"))
	require.Contains(t, ask(""), failed)
	require.Contains(t, ask(""), `"hoist.unavailable":"old"`)
	minimal := askAs("TEST_SERVER_TOKEN", "", "minimal")
	require.Contains(t, minimal, failed)
	require.Contains(t, minimal, `{"key":"site","value":"file",`)
	require.NotRegexp(t, "metadata|eventStreams", minimal)
	serves("old.moved", "first")
	serves("old.pay.a", "second")

	require.NoError(t, os.WriteFile(site, []byte(manifestWithValueForConfigs("half", "site")+"  - {key: broken}\n"), 0o600))
	waitFor(t, "the errors are logged", func() bool { return strings.Contains(log.String(), "last good version") })
	serves("site", "file")
	require.NoError(t, os.WriteFile(site, []byte(manifestWithValueForConfigs("edited", "site")), 0o600))
	serves("site", "edited")
}
