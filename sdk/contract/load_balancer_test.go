//go:build unix

package contract

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The tests of this file do not run in parallel with the others, whose load would cause elections.

func skipWithoutLoadBalancer(t *testing.T) {
	if _, err := exec.LookPath("haproxy"); err != nil || len(inProcessSDKs()) == 0 {
		t.Skip("it needs haproxy and a server SDK; run it with: make contract")
	}
}

type faultCase struct{ config, role, fault string }

func (c faultCase) String() string { return c.config + ", " + c.role + " " + c.fault }

func TestLoadBalancer_KillReachesEverySubscriber(t *testing.T) {
	skipWithoutLoadBalancer(t)
	for _, c := range []faultCase{{manualConfig, "leader", frozen}, {plainConfig, "follower", cutOff}} {
		t.Run(c.String(), func(t *testing.T) {
			t.Parallel()
			testKillBehindLoadBalancer(t, c)
		})
	}
}

// A frozen server behind plain round robin is missing, because the generic web provider never leaves a silent connection.
func TestLoadBalancer_KillSurvivesRemainingFaults(t *testing.T) {
	skipUnlessExhaustive(t)
	for _, c := range []faultCase{
		{manualConfig, "leader", cutOff}, {manualConfig, "follower", cutOff}, {manualConfig, "follower", frozen},
		{plainConfig, "leader", cutOff},
	} {
		t.Run(c.String(), func(t *testing.T) { testKillBehindLoadBalancer(t, c) })
	}
}

func skipUnlessExhaustive(t *testing.T) {
	if os.Getenv("HOIST_LOAD_BALANCER") == "" {
		t.Skip("takes several minutes; run it with: make bench-kills")
	}
}

func testKillBehindLoadBalancer(t *testing.T, c faultCase) {
	cluster := startBalancedCluster(t, c.config)
	s := newScenario(t, sdk{remote: true}, cluster.servers[1]) // pages need client-visible flags
	kinds := slices.Clone(selectedSDKs)
	if browsers := remoteSDKs(); len(browsers) > 0 {
		kinds = append(kinds, sdk{name: browsers[0].name, command: []string{"node", "generic/page.mjs"}, remote: true})
	}
	subscribers := map[string]*client{}
	for mode, balancer := range cluster.balancers {
		url := "http://" + balancer.address
		subscribers[mode+" edge"] = s.startSubscriber(inProcessSDKs()[0], s.startEdgeOf(url))
		for _, kind := range kinds {
			subscribers[mode+" "+kind.name+" "+kind.command[len(kind.command)-1]] = s.startSubscriber(kind, url)
		}
	}
	cluster.openGates(map[string]string{"leader": "node-1", "follower": "node-2"}[c.role])

	cluster.injectFault(c.fault)
	began, flags := time.Now(), []string{"payments", "search"}
	for i, flag := range flags {
		s.runCLI("flag kill " + flag + " --addr " + cluster.balancers[haproxyModes[i]].address)
	}
	waitForKills(t, subscribers, flags...)
	t.Logf("all subscribers served the kills %s after the fault", time.Since(began).Round(time.Second))
	if c.config == manualConfig {
		for _, balancer := range cluster.balancers {
			waitFor(t, "all connections to leave the faulty server", func() bool { return balancer.countConnections("node-1") == 0 })
		}
	}
	if c.fault == cutOff {
		s := subscribers["tcp edge"].s // it has a server token
		waitFor(t, "the faulty server to close a report's connection", func() bool { return s.closesReportConnection(cluster.servers[0]) })
		waitFor(t, "a healthy server to keep it", func() bool { return !s.closesReportConnection(cluster.servers[1]) })
		requireCommandsBypassFaultyServer(t, cluster)
	}
}

// startSubscriber starts a client of any SDK in the scenario's environment.
func (s *scenario) startSubscriber(kind sdk, url string) *client {
	ofSDK := *s
	ofSDK.sdk = kind
	if !kind.remote {
		ofSDK.token = s.createToken("srv")
	}
	c := ofSDK.startReadyClient(object{"addr": url})
	c.requireVariant("payments", "on")
	return c
}

func waitForKills(t *testing.T, subscribers map[string]*client, flags ...string) {
	for name, c := range subscribers {
		for _, flag := range flags {
			waitFor(t, name+" to serve the kill", func() bool {
				result := c.evaluateBooleanForAnn(flag)
				require.Empty(t, result.ErrorCode, name)
				return result.Variant == "off"
			})
		}
	}
}

func requireCommandsBypassFaultyServer(t *testing.T, cluster *balancedCluster) {
	faulty, file := cluster.servers[0], filepath.Join(t.TempDir(), "backup")
	for _, addr := range []string{faulty.url(), cluster.balancers["tcp"].address, cluster.balancers["http"].address} {
		_, err := faulty.tryCLI("doctor", "--addr", addr)
		require.ErrorContains(t, err, "node-1 is cut off")
		require.NotRegexp(t, `recover|no leader|node-1 is stale|does not respond to the other servers at`, err.Error())
		require.Regexp(t, `leader +node-[23]`, faulty.runCLI(t, "cluster", "status", "--addr", addr))
		for range cluster.servers {
			require.Regexp(t, `node-[23] wrote it`, faulty.runCLI(t, "cluster", "backup", file, "--addr", addr))
		}
	}
}

