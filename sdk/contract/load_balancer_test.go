//go:build unix

package contract

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/freeport"
)

// The idle timeouts exceed the interval of usage reports, so HAProxy ends no connection that a subscriber still uses.
const haproxyDefaults = `defaults
  timeout connect 10s
  timeout client 35s
  timeout server 35s
  timeout client-fin 1s
  timeout server-fin 1s
  option abortonclose
`

var haproxyModes = []string{"tcp", "http"}

func freeAddresses(t *testing.T, n int) []string {
	addresses, err := freeport.Addresses(n)
	require.NoError(t, err)
	return addresses
}

type haproxy struct {
	t       *testing.T
	admin   string // address of the runtime API
	process *exec.Cmd
}

func startHAProxy(t *testing.T, proxies string) *haproxy {
	h, file := &haproxy{t: t, admin: freeAddresses(t, 1)[0]}, filepath.Join(t.TempDir(), "haproxy.cfg")
	global := fmt.Sprintf("global\n  maxconn 200\n  nbthread 1\n  stats socket ipv4@%s level admin\n", h.admin)
	require.NoError(t, os.WriteFile(file, []byte(global+haproxyDefaults+proxies), 0o600))
	out, err := exec.Command("haproxy", "-c", "-f", file).CombinedOutput()
	require.NoError(t, err, "%s", out)
	h.process = exec.Command("haproxy", "-db", "-f", file)
	require.NoError(t, h.process.Start())
	t.Cleanup(h.kill)
	h.runCommand("show info")
	return h
}

func (h *haproxy) kill() {
	h.process.Process.Kill()
	h.process.Wait()
}

func (h *haproxy) runCommand(command string) string {
	var conn net.Conn
	waitFor(h.t, "HAProxy", func() bool {
		conn, _ = net.Dial("tcp", h.admin)
		return conn != nil
	})
	defer conn.Close()
	fmt.Fprintln(conn, command)
	out, err := io.ReadAll(conn)
	require.NoError(h.t, err)
	return strings.TrimSpace(string(out))
}

// setWeight decides whether a server gets new connections. It does not affect open connections.
func (h *haproxy) setWeight(server string, weight int) {
	for _, mode := range haproxyModes {
		require.Empty(h.t, h.runCommand(fmt.Sprintf("set weight %s/%s %d", mode, server, weight)))
	}
}

func (h *haproxy) countConnections(server string) int {
	return strings.Count(h.runCommand("show sess"), " srv="+server+" ")
}

// startCluster starts the servers faulty, healthy-1 and healthy-2. The Raft connections of the first pass through link.
func startCluster(t *testing.T) (servers []*server, link *haproxy) {
	var relays string
	var gossip, via []string
	for i, relay := range freeAddresses(t, 3) {
		s := &server{dir: t.TempDir(), addresses: freeAddresses(t, 3)}
		servers, gossip, via = append(servers, s), append(gossip, s.addresses[2]), append(via, s.addresses[1]+"="+relay)
		relays += fmt.Sprintf("listen relay-%d\n  bind %s\n  server peer %s\n", i, relay, s.addresses[1])
	}
	link = startHAProxy(t, relays)
	for i, name := range []string{"faulty", "healthy-1", "healthy-2"} {
		dialVia := via[0]
		if i == 0 {
			dialVia = strings.Join(via[1:], ",")
		}
		servers[i].launch(t, "--bootstrap-expect=3", "--node-name", name, "--join", strings.Join(gossip, ","), "--dial-via", dialVia)
		t.Cleanup(servers[i].kill)
	}
	for _, s := range servers {
		s.runCLI(t, "health", "--current", "--wait")
	}
	token := servers[0].runCLI(t, "token", "bootstrap")
	for _, s := range servers {
		s.adminToken = token
	}
	return servers, link
}

