package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

const cloudBeesExampleDir = "../../../../examples/cloudbees"

// copyCloudBeesExample returns a copy of the example tree that a test may modify.
func copyCloudBeesExample(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(cloudBeesExampleDir)))
	return dir
}

func mustWriteFile(t *testing.T, dir, name, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
}

func TestApply_CloudBeesTreeIsServed(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	applied := mustRun(t, "apply", "-f", cloudBeesExampleDir, "--format", "cloudbees")
	require.Contains(t, applied, "+ segment Beta-testers")
	require.Contains(t, applied, "+ schedule summer: true 10% from 2026-06-01T06:00:00.000Z")
	require.Contains(t, mustRun(t, "eval", "new-checkout", "-c", "targetingKey=user-7", "-c", "rox.app_release=2.1.0"), "TARGETING_MATCH")
	require.Contains(t, mustRun(t, "eval", "summer", "-c", "targetingKey=user-7"), "true")

	require.Empty(t, mustRun(t, "diff", "-f", cloudBeesExampleDir, "--format", "cloudbees", "--prune"))
	dir := t.TempDir()
	mustRun(t, "export", "-f", dir, "--format", "cloudbees")
	require.Empty(t, mustRun(t, "diff", "-f", dir, "--format", "cloudbees", "--prune"), "export then apply is a no-op")
	require.Empty(t, mustRun(t, "diff", "-f", writeTempFile(t, "native.yaml", mustRun(t, "export")), "--prune"))
}

func TestExport_ReusesExistingFiles(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	dir := copyCloudBeesExample(t)
	mustRun(t, "apply", "-f", dir, "--format", "cloudbees")
	mustRun(t, "flag", "disable", "new-checkout")
	mustRun(t, "flag", "archive", "old-search", "--undo")
	mustRun(t, "flag", "delete", "summer")
	require.Contains(t, mustRun(t, "export", "-f", dir, "--format", "cloudbees", "--prune"), "4 files written, 2 deleted")
	text, err := os.ReadFile(filepath.Join(dir, "experiments", "new-checkout.yml"))
	require.NoError(t, err)
	require.Contains(t, string(text), "enabled: false")
	for _, gone := range []string{"experiments/summer.yml", "experiments/archived/old-search.yml"} {
		require.NoFileExists(t, filepath.Join(dir, gone))
	}
	require.Empty(t, mustRun(t, "diff", "-f", dir, "--format", "cloudbees", "--prune"))
}

func TestApply_RejectsFilesWithErrors(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	dir := copyCloudBeesExample(t)
	mustWriteFile(t, dir, "experiments/bad.yml", "type: experiment\nflag: bad\nconditions:\n  - gruop: {name: QA}\n    value: true\n")
	got := mustFail(t, failure.ExitFailed, "nothing was applied", "apply", "-f", dir, "--format", "cloudbees")
	require.Contains(t, got.Stderr, `bad.yml:4:5: error key-unknown: conditions[0].gruop: unknown key "gruop" (did you mean group?)`)
	require.Empty(t, mustRun(t, "flag", "list", "-o", "name"))
	got = runHoist(t, "apply", "-f", dir, "--format", "cloudbees", "--skip-invalid")
	require.Zero(t, got.Code, got.Stderr)
	require.Contains(t, got.Stderr, "skipped 1: "+filepath.Join(dir, "experiments/bad.yml"))
	require.Contains(t, mustRun(t, "flag", "list", "-o", "name"), "new-checkout")

	var report struct {
		Errors   int
		Findings []struct {
			File, Path, Rule, Severity string
			Line                       int
		}
	}
	got = runHoist(t, "validate", "-f", dir, "--format", "cloudbees", "-o", "json")
	require.Equal(t, failure.ExitFailed, got.Code)
	require.NoError(t, json.Unmarshal([]byte(got.Stdout), &report))
	require.Equal(t, 1, report.Errors)
	require.Equal(t, "key-unknown", report.Findings[0].Rule)
	require.Equal(t, 4, report.Findings[0].Line)
}

