package workload

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRequestGitHubToken_RetriesTemporaryFailures(t *testing.T) {
	for name, c := range map[string]struct {
		status             int
		failures, requests int32
		token              string
	}{
		"one 503":   {http.StatusServiceUnavailable, 1, 2, "id-token"},
		"an outage": {http.StatusServiceUnavailable, 100, gitHubAttempts, ""},
		"a denial":  {http.StatusForbidden, 100, 1, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int32
			service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if requests.Add(1) <= c.failures {
					w.WriteHeader(c.status)
					return
				}
				_, err := io.WriteString(w, `{"value": "id-token"}`)
				assert.NoError(t, err)
			}))
			defer service.Close()
			address, err := url.Parse(service.URL)
			require.NoError(t, err)
			token, err := requestGitHubToken(t.Context(), address, "request-token")
			require.Equal(t, c.token, token)
			require.Equal(t, c.requests, requests.Load())
			if c.token == "" {
				require.ErrorIs(t, err, ErrSignIn)
			}
		})
	}
}
