package conformance

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// realProxy is a proxy from examples/proxies that applies splits locally.
type realProxy struct {
	name, proxiesFile string // proxies is the file for the edge
	requiredFile      string // a required file in addition to the binary
	command           []string
}

var (
	haproxy = realProxy{"haproxy", "proxies.yaml", "/", []string{"haproxy", "-db", "-f", "haproxy.cfg"}}
	envoy   = realProxy{
		"envoy", "proxies-xds.yaml", "/",
		[]string{"envoy", "-c", "envoy.yaml", "--disable-hot-restart", "--concurrency", "2", "-l", "warn"},
	}
	nginx = realProxy{"nginx", "proxies-nginx.yaml", "/usr/lib/nginx/modules/ngx_http_js_module.so",
		[]string{"nginx", "-p", ".", "-c", "nginx-route.conf", "-e", "stderr", "-g", "daemon off; master_process off;"}}
	nginxSplitClients = realProxy{"split_clients", "proxies-split-clients.yaml", "/",
		[]string{"nginx", "-p", ".", "-c", "nginx-split-clients.conf", "-e", "stderr", "-g", "daemon off;"}}
)

// proxyFixture is a real proxy with the files of examples/proxies, two versions of a shop, a server and an edge.
type proxyFixture struct {
	realProxy
	t                     *testing.T
	server                server
	folder, listenAddress string
	edgeToken             string
	client                *http.Client
	canary                *httptest.Server
	canaryFails           atomic.Bool // the canary returns 500
	proxyProcess          *exec.Cmd
	proxyOutput           strings.Builder
	stopServer, stopEdge  func()
}

// forEachProxyWithShopRoute runs a test with each proxy. The test may edit the files before it calls up.
func forEachProxyWithShopRoute(t *testing.T, proxies []realProxy, test func(*testing.T, *proxyFixture)) {
	for _, proxy := range proxies {
		t.Run(proxy.name, func(t *testing.T) {
			t.Parallel()
			test(t, newProxyFixtureWithShopRoute(t, proxy))
		})
	}
}

// socketFolder returns a temporary folder. The path of t.TempDir is too long for a Unix socket.
func socketFolder(t *testing.T) string {
	folder, err := os.MkdirTemp("", "routed-")
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(folder) })
	return folder
}

func newProxyFixtureWithShopRoute(t *testing.T, proxy realProxy) *proxyFixture {
	skipUnlessInstalled(t, proxy.command[0])
	if _, err := os.Stat(proxy.requiredFile); err != nil {
		t.Skipf("%s is not installed: %v", proxy.name, err)
	}
	r := &proxyFixture{
		realProxy: proxy, t: t, folder: socketFolder(t),
		client: &http.Client{Timeout: time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: 64}},
	}
	t.Cleanup(r.client.CloseIdleConnections)
	version := func(name string) *httptest.Server {
		backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
			if name == "canary" && r.canaryFails.Load() {
				w.WriteHeader(http.StatusInternalServerError)
			}
			serveShop(name, w, request)
		}))
		t.Cleanup(backend.Close)
		return backend
	}
	r.server, r.stopServer = startStoppableDevServer(t, "../examples/proxies/flags.yaml")
	stable := version("stable")
	r.canary = version("canary")
	free := freeAddresses(t, 2)
	r.listenAddress = free[0]
	_, port, _ := strings.Cut(free[1], ":")
	places := strings.NewReplacer("127.0.0.1:8000", r.listenAddress, "18000", port, "8009", port,
		"127.0.0.1:8001", stable.Listener.Addr().String(), "127.0.0.1:8002", r.canary.Listener.Addr().String())
	files, err := os.ReadDir("../examples/proxies")
	require.NoError(t, err)
	for _, file := range files {
		if file.Type().IsRegular() {
			text, err := os.ReadFile(filepath.Join("../examples/proxies", file.Name()))
			require.NoError(t, err)
			r.writeFile(file.Name(), places.Replace(string(text)))
		}
	}
	r.createShopRouteForCheckout("stable=shop-v1,canary=shop-v2")
	return r
}

func (f *proxyFixture) runCLI(args ...string) string { return f.server.runCLI(f.t, args...) }

