package server

import (
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/trace/noop"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/internal/system/outbound"
)

// privateCAServer is an HTTPS server with a certificate of a private CA. It records the paths of all requests.
type privateCAServer struct {
	url, caFile string
	paths       syncBuffer
}

func startPrivateCAServer(t *testing.T, handler http.HandlerFunc) *privateCAServer {
	t.Helper()
	in := createCertificates(t, "127.0.0.1")
	pair, err := tls.LoadX509KeyPair(in("127.0.0.1.pem"), in("127.0.0.1.key"))
	require.NoError(t, err)
	s := &privateCAServer{caFile: in("ca.pem")}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(&s.paths, r.URL.Path)
		handler(w, r)
	}))
	server.TLS, server.EnableHTTP2 = &tls.Config{Certificates: []tls.Certificate{pair}}, true
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.StartTLS()
	t.Cleanup(server.Close)
	t.Cleanup(func() { require.NoError(t, outbound.SetCAFile("")) })
	s.url = server.URL
	return s
}

func (s *privateCAServer) waitForRequests(t *testing.T, prefixes ...string) {
	t.Helper()
	for _, prefix := range prefixes {
		waitFor(t, "a request for "+prefix, func() bool { return strings.Contains("\n"+s.paths.String(), "\n"+prefix) })
	}
}

func TestOutboundCA_Server(t *testing.T) {
	isolateConfig(t)
	s := startPrivateCAServer(t, http.NotFound)
	isolateAWS(t, s.url)
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	mustFail(t, failure.ExitFailed,
		"outbound_ca_file", "config", "check", "--outbound-ca-file", writeTempFile(t, "ca.pem", "no certificate"))
	url, _ := startServer(t, "--outbound-ca-file", s.caFile, "--backup-s3", s.url+"/bucket",
		"--notification-allowlist", "127.0.0.1", "--webhooks-file",
		writeTempFile(t, "webhooks.yaml", fmt.Sprintf("chat: {url: %q, format: slack, events: [flag.*, rollout.*]}", s.url+"/webhook")),
		"--oidc-file", writeTempFile(t, "oidc.yaml",
			fmt.Sprintf("{issuer: %q, client_id: hoist, url: 'http://localhost', roles: [{group: a, role: viewer}]}", s.url+"/issuer")))
	mustRun(t, "health", "--current", "--wait")
	hoisttest.Setenv(t, "HOIST_TOKEN", strings.TrimSpace(mustRun(t, "token", "bootstrap", "--owner", "ann")))
	mustRun(t, "flag", "create", "beta", "--enabled", "--default", "off", "--wait")
	mustRun(t, "rollout", "start", "-f", hoisttest.WriteBetaPlanFile(t, fmt.Sprintf(`
steps:
  - setWeight: 10
  - analysis:
      metrics:
        - {name: web, scope: global, successCondition: result == 1, web: {url: "%[1]s/web"}}
        - {name: prometheus, scope: global, successCondition: "result[0] == 1", prometheus: {address: "%[1]s/prometheus", query: up}}
  - setWeight: 100
  - hold: 1h
`, s.url)))
	browser := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	response, err := browser.Get(url + "/ui/login")
	require.NoError(t, err)
	response.Body.Close()
	browser.CloseIdleConnections()
	s.waitForRequests(t, "/bucket", "/webhook", "/web\n", "/prometheus", "/issuer")
}

func TestOutboundCA_ImportAndEdge(t *testing.T) {
	upstream := startDevServer(t, "--insecure-no-auth")
	s := startPrivateCAServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/flagd.json" {
			http.NotFound(w, r)
			return
		}
		io.WriteString(w, `{"flags": {"imported": {"state": "ENABLED", "variants": {"on": true}, "defaultVariant": "on"}}}`)
	})
	mustFail(t, failure.ExitFailed, "--outbound-ca-file", "import", "--from", "flagd", s.url+"/flagd.json")
	require.Contains(t, mustRun(t, "import", "--from", "flagd", s.url+"/flagd.json", "--outbound-ca-file", s.caFile), "imported")

	require.NoError(t, outbound.SetCAFile(""))
	edge, _, _ := startEdge(t, "--upstream", upstream, "--insecure-no-auth", "--data-dir", t.TempDir(),
		"--outbound-ca-file", s.caFile,
		"--sources-file", writeTempFile(t, "sources.yaml",
			fmt.Sprintf("a: {keys: [a], ofrep: {url: '%[1]s/old', timeout: 5s}}\nb: {keys: [b], hoist: {urls: ['%[1]s/other']}}", s.url)))
	waitFor(t, "the edge queries the OFREP source", func() bool {
		runHoist(t, "eval", "a", "--addr", edge)
		return strings.Contains(s.paths.String(), "/old/ofrep")
	})
	s.waitForRequests(t, "/other/hoist.v1")
}

func TestOutboundCA_Traces(t *testing.T) {
	s := startPrivateCAServer(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotFound) })
	var plainPaths syncBuffer
	plain := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { fmt.Fprintln(&plainPaths, r.URL.Path) }))
	defer plain.Close()
	require.NoError(t, outbound.SetCAFile(s.caFile))
	defer otel.SetTracerProvider(noop.NewTracerProvider())
	for _, c := range [][2]string{{"http/protobuf", s.url}, {"grpc", s.url}, {"http/protobuf", plain.URL}} {
		t.Setenv("OTEL_EXPORTER_OTLP_PROTOCOL", c[0])
		t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", c[1])
		end, err := openTraces(t.Context(), slog.New(slog.DiscardHandler))
		require.NoError(t, err, c)
		_, span := otel.Tracer("test").Start(t.Context(), "span")
		span.End()
		end()
	}
	s.waitForRequests(t, "/v1/traces", "/opentelemetry.proto.collector")
	require.Equal(t, "/v1/traces\n", plainPaths.String(), "the CA file does not force TLS")
}
