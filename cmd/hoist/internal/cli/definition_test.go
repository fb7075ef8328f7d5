package cli

import (
	"fmt"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// Definitions, contexts and plans are decoded by the same rules as flag files.
func TestInputFiles_AreDecodedLikeFlagFiles(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	config := writeTempFile(t, "config.yaml", "key: zip\nkind: config\ntype: object\nvalue: {zip: 01067}\n")
	mustFail(t, failure.ExitFailed, "config.yaml:4: 01067 has a leading zero", "flag", "create", "zip", "-f", config)
	mustRun(t, "flag", "create", "f", "--default", "off", "--enabled")
	mustFail(t, failure.ExitFailed, "context.yaml:2: 01067 has a leading zero",
		"eval", "f", "--context-file", writeTempFile(t, "context.yaml", "targetingKey: u\nzip: 01067\n"))

	const plan = "{kind: RolloutPlan, name: f, flag: f, target: {variant: \"on\"}, analysis: none,\n steps: [{setWeight: %s}, {hold: 10m}, {setWeight: 100}, {hold: 15m}]}\n"
	mustFail(t, failure.ExitUsage, "line 2: 010 has a leading zero",
		"rollout", "start", "--dry-run", "-f", writeTempFile(t, "octal.yaml", fmt.Sprintf(plan, "010")))
	windows := []byte{}
	for _, u := range utf16.Encode([]rune("\ufeff" + fmt.Sprintf(plan, "10"))) {
		windows = append(windows, byte(u), byte(u>>8))
	}
	require.Contains(t, mustRun(t, "rollout", "start", "--dry-run", "-f", writeTempFile(t, "windows.yaml", string(windows))), "dry run")
}
