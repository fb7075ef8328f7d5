package server

import (
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/internal/system/certificate"
	"github.com/hoistflags/hoist/internal/system/freeport"
)

func TestMetricsListener_ServesOnlyMetricsWithNames(t *testing.T) {
	isolateConfig(t)
	mustFail(t, failure.ExitFailed, "invalid metrics_http", "config", "check", "--metrics-http", "7703")
	in := createCertificates(t, "node-1")
	hoisttest.Setenv(t, "HOIST_CA_FILE", in("ca.pem"))
	addresses, err := freeport.Addresses(2)
	require.NoError(t, err)
	api, _ := startServer(t, "--metrics-http", addresses[0], "--tls-cert-file", in("node-1.pem"), "--tls-key-file", in("node-1.key"))
	mustRun(t, "health", "--current", "--wait")
	hoisttest.Setenv(t, "HOIST_TOKEN", strings.TrimSpace(mustRun(t, "token", "bootstrap")))
	mustRun(t, "token", "create", "--kind", "server", "--name", "payroll", "--expires", "1h")
	edgeToken := strings.TrimSpace(mustRun(t, "token", "create", "--kind", "edge"))
	startEdge(t, "--upstream", api, "--token", edgeToken, "--data-dir", t.TempDir(), "--metrics-http", addresses[1])
	pool, err := certificate.ReadCAs(in("ca.pem"))
	require.NoError(t, err)
	for _, http2 := range []bool{false, true} {
		web := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}, ForceAttemptHTTP2: http2}
		t.Cleanup(web.CloseIdleConnections)
		get := func(url string) string {
			response, err := (&http.Client{Transport: web}).Get(url)
			require.NoError(t, err)
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			require.NoError(t, err)
			return string(body)
		}
		require.Contains(t, get("https://"+addresses[0]+"/metrics"), `name="payroll"`)
		require.Contains(t, get("https://"+addresses[0]+"/ui/"), "404")
		require.NotContains(t, get(api+"/metrics"), "payroll")
		require.Contains(t, get("http://"+addresses[1]+"/metrics"), `hoist_edge_connected{environment="dev"`)
	}
}
