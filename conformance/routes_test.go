package conformance

import (
	"context"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/system/certificate"
	"github.com/hoistflags/hoist/transport/client"
)

// userCount is the number of users sent through each proxy at each percentage.
const userCount = 10_000

var routeFlips = flag.Int("route-flips", 30, "how often all users move to the canary and back")

// userID returns a user ID in one of several common formats.
func userID(i int) string {
	return fmt.Sprintf([]string{"user-%d", "%08x-7f3a-4c1e-9b52-0d6e8a41c7f9", "ann+%d@example.com", "Zoë, 100%% 李 %d"}[i%4], i)
}

func userCookieHeader(i int) string { return "Cookie: theme=dark; uid=" + url.PathEscape(userID(i)) }

// checkoutVariantsFromSDK returns each user's variant according to the Go SDK.
func (s server) checkoutVariantsFromSDK(t *testing.T) []string {
	flags, err := client.Open(t.Context(), client.Config{Addr: s.url, Token: s.serverToken})
	require.NoError(t, err)
	defer flags.Close()
	require.NoError(t, flags.Ready(t.Context()))
	sides := make([]string, userCount)
	for i := range sides {
		sides[i] = flags.String("checkout", "none", evaluator.NewContext(userID(i)))
	}
	return sides
}

// backendsOfUsers returns the backend that each user reaches.
func (f *proxyFixture) backendsOfUsers() []string {
	sides := make([]string, userCount)
	var visitors sync.WaitGroup
	for first := range 16 {
		visitors.Go(func() {
			for i := first; i < len(sides); i += 16 {
				sides[i] = f.backendReachedBy(userCookieHeader(i))
			}
		})
	}
	visitors.Wait()
	return sides
}

// startLoad sends up to 1,000 requests a second until stop is called. stop returns the number that reached no backend.
func (f *proxyFixture) startLoad() (stop func() (sent, failed int64)) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var sent, failed atomic.Int64
	var visitors sync.WaitGroup
	for range 20 {
		visitors.Go(func() {
			for pace := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-pace {
				if got := f.backendReachedBy(userCookieHeader(int(sent.Add(1)))); got != "stable" && got != "canary" {
					failed.Add(1)
				}
			}
		})
	}
	return func() (int64, int64) { cancel(); visitors.Wait(); return sent.Load(), failed.Load() }
}

// Percentages are correct, users get the SDK's variant, raising a percentage removes no user, and all of that holds while hoist is down.
func TestRoutes_KeepUsersInTheirVariant(t *testing.T) {
	t.Parallel()
	forEachProxyWithShopRoute(t, []realProxy{haproxy, envoy, nginx, nginxSplitClients}, func(t *testing.T, r *proxyFixture) {
		r.startEdgeAndProxy()
		before := make([]string, userCount)
		for _, step := range []struct{ percent, within float64 }{{1, 0.4}, {10, 1.2}, {50, 2}} {
			r.setCanaryPercent(int(step.percent))
			want, canaries := r.server.checkoutVariantsFromSDK(t), 0.0
			if step.percent == 50 {
				r.stopServer()
				r.stopEdge()
			}
			got := r.backendsOfUsers()
			for i, side := range got {
				if r.name != nginxSplitClients.name {
					require.Equal(t, want[i], side, userID(i))
				}
				if before[i] == "canary" || side != "stable" {
					require.Equal(t, "canary", side, userID(i))
					canaries++
				}
			}
			t.Logf("%g %% wanted, %g %% seen", step.percent, 100*canaries/float64(len(got)))
			require.InDelta(t, step.percent, 100*canaries/float64(len(got)), step.within)
			before = got
		}
		r.stopProxy()
		if r.name == envoy.name { // Envoy keeps no state on disk, but the edge does
			r.startEdge()
		}
		r.startProxy()
		waitFor(t, "a proxy starts while no server is there", func() bool {
			return r.backendReachedBy(userCookieHeader(slices.Index(before, "canary"))) == "canary"
		})
	})
}

