package conformance

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/open-feature/go-sdk/openfeature"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/freeport"
	"github.com/hoistflags/hoist/transport/client"
)

// hoistProcess is a hoist process that runs until it is killed or the test ends.
type hoistProcess struct {
	t      *testing.T
	args   []string
	env    []string // added to that of the test
	cmd    *exec.Cmd
	stdin  io.Closer
	stderr *os.File
}

// startHoist starts hoist with these arguments.
func startHoist(t *testing.T, args ...string) *hoistProcess {
	t.Helper()
	return startHoistWithEnv(t, nil, args...)
}

func startHoistWithEnv(t *testing.T, env []string, args ...string) *hoistProcess {
	t.Helper()
	log, err := os.CreateTemp(t.TempDir(), "log")
	require.NoError(t, err)
	p := &hoistProcess{t: t, args: args, env: env, stderr: log}
	p.start()
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			text, _ := os.ReadFile(log.Name()) // for diagnostics only
			t.Logf("%s:\n%s", strings.Join(args, " "), text[max(0, len(text)-4000):])
		}
		_ = log.Close() // only the child wrote to it
	})
	return p
}

func (p *hoistProcess) start() {
	p.t.Helper()
	path, err := hoistBinary()
	require.NoError(p.t, err)
	p.cmd = exec.Command(path, append(p.args, "--stop-with-stdin")...)
	p.cmd.Env = append(os.Environ(), p.env...)
	p.cmd.Stdout, p.cmd.Stderr = p.stderr, p.stderr
	p.stdin, err = p.cmd.StdinPipe()
	require.NoError(p.t, err)
	require.NoError(p.t, p.cmd.Start())
}

// kill terminates the process with SIGKILL.
func (p *hoistProcess) kill() {
	if p.cmd != nil {
		_ = p.cmd.Process.Kill() // it may be dead already
		_ = p.cmd.Wait()         // the exit status is known
		p.cmd = nil
	}
}

// freeAddresses returns free ports that stay unused while their server starts or restarts.
func freeAddresses(t *testing.T, count int) []string {
	t.Helper()
	all, err := freeport.Addresses(count)
	require.NoError(t, err)
	return all
}

// waitFor polls a condition, because other processes cannot signal the test.
func waitFor(t *testing.T, what string, ok func() bool) {
	t.Helper()
	require.Eventually(t, ok, 60*time.Second, 100*time.Millisecond, what)
}

// tryCLI runs a command against the server and returns what it printed, if it succeeded.
func (s server) tryCLI(args ...string) (string, bool) {
	path, err := hoistBinary()
	if err != nil {
		return "", false
	}
	command := exec.Command(path, append(args, "--addr", s.url)...)
	command.Env = append(os.Environ(), "HOIST_TOKEN="+s.adminToken)
	out, err := command.Output()
	return strings.TrimSpace(string(out)), err == nil
}

// startCluster starts three servers with the flags of a manifest. Each returned server carries the cluster's tokens.
func startCluster(t *testing.T, manifest string) (nodes []server, processes []*hoistProcess) {
	t.Helper()
	return startClusterWithEnv(t, manifest, nil)
}

func startClusterWithEnv(t *testing.T, manifest string, env []string) (nodes []server, processes []*hoistProcess) {
	t.Helper()
	free := freeAddresses(t, 9)
	for i := range 3 {
		nodes = append(nodes, server{url: "http://" + free[i]})
		processes = append(processes, startHoistWithEnv(t, env, "server", "--http", free[i], "--peer", free[3+i],
			"--gossip", free[6+i], "--node-name", fmt.Sprint("node-", i+1),
			"--data-dir", filepath.Join(t.TempDir(), "data"), "--bootstrap-expect", "3", "--join", strings.Join(free[6:], ",")))
	}
	var all server
	waitFor(t, "the first token of the cluster", func() bool {
		token, ok := nodes[0].tryCLI("token", "bootstrap")
		all.adminToken = token
		return ok
	})
	for i := range nodes {
		nodes[i].adminToken = all.adminToken
	}
	all.serverToken = nodes[0].runCLI(t, "token", "create", "--kind", "srv", "-e", "dev", "--name", "backend", "--wait")
	all.clientToken = nodes[0].runCLI(t, "token", "create", "--kind", "cli", "-e", "dev",
		"--name", "page", "--origin", "http://localhost", "--wait")
	nodes[0].runCLI(t, "apply", "-f", manifest, "--wait")
	for i := range nodes {
		nodes[i].serverToken, nodes[i].clientToken = all.serverToken, all.clientToken
	}
	return nodes, processes
}

