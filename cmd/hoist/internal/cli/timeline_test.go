package cli

import (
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
	require.Regexp(t, "Now: Everyone gets `off`.\nFrom Mon 27 Nov 2090 00:00 \\+01:00 \\(schedule s\\d+\\): Everyone gets `on`.\n",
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
