package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestFlagHistory_RejectsNegativeLimit(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "checkout")
	mustFail(t, failure.ExitFailed, "between 1 and 1000", "flag", "history", "checkout", "--limit=-1")
}

func TestFlagHistory_ListsKillsBetweenVersions(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "checkout")
	mustRun(t, "flag", "kill", "checkout", "--reason", "errors")
	mustRun(t, "flag", "unkill", "checkout")
	mustRun(t, "flag", "rule", "add", "checkout", "--if", "plan in pro", "--then", "on")
	lines := strings.Split(strings.TrimSpace(mustRun(t, "flag", "history", "checkout")), "\n")
	require.Len(t, lines, 5)
	for i, want := range []string{"rule plan-pro added: on if plan is pro", "no longer killed", "killed: errors", "new, boolean"} {
		require.Contains(t, lines[i+1], want)
	}
	require.NotContains(t, mustRun(t, "flag", "history", "checkout", "--limit", "1"), "killed")
	earlier := mustRun(t, "flag", "history", "checkout", "--before", strings.Fields(lines[2])[0])
	require.Contains(t, earlier, "killed: errors")
	require.NotContains(t, earlier, "no longer killed")
	require.NotContains(t, mustRun(t, "flag", "history", "checkout", "-o", "json"), "flag.kill")
}

func TestFlagHistory_ListsTheEditsOfItsSegmentsWhileItUsedThem(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	for _, line := range []string{
		"flag create checkout --enabled --default off", "segment create pilot", "segment create other", "segment add pilot too-early",
	} {
		mustRunLine(t, line)
	}
	mustRun(t, "flag", "rule", "add", "checkout", "--id", "pilot", "--if", "in segment pilot", "--then", "on")
	for _, line := range []string{
		"segment add pilot in-use", "segment add other unrelated", "flag rule remove checkout pilot", "segment add pilot too-late",
	} {
		mustRunLine(t, line)
	}
	history := mustRunLine(t, "flag history checkout")
	require.Regexp(t, `pilot: .*in-use`, history)
	require.NotRegexp(t, `too-early|unrelated|too-late`, history)
	require.NotContains(t, mustRunLine(t, "audit list --flag checkout"), "segment")
}
