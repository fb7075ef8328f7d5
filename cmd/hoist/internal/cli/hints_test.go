package cli

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
)

// A weight without a unit could be a fraction or a percentage.
func TestParseWeights_WithoutUnit(t *testing.T) {
	for _, c := range []struct {
		text    string
		on      int32 // thousandths of a percent
		refusal string
	}{
		{"on=1%", 1000, ""},
		{"on=1", 0, "write on=1% or on=100%"},
		{"on=1.0", 100_000, ""},
		{"on=1,off=0", 100_000, ""},
		{"on=0.1,off=0.9", 10_000, ""},
		{"on=5", 0, "write on=5%"},
	} {
		t.Run(c.text, func(t *testing.T) {
			weights, err := input.ParseWeights(c.text)
			if c.refusal != "" {
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.on, weights[0].GetWeight())
		})
	}
}

// A hint must address the specific cause of an error, not its class.
func TestHints_MatchTheCause(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustFail(t, failure.ExitUsage, `invalid type "long": expected boolean, string, number or object`,
		"flag", "create", "retries", "--type", "long", "--variant", "few=1")
	mustFail(t, failure.ExitUsage, `invalid type "long"`, "flag", "create", "retries", "--kind", "config", "--type", "long", "--value", "1")
	mustRun(t, "segment", "set", "beta", "--include", "user-7")
	mustRun(t, "flag", "create",
		"-f", writeTempFile(t, "uses.yaml", `{key: uses, type: boolean, variants: [{key: "on", value: true}, {key: "off", value: false}],
default: {variant: "off"}, rules: [{id: r, if: [{operator: segment, values: [beta]}], then: {variant: "on"}}]}`))
	used := mustFail(t, failure.ExitConflict, "flag/uses", "segment", "delete", "beta")
	require.NotContains(t, used.Stderr, "read it again")
	mustFail(t, failure.ExitConflict, "read it again", "segment", "delete", "beta", "--if-revision", "1")
	server := mustFail(t, failure.ExitNotFound, "try: hoist cluster members", "cluster", "transfer", "node-2")
	require.NotContains(t, server.Stderr, "flag list")
	keys := mustFail(t, failure.ExitConflict, "start them with one (gossip_key_file)", "cluster", "keyring", "list")
	require.NotContains(t, keys.Stderr, "rollout")
	missing := filepath.Join(t.TempDir(), "backups")
	mustFail(t, failure.ExitFailed, "folder "+missing+" not found; create it first",
		"cluster", "backup", filepath.Join(missing, "today.bin"))
	mustFail(t, failure.ExitFailed, "is a folder; specify a file in it", "cluster", "backup", filepath.Dir(missing))
}

// During an incident, a kill prints one line and no lint findings.
func TestFlagKill_PrintsOnlyTheResult(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	args := []string{"button", "--type", "string", "--variant", "red=red", "--variant", "blue=blue", "--default", "red", "--enabled"}
	require.Contains(
		t,
		runHoist(t, append([]string{"flag", "create", "--variant", "off=grey"}, args...)...).Stderr,
		`"off" is never served`,
	)
	require.Equal(t, "Everyone gets the caller's default instead of red.\n",
		runHoist(t, "flag", "kill", "button").Stderr)
}

func TestFlagSet_ReportsUnservedVariantsOnlyIfUnintended(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "button", "--type", "string", "--variant", "red=red", "--variant", "blue=blue", "--variant", "green=green",
		"--default", "red", "--enabled")
	require.NotContains(t, runHoist(t, "flag", "set", "button", "--default", "blue", "--dry-run").Stderr, "never served")
	require.Equal(t, "Everyone gets blue instead of red.\n", runHoist(t, "flag", "set", "button", "--default", "blue").Stderr)
	require.Contains(t, runHoist(t, "flag", "set", "button", "--default", "red", "--variant", "off=grey").Stderr, `"off" is never served`)
}