func TestRoutes_MatchOFREPAndDecisionEndpoint(t *testing.T) {
	t.Parallel()
	s := startDevServer(t, "../examples/proxies/flags.yaml")
	s.runCLI(t, "flag", "set", "checkout", "--split", "stable=50%,canary=50%")
	for i, want := range s.checkoutVariantsFromSDK(t) {
		require.Equal(t, want, s.evaluateVariant(t, "checkout", userID(i)), userID(i))
		question, _ := http.NewRequest(http.MethodGet, s.url+"/decision/checkout", nil)
		question.Header = http.Header{"Authorization": {"Bearer " + s.serverToken}, "Hoist-Attributes": {"targetingKey=cookie:uid"},
			"Cookie": {strings.TrimPrefix(userCookieHeader(i), "Cookie: ")}}
		response, err := http.DefaultClient.Do(question)
		require.NoError(t, err)
		response.Body.Close()
		require.Equal(t, want, response.Header.Get("Hoist-Variant"), userID(i))
	}
}

func TestRoutes_ApplyMatchesUntilKill(t *testing.T) {
	t.Parallel()
	forEachProxyWithShopRoute(t, []realProxy{haproxy, envoy, nginx, nginxSplitClients}, func(t *testing.T, r *proxyFixture) {
		r.createShopRouteForCheckout("stable=shop-v1,canary=shop-v2", "--user", "X-User", "--match", "cookie:beta=no:stable",
			"--match", "X-Canary=always:canary")
		r.startEdgeAndProxy()
		r.setCanaryPercent(99)
		require.Equal(t, "canary", r.backendReachedBy("X-User: ann"))
		require.Equal(t, "stable", r.backendReachedBy(), "nobody")
		require.Equal(t, "stable", r.backendReachedBy("X-Hoist-Target: shop-v2"), "visitors do not choose")
		require.Equal(t, "canary", r.backendReachedBy("X-Canary: always"))
		require.Equal(t, "stable", r.backendReachedBy("X-Canary: always2"))
		require.Equal(t, "stable", r.backendReachedBy("X-User: ann", "X-Canary: always", "Cookie: a=b; beta=no"), "the first match decides")
		require.Equal(t, "canary", r.backendReachedBy("X-User: ann", "Cookie: nobeta=no"))
		if r.name != nginxSplitClients.name {
			require.Equal(t, "stable", r.backendReachedBy("X-User: ann", "X-User: ann"), "a header that is there twice")
			require.Equal(t, "canary", r.backendReachedBy("X-User: ann", "Cookie: beta=no; beta=no"), "a cookie that is there twice")
			require.Contains(t, r.waitForRouteStatus("in effect"), " users ")
			r.replaceInFile("flags.yaml", "default: stable",
				"default: {split: {hash: rox-md5, weights: [{variant: stable, weight: 70000}, {variant: canary, weight: 30000}]}}")
			r.runCLI("apply", filepath.Join(r.folder, "flags.yaml"), "--force")
		}
		require.Contains(t, r.waitForRouteStatus("in effect"), " none ")
		r.runCLI("flag", "kill", "checkout")
		waitFor(t, "a kill applies to all users", func() bool { return r.backendReachedBy("X-User: ann", "X-Canary: always") == "stable" })
	})
}