// tokenID returns the ID of the named token.
func (s server) tokenID(t *testing.T, name string) string {
	t.Helper()
	for line := range strings.Lines(s.runCLI(t, "token", "list")) {
		if fields := strings.Fields(line); len(fields) > 1 && strings.Contains(line, " "+name) {
			return fields[0]
		}
	}
	require.Fail(t, "no such token", name)
	return ""
}

// Third-party clients run against three servers. A change on one node reaches the clients of another, an unchanged response is a 304,
// clients reconnect to a restarted node, an edge keeps serving without its upstream, and revoking a token closes its streams.
func TestThirdPartyClients_WorkAgainstCluster(t *testing.T) {
	t.Parallel()
	installDriver(t, "node")
	manifest := filepath.Join(t.TempDir(), "flags.yaml")
	require.NoError(t, os.WriteFile(manifest, []byte(checkoutManifest), 0o600))
	nodes, processes := startCluster(t, manifest)
	far := nodes[2] // the clients connect here; writes go to another node

	edgeToken := nodes[0].runCLI(t, "token", "create", "--kind", "edg", "-e", "dev", "--name", "outpost", "--wait")
	address := freeAddresses(t, 1)[0]
	startHoist(t, "edge", "--upstream", far.url, "--http", address, "--token", edgeToken, "--data-dir", filepath.Join(t.TempDir(), "edge"))
	outpost := far
	outpost.url = "http://" + address

	js := startNodeClients(t, far)
	stock := newOFREPClient(t, far, t.Name())
	beyond := newOFREPClient(t, outpost, t.Name()+"-edge")
	ask := func(c *openfeature.Client) string {
		// an error shows as the default
		got, _ := c.StringValue(context.Background(), "checkout", "in-code", openfeature.NewEvaluationContext("user-1", nil))
		return got
	}
	reach := func(value string) {
		t.Helper()
		waitFor(t, "the Go client has "+value, func() bool { return ask(stock) == value })
		waitFor(t, "the edge has "+value, func() bool { return ask(beyond) == value })
	}
	both := func(value string) func(nodeEvent) bool {
		return func(e nodeEvent) bool { return e.Server == value && e.Web == value }
	}
	js.waitForEvent("both providers answer", both("express"))
	reach("express")

	nodes[0].runCLI(t, "flag", "kill", "checkout", "--reason", "payment errors")
	changed := js.waitForEvent("the change arrives by the event stream of another node", func(e nodeEvent) bool {
		return e.Event == "changed"
	})
	require.Equal(t, []string{"checkout"}, changed.Flags)
	reach("classic")
	js.send("again")
	js.waitForEvent("nothing has changed", func(e nodeEvent) bool { return e.Status == 304 })

	processes[2].kill()
	js.waitForEvent("the stream is gone", func(e nodeEvent) bool { return e.Event == "stale" })
	require.Equal(t, "in-code", ask(stock), "its node is dead")
	require.Equal(t, "classic", ask(beyond), "an edge answers without its upstream")
	nodes[0].runCLI(t, "flag", "unkill", "checkout")
	require.Equal(t, "classic", ask(beyond))
	processes[2].start()
	js.waitForEvent("what was missed arrives after the restart", both("express"))
	reach("express")

	nodes[0].runCLI(t, "token", "revoke", nodes[0].tokenID(t, "backend"), "--wait")
	waitFor(t, "the revoked token evaluates nothing", func() bool { return ask(stock) == "in-code" && ask(beyond) == "in-code" })
	js.send("ask")
	js.waitForEvent("nor does it for npm's provider", func(e nodeEvent) bool {
		return e.Event == "asked" && e.Server == "in-code" && e.Web == "express"
	})

	// hoist's provider evaluates in process, so it is unaffected by a node failure.
	fresh := nodes[0].runCLI(t, "token", "create", "--kind", "srv", "-e", "dev", "--name", "service", "--wait")
	ours := newProviderClient(t, client.Config{Addr: far.url, Token: fresh}, t.Name()+"-ours")
	processes[2].kill()
	require.Equal(t, "express", ask(ours))
}
