package program

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestSubjectArgument_IsAcceptedInPlaceOfOption(t *testing.T) {
	startDevServer(t)
	shop := "../../../../examples/shop"
	for _, line := range [][]string{
		{"validate", shop}, {"apply", shop}, {"diff", shop}, {"apply", shop, "-e", "staging"}, {"export", "staging"},
		{"env", "freeze", "production", "--reason", "release day"}, {"env", "policy", "production"}, {"env", "budget", "production"},
		{"flag", "stale", "staging"}, {"rollout", "list", "new-checkout"},
		{"change", "list", "production"}, {"audit", "export", "staging"}, {"token", "create", "shop", "--kind", "server", "-e", "dev"},
		{"rollout", "start", "../../../../examples/pipeline/checkout.yaml", "--dry-run"},
	} {
		got := runHoist(t, line...)
		require.NotEqual(t, failure.ExitUsage, got.Code, "%v: %s", line, got.Stderr)
	}
	require.Contains(t, mustRun(t, "env", "list"), "release day")
	require.Contains(t, mustRun(t, "export", "staging"), "new-checkout")
	mustFail(t, failure.ExitDifferent, "", "promotion", "diff", "staging", "production")
	mustFail(t, failure.ExitUsage, `"staging" and --env dev both specify the ENV`, "export", "staging", "-e", "dev")
	mustFail(t, failure.ExitUsage, `unexpected argument "more"`, "apply", shop, "more")
	mustFail(t, failure.ExitUsage, "--file is missing", "apply")
}

func TestSubjectArgument_RefersToExistingOption(t *testing.T) {
	found := 0
	forEachCommand(newRootCommand(&command.App{}), func(c *cobra.Command) {
		_, options := command.SubjectOf(c)
		for _, option := range options {
			found++
			require.NotNil(t, c.Flags().Lookup(option), "%s --%s", c.CommandPath(), option)
		}
	})
	require.GreaterOrEqual(t, found, 28)
}
