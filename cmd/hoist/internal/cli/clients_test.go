package cli

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/transport/client"
)

func openShopSDKClient(t *testing.T, addr, environment, token, instance string) *client.Client {
	t.Helper()
	c, err := client.Open(t.Context(), client.Config{
		Addr: addr, Environment: environment, Token: token, Application: "shop", Instance: instance,
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

func waitForCurrentClients(t *testing.T, environment string, count int) {
	t.Helper()
	hoisttest.WaitFor(t, "the clients to report", func() bool {
		return strings.Contains(hoisttest.Run(t, "clients", environment).Stderr, fmt.Sprintf(": %d current", count))
	})
}

func TestWaitForClients_KeepsRolloutRecordAloneOnStdout(t *testing.T) {
	hoisttest.StartDevServer(t)
	mustRun(t, "flag", "create", "beta")
	mustRun(t, "flag", "enable", "beta")
	plan := hoisttest.WriteTempFile(t, "plan.yaml",
		"name: beta\nflag: beta\ntarget: {variant: \"off\"}\nanalysis: none\nsteps: [{setWeight: 10}, {hold: 1s}]")
	start := []string{"rollout", "start", "-f", plan, "--wait", "--wait-for", "clients", "--timeout", "1m"}
	got := hoisttest.Run(t, start...)
	require.True(t, json.Valid([]byte(got.Stdout)), got.Stdout+got.Stderr)
	require.Contains(t, got.Stderr, "no client of dev is known")

	again := hoisttest.Run(t, start...)
	require.True(t, json.Valid([]byte(again.Stdout)), again.Stdout)
	require.Contains(t, again.Stderr, "nothing to roll out")
	require.Contains(t, again.Stderr, "no client of dev is known")
}

func TestWaitForClients_CoversEveryKindOfWrite(t *testing.T) {
	url := hoisttest.StartDevServer(t)
	wait := func(args ...string) []string { return append(args, "--wait-for", "clients", "--timeout", "1m") }
	require.Contains(t, mustRun(t, wait("flag", "create", "beta")...), "no client of dev is known")
	sdk := openShopSDKClient(t, url, "staging", strings.TrimSpace(mustRun(t, "token", "create", "--kind", "server", "-e", "staging")),
		"pod-1")
	waitForCurrentClients(t, "staging", 1)
	require.Equal(t, "shop on pod-1\n", mustRun(t, "clients", "staging", "-o", "name"))

	const served = "served by the only reporting client of staging"
	promotion := hoisttest.JSONField(t, mustRun(t, "promotion", "create", "--from", "dev", "--to", "staging", "-o", "json"),
		"promotion", "id")
	approver := hoisttest.CreateToken(t, "bob", "admin")
	mustRun(t, "promotion", "validate", promotion)
	mustRun(t, "promotion", "approve", promotion, "--token", approver)
	require.Contains(t, mustRun(t, wait("promotion", "execute", promotion)...), served, "the target environment, not the default one")
	plan := hoisttest.WriteTempFile(t, "plan.yaml",
		"name: beta\nflag: beta\ntarget: {variant: \"off\"}\nanalysis: none\ngenerate: {list: [10], hold: 1h, delivery: true}")
	for _, write := range [][]string{{"flag", "enable", "beta"}, {"flag", "enable", "beta"}, {"rollout", "start", "-f", plan},
		{"flag", "kill", "--all-rollouts"}, {"flag", "kill", "--all"}} {
		require.Contains(t, mustRun(t, wait(append(write, "-e", "staging")...)...), served, write)
	}
	require.False(t, sdk.Bool("beta", true, nil))

	asJSON := hoisttest.Run(t, wait("flag", "kill", "beta", "-e", "staging", "-o", "json")...)
	require.Contains(t, asJSON.Stderr, served)
	require.NotEmpty(t, hoisttest.JSONField(t, asJSON.Stdout, "receipt", "epoch"))
	require.NotContains(t, mustRun(t, wait("flag", "unkill", "beta", "-e", "staging", "--dry-run")...), served)

	mustFail(t, failure.ExitUsage, "expected clients", "flag", "kill", "beta", "--wait-for", "servers")
	mustFail(t, failure.ExitUsage, "hoist change apply ID", wait("flag", "unkill", "beta", "-e", "staging", "--change", "over")...)
	require.Empty(t, mustRun(t, "change", "list", "-e", "staging", "-o", "name"))
	change := hoisttest.JSONField(t, mustRun(t, "flag", "unkill", "beta", "-e", "staging", "--change", "over", "-o", "json"),
		"receipt", "changeId")
	approved := hoisttest.Run(t, wait("change", "approve", change, "--token", approver)...)
	require.Contains(t, approved.Stderr, "changed no flag or segment")
	require.Contains(t, mustRun(t, wait("change", "apply", change)...), served)
}
