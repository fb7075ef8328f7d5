package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestApply_AgreesWithDiffAndExport(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	got := mustFail(t, failure.ExitDifferent, "10 differences", "diff", "-f", shopExampleDir)
	require.Contains(t, got.Stdout, "+ flag new-checkout")
	require.Contains(t, mustRun(t, "apply", "-f", shopExampleDir, "--dry-run"), "nothing changed")
	require.Empty(t, mustRun(t, "flag", "list", "-o", "name"))

	mustRun(t, "apply", "-f", shopExampleDir, "--wait")
	require.Empty(t, mustRun(t, "diff", "-f", shopExampleDir))

	exported := mustRun(t, "export")
	path := writeTempFile(t, "export.yaml", exported)
	require.Empty(t, mustRun(t, "diff", "-f", path, "--prune"))
	mustRun(t, "apply", "-f", path, "-e", "staging")
	require.Equal(t, exported, mustRun(t, "export", "-e", "staging"))

	folder := t.TempDir()
	mustRun(t, "export", "-o", "json", "-f", folder)
	data, err := os.ReadFile(filepath.Join(folder, "flags.json"))
	require.NoError(t, err)
	require.True(t, json.Valid(data))
	require.Equal(t, string(data), mustRun(t, "export", "-o", "json"))
	require.Empty(t, mustRun(t, "diff", "-f", folder, "--prune"))

	mustRun(t, "flag", "create", "extra")
	require.Empty(t, mustRun(t, "diff", "-f", shopExampleDir), "what the files do not name stays")
	require.Empty(t, mustRun(t, "diff", "-f", shopExampleDir, "--prune"), "the files never had it")
	got = mustFail(t, failure.ExitDifferent, "1 difference", "diff", "-f", shopExampleDir, "--prune", "--force")
	require.Contains(t, got.Stdout, "- flag extra")
	mustRun(t, "apply", "-f", shopExampleDir, "--prune", "--force")
	mustFail(t, failure.ExitNotFound, "extra", "flag", "get", "extra")

	// diff reports the environment's revision, even if the changed flag has an older one.
	one := writeTempFile(t, "one.yaml", "flags:\n  - {key: one, kind: config, type: number, value: 1}\n")
	mustRun(t, "apply", "-f", one)
	mustRun(t, "flag", "create", "later")
	one = writeTempFile(t, "one.yaml", "flags:\n  - {key: one, kind: config, type: number, value: 2}\n")
	var seen struct{ EnvironmentRevision uint64 }
	require.NoError(t, json.Unmarshal([]byte(mustFail(t, failure.ExitDifferent, "", "diff", "-f", one, "-o", "json").Stdout), &seen))
	mustRun(t, "flag", "create", "latest")
	mustFail(t, failure.ExitConflict, "", "apply", "-f", one, "--if-revision", fmt.Sprint(seen.EnvironmentRevision))
	mustRun(t, "apply", "-f", one, "--if-revision", fmt.Sprint(seen.EnvironmentRevision+1))
}

