package federation

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/source"
)

func openSources(t *testing.T, text string) (*source.FederatedSources, error) {
	cfg, err := Parse([]byte(text))
	if err != nil {
		return nil, err
	}
	s, err := Open(*cfg, Edge{Environments: []string{"dev"}, DataDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s.In("dev"), nil
}

// startOFREPSourceWithTimeout opens an OFREP source with the keys a and b*.
func startOFREPSourceWithTimeout(t *testing.T, timeout string, h http.HandlerFunc) *source.FederatedSources {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	others, err := openSources(t,
		fmt.Sprintf(`old: {keys: [a, "b*"], ofrep: {url: %q, timeout: %s, headers: {X-Api-Key: k}}}`, server.URL, timeout))
	require.NoError(t, err)
	return others
}

func TestParse_ReportsInvalidFields(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t,
		os.WriteFile("lacks.yaml", []byte(`segments: [{key: s, rules: [{if: [{operator: segment, values: [beta]}]}]}]`), 0o600))
	for text, want := range map[string]string{
		`{}`:                                "no source",
		`a:`:                                "keys: name its flags",
		`../a: {keys: [a], upstream: true}`: "a name consists of",
		`a: {keys: [a]}`:                    "exactly one of",
		`a: {keys: [a], upstream: true, file: f}`:                        "exactly one of",
		`a: {keys: ["*.a"], upstream: true}`:                             "* at its end",
		`a: {keys: [a], upstraem: true}`:                                 "upstraem",
		`a: {keys: [a], upstream: true, environment: qa}`:                "follows: dev",
		`a: {keys: [a], hoist: {}}`:                                      "hoist.urls",
		`a: {keys: [a], ofrep: {}}`:                                      "ofrep.url",
		`a: {keys: [a], ofrep: {timeout: 1h}}`:                           "ofrep.timeout",
		`a: {keys: [a], ofrep: {bearer_token_file: none}}`:               "bearer_token_file",
		`a: {keys: [a], file: lacks.yaml}`:                               `"beta"`,
		"a: {keys: [k], upstream: true}\nb: {keys: [k], upstream: true}": `source "b": keys: "k" is named twice`,
	} {
		_, err := openSources(t, text)
		require.ErrorContains(t, err, want, text)
	}
	require.ErrorContains(t, checkURL("http://flags.invalid", true), "unencrypted")
}

func TestOFREPSource_PreservesContextAndValue(t *testing.T) {
	others := startOFREPSourceWithTimeout(t, "5s", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, `{"reason":"SPLIT","variant":%q,"value":{"ratio":1.0,"asked":%s}}`, r.Header.Get("X-Api-Key")+r.RequestURI, body)
	})
	const context = `{"targetingKey":"ü\"","plan":{"seats":[1,2.5]},"id":9007199254740993}`
	var about evaluator.Context
	require.NoError(t, evaluator.ParseContext([]byte(context), &about))
	a, err := others.Of("b c?").Evaluate(t.Context(), source.View{}, "b c?", &about)
	require.NoError(t, err)
	require.Equal(t, "k/ofrep/v1/evaluate/flags/b%20c%3F", a.Variant)
	require.JSONEq(t, `{"ratio":1,"asked":{"context":`+context+`}}`, string(a.JSON))
	require.Contains(t, string(a.JSON), "1.0")
	require.Contains(t, string(a.JSON), "9007199254740993")
}

func TestOFREPSource_ReturnsNoPartialResults(t *testing.T) {
	message := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(status)
			io.WriteString(w, body)
		}
	}
	for _, c := range []struct {
		want, timeout string
		server        http.HandlerFunc
	}{
		{"401 Unauthorized", "5s", message(401, `{"errorCode":"GENERAL"}`)},
		{"307", "5s", message(307, "")},
		{"404 without an evaluation", "5s", message(404, `{"message":"no such route"}`)},
		{"200 without an evaluation", "5s", message(200, `<html>`)},
		{"200 without an evaluation", "5s", message(200, `{"flags":[{"key":"a","value":true},{"key":"b"}]}`)},
		{"within 10ms", "10ms", func(_ http.ResponseWriter, r *http.Request) { io.ReadAll(r.Body); <-r.Context().Done() }},
	} {
		others := startOFREPSourceWithTimeout(t, c.timeout, c.server)
		_, err := others.Of("a").Evaluate(t.Context(), source.View{}, "a", &evaluator.Context{})
		require.ErrorContains(t, err, c.want)
		all, unavailable := others.EvaluateAll(t.Context(), source.View{}, &evaluator.Context{})
		require.Equal(t, []string{"old"}, unavailable)
		require.Len(t, all, 1)
		require.False(t, all[0].HasValue)
		require.Contains(t, all[0].Detail, c.want)
		require.Contains(t, others.Problems()[0], c.want)
	}
}

func TestFileSource_ServesTheShortForm(t *testing.T) {
	path := t.TempDir() + "/flags.yaml"
	require.NoError(t,
		os.WriteFile(path, []byte("flags: [{key: a, type: boolean, enabled: true, default: {split: {on: 100%, off: 0%}}}]"), 0o600))
	others, err := openSources(t, fmt.Sprintf("site: {keys: [a], file: %q}", path))
	require.NoError(t, err)
	a, err := others.Of("a").Evaluate(t.Context(), source.View{}, "a", evaluator.NewContext("user-1"))
	require.NoError(t, err)
	require.Equal(t, "on", a.Variant)
}

func TestOFREPSource_HidesFlagsFromClientTokensByDefault(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"reason":"STATIC","variant":"on","value":true}`)
	}))
	defer server.Close()
	for visible, variant := range map[bool]string{false: "", true: "on"} {
		others, err := openSources(t,
			fmt.Sprintf(`old: {keys: [a], ofrep: {url: %q, timeout: 5s, client_visible: %t}}`, server.URL, visible))
		require.NoError(t, err)
		result, err := others.Of("a").Evaluate(t.Context(), source.View{Client: true}, "a", evaluator.NewContext("ann"))
		require.NoError(t, err)
		require.Equal(t, variant, result.Variant, "client_visible: %t", visible)
	}
}

func TestClusterSource_ReportsThatItWasNeverReached(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(server.Close)
	others, err := openSources(t, fmt.Sprintf(`old: {keys: [a], hoist: {urls: [%q]}}`, server.URL))
	require.NoError(t, err)
	require.Equal(t, "its cluster has not been reached yet", others.Of("a").Provider.LastError())
}
