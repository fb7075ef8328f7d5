package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// The lists are not in sorted order, so the two forms expand to different orders.
const (
	longFormFlag = `{key: %s, type: string, enabled: true, variants: [{key: old, value: o}, {key: new, value: n}],
  rules: [{id: r, if: [{attribute: a, operator: exists}], then: {split: {weights: [{variant: old, weight: 50000}, {variant: new, weight: 50000}]}}}],
  default: {split: {weights: [{variant: old, weight: 90000}, {variant: new, weight: 10000}]}}}`
	shortFormFlag = `{key: %s, type: string, enabled: true, variants: {old: o, new: n},
  rules: [{id: r, if: [{attribute: a, operator: exists}], then: {split: {old: 50%%, new: 50%%}}}], default: {split: {old: 90%%, new: 10%%}}}`
)

func writeFlagFile(t *testing.T, definition, key string) string {
	return hoisttest.WriteTempFile(t, "flags.yaml", "flags: ["+fmt.Sprintf(definition, key)+"]")
}

// usersServedNew returns which of 60 users get the variant new.
func usersServedNew(t *testing.T, key string) (users []int) {
	for i := range 60 {
		if strings.Contains(mustRun(t, "eval", key, "-c", fmt.Sprint("targetingKey=user-", i), "-o", "json"), `"new"`) {
			users = append(users, i)
		}
	}
	require.NotEmpty(t, users)
	return users
}

func TestApply_ShortAndLongFormAreInterchangeable(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	formsByKey := map[string][2]string{
		"long-first": {longFormFlag, shortFormFlag}, "short-first": {shortFormFlag, longFormFlag},
	}
	for key, forms := range formsByKey {
		mustRun(t, "apply", writeFlagFile(t, forms[0], key))
		stored, other := mustRun(t, "export"), writeFlagFile(t, forms[1], key)
		mustRun(t, "diff", other) // exit code 0: no change
		mustRun(t, "apply", other)
		require.Equal(t, stored, mustRun(t, "export"))

		mustRun(t, "flag", "disable", key)
		require.Contains(t, runHoist(t, "diff", other, "--force").Stdout, "enabled false → true")
		mustRun(t, "apply", other, "--force")
		require.Equal(t, stored, mustRun(t, "export"), "only the switch is written")
	}

	before := usersServedNew(t, "long-first")
	edited := `{key: %s, type: string, enabled: true, variants: {old: o, new: n}, default: {split: {new: 10%%, old: 90%%}}}`
	mustRun(t, "apply", writeFlagFile(t, edited, "long-first"))
	require.Equal(t, before, usersServedNew(t, "long-first"))

	raised := writeFlagFile(t,
		`{key: %s, type: string, enabled: true, variants: {old: o, new: n}, default: {split: {new: 40%%, old: 60%%}}}`, "long-first")
	require.Equal(t, failure.ExitDifferent, runHoist(t, "diff", raised).Code)
	mustRun(t, "apply", raised)
	after := usersServedNew(t, "long-first")
	require.Subset(t, after, before)
	require.Greater(t, len(after), len(before))

	revalued := `{key: %s, type: string, enabled: true, variants: {old: o, new: changed},
  rules: [{id: r, if: [{attribute: a, operator: exists}], then: {split: {old: 50%%, new: 50%%}}}], default: {split: {old: 90%%, new: 10%%}}}`
	mustRun(t, "apply", writeFlagFile(t, longFormFlag, "revalued"))
	require.Contains(t, runHoist(t, "diff", writeFlagFile(t, revalued, "revalued")).Stdout, `variant new "n" → "changed"`)
}

func TestFlagCreate_ShortFormFileEqualsDefaults(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "a")
	short := hoisttest.WriteTempFile(t, "a.yaml", `{key: a, type: boolean, default: "on"}`)
	mustRun(t, "flag", "create", "-f", short, "-e", "staging")
	require.Equal(t, mustRun(t, "export"), mustRun(t, "export", "-e", "staging"))

	mustRun(t, "flag", "set", "a", "-f", hoisttest.WriteTempFile(t, "a.yaml", `{type: boolean, default: {split: {on: 12.5%, off: 87.5%}}}`))
	require.Contains(t, mustRun(t, "export"), `"on": 12.5%`)
	mustFail(t, failure.ExitFailed, "/default/split: the percentages add up to 10%", "flag", "set", "a",
		"-f", hoisttest.WriteTempFile(t, "a.yaml", `{type: boolean, default: {split: {on: 10%}}}`))
}

func TestInit_WritesAFolderThatWorks(t *testing.T) {
	t.Chdir(t.TempDir())
	hoisttest.IsolateConfig(t)
	mustRun(t, "init")
	require.Equal(t, "flags: 3 flags and 1 segment, all valid\n", mustRun(t, "validate", "flags"))
	for _, name := range []string{"flags.yaml", "segments.yaml"} {
		data, err := os.ReadFile(filepath.Join("flags", name))
		require.NoError(t, err)
		require.Regexp(t, `^# yaml-language-server: \$schema=\./\.schema/flags\.json\n`, string(data))
	}
	written, err := os.ReadFile("flags/.schema/flags.json")
	require.NoError(t, err)
	require.Equal(t, mustRun(t, "schema", "flags"), string(written))
	startDevServer(t, "flags")
	require.Contains(t, mustRun(t, "eval", "new-checkout", "-c", "targetingKey=user-1"), "true")
}

func TestInit_NeverOverwrites(t *testing.T) {
	hoisttest.IsolateConfig(t)
	for _, name := range []string{"flags.yaml", "segments.yaml", ".schema/flags.json"} {
		dir := t.TempDir()
		require.NoError(t, hoisttest.WriteFileInDir(dir, name, "mine"))
		mustFail(t, failure.ExitFailed, filepath.Base(name)+" already exists", "init", dir)
		data, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Equal(t, "mine", string(data))
		entries, err := os.ReadDir(dir)
		require.NoError(t, err)
		require.Len(t, entries, 1)
	}
}
