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
		{"flag create banner", "until the flag is enabled: hoist flag enable banner"},
		{"flag set banner --split on=10%,off=90%", "until the flag is enabled"},
		{"flag schedule create banner --percentage 20 --at " + at, "until the flag is enabled"},
		{"flag schedule create banner --enable --at " + at, ""},
		{"flag disable banner", ""},
		{"flag enable banner", ""},
		{"flag schedule create banner --enable --at " + at, "the flag is already enabled"},
		{"flag create sale --default off --enabled", "all users get off, as if the flag were disabled: hoist flag set sale --default on"},
		{"flag schedule create sale --enable --at " + at, "To serve on at that time: --value on instead of --enable"},
		{"flag schedule create banner --value on --at " + at, ""},
		{"flag kill banner", ""},
		{"flag set banner --default on", "while the flag is killed: hoist flag unkill banner"},
		{"flag unkill banner", ""},
		{"flag archive banner", ""},
		{"flag set banner --owner ann", "hoist flag archive banner --undo"},
		{"flag create timeout --kind config --type number --value 1", ""},
	} {
		got := runHoist(t, strings.Fields(c.command)...)
		require.Zero(t, got.Code, "%s: %s", c.command, got.Stderr)
		if c.hint == "" {
			require.NotRegexp(t, "no effect|as if the flag were disabled", got.Stderr, c.command)
		} else {
			require.Contains(t, got.Stderr, c.hint, c.command)
		}
	}
}
