package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestRollout_IsNamedByItsFlag(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustFail(t, failure.ExitNotFound, "no such rollout", "rollout", "status", "beta")
	plan := writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: 1h}]\nanalysis: none\n")
	for range 2 {
		mustRun(t, "rollout", "start", "-f", plan, "--yes")
		id := strings.TrimSpace(mustRun(t, "rollout", "list", "--live", "-o", "name"))
		require.Contains(t, mustRun(t, "rollout", "abort", "beta", "--reason", "test"), "rollout "+id+" aborted")
		require.Equal(t, id, jsonField(t, mustRun(t, "rollout", "get", "beta"), "id"), "the newest one, if none is live")
	}
	mustFail(t, failure.ExitNotFound, `did you mean "beta"?`, "rollout", "status", "betta")
}

func TestNotFound_SuggestsNearestKey(t *testing.T) {
	startDevServer(t, shopExampleDir)
	for _, line := range []string{"flag get new-chekout", "flag kill new-chekout", "flag target new-chekout on acme", "eval new-chekout"} {
		mustFail(t, failure.ExitNotFound, `did you mean "new-checkout"?`, strings.Fields(line)...)
	}
	mustFail(t, failure.ExitNotFound, `did you mean "production"?`, "flag", "list", "-e", "prodution")
	mustFail(t, failure.ExitNotFound, "did you mean \"production\"?\n  try: hoist env list", "flag", "kill", "a", "-e", "prodution")
	require.NotContains(t, mustFail(t, failure.ExitNotFound, "hoist flag list", "flag", "get", "unrelated").Stderr, "did you mean")
	require.Equal(t, 2, strings.Count(runHoist(t, "flag", "get", "a\nforged line").Stderr, "\n"), "the message and the hint")
	mustFail(t, failure.ExitUsage, `put it in quotes: "new checkout"`, "flag", "list", "new", "checkout")
}

func TestScheduleList_ShowsNextRunFirst(t *testing.T) {
	startDevServer(t)
	for _, key := range []string{"a", "b", "c"} {
		mustRun(t, "flag", "create", key)
	}
	mustRun(t, "flag", "schedule", "create", "a", "--enable", "--at", "2099-01-02T00:00:00Z")
	mustRun(t, "flag", "schedule", "create", "b", "--enable", "--at", "2099-01-01T00:00:00Z")
	require.Regexp(t, `(?s) b  .* a  `, mustRun(t, "flag", "schedule", "list"))
	require.Contains(t, mustRun(t, "flag", "schedule", "create", "c", "--enable", "--cron", "0 9 * * *"), "0 9 * * * UTC")
}
