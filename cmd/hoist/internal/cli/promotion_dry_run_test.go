package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPromotionCreate_DryRunShowsTheDiff(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOfLines(t, "flag create search --enabled -e staging", "flag create other --enabled -e staging")
	const create = "promotion create --from staging --to production --flag search"
	for _, options := range []string{"", " --validate", " --execute"} {
		got := outputOf(t, create+" --dry-run"+options)
		require.Regexp(t, `promotion from staging to production created \(dry run.*\n +\+ flag search: new[^\n]*\n`, got)
		require.NotRegexp(t, "flag other|hoist promotion", got)
	}
	require.NotContains(t, outputOf(t, "change list --open"), "promotion", "nothing was stored")
	outputOf(t, create+" --validate")
	require.Contains(t, outputOf(t, "change list --open"), "1 open promotion")
	require.NotContains(t, outputOf(t, "change list --open -e dev"), "promotion")
}

func TestValidate_AcceptsAFlagBeforeItsLaunch(t *testing.T) {
	t.Parallel()
	const flags = `flags: [{key: cart, type: boolean, enabled: true, default: "off"},
  {key: theme, type: string, enabled: true, variants: {a: a, b: b, c: c}, off: a, default: b}]`
	got := mustRun(t, "validate", "-f", writeTempFile(t, "flags.yaml", flags))
	require.NotContains(t, got, "cart")
	require.Contains(t, got, `variant "c" is never served`)
}
