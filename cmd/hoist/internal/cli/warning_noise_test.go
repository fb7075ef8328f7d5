package cli

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// outputOfLines runs command lines that must succeed, and returns both streams of the last line.
func outputOfLines(t *testing.T, lines ...string) (printed string) {
	t.Helper()
	for _, line := range lines {
		result := runHoist(t, strings.Fields(line)...)
		require.Zero(t, result.Code, "%s: %s", line, result.Stderr)
		printed = result.Stderr + result.Stdout
	}
	t.Log(printed)
	return printed
}

func TestWarnings_AdviseNoImmediateWriteForALaterOne(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	const launch = "flag set launch --split on=100% --start-at 14d"
	require.NotContains(t, outputOfLines(t, "flag create launch --enabled --default off", launch+" --dry-run"), "hoist flag")
	outputOfLines(t, launch)
	require.Contains(t, outputOfLines(t, "eval launch --user ann"), "false")
	require.Contains(t, outputOfLines(t, "eval launch --at +15d"), "true")

	require.NotContains(t, outputOfLines(t, "flag create pay --enabled", "flag kill pay --reason incident",
		"flag set pay --off on --change later"), "hoist flag kill")
}

func TestWarnings_GroupOverwrittenWrites(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	apply := "apply --keep-drift=false " +
		writeTempFile(t, "flags.yaml", `flags: [{key: pay, type: boolean, enabled: true, default: "off"}]`)
	outputOfLines(t, apply)
	for i := range 21 {
		mustRun(t, "flag", "target", "pay", "on", fmt.Sprint("customer", i))
	}
	printed := outputOfLines(t, "flag set pay --split on=10%", "env policy dev --protected --approvals 1",
		"flag target pay off bigco --comment incident", "env policy dev --protected=false", "flag target pay on last", apply)
	require.Equal(t, 1, strings.Count(printed, "warning:"))
	require.Contains(t, printed, "these writes to flag pay:\n  changed by admin in an emergency change")
	require.Contains(t, printed, `the default (on 10%, off 90%) → "off"`)
	require.Contains(t, printed, "older writes are beyond")
}

func TestWarnings_OmitNormalStates(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	apply := "apply --keep-drift=false " +
		writeTempFile(t, "flags.yaml", `flags: [{key: pay, type: boolean, enabled: true, default: "off"}]`)
	opened := outputOfLines(t, apply, "flag target pay off bigco --change exclusion")
	require.NotContains(t, opened, "warning")
	id := regexp.MustCompile(`request (\S+) opened`).FindStringSubmatch(opened)[1]
	approver := strings.TrimSpace(mustRun(t, "token", "create", "--kind", "admin", "--role", "approver", "--owner", "ann"))
	for _, action := range []string{"get", "approve --token " + approver, "apply"} {
		require.NotRegexp(t, "warning|Impact", outputOfLines(t, "change "+action+" "+id))
	}
	printed := outputOfLines(t, "flag set pay --split on=10%", "flag set pay --split on=50% --start-at 7d", apply)
	require.Contains(t, printed, "will not run")
	require.NotContains(t, printed, "differ from the files")
}

func TestWarnings_DoNotParseComments(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	apply := "apply --keep-drift=false " +
		writeTempFile(t, "flags.yaml", `flags: [{key: pay, type: boolean, enabled: true, default: "off"}]`)
	outputOfLines(t, apply)
	mustRun(t, "flag", "target", "pay", "on", "acme", "--comment", "lost by an earlier write")
	printed := outputOfLines(t, "flag set pay --split on=10%", apply)
	require.Contains(t, printed, "these writes to flag pay:")
	require.Contains(t, printed, `("lost by an earlier write")`)
	require.NotContains(t, printed, "older writes are beyond")
}
