//go:build unix

package contract

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/freeport"
)

var haproxyModes = []string{"tcp", "http"}

func freeAddresses(t *testing.T, n int) []string {
	addresses, err := freeport.Addresses(n)
	require.NoError(t, err)
	return addresses
}

type haproxy struct {
	t       *testing.T
	admin   string // address of the runtime API
	address string // of a load balancer
	config  string
	process *exec.Cmd
}

func startHAProxy(t *testing.T, config string) *haproxy {
	h, file := &haproxy{t: t, config: config, admin: freeAddresses(t, 1)[0]}, filepath.Join(t.TempDir(), "haproxy.cfg")
	global := fmt.Sprintf("global\n  nbthread 1\n  stats socket ipv4@%s level admin\n", h.admin)
	require.NoError(t, os.WriteFile(file, []byte(global+config), 0o600))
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

// waitForState waits until HAProxy's health checks have put the servers into the state UP or DOWN.
func (h *haproxy) waitForState(state string, servers ...string) {
	for _, name := range servers {
		line := regexp.MustCompile(`(?m)^hoist,` + name + `,.*,` + state + `,`)
		waitFor(h.t, name+" to be "+state, func() bool { return line.MatchString(h.runCommand("show stat")) })
	}
}

func (h *haproxy) countConnections(server string) int {
	return strings.Count(h.runCommand("show sess"), " srv="+server+" ")
}

// startRelays forwards the TCP connections of each address in from to the address in to with the same index.
func startRelays(t *testing.T, from, to []string) *haproxy {
	config := []string{"global\n  maxconn 500\ndefaults\n  timeout connect 10s\n  timeout client 5m\n  timeout server 5m\n"}
	for i := range from {
		config = append(config, fmt.Sprintf("listen relay-%d\n  bind %s\n  server peer %s\n", i, from[i], to[i]))
	}
	return startHAProxy(t, strings.Join(config, ""))
}

// The configurations of a load balancer.
const (
	manualConfig = "manual"      // examples/cluster/haproxy.cfg
	plainConfig  = "round robin" // checks only /readyz and closes no session, like a Kubernetes Service
)

func startLoadBalancer(t *testing.T, config, mode string, servers []string) *haproxy {
	example, err := os.ReadFile(filepath.Join(repoRoot, "examples", "cluster", "haproxy.cfg"))
	require.NoError(t, err)
	text, address := string(example), freeAddresses(t, 1)[0]
	for old, replacement := range map[string]string{
		"mode tcp": "mode " + mode, "127.0.0.1:7800": address,
		"127.0.0.1:7810": servers[0], "127.0.0.1:7820": servers[1], "127.0.0.1:7830": servers[2],
	} {
		require.Contains(t, text, old)
		text = strings.ReplaceAll(text, old, replacement)
	}
	if config == plainConfig {
		text = regexp.MustCompile(`\?current| on-marked-.*|.* backup track .*`).ReplaceAllString(text, "")
	}
	h := startHAProxy(t, text)
	h.address = address
	return h
}

// The faults of a server.
const (
	cutOff     = "cut off"          // its connections to the other servers fail at once
	dropping   = "dropping packets" // those connections deliver nothing
	frozen     = "frozen"
	crashed    = "crashed"
	terminated = "terminated"
)

// balancedCluster is the servers node-1 to node-3 behind one load balancer for each mode. Faults affect node-1.
type balancedCluster struct {
	t         *testing.T
	servers   []*server
	link      *haproxy            // relays the Raft connections from and to node-1
	balancers map[string]*haproxy // by mode
	gateRelay *haproxy            // nil until openGates
	gates     []string            // the addresses at which the load balancers expect node-2 and node-3
}

// startBalancedCluster returns a cluster whose load balancers reach only node-1 until openGates is called, so that every subscriber starts
// on the server that will fail.
func startBalancedCluster(t *testing.T, config string, serverOptions ...string) *balancedCluster {
	c := startRelayedCluster(t, "", serverOptions...)
	for _, mode := range haproxyModes {
		c.balancers[mode] = startLoadBalancer(t, config, mode, append([]string{c.servers[0].addresses[0]}, c.gates...))
	}
	c.waitForState("DOWN", "node-2", "node-3")
	c.waitForState("UP", "node-1")
	return c
}

// startRelayedCluster returns a cluster without load balancers. caFile is empty, unless the options turn on TLS.
func startRelayedCluster(t *testing.T, caFile string, serverOptions ...string) *balancedCluster {
	c := &balancedCluster{t: t, gates: freeAddresses(t, 2), balancers: map[string]*haproxy{}}
	var peers, gossip, via []string
	relays := freeAddresses(t, 3)
	for _, relay := range relays {
		s := &server{dir: t.TempDir(), addresses: freeAddresses(t, 3), caFile: caFile}
		c.servers = append(c.servers, s)
		peers, gossip, via = append(peers, s.addresses[1]), append(gossip, s.addresses[2]), append(via, s.addresses[1]+"="+relay)
	}
	c.link = startRelays(t, relays, peers)
	for i, s := range c.servers {
		dialVia := via[0]
		if i == 0 {
			dialVia = strings.Join(via[1:], ",")
		}
		options := []string{
			"--bootstrap-expect=3", fmt.Sprint("--node-name=node-", i+1), "--join", strings.Join(gossip, ","), "--dial-via", dialVia,
		}
		s.launch(t, append(options, serverOptions...)...)
		t.Cleanup(s.kill)
	}
	for _, s := range c.servers {
		s.runCLI(t, "health", "--current", "--wait")
	}
	token := c.servers[0].runCLI(t, "token", "bootstrap")
	for _, s := range c.servers {
		s.adminToken = token
	}
	return c
}

func (c *balancedCluster) waitForState(state string, servers ...string) {
	for _, balancer := range c.balancers {
		balancer.waitForState(state, servers...)
	}
}

// openGates makes all servers reachable, and the named server the leader.
func (c *balancedCluster) openGates(leader string) {
	waitFor(c.t, leader+" to lead", func() bool {
		_, err := c.servers[1].tryCLI("cluster", "transfer", leader)
		return err == nil
	})
	c.gateRelay = startRelays(c.t, c.gates, []string{c.servers[1].addresses[0], c.servers[2].addresses[0]})
	c.waitForState("UP", "node-1", "node-2", "node-3")
}

func (c *balancedCluster) injectFault(fault string) {
	if fault == cutOff {
		c.link.kill()
		return
	}
	if fault == dropping {
		require.NoError(c.t, c.link.process.Process.Signal(syscall.SIGSTOP))
		return
	}
	signal := map[string]syscall.Signal{frozen: syscall.SIGSTOP, crashed: syscall.SIGKILL, terminated: syscall.SIGTERM}[fault]
	require.NoError(c.t, c.servers[0].process.Process.Signal(signal))
}

// reset ends the fault frozen or cutOff, and closes the gates, so that the subscribers return to node-1.
func (c *balancedCluster) reset(fault string) {
	if fault == frozen {
		require.NoError(c.t, c.servers[0].process.Process.Signal(syscall.SIGCONT))
	} else {
		c.link = startHAProxy(c.t, c.link.config)
	}
	c.servers[0].runCLI(c.t, "health", "--current", "--wait")
	c.waitForState("UP", "node-1")
	c.gateRelay.kill()
	c.waitForState("DOWN", "node-2", "node-3")
}
