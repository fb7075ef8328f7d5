package cli

import (
	"fmt"
	"os"
	"strings"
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

func TestInputFiles_NameTheLimitThatTheyExceed(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "f", "--default", "off", "--enabled")
	context := func(bytes int) string {
		return writeTempFile(t, "context.json", `{"a": "`+strings.Repeat("x", bytes)+`"}`)
	}
	mustRun(t, "eval", "f", "--context-file", context(60<<10))
	for _, bytes := range []int{300 << 10, 2 << 20} {
		mustFail(t, failure.ExitFailed, "a context can have 64 KiB", "eval", "f", "--context-file", context(bytes))
	}

	huge := writeTempFile(t, "huge.yaml", "")
	require.NoError(t, os.Truncate(huge, 65<<20))
	mustFail(t, failure.ExitFailed, "has more than 64 MiB", "flag", "create", "g", "-f", huge)

	large := "flags:\n- key: large\n  type: string\n  default: v0\n  off: v0\n  variants:\n"
	for i := range 20 {
		large += fmt.Sprintf("    v%d: %s%d\n", i, strings.Repeat("x", 60_000), i)
	}
	mustRun(t, "apply", writeTempFile(t, "large.yaml", large))
	mustFail(t, failure.ExitFailed, "hoist export and hoist apply", "flag", "set", "large", "--description", "x")
	mustRun(t, "flag", "kill", "large", "--reason", "incident")
}
