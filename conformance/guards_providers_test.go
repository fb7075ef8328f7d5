package conformance

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	grpcxds "google.golang.org/grpc/xds"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// Metrics for startPrometheusGuard. Their arguments are the address, the selector and minSample.
const (
	ratioMetric = `failureCondition: 'result[0] > 0.05', prometheus: {address: "http://%s",
  query: 'sum(increase(errors_total%[2]s[5m])) / (sum(increase(requests_total%[2]s[5m])) > %d)'}`
	burnRateMetric = `burnRate: {address: "http://%s", objective: 0.99,
  bad: 'increase(errors_total%[2]s[{{window}}])', total: 'increase(requests_total%[2]s[{{window}}]) > %d'}`
)

// startPrometheusGuard runs a Prometheus that scrapes each canary.
func startPrometheusGuard(metric string) func(*testing.T, server, []*guardCase) {
	return func(t *testing.T, _ server, cells []*guardCase) {
		folder, free := t.TempDir(), freeAddresses(t, 2)
		config := "scrape_configs:\n- job_name: canaries\n  scrape_interval: 1s\n  static_configs:\n"
		for _, c := range cells {
			canary, address := startHTTPService(t, c.scenario), free[0]
			if c.scenario == providerDown {
				address = free[1]
			}
			config += fmt.Sprintf("  - {targets: [%q], labels: {flag: %s}}\n", canary, c.scenario)
			c.metric = fmt.Sprintf(metric, address, `{flag="{{args.flag}}",variant="{{args.cohort}}"}`, minSampleSize)
			c.useHTTPTraffic(t, canary)
		}
		require.NoError(t, os.WriteFile(filepath.Join(folder, "prometheus.yml"), []byte(config), 0o600))
		process := exec.Command("prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", "--web.listen-address="+free[0])
		process.Dir = folder
		require.NoError(t, process.Start())
		t.Cleanup(func() { process.Process.Kill(); process.Wait() })
		// Before the first scrapes every cell would have no data, whatever its scenario.
		scraped := fmt.Sprintf("http://%s/api/v1/query?query=%s", free[0],
			url.QueryEscape(fmt.Sprintf("count(count_over_time(up[5m]) > 1) == %d", len(cells))))
		waitFor(t, "Prometheus has scraped every canary twice", func() bool {
			response, err := http.Get(scraped)
			if err != nil {
				return false
			}
			defer response.Body.Close()
			body, _ := io.ReadAll(response.Body)
			return strings.Contains(string(body), `"value"`)
		})
	}
}

// startWebGuard queries each canary's own JSON endpoint.
func startWebGuard(t *testing.T, _ server, cells []*guardCase) {
	for _, c := range cells {
		canary := startHTTPService(t, c.scenario)
		c.useHTTPTraffic(t, canary)
		timeout := guardTimeout
		switch c.scenario {
		case providerDown:
			canary = freeAddresses(t, 1)[0]
		case hangs:
			timeout = clientTimeout
		}
		c.metric = fmt.Sprintf(
			`failureCondition: 'asFloat(result) > 0.05', web: {url: "http://%s/stats?v={{args.cohort}}", jsonPath: $.errorRate, timeout: %s}`,
			canary,
			timeout,
		)
	}
}

// startProxyGuard gives each cell a route. configure starts an edge and its proxy for some cells; those whose scenario affects a whole edge
// or proxy get their own.
func startProxyGuard(configure func(*proxyFixture, []*guardCase)) func(*testing.T, server, []*guardCase) {
	return func(t *testing.T, s server, cells []*guardCase) {
		routes := hoistv1connect.NewRouteServiceClient(s.adminClient(), s.url)
		groups := map[canaryScenario][]*guardCase{}
		for _, c := range cells {
			key, condition, group := string(c.scenario), "result > 0.05", healthy
			switch c.scenario {
			case notANumber:
				condition = "result / stable > 2" // neither version has errors
			case providerDown, notInstrumented:
				group = c.scenario
			}
			groups[group] = append(groups[group], c)
			c.metric = fmt.Sprintf("failureCondition: %s, traffic: {route: %s, minRequests: %d}", condition, key, minSampleSize)
			_, err := routes.Put(t.Context(), &hoistv1.PutRouteRequest{
				Environment: "dev", Route: &hoistv1.Route{Key: key, Flag: key, User: "X-User",
					Targets: []*hoistv1.RouteTarget{{Variant: "stable", Target: key + "-v1"}, {Variant: "canary", Target: key + "-v2"}}},
			})
			require.NoError(t, err)
		}
		edges := map[canaryScenario]*proxyFixture{}
		for name, group := range groups {
			edges[name] = &proxyFixture{t: t, server: s, folder: socketFolder(t)}
			configure(edges[name], group)
		}
		for _, c := range cells {
			waitFor(t, "the proxy has route "+string(c.scenario), func() bool {
				got, err := routes.Get(t.Context(), &hoistv1.GetRouteRequest{Environment: "dev", Key: string(c.scenario)})
				outputs := got.GetRoute().GetOutputs()
				return err == nil && len(outputs) == 1 && outputs[0].GetProblem() == ""
			})
		}
		groups[providerDown][0].prepare = edges[providerDown].stopEdge
	}
}

func readProxyExample(t *testing.T, name string) string {
	text, err := os.ReadFile(filepath.Join("../examples/proxies", name))
	require.NoError(t, err)
	return string(text)
}

func routeListYAML(cells []*guardCase) string {
	var keys []string
	for _, c := range cells {
		keys = append(keys, string(c.scenario))
	}
	return "[" + strings.Join(keys, ", ") + "]"
}

