package transport_test

import (
	"crypto/tls"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestReplica_FollowsOverHTTP1WithTLS(t *testing.T) {
	for _, c := range []struct {
		name      string
		upstream  func(*httptest.Server)
		status    int // of the upstream's response to HTTP/1.1; 0: it is served
		ownClient bool
		want      string
	}{
		{name: "both versions are offered", want: "HTTP/1.1"},
		{name: "the caller's client is unchanged", ownClient: true, want: "HTTP/2.0"},
		{name: "a proxy responds with 505", status: http.StatusHTTPVersionNotSupported, want: "HTTP/2.0"},
		{name: "a proxy responds with 464", status: 464, want: "HTTP/2.0"},
		{name: "a proxy closes the connection", status: -1, want: "HTTP/2.0"},
		{name: "a proxy fails the handshake", want: "HTTP/2.0", upstream: func(s *httptest.Server) {
			s.TLS.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
				if !slices.Contains(hello.SupportedProtos, "h2") {
					return nil, os.ErrInvalid
				}
				return nil, nil
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := apitest.NewNodeAtNewestVersion(t)
			n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
			_, server := apitest.StartServer(t, n)
			var mu sync.Mutex
			served := map[string]bool{}
			web := httptest.NewUnstartedServer(http.StripPrefix("/flags", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.ProtoMajor == 1 && c.status < 0 {
					panic(http.ErrAbortHandler)
				}
				if r.ProtoMajor == 1 && c.status > 0 {
					w.WriteHeader(c.status)
					return
				}
				mu.Lock()
				served[filepath.Base(r.URL.Path)+" "+r.Proto] = true
				mu.Unlock()
				server.ServeHTTP(w, r)
			})))
			web.EnableHTTP2, web.TLS = true, &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
			if c.upstream != nil {
				c.upstream(web)
			}
			web.StartTLS()
			defer web.Close()
			cfg := client.Config{Addr: web.URL + "/flags", TLS: client.TLSFiles{CA: filepath.Join(t.TempDir(), "ca.pem")}}
			require.NoError(t,
				os.WriteFile(cfg.TLS.CA, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw}), 0o600))
			if c.ownClient {
				cfg.HTTPClient = web.Client()
			}
			sdk, err := client.Open(t.Context(), cfg)
			require.NoError(t, err)
			require.True(t, sdk.Bool("checkout", false, nil))
			require.NoError(t, sdk.Close()) // sends the last report
			mu.Lock()
			defer mu.Unlock()
			require.Equal(t, map[string]bool{"Follow " + c.want: true, "ReportUse " + c.want: true}, served)
		})
	}
}
