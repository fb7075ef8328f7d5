package transport_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
	"github.com/hoistflags/hoist/transport/signon"
)

// An issuer redirects a signed-in operator without a prompt, so following a link must not be enough to sign in a terminal.
func TestSignOn_TerminalLoginRequiresConsent(t *testing.T) {
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"issuer":"http://%s","authorization_endpoint":"http://%[1]s/auth"}`, r.Host)
	}))
	defer issuer.Close()
	web, _ := apitest.StartServer(t, apitest.NewNodeAtNewestVersion(t), apitest.WithAuth, func(c *transport.Config) {
		c.SignOn = &signon.Config{Issuer: issuer.URL, ClientID: "hoist"}
	})
	terminal := "?terminal=4000&state=s&code_challenge=" + signon.ChallengeOf("verifier")
	for _, c := range []struct {
		method, query, from string
		status              int
	}{
		{http.MethodGet, terminal, "none", http.StatusOK},
		{http.MethodGet, terminal, "same-origin", http.StatusOK}, // the web UI's own link forwards its query
		{http.MethodPost, terminal, "cross-site", http.StatusForbidden},
		{http.MethodPost, terminal, "same-site", http.StatusForbidden},
		{http.MethodPost, terminal, "same-origin", http.StatusFound},
		{http.MethodGet, "?flag=checkout", "same-origin", http.StatusFound},
	} {
		r, w := httptest.NewRequest(c.method, "/ui/login"+c.query, nil), httptest.NewRecorder()
		r.Header.Set("Sec-Fetch-Site", c.from)
		web.Config.Handler.ServeHTTP(w, r)
		require.Equal(t, c.status, w.Code, c)
		require.Equal(t, c.status == http.StatusFound, w.Header().Get("Set-Cookie") != "", "without the cookie no sign-in ends: %v", c)
		if c.status == http.StatusOK {
			require.Contains(t, w.Header().Get("Content-Security-Policy"), "frame-ancestors 'none'")
		}
	}
}
