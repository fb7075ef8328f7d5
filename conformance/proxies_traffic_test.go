package conformance

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/websocket"
)

// uploadSize exceeds nginx's default limit of 1 MB, and streamSeconds exceeds Envoy's default timeout of 15 s.
const (
	uploadSize    = 3_000_000
	streamSeconds = 17
)

// serveShop responds as one version of the shop behind the example proxies.
func serveShop(version string, w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/socket":
		serveWebSocket(version).ServeHTTP(w, r)
	case "/upload":
		size, err := io.Copy(io.Discard, r.Body)
		fmt.Fprintln(w, version, r.Host, size, err)
	case "/stream": // it never ends, so a proxy that buffers it delivers nothing
		w.Header().Set("Content-Type", "text/event-stream")
		for pace := time.Tick(time.Second); r.Context().Err() == nil; <-pace {
			fmt.Fprintln(w, version)
			w.(http.Flusher).Flush()
		}
	default:
		fmt.Fprint(w, version)
	}
}

// requestShop sends a request for shop.example to a proxy. The caller closes the response.
func requestShop(t *testing.T, address, method, path, cookie string, body []byte) *http.Response {
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+address+path, bytes.NewReader(body))
	require.NoError(t, err)
	request.Host, request.Close = "shop.example", true
	request.Header.Set("Cookie", cookie)
	response, err := (&http.Client{Timeout: time.Minute, Transport: http.DefaultClient.Transport}).Do(request)
	require.NoError(t, err)
	return response
}

func requireUpload(t *testing.T, address, cookie, version string) {
	response := requestShop(t, address, http.MethodPost, "/upload", cookie, make([]byte, uploadSize))
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Equal(t, fmt.Sprintln(version, "shop.example", uploadSize, nil), string(body))
}

// requireOrdinaryTraffic sends an upload, a WebSocket and a long stream through a proxy to each version, with the cookie that reaches it.
func requireOrdinaryTraffic(t *testing.T, address string, cookies map[string]string) {
	streams := map[string]*bufio.Scanner{}
	for version, cookie := range cookies {
		requireUpload(t, address, cookie, version)

		config, err := websocket.NewConfig("ws://"+address+"/socket", "http://"+address)
		require.NoError(t, err)
		config.Header.Set("Cookie", cookie)
		socket, err := config.DialContext(t.Context())
		require.NoError(t, err)
		var reply string
		require.NoError(t, websocket.Message.Send(socket, "ping\n"))
		require.NoError(t, websocket.Message.Receive(socket, &reply))
		require.NoError(t, socket.Close())
		require.Equal(t, version+" ping\n", reply)

		response := requestShop(t, address, http.MethodGet, "/stream", cookie, nil)
		defer response.Body.Close()
		streams[version] = bufio.NewScanner(response.Body)
	}
	for version, lines := range streams {
		for second := range streamSeconds + 1 {
			require.True(t, lines.Scan(), "the stream ended after %d s: %v", second, lines.Err())
			require.Equal(t, version, lines.Text())
		}
	}
}

func TestRoutes_PassUploadsStreamsAndWebSockets(t *testing.T) {
	t.Parallel()
	forEachProxyWithShopRoute(t, []realProxy{haproxy, envoy, nginx, nginxSplitClients}, func(t *testing.T, r *proxyFixture) {
		r.createShopRouteForCheckout("stable=shop-v1,canary=shop-v2", "--match", "cookie:beta=yes:canary")
		r.startEdgeAndProxy()
		r.setCanaryPercent(10)
		requireOrdinaryTraffic(t, r.listenAddress, map[string]string{"stable": "", "canary": "beta=yes"})
	})
}

func TestRoutes_ApplyEnvoyTimeoutAfterEdgeRestart(t *testing.T) {
	t.Parallel()
	r := newProxyFixtureWithShopRoute(t, envoy)
	r.startEdgeAndProxy()
	r.setCanaryPercent(0)
	r.stopEdge()
	r.replaceInFile(r.proxiesFile, "shop: 0 ", "shop: 1500ms ")
	r.startEdge()
	waitFor(t, "Envoy ends a stream", func() bool {
		response := requestShop(t, r.listenAddress, http.MethodGet, "/stream", "", nil)
		defer response.Body.Close()
		_, err := io.ReadFull(response.Body, make([]byte, 4*len("stable\n")))
		return err != nil
	})
}

// The canary is the route's first target, as it is in every second release of two alternating slots.
func TestRoutes_KeepRequestsWithoutUserUntilTheirTargetHasNoShare(t *testing.T) {
	t.Parallel()
	forEachProxyWithShopRoute(t, []realProxy{haproxy, envoy, nginx, nginxSplitClients}, func(t *testing.T, r *proxyFixture) {
		r.createShopRouteForCheckout("canary=shop-v2,stable=shop-v1")
		r.startEdgeAndProxy()
		for _, percent := range []int{1, 99, 100} {
			r.setCanaryPercent(percent)
			version, target := "stable", "shop-v1"
			if percent == 100 {
				version, target = "canary", "shop-v2"
				waitFor(t, "the proxy has reloaded", func() bool { return r.backendReachedBy() == version })
			}
			assert.Equal(t, version, r.backendReachedBy(), "at %d %%", percent)
			assert.Contains(t, r.waitForRouteStatus("in effect"), "requests without cookie:uid go to "+target)
		}
	})
}