func TestLoadBalancer_RestoreNeedsNoOtherAddress(t *testing.T) {
	skipWithoutLoadBalancer(t)
	cluster := startBalancedCluster(t, manualConfig, "--http-advertise", freeAddresses(t, 1)[0])
	cluster.openGates("node-2")
	follower, file := cluster.servers[0], filepath.Join(t.TempDir(), "backup")
	cluster.servers[1].runCLI(t, "cluster", "backup", file)
	_, err := follower.tryCLI("cluster", "restore", file, "--yes")
	require.ErrorContains(t, err, "hoist cluster transfer node-1")
	for _, balancer := range cluster.balancers {
		for range cluster.servers {
			require.Contains(t, follower.runCLI(t, "cluster", "restore", file, "--yes", "--addr", balancer.address), "restored: epoch")
		}
	}
}

func TestLoadBalancer_DrainIsNotAnError(t *testing.T) {
	skipWithoutLoadBalancer(t)
	cluster := startBalancedCluster(t, manualConfig, "--drain-time=1h")
	s := newScenario(t, sdk{remote: true}, cluster.servers[1])
	subscribers := map[string]*client{}
	for mode, balancer := range cluster.balancers {
		for _, kind := range selectedSDKs {
			subscribers[mode+" "+kind.name] = s.startSubscriber(kind, "http://"+balancer.address)
		}
	}
	cluster.openGates("node-2")
	for _, balancer := range cluster.balancers {
		// Otherwise a subscriber could, rarely, be returning to node-1 at the very moment at which its connections are closed.
		require.Empty(t, balancer.runCommand("set weight hoist/node-1 0"))
	}
	require.NoError(t, cluster.servers[0].process.Process.Signal(syscall.SIGTERM))
	cluster.waitForState("DOWN", "node-1")
	s.killFlag("payments")
	waitForKills(t, subscribers, "payments")
	for name, c := range subscribers {
		require.Empty(t, c.exitAndGrepLog(""), name)
		require.NotContains(t, c.eventKinds(), "ERROR", name)
	}
}

func TestLoadBalancer_ServesWithoutQuorum(t *testing.T) {
	skipUnlessExhaustive(t)
	cluster := startBalancedCluster(t, manualConfig)
	s := newScenario(t, inProcessSDKs()[0], cluster.servers[0])
	cluster.openGates("node-2")
	cluster.injectFault(cutOff)
	third := cluster.servers[2].process.Process
	require.NoError(t, third.Signal(syscall.SIGSTOP))
	cluster.waitForState("DOWN", "node-1", "node-2", "node-3", "node-3-stale")

	subscribers := map[string]*client{}
	for mode, balancer := range cluster.balancers {
		subscribers[mode] = s.startReadyClient(object{"addr": balancer.address})
		subscribers[mode].requireVariant("payments", "on")
		_, err := s.server.tryCLI("doctor", "--addr", balancer.address)
		require.ErrorContains(t, err, "sees no leader: it is cut off, or too few servers are running")
		s.server.runCLI(t, "cluster", "backup", s.tempFilePath(), "--addr", balancer.address)
	}
	require.NoError(t, third.Signal(syscall.SIGCONT))
	cluster.waitForState("UP", "node-2", "node-3")
	s.runCLI("flag kill payments --addr " + cluster.balancers["tcp"].address)
	waitForKills(t, subscribers, "payments")
}

// This benchmark is a test because the harness needs a testing.T. It fails if a median is outside its limit.
func TestLoadBalancer_KillArrivesWithinLimits(t *testing.T) {
	skipUnlessExhaustive(t)
	const runs = 5
	for _, row := range []struct {
		config, fault string
		limit         time.Duration
	}{{manualConfig, cutOff, 15 * time.Second}, {manualConfig, frozen, 15 * time.Second}, {plainConfig, cutOff, 20 * time.Second}} {
		t.Run(row.config+", "+row.fault, func(t *testing.T) {
			times := measureKills(t, row.config, row.fault, runs)
			slices.Sort(times)
			t.Logf("median %.1f s; limit %s", times[runs/2].Seconds(), row.limit)
			require.LessOrEqual(t, times[runs/2], row.limit)
		})
	}
}

// measureKills returns the times from the fault of a follower, which a kill follows at once, until the last of its 20 SDKs serves the kill.
func measureKills(t *testing.T, config, fault string, runs int) (times []time.Duration) {
	cluster := startBalancedCluster(t, config)
	s := newScenario(t, sdk{remote: true}, cluster.servers[1])
	subscribers := map[string]*client{}
	for mode, balancer := range cluster.balancers {
		for i := range 10 {
			kind := selectedSDKs[i%len(selectedSDKs)]
			subscribers[fmt.Sprint(mode, " ", kind.name, " ", i)] = s.startSubscriber(kind, "http://"+balancer.address)
		}
	}
	for run := range runs {
		if run > 0 {
			cluster.reset(fault)
			s.runCLI("flag unkill payments")
			for _, c := range subscribers {
				c.waitForVariant("payments", "on")
			}
		}
		cluster.openGates("node-2")
		cluster.injectFault(fault)
		began := time.Now()
		s.killFlag("payments")
		waitForKills(t, subscribers, "payments")
		times = append(times, time.Since(began))
		t.Logf("run %d: %.1f s", run+1, times[run].Seconds())
	}
	return times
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
