package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A write without a visible effect prints a hint with the command that fixes it.
func TestFlagWrite_PrintsHintIfWriteHasNoEffect(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	const at = "2190-12-24T18:00:00Z"
	for _, c := range []struct{ command, hint string }{
		{"flag create banner", "To serve on to all users: hoist flag enable banner"},
		{"flag set banner --split on=10%,off=90%", "until the flag is enabled"},
		{"flag schedule create banner --percentage 20 --at " + at, "To keep them at off: hoist flag set banner --enabled --default off"},
		{"flag schedule create banner --enable --at " + at, ""},
		{"flag disable banner", ""},
		{"flag enable banner", ""},
		{"flag schedule create banner --enable --at " + at, "the flag is already enabled"},
		{"flag create sale --default off --enabled", "To serve on to all of them: hoist flag set sale --default on"},
		{"flag schedule create sale --enable --at " + at, "To serve on at that time: --value on instead of --enable"},
		{"flag schedule create banner --value on --at " + at, ""},
		{"flag create launch --default off", "until the flag is enabled"},
		{"flag schedule create launch --enable --at " + at, "To serve on at that time: hoist flag set launch --default on"},
		{"flag set launch --default on", ""},
		{"flag kill banner", ""},
		{"flag set banner --default on", "while the flag is killed: hoist flag unkill banner"},
		{"flag unkill banner --yes", ""},
		{"flag archive banner", ""},
		{"flag set banner --owner ann", "hoist flag archive banner --undo"},
		{"flag create timeout --kind config --type number --value 1", ""},
	} {
		got := runHoist(t, strings.Fields(c.command)...)
		require.Zero(t, got.Code, "%s: %s", c.command, got.Stderr)
		if c.hint == "" {
			require.NotRegexp(t, "no effect|until a target, rule or rollout", got.Stderr, c.command)
		} else {
			require.Contains(t, got.Stderr, c.hint, c.command)
		}
	}
}

func TestChangeApply_NamesEnvironmentOfRequestInWarning(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "env", "policy", "staging", "--approvals", "0")
	mustRun(t, "flag", "create", "pilot", "-e", "staging")
	mustRun(t, "flag", "target", "pilot", "on", "acme", "-e", "staging")
	mustRun(t, "flag", "set", "pilot", "--default", "on", "-e", "staging")
	id := openRequest(t, "flag", "enable", "pilot", "-e", "staging")
	got := runHoist(t, "change", "apply", id)
	require.Zero(t, got.Code, got.Stderr)
	require.Contains(t, got.Stderr, "--default off -e staging")
}

func TestFlagWrite_WarnsOnceAboutTargetingWithoutEffect(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	const noDifference, nobody = "make no difference", "all users still get its off variant"
	for _, c := range []struct{ command, warning string }{
		{"flag create pilot", ""},
		{"flag target pilot on acme", ""},
		{"flag set pilot --default on", ""},
		{"flag target pilot on globex", ""},
		{"flag enable pilot --dry-run", noDifference},
		{"flag schedule create pilot --enable --at 2190-12-24T18:00:00Z --dry-run", noDifference},
		{"flag enable pilot --change launch", noDifference},
		{"flag set pilot --default off --enabled", ""},
		{"flag set pilot --default on", ""},
		{"flag create dark --default off", ""},
		{"flag enable dark", nobody},
		{"flag set dark --owner ann", ""},
	} {
		got := runHoist(t, strings.Fields(c.command)...)
		require.Zero(t, got.Code, "%s: %s", c.command, got.Stderr)
		if c.warning == "" {
			require.NotRegexp(t, noDifference+"|"+nobody, got.Stderr, c.command)
		} else {
			require.Equal(t, 1, strings.Count(got.Stderr, c.warning), "%s: %s", c.command, got.Stderr)
			require.NotRegexp(t, "until the flag is enabled|until a target, rule or rollout", got.Stderr, c.command)
		}
	}
}

func TestFlagWrite_DoesNotAdviseEnableAfterDisabling(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	for _, variant := range []string{"on", "off"} {
		key := "serves-" + variant
		mustRun(t, "flag", "create", key, "--default", variant)
		for _, disable := range [][]string{{"flag", "undo", key}, {"flag", "set", key, "--enabled=false"}} {
			mustRun(t, "flag", "enable", key)
			require.NotContains(t, runForOutput(t, disable...), "no effect", disable)
		}
		mustRun(t, "flag", "set", key, "--split", "on=10%,off=90%")
		mustRunWithStderr(t, "no effect until the flag is enabled", "flag", "undo", key)
	}
}
