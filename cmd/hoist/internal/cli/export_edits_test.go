package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// flagFile is a file that a test edits, applies and exports.
type flagFile struct {
	t    *testing.T
	path string
}

// applyLimitFile starts a server, and applies a file with the config "limit", whose value is 5.
func applyLimitFile(t *testing.T) flagFile {
	startDevServer(t)
	f := flagFile{t, writeTempFile(t, "flags.yaml", "flags:\n  - {key: limit, kind: config, type: number, value: 5}\n")}
	mustRun(t, "apply", f.path)
	return f
}

func (f flagFile) folder() string { return filepath.Dir(f.path) }

func (f flagFile) text() string {
	data, err := os.ReadFile(f.path)
	require.NoError(f.t, err)
	return string(data)
}

func (f flagFile) replace(before, after string) {
	require.Contains(f.t, f.text(), before)
	require.NoError(f.t, os.WriteFile(f.path, []byte(strings.Replace(f.text(), before, after, 1)), 0o600))
}

func requireLimit(t *testing.T, want string, options ...string) {
	t.Helper()
	require.Regexp(t, `limit\s+`+want+`\b`, mustRun(t, append([]string{"eval", "limit"}, options...)...))
}

func TestExport_KeepsEditsThatAreNotApplied(t *testing.T) {
	t.Parallel()
	f := applyLimitFile(t)
	f.replace("value: 5", "value: 10")
	for _, target := range []string{f.folder(), f.path} {
		mustFail(t, failure.ExitConflict, "~ flag limit: value 5 → 10", "export", "-f", target)
		require.Contains(t, f.text(), "value: 10")
	}
	mustRun(t, "export", "-f", f.folder(), "--force")
	require.Contains(t, f.text(), "value: 5")
}

func TestExport_ResolvesConflict(t *testing.T) {
	t.Parallel()
	f := applyLimitFile(t)
	mustRunLine(t, "flag set limit --value 30")
	f.replace("value: 5", "value: 10")
	mustFail(t, failure.ExitConflict, "flag limit was changed by", "diff", f.path)
	mustFail(t, failure.ExitDifferent, "flag limit was changed by", "diff", f.path, "--check=false")
	mustFail(t, failure.ExitConflict, "hoist export", "apply", f.path)
	requireLimit(t, "30")

	require.Regexp(t, "replaced an edit that was not applied: .* 30 → 10", mustRunLine(t, "export -f "+f.folder()))
	f.replace("value: 30", "value: 10")
	mustRun(t, "apply", f.path)
	requireLimit(t, "10")
}

func TestExport_IsNoEditWhenAppliedLate(t *testing.T) {
	t.Parallel()
	f := applyLimitFile(t)
	mustRun(t, "apply", f.path, "-e", "staging")
	mustRunLine(t, "flag set limit --value 30")
	mustRun(t, "export", "-f", f.folder())
	mustRunLine(t, "flag set limit --value 60")
	mustRun(t, "export", "-f", f.folder())
	require.Equal(t, 1, strings.Count(f.text(), "# hoist: exported from default/dev at revision"))
	mustRunLine(t, "flag set limit --value 5")
	mustRun(t, "apply", f.path)
	requireLimit(t, "5")
	mustRun(t, "apply", f.path, "-e", "staging")
	requireLimit(t, "60", "-e", "staging")
}

func TestExport_ExistingKeepsWithheldEditWithheld(t *testing.T) {
	t.Parallel()
	f := applyLimitFile(t)
	f.replace("value: 5}\n", "value: 5}\n  - {key: other, kind: config, type: number, value: 1}\n")
	mustRun(t, "apply", f.path)
	mustRunLine(t, "flag set limit --value 30")
	mustRunLine(t, "flag set other --value 2")
	f.replace("value: 5", "value: 10")
	mustRun(t, "export", "-f", f.folder(), "--existing")
	require.Regexp(t, `(?s)value: 10.*value: 2`, f.text())
	mustFail(t, failure.ExitConflict, "flag limit was changed by", "apply", f.path)
	requireLimit(t, "30")
}

func TestExport_WritesPercentagesThatServeSameUsers(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	const scheduled = `flags: [{key: sale, type: boolean, enabled: true, default: "off"}]
schedules:
  - {flag: sale, variant: "on", base: "off", levels: [{at: "2020-01-01T00:00:00Z", weight: WEIGHT}, {at: "2099-01-01T00:00:00Z", weight: 0.05%}]}`
	file := func(weight string) string {
		return writeTempFile(t, "flags.yaml", strings.Replace(scheduled, "WEIGHT", weight, 1))
	}
	mustFail(t, failure.ExitFailed, "write 100% or 0.1%", "apply", file("100"))
	mustFail(t, failure.ExitFailed, "invalid percentage", "apply", file("101%"))
	mustRun(t, "apply", file("100%"))
	mustRun(t, "diff", file("100000"))
	require.Contains(t, mustRun(t, "eval", "sale", "--user", "ann"), "true")

	mustRunLine(t, "flag create beta --enabled --split on=30%")
	served := countOf40UsersServedBetaOn(t)
	require.Regexp(t, `(?s)\{"off": 70%, "on": 30%\}.*weight: 100%.*weight: 0.05%`, mustRun(t, "export"))
	mustRun(t, "diff", writeTempFile(t, "flags.json", mustRun(t, "export", "-o", "json")))
	exported := writeTempFile(t, "flags.yaml", mustRun(t, "export"))
	mustRun(t, "flag", "delete", "beta", "--yes")
	mustRun(t, "apply", exported, "--force")
	require.Equal(t, served, countOf40UsersServedBetaOn(t))
}