// With -v it prints the time from sending a write to the first request that follows it, which includes the commit.
func TestRoutes_SwitchWithoutFailedRequests(t *testing.T) {
	forEachProxyWithShopRoute(t, []realProxy{haproxy, envoy, nginx}, func(t *testing.T, r *proxyFixture) {
		r.startEdgeAndProxy()
		r.setCanaryPercent(0)
		stop, began := r.startLoad(), time.Now()
		var took []time.Duration
		for i, pace := 0, time.Tick(40*time.Millisecond); i < 2**routeFlips; i++ {
			<-pace
			to := []string{"canary", "stable"}[i%2]
			write, _ := http.NewRequest(http.MethodPut, r.server.url+"/api/v1/splits/checkout?environment=dev",
				strings.NewReader(`{"weights": {"`+to+`": 100}}`))
			write.Header = http.Header{"Authorization": {"Bearer " + r.server.adminToken}, "Content-Type": {"application/json"}}
			sent := time.Now()
			response, err := r.client.Do(write)
			require.NoError(t, err)
			response.Body.Close()
			require.Equal(t, http.StatusOK, response.StatusCode)
			for r.backendReachedBy(userCookieHeader(0)) != to {
				require.Less(t, time.Since(sent), time.Minute)
			}
			took = append(took, time.Since(sent))
		}
		sent, failed := stop()
		require.Zero(t, failed)
		slices.Sort(took)
		t.Logf("%.0f requests/s; in effect after p50 %s, p99 %s", float64(sent)/time.Since(began).Seconds(),
			took[len(took)/2], took[len(took)*99/100])
	})
}

func TestRoutes_RollBackOnProxyErrorCounts(t *testing.T) {
	t.Parallel()
	forEachProxyWithShopRoute(t, []realProxy{haproxy, envoy}, func(t *testing.T, r *proxyFixture) {
		r.startEdgeAndProxy()
		r.waitForRouteStatus("in effect")
		defer r.startLoad()()
		for i, harm := range []func(){func() { r.canaryFails.Store(true) }, r.canary.Close} {
			harm()
			r.runCLI("rollout", "start", "-f", filepath.Join(r.folder, "plan.yaml"))
			waitFor(t, "it is rolled back", func() bool { return strings.Count(r.runCLI("rollout", "list"), "rolled") > i })
			require.NotContains(t, r.waitForRouteStatus("in effect"), "shop-v2")
		}
	})
}

func TestRoutes_ReportMissingTarget(t *testing.T) {
	t.Parallel()
	forEachProxyWithShopRoute(t, []realProxy{haproxy, envoy}, func(t *testing.T, r *proxyFixture) {
		r.startEdgeAndProxy()
		r.setCanaryPercent(100)
		r.createShopRouteForCheckout("stable=shop-v1,canary=shop-v3")
		require.Contains(t, r.waitForRouteStatus(
			map[string]string{"haproxy": "no backend shop-v3", "envoy": "target shop-v3 not found"}[r.name]), "shop-v2 100%")
		require.Equal(t, "canary", r.backendReachedBy(userCookieHeader(0)))
		r.runCLI("flag", "kill", "checkout")
		waitFor(t, "a kill does not need it", func() bool { return r.backendReachedBy(userCookieHeader(0)) == "stable" })
	})
}

func TestRoutes_CorrectRestartedProxyWithOldSplit(t *testing.T) {
	t.Parallel()
	forEachProxyWithShopRoute(t, []realProxy{haproxy, nginx, nginxSplitClients}, func(t *testing.T, r *proxyFixture) {
		file := map[string]string{"haproxy": "haproxy/routes.map", "nginx": "nginx/shop.route", "split_clients": "nginx/hoist.conf"}[r.name]
		r.startEdgeAndProxy()
		r.setCanaryPercent(100)
		old := r.readFile(file)
		r.setCanaryPercent(0)
		r.stopProxy()
		r.writeFile(file, old)
		r.startProxy()
		r.waitForRouteStatus("corrected after a restart")
		waitFor(t, "it has the new split", func() bool { return r.backendReachedBy(userCookieHeader(0)) == "stable" })
	})
}

func TestRoutes_ReportFailedReload(t *testing.T) {
	t.Parallel()
	r := newProxyFixtureWithShopRoute(t, nginxSplitClients)
	r.startEdgeAndProxy()
	r.setCanaryPercent(100)
	r.replaceInFile("nginx-split-clients.conf", "events", "evnets")
	r.runCLI("flag", "kill", "checkout")
	require.Contains(t, r.waitForRouteStatus(`unknown directive "evnets"`), "shop-v2 100%")
	r.replaceInFile("nginx-split-clients.conf", "evnets", "events")
	r.waitForRouteStatus("in effect")
}