func configureHAProxy(r *proxyFixture, cells []*guardCase) {
	config, _, _ := strings.Cut(readProxyExample(r.t, "haproxy.cfg"), "frontend web")
	config += "\toption abortonclose\n"
	stable := startHTTPService(r.t, healthy)
	for _, c := range cells {
		free := freeAddresses(r.t, 2)
		backend, canary := fmt.Sprintf("%%[lua.hoist(%s)]", c.scenario), startHTTPService(r.t, c.scenario)
		switch c.scenario {
		case noHealthyHost:
			canary = free[1] + " check inter 100ms"
		case notInstrumented:
			backend = "bypass"
			config += "backend bypass\n\tserver one " + canary + "\n"
		case halfStaysOpen:
			canary += "\n\ttimeout server 1h"
		}
		config += fmt.Sprintf(
			"frontend %s\n\tbind %s\n\tuse_backend %s\nbackend %[1]s-v1\n\tserver one %[4]s\nbackend %[1]s-v2\n\tserver one %[5]s\n",
			c.scenario, free[0], backend, stable, canary)
		c.useHTTPTraffic(r.t, free[0])
	}
	r.realProxy = haproxy
	r.writeFile("haproxy.cfg", config)
	r.writeFile(r.proxiesFile, readProxyExample(r.t, r.proxiesFile)+"  routes: "+routeListYAML(cells)+"\n")
	r.startEdgeAndProxy()
}

// unhealthyCluster is a cluster of Envoy's own whose only host fails its health check.
const unhealthyCluster = `    - name: %s-v2
      health_checks: [{timeout: 1s, interval: 1s, unhealthy_threshold: 1, healthy_threshold: 1, tcp_health_check: {}}]
      common_lb_config: {healthy_panic_threshold: {value: 0}}
      load_assignment:
        cluster_name: %[1]s-v2
        endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: %s}}}}]}]
`

// xdsProxiesYAML is the edge's file up to its list of targets.
func xdsProxiesYAML(listen string, cells []*guardCase) string {
	return fmt.Sprintf("web-1:\n  kind: xds\n  listen: %s\n  folder: xds\n  routes: %s\n  targets:\n", listen, routeListYAML(cells))
}

func configureEnvoy(r *proxyFixture, cells []*guardCase) {
	port := func(address string) string { return strings.TrimPrefix(address, "127.0.0.1:") }
	xds, stable := freeAddresses(r.t, 1)[0], startHTTPService(r.t, healthy)
	config := strings.Replace(readProxyExample(r.t, "envoy.yaml"), "18000", port(xds), 1)
	proxies, listeners := xdsProxiesYAML(xds, cells), "  listeners:\n"
	for _, c := range cells {
		free, canary := freeAddresses(r.t, 2), strconv.Quote(startHTTPService(r.t, c.scenario))
		switch c.scenario {
		case noHealthyHost:
			config, canary = config+fmt.Sprintf(unhealthyCluster, c.scenario, port(free[1])), ""
		case notInstrumented:
			config = config[:strings.Index(config, "cluster_manager:")] + config[strings.Index(config, "static_resources:"):]
		}
		proxies += fmt.Sprintf("    %s-v1: [%q]\n    %[1]s-v2: [%[3]s]\n", c.scenario, stable, canary)
		listeners += fmt.Sprintf("    %s: %s\n", c.scenario, free[0])
		c.useHTTPTraffic(r.t, free[0])
	}
	r.realProxy = envoy
	r.writeFile("envoy.yaml", config)
	r.writeFile(r.proxiesFile, proxies+listeners)
	r.startEdgeAndProxy()
}

func configureGRPC(r *proxyFixture, cells []*guardCase) {
	xds, stable := freeAddresses(r.t, 1)[0], startGRPCService(r.t, healthy)
	proxies, canaries := xdsProxiesYAML(xds, cells), map[canaryScenario]string{}
	for _, c := range cells {
		canaries[c.scenario] = startGRPCService(r.t, c.scenario)
		proxies += fmt.Sprintf("    %s-v1: [%q]\n    %[1]s-v2: [%[3]q]\n", c.scenario, stable, canaries[c.scenario])
	}
	r.proxiesFile, r.edgeToken = "proxies.yaml", r.runCLI("token", "create", "--kind", "edge", "-e", "dev", "--name", "edge")
	r.writeFile(r.proxiesFile, proxies)
	r.startEdge()
	resolver, err := grpcxds.NewXDSResolverWithConfigForTesting(
		[]byte(strings.Replace(readProxyExample(r.t, "grpc-bootstrap.json"), "127.0.0.1:18000", xds, 1)))
	require.NoError(r.t, err)
	dial := func(target string) healthv1.HealthClient {
		connection, err := grpc.NewClient(target, grpc.WithResolvers(resolver), grpc.WithTransportCredentials(insecure.NewCredentials()))
		require.NoError(r.t, err)
		r.t.Cleanup(func() { connection.Close() })
		connection.Connect()
		return healthv1.NewHealthClient(connection)
	}
	for _, c := range cells {
		client := dial("xds:///" + string(c.scenario))
		if c.scenario == notInstrumented { // its calls bypass xDS
			client = dial("passthrough:///" + canaries[c.scenario])
		}
		c.sendRequest = func(ctx context.Context, _ int) {
			ctx, cancel := c.scenario.clientContext(ctx)
			defer cancel()
			client.Check(ctx, &healthv1.HealthCheckRequest{})
		}
	}
}
