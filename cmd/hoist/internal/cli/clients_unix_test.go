//go:build unix

package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
)

func TestWaitForClients_StoppedEdgeAndRestartedServers_Long(t *testing.T) {
	servers := startThreeServers(t)
	mustRun(t, "flag", "create", "checkout")
	mustRun(t, "flag", "enable", "checkout")
	token := func(kind string) string {
		return strings.TrimSpace(mustRun(t, "token", "create", "--kind", kind, "-e", "dev", "--wait"))
	}
	edge, err := servers[1].StartEdge("eu-1", token("edge"))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, edge.Kill()) })
	hoisttest.WaitFor(t, "the edge to report", func() bool { return mustRun(t, "clients", "-o", "name") != "" })
	openShopSDKClient(t, "http://"+edge.HTTP, "dev", "", "behind")
	openShopSDKClient(t, "http://"+servers[0].HTTP, "dev", token("server"), "direct")
	waitForCurrentClients(t, "dev", 3)

	require.NoError(t, edge.Signal(syscall.SIGSTOP))
	var stopped syscall.WaitStatus
	_, err = syscall.Wait4(edge.Pid(), &stopped, syscall.WUNTRACED, nil)
	require.NoError(t, err)
	lagging := func() string { // on a starved machine, other clients may lag too for a while
		t.Helper()
		fragments := []string{
			"written at revision", "served by 1 of 3 clients of dev\n  lagging: ", " on eu-1 (at revision",
			"lagging: shop on behind via eu-1",
		}
		return hoisttest.MustTimeOut(t, fragments, "flag", "kill", "checkout", "--wait-for", "clients").Stderr
	}
	mustRun(t, "flag", "kill", "checkout", "--wait")
	_, hint, _ := strings.Cut(lagging(), "try: hoist ")
	again := strings.Fields(hint)
	require.Contains(t, again, "--wait-for-revision")
	require.Equal(t, failure.ExitTimeout, hoisttest.Run(t, append(again, "--timeout", "400ms")...).Code)
	mustFail(t, failure.ExitUsage, "expected the revision", "clients", "--wait-for-revision", "0")

	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	plan := writeBetaPlanFile(t, "steps: [{setWeight: 20}, {hold: 1s}]\nanalysis: none\n")
	completed := hoisttest.Run(t, "rollout", "start", "-f", plan, "--wait")
	require.Zero(t, completed.Code, completed.Stderr)
	require.Regexp(t, `the users of 1 edge may still get an earlier step\n  lagging: .* on eu-1 \(at revision`, completed.Stderr)
	var rollout rolloutSummary
	require.NoError(t, json.Unmarshal([]byte(completed.Stdout), &rollout))

	failing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, 1) }))
	t.Cleanup(failing.Close)
	mustRun(t, "template", "put", "failing", "--default", "--wait", "-f", hoisttest.WriteTempFile(t, "template.yaml", fmt.Sprintf(
		`{steps: [{setWeight: 100}, {hold: 1m}], analysis: {background: {metrics: [
		{name: errors, scope: global, interval: 1s, failureCondition: "result > 0.5", web: {url: %q}}]}}}`, failing.URL)))
	mustFail(t, failure.ExitRolledBack, "the users of 1 edge may still get the reverted write",
		"flag", "create", "search", "--enabled", "--guard", "1s", "--wait")

	// Only this server has heard of the edge and its client.
	require.NoError(t, servers[1].Stop())
	require.Contains(t, hoisttest.Run(t, "clients").Stderr, "partial: server node-2 does not respond")
	require.NoError(t, servers[1].Start())
	require.NoError(t, processes.AwaitCurrent(t.Context(), servers))
	lagging()
	require.Contains(t, hoisttest.Run(t, "doctor").Stdout, "clients of dev: 2 lagging and 0 silent")

	require.NoError(t, edge.Signal(syscall.SIGCONT))
	waited := hoisttest.Run(t, append(again, "--timeout", "1m")...)
	require.Zero(t, waited.Code, waited.Stderr)
	require.Contains(t, waited.Stderr, "served by all 3 reporting clients of dev")
	require.Contains(t, mustRun(t, "flag", "kill", "checkout", "--wait-for", "clients", "--timeout", "1m"),
		"served by all 3 reporting clients of dev\n")
	require.NotContains(t, hoisttest.Run(t, "rollout", "status", rollout.Rollout, "--wait").Stderr, "warning")
}
