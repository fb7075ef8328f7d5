package access_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/rollout/provider/access"
)

func mustParseRegistry(t *testing.T, text string) *access.Registry {
	t.Helper()
	b, err := access.Parse([]byte(text))
	require.NoError(t, err)
	return b
}

func httpGet(t *testing.T, b *access.Registry, url string) (string, error) {
	t.Helper()
	r, err := (&http.Client{Transport: b}).Get(url)
	if err != nil {
		return "", err
	}
	body, err := io.ReadAll(r.Body)
	require.NoError(t, err)
	require.NoError(t, r.Body.Close())
	return string(body), nil
}

func TestRoundTrip_SendsTokenOnlyToItsURL(t *testing.T) {
	token := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("first\n"), 0o600))
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.Header.Get("Authorization")+" "+r.Header.Get("X-Scope-OrgID"))
	}))
	defer echo.Close()
	b := mustParseRegistry(t,
		"all: {url: '"+echo.URL+"'}\nci: {url: '"+echo.URL+"/ci', bearer_token_file: "+token+", headers: {X-Scope-OrgID: shop}}")
	for path, want := range map[string]string{"/ci": "Bearer first shop", "/ci/builds?x=1": "Bearer first shop", "/cinema": " ", "/": " "} {
		got, err := httpGet(t, b, echo.URL+path)
		require.NoError(t, err)
		require.Equal(t, want, got, path)
	}
	require.NoError(t, os.WriteFile(token, []byte("next"), 0o600))
	got, err := httpGet(t, b, echo.URL+"/ci/")
	require.NoError(t, err)
	require.Equal(t, "Bearer next shop", got, "a changed token counts at once")
	require.NoError(t, os.Remove(token))
	_, err = httpGet(t, b, echo.URL+"/ci/")
	require.ErrorContains(t, err, "bearer_token_file")
}

func TestRoundTrip_RejectsUnlistedAddresses(t *testing.T) {
	b := mustParseRegistry(t, "prometheus: {url: 'https://Metrics.example.com/prom/'}")
	allowedAddresses := []string{
		"https://metrics.example.com/prom", "https://metrics.example.com:443/prom/api/v1/query", "https://{{args.host}}/",
	}
	for _, address := range allowedAddresses {
		require.NoError(t, b.Covers(address), address)
	}
	rejectedAddresses := []string{
		"http://metrics.example.com/prom", "https://metrics.example.com/", "https://metrics.example.com:8443/prom",
		"https://metrics.example.com/prom/../admin", "https://metrics.example.com/prom/%2e%2e/admin",
		"https://metrics.example.com.evil.test/prom",
	}
	for _, address := range rejectedAddresses {
		require.ErrorContains(t, b.Covers(address), "not under any url in the servers' metrics_file", address)
	}
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("it was asked") }))
	defer other.Close()
	_, err := httpGet(t, b, other.URL)
	require.ErrorContains(t, err, "metrics_file")
	anybody, err := access.Parse(nil)
	require.NoError(t, err)
	require.NoError(t, anybody.Covers("http://anything.test/"))
}

// net/http reads the proxy variables only once per process.
func TestMain(m *testing.M) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "through the proxy to "+r.URL.String())
	}))
	if err := os.Setenv("HTTP_PROXY", proxy.URL); err != nil {
		panic(err)
	}
	m.Run()
}

// Requests to external addresses use the proxy from the environment variables.
func TestRoundTrip_UsesEnvironmentProxy(t *testing.T) {
	near := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "directly") }))
	defer near.Close()
	b := mustParseRegistry(t, "far: {url: 'http://metrics.test/prom'}\nnear: {url: '"+near.URL+"'}")
	routeByAddress := map[string]string{
		"http://metrics.test/prom/x": "through the proxy to http://metrics.test/prom/x", near.URL: "directly",
	}
	for address, want := range routeByAddress {
		got, err := httpGet(t, b, address)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestParse_ReportsInvalidProviders(t *testing.T) {
	for text, want := range map[string]string{
		"a: {url: ftp://x}":          "provider a: url must be",
		"a: {url: 'http://u:p@x/'}":  "without a user",
		"a:":                         "provider a: url is required",
		"a: {url: http://x, tok: y}": "tok",
		"a: {url: http://x, bearer_token_file: /nowhere/token}": "provider a: bearer_token_file",
		"- a":          "metric providers",
		"a:\n\turl: x": "line 2: a tab indents this line",
		"":             "the file is empty",
		"{}":           "the file is empty",
		"# a:":         "the file is empty",
	} {
		_, err := access.Parse([]byte(text))
		require.ErrorContains(t, err, want, text)
		require.False(t, strings.Contains(err.Error(), "u:p"), "no secret in an error")
	}
}

func TestCovers_RejectsAmbiguousAddress(t *testing.T) {
	const file = "shop: {url: 'https://mimir.test/prom'}\nads: {url: '%s'}"
	sameAddresses := []string{
		"https://mimir.test/prom", "https://mimir.test/prom/", "HTTPS://Mimir.test/prom",
		"https://mimir.test:443/prom", "https://mimir.test/pr%6fm",
	}
	for _, same := range sameAddresses {
		require.ErrorContains(t, mustParseRegistry(t, fmt.Sprintf(file, same)).Covers("https://mimir.test/prom"),
			"sources ads and shop have the same url", same)
	}
	otherAddresses := []string{
		"http://mimir.test/prom", "https://mimir.test:8443/prom", "https://mimir.test/prom/ads", "https://mimir.test",
	}
	for _, other := range otherAddresses {
		require.NoError(t, mustParseRegistry(t, fmt.Sprintf(file, other)).Covers("https://mimir.test/prom"), other)
	}
	_, err := access.Parse([]byte("shop: {url: 'https://mimir.test', headers: {X-Scope-OrgID: shop, x-scope-orgid: ads}}"))
	require.ErrorContains(t, err, "provider shop: headers X-Scope-OrgID and x-scope-orgid differ only in case")
}
