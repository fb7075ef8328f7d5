package transport_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestServer_AcceptsBaseURLWithTrailingSlash(t *testing.T) {
	_, server := apitest.StartServer(t, apitest.NewGoldenNode(t))
	send := func(method, path, body string) *httptest.ResponseRecorder {
		r := httptest.NewRequest(method, "http://localhost"+path, strings.NewReader(body))
		r.Header.Set("Content-Type", "application/json")
		if method == http.MethodOptions {
			r.Header.Set("Origin", "http://localhost:3000")
			r.Header.Set("Access-Control-Request-Method", http.MethodPost)
		}
		w := httptest.NewRecorder()
		server.ServeHTTP(w, r)
		return w
	}
	const evaluation = `{"context":{"targetingKey":"u"}}`
	for _, c := range []struct{ method, base, path, body string }{
		{http.MethodPost, "", "/ofrep/v1/evaluate/flags/banner", evaluation},
		{http.MethodPost, "", "/ofrep/v1/evaluate/flags/b%61nner", evaluation},
		{http.MethodPost, "", "/ofrep/v1/evaluate/flags", evaluation},
		{http.MethodOptions, "", "/ofrep/v1/evaluate/flags", ""},
		{http.MethodOptions, "", "/api/v1/events", ""},
		{http.MethodPost, "", hoistv1connect.EvaluationServiceEvaluateProcedure, `{"key":"banner"}`},
		{http.MethodPost, "", "/flagd.evaluation.v1.Service/ResolveAll", evaluation},
		{http.MethodGet, "", "/api/v1/config/feature-flags/banner", ""},
		{http.MethodGet, "", "/api/client/features", ""},
		{http.MethodGet, "/api", "/client/features", ""},
		{http.MethodGet, "", "/readyz", ""},
	} {
		want := send(c.method, c.base+c.path, c.body)
		require.Less(t, want.Code, 300, "%s: %s", c.path, want.Body)
		for _, slashes := range []string{"/", "//"} {
			require.Equal(t, want.Code, send(c.method, c.base+slashes+c.path, c.body).Code, c.base+slashes+c.path)
		}
	}
	require.GreaterOrEqual(t, send(http.MethodDelete, "/api/v1/config/feature-flags//banner", "").Code, 300, "an empty key is not skipped")
	require.GreaterOrEqual(t, send(http.MethodPost, "/%2Fofrep/v1/evaluate/flags/banner", evaluation).Code, 300, "an escaped slash is data")
}