func TestApply_RejectsStartTimeWithoutChange(t *testing.T) {
	t.Parallel()
	f := applyLimitFile(t)
	mustFail(t, failure.ExitFailed, "nothing was scheduled", "apply", f.path, "--start-at", "+1h")
	f.replace("value: 5", "value: 10")
	mustRun(t, "apply", f.path, "--start-at", "+1h")
	require.Len(t, listOpenRequests(t), 1)
}

func TestApply_NamesExportForOutputOfGet(t *testing.T) {
	t.Parallel()
	applyLimitFile(t)
	got := mustFail(
		t,
		failure.ExitFailed,
		"hoist export",
		"apply",
		writeTempFile(t, "f.yaml", mustRun(t, "flag", "get", "limit", "-o", "yaml")),
	)
	require.NotContains(t, got.Stderr, "--skip-invalid")
}

func TestApply_KeepsKeyExpiredIfOnlyItsDateIsRemoved(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	apply := func(until string) string {
		mustRun(t, "apply", writeTempFile(t, "flags.yaml", `segments: [{key: trial, include: [acme, globex], until: {`+until+`}}]`))
		return mustRun(t, "export")
	}
	require.NotContains(t, apply(`acme: "2020-01-01T00:00:00Z"`), "acme")
	require.NotContains(t, apply(""), "acme")
	require.NotContains(t, apply(""), "acme")
	require.Contains(t, apply("acme: none"), "acme")
}

// applySplitFile is applyLimitFile with another flag, "beta", which has a split of 50 %.
func applySplitFile(t *testing.T) flagFile {
	f := applyLimitFile(t)
	f.replace("flags:\n", "flags:\n"+`  - {key: beta, type: boolean, enabled: true, default: {split: {"on": 50%, "off": 50%}}}`+"\n")
	mustRun(t, "apply", f.path, "--keep-drift")
	return f
}

func TestExport_ExistingKeepsConflictingSplit(t *testing.T) {
	t.Parallel()
	f := applySplitFile(t)
	mustRunLine(t, "flag set beta --split on=5%")
	mustRunLine(t, "flag set limit --value 30")
	f.replace(`"on": 50%, "off": 50%`, `"on": 60%, "off": 40%`)
	mustRun(t, "export", "-f", f.folder(), "--existing")
	require.Regexp(t, `(?s)\{split: \{"on": 60%, "off": 40%\}\}.*value: 30`, f.text())
	mustFail(t, failure.ExitConflict, "flag beta was changed by", "apply", f.path, "--keep-drift")
}

func TestExport_ExistingKeepsSplitWithoutDrift(t *testing.T) {
	t.Parallel()
	f := applySplitFile(t)
	const salted = `weights: {"on": 10%, "off": 90%}, salt: earlier`
	f.replace(`"on": 50%, "off": 50%`, salted)
	mustRun(t, "apply", f.path, "--keep-drift")
	f.replace(salted, `"on": 60%, "off": 40%`) // it inherits the salt and the ranges
	mustRun(t, "apply", f.path, "--keep-drift")
	mustRun(t, "diff", f.path, "--force")
	mustRunLine(t, "flag set limit --value 30")
	mustRun(t, "export", "-f", f.folder(), "--existing")
	require.Regexp(t, `(?s)\{split: \{"on": 60%, "off": 40%\}\}.*value: 30`, f.text())
	mustRun(t, "diff", f.path, "--keep-drift")
}

func TestExport_LeavesOutFlagsThatAwaitPrune(t *testing.T) {
	t.Parallel()
	f := applyLimitFile(t)
	const removed = "  - {key: old, type: boolean, default: \"on\"}\n  - {key: idle, type: boolean, default: \"on\"}\n"
	f.replace("flags:\n", "flags:\n"+removed)
	mustRun(t, "apply", f.path, "--keep-drift")
	mustRunLine(t, "flag kill old --reason incident")
	mustRunLine(t, "flag create manual")
	f.replace(removed, "")
	export := func() {
		t.Helper()
		require.Contains(t, mustRunLine(t, "export -f "+f.folder()), "left out flag old")
		require.NotRegexp(t, "key: (old|idle)", f.text())
		require.Contains(t, f.text(), "key: manual")
	}
	export()
	mustRun(t, "apply", f.path, "--keep-drift", "--prune")
	export()
	mustRun(t, "export", "-f", f.folder(), "--force")
	require.Contains(t, f.text(), "key: old")
}
