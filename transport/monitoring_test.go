package transport_test

import (
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// getWithToken returns the body of a response. An empty token sends none.
func (m *memoryNetwork) getWithToken(t *testing.T, url, token string) string {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	require.NoError(t, err)
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := m.httpClient.Do(request)
	require.NoError(t, err)
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Equal(t, http.StatusOK, response.StatusCode, string(body))
	return string(body)
}

func TestMonitoring_NamesNeedAToken(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n, s := apitest.NewGoldenNode(t), newMemoryNetwork()
		defer s.httpClient.CloseIdleConnections()
		server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n})
		require.NoError(t, err)
		defer s.serveAs(t, "node", server)()
		dev := []string{"dev"}
		cluster := n.CreateToken(t, "cluster", model.Grant{Role: model.RoleViewer, Everywhere: true})
		tenant := n.CreateToken(t, "tenant", model.Grant{Role: model.RoleAdmin})
		edge := n.CreateToken(t, "edge", model.Grant{Kind: model.TokenEdge, Environments: dev})
		client := n.CreateToken(t, "client", model.Grant{Kind: model.TokenClient, Environments: dev})
		scoped := n.CreateToken(t, "scoped", model.Grant{Kind: model.TokenServer, Environments: dev, Scope: []string{"key:banner"}})
		revoked := n.CreateToken(t, "revoked", model.Grant{Role: model.RoleViewer, Everywhere: true})
		n.RevokeToken(t, "revoked")
		n.Write(t, fsm.Kill{Scope: apitest.DevScope, Key: "banner", Reason: "errors"})
		defer s.startEdgeWithAuth(t, "edge", dir, edge, "http://node")()
		time.Sleep(time.Second)

		for host, tokens := range map[string]struct{ allowed, denied []string }{
			"node": {[]string{cluster}, []string{"", "mistyped", revoked, tenant, edge, client}},
			"edge": {[]string{cluster, edge}, []string{"", "mistyped", revoked, scoped, client}},
		} {
			for _, token := range tokens.allowed {
				page := s.getWithToken(t, "http://"+host+"/metrics", token)
				require.Contains(t, page, `environment="dev"`, host)
				require.NotContains(t, page, "hoist_metrics_withheld", host)
			}
			for _, token := range tokens.denied {
				page := s.getWithToken(t, "http://"+host+"/metrics", token)
				require.NotRegexp(t, `"dev"|"default"|banner`, page, host)
				require.Contains(t, page, "\nhoist_metrics_withheld 1\n", host)
				require.Contains(t, page, "\nhoist_build_info{", host)
				report := s.getWithToken(t, "http://"+host+"/readyz?verbose", token)
				require.NotContains(t, report, "dev", host)
				require.Contains(t, report, "epoch "+apitest.Epoch+", revision", host)
			}
		}
		require.Contains(t, s.getWithToken(t, "http://edge/readyz?verbose", edge), "dev: epoch")
	})
}