// apply warns about writes since the last apply, and does not revert a completed rollout.
func TestApply_WarnsAboutNewerChanges(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	files := writeTempFile(t, "flags.yaml", `flags:
  - {key: checkout, type: boolean, enabled: true, variants: [{key: "on", value: true}, {key: "off", value: false}], off: "off", default: {variant: "off"}}
  - {key: banner, kind: config, type: string, value: hello}
`)
	mustRun(t, "apply", files)
	mustRun(t, "rollout", "start",
		"-f", writeTempFile(t, "plan.yaml", `{kind: RolloutPlan, name: checkout, flag: checkout, target: {variant: "on"}, analysis: none,
 steps: [{setWeight: 50}, {hold: {}}]}`))
	mustRun(t, "rollout", "promote", strings.TrimSpace(mustRun(t, "rollout", "list", "-o", "name")),
		"--full", "--reason", "measured elsewhere")
	mustRun(t, "flag", "set", "banner", "--value", "by hand")
	got := mustFail(t, failure.ExitDifferent, "warning: flag banner was changed by", "diff", files, "--keep-drift=false")
	require.Contains(t, runHoist(t, "diff", files, "-o", "json", "--keep-drift=false").Stdout,
		"flag checkout serves on since rollout checkout-")
	require.NotContains(t, got.Stdout, "checkout")
	mustFail(t, failure.ExitDifferent, "warning: flag banner", "diff", files, "-o", "json", "--force")

	require.True(t,
		json.Valid([]byte(mustRun(t, "change", "open", "-f", files, "--title", "as the files say", "--force", "--dry-run", "-o", "json"))))
	waits := runHoist(t, "change", "open", "-f", files, "--title", "as the files say", "--keep-drift=false")
	require.NotContains(t, waits.Stderr, "warning: flag checkout", "the files do not change it")
	require.NotContains(t, waits.Stdout, "checkout")
	require.Contains(t, mustRun(t, "change", "open", "-f", files, "--title", "as the files say", "--force"), "~ flag checkout")
	require.Contains(t, mustRun(t, "apply", files, "--keep-drift=false"), "1 change")
	require.Contains(t, mustRun(t, "eval", "checkout", "-c", "targetingKey=u"), "true")
	require.Contains(t, runHoist(t, "diff", files).Stderr, "there is nothing to apply")
	mustRun(t, "apply", files, "--force")
	require.Contains(t, mustRun(t, "eval", "checkout", "-c", "targetingKey=u"), "false")
	require.Contains(t, runHoist(t, "diff", files).Stderr, " matches the ")
}

func TestValidate_ReportsFieldWithoutServer(t *testing.T) {
	isolateConfig(t)
	require.Contains(t, mustRun(t, "validate", "-f", shopExampleDir), "9 flags and 1 segment, all valid")
	for name, c := range map[string]struct{ manifest, words string }{
		"unknown member": {"flags: [{key: a, type: boolean, colour: red}]", "colour"},
		"weights that do not sum": {
			"flags: [{key: a, type: boolean, variants: [{key: t, value: true}], default: {split: {weights: [{variant: t, weight: 5}]}}}]",
			"weights",
		},
		"dangling prerequisite": {
			"flags: [{key: a, type: boolean, variants: [{key: t, value: true}], default: {variant: t}, prerequisites: [{flag: b, variants: [t]}]}]",
			"b",
		},
		"not YAML":                 {"flags: [", "flags.yaml"},
		"unknown top-level member": {"flag: []", "flag"},
	} {
		t.Run(name, func(t *testing.T) {
			got := runHoist(t, "validate", "-f", writeTempFile(t, "flags.yaml", c.manifest))
			require.Equal(t, failure.ExitFailed, got.Code)
			require.Contains(t, got.Stdout+got.Stderr, c.words)
		})
	}
	mustFail(t, failure.ExitFailed, "1 error", "validate", "-f", t.TempDir())
	mustFail(t, failure.ExitUsage, "--file is missing", "validate")
}