func (f *proxyFixture) createShopRouteForCheckout(to string, options ...string) {
	f.runCLI(append([]string{"route", "set", "shop", "--flag", "checkout", "--user", "cookie:uid", "--to", to}, options...)...)
}

func (f *proxyFixture) readFile(name string) string {
	text, err := os.ReadFile(filepath.Join(f.folder, name))
	require.NoError(f.t, err)
	return string(text)
}

func (f *proxyFixture) writeFile(name, text string) {
	require.NoError(f.t, os.WriteFile(filepath.Join(f.folder, name), []byte(text), 0o600))
}

func (f *proxyFixture) replaceInFile(name, old, with string) {
	require.Contains(f.t, f.readFile(name), old)
	f.writeFile(name, strings.Replace(f.readFile(name), old, with, 1))
}

// startEdgeAndProxy starts the edge and the proxy.
func (f *proxyFixture) startEdgeAndProxy() {
	f.edgeToken = f.runCLI("token", "create", "--kind", "edge", "-e", "dev", "--name", "edge")
	f.startEdge()
	f.startProxy()
	f.t.Cleanup(func() {
		if f.stopProxy(); f.t.Failed() {
			f.t.Log(f.proxyOutput.String())
		}
	})
}

// startProxy starts the proxy.
func (f *proxyFixture) startProxy() {
	f.proxyProcess = exec.Command(f.command[0], f.command[1:]...)
	f.proxyProcess.Dir, f.proxyProcess.Stdout, f.proxyProcess.Stderr = f.folder, &f.proxyOutput, &f.proxyOutput
	require.NoError(f.t, f.proxyProcess.Start())
}

func (f *proxyFixture) stopProxy() {
	_ = f.proxyProcess.Process.Signal(syscall.SIGTERM) // SIGKILL would orphan nginx's workers
	_ = f.proxyProcess.Wait()                          // the exit status is known
}

// waitForRouteStatus waits until the output of `hoist route status` contains the words, and returns the output.
func (f *proxyFixture) waitForRouteStatus(words string) string {
	f.t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(200 * time.Millisecond) {
		if status := f.runCLI("route", "status", "shop"); strings.Contains(status, words) || time.Now().After(end) {
			require.Contains(f.t, status, words)
			return status
		}
	}
}

// setCanaryPercent sets the canary's percentage, and waits until the proxy serves it.
func (f *proxyFixture) setCanaryPercent(percent int) {
	f.t.Helper()
	f.runCLI("route", "set-split", "shop", fmt.Sprintf("stable=%d%%,canary=%d%%", 100-percent, percent))
	f.waitForRouteStatus("in effect")
	waitFor(f.t, "the proxy serves", func() bool { return f.backendReachedBy() == "stable" || f.backendReachedBy() == "canary" })
}

// backendReachedBy returns the backend that a request with these headers reaches, or an error message.
func (f *proxyFixture) backendReachedBy(headers ...string) string {
	request, _ := http.NewRequest(http.MethodGet, "http://"+f.listenAddress+"/cart?item=1", nil)
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Add(name, value)
	}
	response, err := f.client.Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // a partial body matches no version
	return string(body)
}

// startEdge runs `hoist edge` in the folder of the proxy until stopEdge is called.
func (f *proxyFixture) startEdge() {
	t := f.t
	t.Helper()
	path, err := hoistBinary()
	require.NoError(t, err)
	process := exec.Command(path, "edge", "--upstream", f.server.url, "--http", "127.0.0.1:0",
		"--stop-with-stdin", "--proxies-file", f.proxiesFile)
	process.Dir = f.folder
	process.Env = append(os.Environ(), "HOIST_TOKEN="+f.edgeToken)
	stdin, err := process.StdinPipe()
	require.NoError(t, err)
	stdout, err := process.StdoutPipe()
	require.NoError(t, err)
	var log strings.Builder
	process.Stderr = &log
	require.NoError(t, process.Start())
	require.True(t, bufio.NewScanner(stdout).Scan(), "hoist edge printed no address")
	stopped := false
	f.stopEdge = func() {
		if stopped {
			return
		}
		stopped = true
		require.NoError(t, stdin.Close())
		require.NoError(t, process.Wait(), "hoist edge: %s", &log)
		if t.Failed() {
			t.Log(log.String())
		}
	}
	t.Cleanup(f.stopEdge)
}
