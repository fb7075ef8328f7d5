package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTimeline_DrivesHintsStatusAndEval(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	run := func(args ...string) string {
		got := runHoist(t, args...)
		require.Zero(t, got.Code, "%v: %s", args, got.Stderr)
		return got.Stderr + got.Stdout
	}
	run("flag", "create", "sale", "--default", "on")
	run("flag", "schedule", "create", "sale", "--enable", "--at", "2090-11-27T00:00", "--timezone", "Europe/Berlin")
	require.NotContains(t, run("flag", "schedule", "create", "sale", "--disable", "--at", "2090-11-30T00:00:00Z"), "no effect")
	require.NotContains(t, run("flag", "set", "sale", "--description", "winter"), "no effect")
	require.Regexp(t, "Now: Everyone gets off.\nFrom Mon 27 Nov 2090 00:00 \\+01:00 \\(schedule s\\d+\\): Everyone gets on.\n",
		run("flag", "get", "sale"))

	for _, key := range [][]string{{"sale"}, {"sale", "--explain"}, nil} {
		out := run(append([]string{"eval", "-c", "targetingKey=u", "--at", "2090-11-28T00:00:00Z"}, key...)...)
		require.Regexp(t, `sale +true +on`, out)
		require.Regexp(t, `sale: decided by schedule s\d+, from Mon 27 Nov 2090`, out)
		require.Contains(t, out, "assumed: Nothing else is written.")
	}
	require.Regexp(t, `(?s)no pending change alters.*sale +false +off`, run("eval", "sale", "--at", "+3d"))
	require.Contains(t, runHoist(t, "eval", "sale", "--at", "+soon").Stderr, "expected a duration from now")
	require.Contains(t, runHoist(t, "eval", "missing", "--at", "+1h").Stderr, "it will not exist then")
}

func TestTimeline_ReportsConsequencesForScheduledRequests(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	run := func(args ...string) string {
		got := runHoist(t, args...)
		require.Zero(t, got.Code, "%v: %s", args, got.Stderr)
		return got.Stderr + got.Stdout
	}
	schedule := func(day string, args ...string) (id, out string) {
		got := runHoist(t, append(args, "--change", "later", "--start-at", "2090-11-"+day+"T00:00:00Z")...)
		require.Zero(t, got.Code, "%v: %s", args, got.Stderr)
		return strings.Fields(got.Stdout)[2], got.Stderr
	}
	run("flag", "create", "sale")
	enable, _ := schedule("10", "flag", "enable", "sale")
	disable, _ := schedule("12", "flag", "disable", "sale")
	again, out := schedule("14", "flag", "enable", "sale")
	require.NotContains(t, out, "duplicate")
	run("change", "cancel", again)
	require.Contains(t, run("change", "cancel", disable, "--dry-run"),
		"everyone gets on instead of off.\nChange request later will not run.")
	require.Contains(t, run("change", "schedule", enable, "--at", "2090-11-13T00:00:00Z"), "order changed: request "+disable)

	run("flag", "create", "ramp")
	schedule("10", "flag", "set", "ramp", "--enabled", "--split", "on=25%,off=75%")
	second, out := schedule("12", "flag", "set", "ramp", "--enabled", "--default", "on")
	require.NotContains(t, out, "will fail")
	require.Regexp(t, "flag ramp: default: .*25%", run("change", "get", second))

	run("flag", "create", "hours")
	id := strings.Fields(mustRun(t, "flag", "schedule", "create", "hours", "--enable", "--cron", "0 9 * * *", "--change", "open"))[2]
	require.Contains(t, run("flag", "schedule", "create", "hours", "--disable", "--cron", "0 17 * * *", "--edit-change", id),
		"replaces the request's earlier write")
	require.NotContains(t, run("flag", "set", "hours", "--description", "text", "--edit-change", id), "replaces")
}

func TestTimeline_WarnsAuthorsOfRequestsThatWillNotRun(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	bob := createToken(t, "bob", "approver")
	mustRun(t, "flag", "create", "sale")
	mustRun(t, "env", "policy", "-e", "dev", "--approvals", "1")
	id := strings.Fields(mustRun(t, "flag", "set", "sale", "--enabled", "--description", "launch",
		"--change", "launch", "--start-at", "2090-11-10T00:00:00Z"))[2]
	mustRun(t, "change", "approve", id, "--token", bob)

	later := runHoist(t, "flag", "set", "sale", "--description", "text", "--default", "off", "--owner", "shop",
		"--change", "text", "--start-at", "2090-11-12T00:00:00Z").Stderr
	require.Contains(t, later, "The request will fail unless its conflict is resolved.")
	require.Regexp(t, `warning: the request will fail at its start time, 2090-11-1\d \S+: change `+id, later)
	require.Contains(t, runHoist(t, "flag", "set", "sale", "--owner", "web", "--edit-change", id).Stderr,
		"warning: approvals cleared: the request must be approved again, and is not scheduled until then")
}