// An unreadable file may define any flag, so no flag can be assumed to be deleted.
func TestApply_DoesNotPruneWhenAFileHasErrors(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	dir := copyCloudBeesExample(t)
	mustRun(t, "apply", "-f", dir, "--format", "cloudbees")
	all := mustRun(t, "flag", "list", "-o", "name")
	mustWriteFile(t, dir, "experiments/new-checkout.yml", "flag: new-checkout\ntype: experiment\nvalue: [\n")
	for _, path := range []string{dir, t.TempDir()} {
		got := runHoist(t, "apply", "-f", path, "--format", "cloudbees", "--skip-invalid", "--prune")
		require.Zero(t, got.Code, got.Stderr)
		require.Contains(t, got.Stderr, "--prune is ignored")
		require.Equal(t, all, mustRun(t, "flag", "list", "-o", "name"))
		got = runHoist(t, "change", "open", "-f", path, "--format", "cloudbees", "--skip-invalid", "--prune", "--title", "all", "--dry-run")
		require.Zero(t, got.Code, got.Stderr)
		require.NotContains(t, got.Stdout, "deleted")
		require.Contains(t, got.Stderr, "--prune is ignored")
		got = runHoist(t, "diff", "-f", path, "--format", "cloudbees", "--skip-invalid", "--prune")
		require.Zero(t, got.Code, got.Stdout)
	}

	mustRun(t, "flag", "set", "buy-button", "--off", "v1")
	dir = copyCloudBeesExample(t)
	got := runHoist(t, "export", "-f", dir, "--format", "cloudbees", "--skip-invalid", "--prune")
	require.Zero(t, got.Code, got.Stderr)
	require.Contains(t, got.Stderr, "not-expressible")
	require.FileExists(t, filepath.Join(dir, "experiments", "button.yml"))
}

func TestApply_SingleFileResolvesReferencesInEnvironment(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "apply", "-f", cloudBeesExampleDir, "--format", "cloudbees")
	path := filepath.Join(copyCloudBeesExample(t), "experiments", "button.yml")
	require.Empty(t, mustRun(t, "diff", "-f", path, "--format", "cloudbees"))
	require.Contains(t, mustRun(t, "validate", "-f", path, "--format", "cloudbees"), "all valid")
}

func TestFlagFiles_RejectsInvalidPathsAndOptions(t *testing.T) {
	isolateConfig(t)
	validate := func(words, path string) {
		t.Helper()
		got := runHoist(t, "validate", "-f", path, "--format", "cloudbees")
		require.Equal(t, failure.ExitFailed, got.Code)
		require.Contains(t, got.Stdout+got.Stderr, words)
	}
	validate("error tree: ", t.TempDir())
	validate("no such file", filepath.Join(t.TempDir(), "none"))
	dir := copyCloudBeesExample(t)
	require.NoError(t, os.Symlink("/etc/passwd", filepath.Join(dir, "experiments", "link.yml")))
	validate("link.yml: error file: ", dir)
	dir = copyCloudBeesExample(t)
	big, err := os.Create(filepath.Join(dir, "experiments", "big.yml"))
	require.NoError(t, err)
	require.NoError(t, big.Truncate(100<<20))
	require.NoError(t, big.Close())
	validate("big.yml: error size: ", dir)
	mustFail(t, failure.ExitUsage, `invalid --format "xml"`, "validate", "-f", dir, "--format", "xml")
	mustFail(t, failure.ExitUsage, "expected OLD=NEW", "validate", "-f", dir, "--format", "cloudbees", "--attribute", "x")
}

func TestExport_RejectsWhatCloudBeesCannotExpress(t *testing.T) {
	t.Parallel()
	startDevServer(t, shopExampleDir)
	dir := t.TempDir()
	got := mustFail(t, failure.ExitFailed, "nothing was written", "export", "-f", dir, "--format", "cloudbees")
	require.Contains(t, got.Stderr, "error not-expressible: /off")
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, entries)
	mustFail(t, failure.ExitUsage, "--file", "export", "--format", "cloudbees")
}

func TestDiff_JSONContainsFullDefinitions(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "apply", "-f", cloudBeesExampleDir, "--format", "cloudbees")
	mustRun(t, "flag", "disable", "new-checkout")
	got := mustFail(t, failure.ExitDifferent, "1 difference", "diff", cloudBeesExampleDir, "--force", "--format", "cloudbees")
	require.Regexp(t, "(?s)^(FLAG|Flag).*new-checkout.*buy-button.*\n~ flag new-checkout: enabled false → true\n$", got.Stdout)
	got = mustFail(t, failure.ExitDifferent, "1 difference", "diff", cloudBeesExampleDir, "--force", "--format", "cloudbees", "-o", "json")
	var report struct {
		Changes []struct {
			Key           string
			Before, After struct{ Enabled bool }
		}
	}
	require.NoError(t, json.Unmarshal([]byte(got.Stdout), &report))
	require.False(t, report.Changes[0].Before.Enabled)
	require.True(t, report.Changes[0].After.Enabled)
}