func TestRoutes_ReportEnvoyRejection(t *testing.T) {
	t.Parallel()
	r := newProxyFixtureWithShopRoute(t, envoy)
	r.replaceInFile(r.proxiesFile, "targets:", "targets:\n    own: []")
	taken, err := net.Listen("tcp", r.listenAddress)
	require.NoError(t, err)
	r.startEdgeAndProxy()
	require.Contains(t, r.waitForRouteStatus("NACK"), "already in use")
	taken.Close()
	r.stopProxy()
	r.waitForRouteStatus("no xDS client")
	r.startProxy()
	r.setCanaryPercent(100)
	r.createShopRouteForCheckout("stable=shop-v1,canary=own")
	require.Regexp(t, `shop-v2 100% +Envoy client "envoy-1" rejected .*'own'`, r.waitForRouteStatus("NACK"))
	require.Equal(t, "canary", r.backendReachedBy(userCookieHeader(0)))
	r.runCLI("flag", "kill", "checkout")
	r.waitForRouteStatus("in effect")
}

func TestRoutes_ReachCustomEnvoyListenerOverMutualTLS(t *testing.T) {
	t.Parallel()
	r := newProxyFixtureWithShopRoute(t, envoy)
	_, err := certificate.Make(r.folder, certificate.Subject{Names: []string{"edge"}},
		certificate.Subject{Names: []string{"envoy"}, Client: true})
	require.NoError(t, err)
	r.replaceInFile(r.proxiesFile, "listeners:\n    shop: "+r.listenAddress,
		"tls_cert_file: edge.pem\n  tls_key_file: edge.key\n  tls_client_ca_file: ca.pem")
	r.replaceInFile(r.proxiesFile, `shop-v2: ["127.0.0.1`, `shop-v2: ["localhost`)
	r.writeFile("envoy.yaml", r.readFile("envoy.yaml")+`      transport_socket:
        name: tls
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
          common_tls_context:
            tls_params: {tls_maximum_protocol_version: TLSv1_3}
            tls_certificates: [{certificate_chain: {filename: envoy.pem}, private_key: {filename: envoy.key}}]
            validation_context: {trusted_ca: {filename: ca.pem}}
  listeners:
    - address: {socket_address: {address: `+strings.Replace(r.listenAddress, ":", ", port_value: ", 1)+`}}
      filter_chains:
        - filters:
            - name: http
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: own
                rds: {route_config_name: shop, config_source: {ads: {}}}
                http_filters:
                  - {name: hoist, typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.lua.v3.Lua}}
                  - {name: router, typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router}}
`)
	r.startEdgeAndProxy()
	r.setCanaryPercent(50)
	for i, want := range r.server.checkoutVariantsFromSDK(t)[:100] {
		require.Equal(t, want, r.backendReachedBy(userCookieHeader(i)), userID(i))
	}
}

// Writing the file is not enough: nginx must be running and must have loaded it.
func TestRoutes_ReadBackFromNginx(t *testing.T) {
	t.Parallel()
	r := newProxyFixtureWithShopRoute(t, nginx)
	r.startEdgeAndProxy()
	r.setCanaryPercent(100)
	r.stopProxy()
	r.waitForRouteStatus("nginx does not respond")
	r.runCLI("flag", "kill", "checkout")
	waitFor(t, "a kill is written all the same", func() bool { return !strings.Contains(r.readFile("nginx/shop.route"), "shop-v2") })
	r.replaceInFile("nginx/hoist.js", "/nginx/'", "/lost/'")
	r.startProxy()
	r.waitForRouteStatus("nginx cannot read")
}
