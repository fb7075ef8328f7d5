package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFreeze_ListsWhatRunsAndWhatWaits(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRunLine(t, "flag create sale --default on")
	mustRunLine(t, "flag schedule create sale --enable --at +1h --until +2h")
	mustRunLine(t, "flag create chat --default on --enabled")
	mustRunLine(t, "flag schedule create chat --disable --at +1h")
	mustRunLine(t, "flag create reports --default off --enabled")
	mustRunLine(t, "flag target reports on ann --until 3h")

	listed := runHoist(t, "env", "freeze", "--reason", "holiday").Stderr
	require.Regexp(t, `of flag sale in dev will wait for the end of the freeze .*; no user gets its effect`, listed)
	require.Regexp(t, `does not delay the reduction by schedule s\d+ of flag chat`, listed)
	require.Contains(t, listed, "does not delay the end dates of flag reports")
	require.NotContains(t, runHoist(t, "env", "freeze", "--reason", "short", "--for", "10m").Stderr, "warning")
}