// Each case has its own cluster, so that the cases run in parallel. In both of HAProxy's modes, an edge and every SDK have only HAProxy's
// address, and start on the server that then fails.
func TestLoadBalancer_KillReachesEverySubscriber(t *testing.T) {
	if _, err := exec.LookPath("haproxy"); err != nil || len(inProcessSDKs()) == 0 {
		t.Skip("it needs haproxy and a server SDK; run it with: make contract")
	}
	// The test does not run in parallel with the others, whose load would cause elections.
	for role, leader := range map[string]string{"leader": "faulty", "follower": "healthy-1"} {
		for _, fault := range []string{"cut off", "frozen"} {
			t.Run(role+" "+fault, func(t *testing.T) {
				t.Parallel()
				testKillBehindLoadBalancer(t, leader, fault)
			})
		}
	}
}

func testKillBehindLoadBalancer(t *testing.T, leader, fault string) {
	servers, link := startCluster(t)
	s := newScenario(t, inProcessSDKs()[0], servers[1])
	var proxies string
	addresses := freeAddresses(t, len(haproxyModes))
	for i, mode := range haproxyModes {
		proxies += fmt.Sprintf(`listen %[1]s
  mode %[1]s
  bind %s
  balance roundrobin
  server faulty %s
  server healthy-1 %s weight 0
  server healthy-2 %s weight 0
`, mode, addresses[i], servers[0].addresses[0], servers[1].addresses[0], servers[2].addresses[0])
	}
	balancer := startHAProxy(t, proxies)

	subscribers := map[string]*client{}
	for i, mode := range haproxyModes {
		subscribers[mode+" edge"] = s.startReadyClient(object{"addr": s.startEdgeOf("http://" + addresses[i])})
		for _, sdk := range inProcessSDKs() {
			ofSDK := *s
			ofSDK.sdk = sdk
			subscribers[mode+" "+sdk.name] = ofSDK.startReadyClient(object{"addr": addresses[i]})
		}
	}
	waitFor(t, leader+" to lead", func() bool {
		_, err := servers[1].tryCLI("cluster", "transfer", leader)
		return err == nil
	})
	waitFor(t, "all streams", func() bool { return balancer.countConnections("faulty") >= len(subscribers) })

	if fault == "frozen" {
		require.NoError(t, servers[0].process.Process.Signal(syscall.SIGSTOP))
	} else {
		link.kill()
	}
	began := time.Now()
	balancer.setWeight("healthy-1", 1)
	balancer.setWeight("healthy-2", 1)
	flags := []string{"payments", "search"}
	for i, flag := range flags {
		s.runCLI("flag kill " + flag + " --addr " + addresses[i])
	}
	// A subscriber could otherwise return to the faulty server any number of times.
	balancer.setWeight("faulty", 0)
	t.Logf("both kills succeeded after %s", time.Since(began).Round(time.Second))

	for name, c := range subscribers {
		for _, flag := range flags {
			waitFor(t, name+" to serve the kill", func() bool {
				result := c.evaluateBooleanForAnn(flag)
				require.Empty(t, result.ErrorCode, name)
				return result.Variant == "off"
			})
		}
	}
	t.Logf("all subscribers served them after %s", time.Since(began).Round(time.Second))
	waitFor(t, "all connections to leave the faulty server", func() bool { return balancer.countConnections("faulty") == 0 })
	t.Logf("the last connection left after %s", time.Since(began).Round(time.Second))

	if fault == "cut off" {
		waitFor(t, "the faulty server to close a report's connection", func() bool { return s.closesReportConnection(servers[0]) })
		waitFor(t, "a healthy server to keep it", func() bool { return !s.closesReportConnection(servers[1]) })
	}
}

func (s *scenario) closesReportConnection(target *server) bool {
	request, err := http.NewRequest(http.MethodPost, target.url()+"/hoist.v1.SyncService/ReportUse", strings.NewReader("{}"))
	require.NoError(s, err)
	request.Header = http.Header{"Authorization": {"Bearer " + s.token}, "Content-Type": {"application/json"}}
	response, err := upstreamTransport.RoundTrip(request)
	require.NoError(s, err)
	defer response.Body.Close()
	require.Equal(s, http.StatusOK, response.StatusCode)
	return response.Close
}