// Every problem with the files is a finding, also in JSON output.
func TestValidate_ReportsFileProblemsAsFindings(t *testing.T) {
	isolateConfig(t)
	flag := "  - {key: %s, type: string, variants: [{key: \"on\", value: yes}], default: {variant: \"on\"}, prerequisites: [{flag: %s, variants: [\"on\"]}]}\n"
	for name, c := range map[string]struct {
		rule string
		line int
		make func(dir string) error
	}{
		"no tree": {"tree", 0, func(string) error { return nil }},
		"a link that leads out": {"file", 0, func(dir string) error {
			return errors.Join(os.Symlink("/etc/passwd", filepath.Join(dir, "link.yaml")),
				os.WriteFile(filepath.Join(dir, "good.yaml"), []byte("flags: []\n"), 0o600))
		}},
		"a link to a folder outside": {"file", 0, func(dir string) error {
			return errors.Join(os.Symlink(t.TempDir(), filepath.Join(dir, "common")),
				os.WriteFile(filepath.Join(dir, "good.yaml"), []byte("flags: []\n"), 0o600))
		}},
		"a link to a folder within": {"file", 0, func(dir string) error {
			return errors.Join(os.Mkdir(filepath.Join(dir, ".hidden"), 0o700), os.Symlink(".hidden", filepath.Join(dir, "common")),
				os.WriteFile(filepath.Join(dir, "good.yaml"), []byte("flags: []\n"), 0o600))
		}},
		"a circle": {"reference.cycle", 2, func(dir string) error {
			return os.WriteFile(filepath.Join(dir, "a.yaml"), fmt.Appendf(nil, "flags:\n"+flag+flag, "a", "b", "b", "a"), 0o600)
		}},
		"a reference to nothing": {"reference.flag.missing", 2, func(dir string) error {
			return os.WriteFile(filepath.Join(dir, "a.yaml"), fmt.Appendf(nil, "flags:\n"+flag, "a", "b"), 0o600)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			require.NoError(t, c.make(dir))
			got := runHoist(t, "validate", "-f", dir, "-o", "json")
			require.Equal(t, failure.ExitFailed, got.Code)
			var report struct {
				Errors   int
				Findings []struct {
					File, Rule string
					Line       int
				}
			}
			require.NoError(t, json.Unmarshal([]byte(got.Stdout), &report), got.Stderr)
			require.Equal(t, len(report.Findings), report.Errors)
			require.Equal(t, c.rule, report.Findings[0].Rule)
			require.Equal(t, c.line, report.Findings[0].Line)
			require.Contains(t, report.Findings[0].File, dir)
		})
	}
}

func TestDev_PersistsStateInDataDir(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	t.Run("first life", func(t *testing.T) {
		startDevServer(t, "--data-dir", dir, shopExampleDir)
		mustRun(t, "flag", "enable", "gift-cards")
	})
	t.Run("second life", func(t *testing.T) {
		startDevServer(t, "--data-dir", dir)
		require.Contains(t, mustRun(t, "eval", "gift-cards"), "STATIC")
	})
	_, err := os.Stat(dir)
	require.NoError(t, err)
}

// hoist export | hoist apply -f - copies one environment to another.
func TestApply_ReadsStandardInput(t *testing.T) {
	startDevServer(t, shopExampleDir)
	piped := func(text string) {
		read, write, err := os.Pipe()
		require.NoError(t, err)
		go func() { _, _ = write.WriteString(text); _ = write.Close() }()
		was := os.Stdin
		os.Stdin = read
		t.Cleanup(func() { os.Stdin = was; _ = read.Close() })
	}
	all := mustRun(t, "export", "-f", "-")
	piped(all)
	mustRun(t, "apply", "-f", "-", "-e", "staging")
	require.Equal(t, all, mustRun(t, "export", "-e", "staging"))
	piped(all)
	require.Contains(t, mustRun(t, "validate", "-f", "-"), "all valid")
	mustFail(t, failure.ExitFailed, "not a CloudBees tree", "diff", "-f", "-", "--format", "cloudbees")
	mustFail(t, failure.ExitUsage, "written to a folder", "export", "-f", "-", "--format", "cloudbees")
	piped("flags:\n  - {key: a, type: nonsense}\n")
	mustFail(t, failure.ExitFailed, "-:2:20: error flag.type", "apply", "-f", "-")
	piped("")
	mustFail(t, failure.ExitFailed, "declares nothing", "apply", "-f", "-", "--prune")
}

func TestApply_LimitsPrintedErrors(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	path := writeTempFile(t, "many.yaml", "flags:\n"+strings.Repeat("  - {key: a, type: 5}\n", 150))
	got := mustFail(t, failure.ExitFailed, "nothing was applied", "apply", "-f", path)
	require.Equal(t, 100, strings.Count(got.Stderr, "decode.type"))
	require.Contains(t, got.Stderr, "50 more errors; hoist validate shows all")
	require.Equal(t, 150, strings.Count(runHoist(t, "validate", "-f", path).Stdout, "decode.type"))
}
