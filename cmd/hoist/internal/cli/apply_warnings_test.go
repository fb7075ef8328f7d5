package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

const (
	freePlanOff = `{id: free, if: [{attribute: plan, operator: in, values: [free]}], then: "off"}`
	proPlanOn   = `{id: pro, if: [{attribute: plan, operator: in, values: [pro]}], then: "on"}`
)

func targetsOn(keys string) string {
	return `{id: targets-on, if: [{attribute: targetingKey, operator: in, values: [` + keys + `]}], then: "on"}`
}

// commitReports applies a file with the flag "reports" as a pipeline does, and returns standard error.
func commitReports(t *testing.T, rules, segments string) string {
	t.Helper()
	result := runHoist(t, "apply", writeReports(t, rules, segments), "--prune", "--keep-drift")
	require.Zero(t, result.Code, result.Stderr)
	return result.Stderr
}

func writeReports(t *testing.T, rules, segments string) string {
	path := filepath.Join(t.TempDir(), "flags.yaml")
	const format = "flags: [{key: reports, type: boolean, enabled: true, default: 'off', rules: [%s]}]\nsegments: [%s]\n"
	require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, format, rules, segments), 0o600))
	return path
}

func TestApplyWarnings_ConcernOnlyTheCommit(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	const beta = `{key: beta, include: ["globex ", acme], until: {acme: "2020-01-01T00:00:00Z"}}`
	first := commitReports(t, "", beta)
	require.Contains(t, first, `leaves out "acme"`)
	require.Contains(t, first, "lint.text")
	require.NotContains(t, first, "never served")

	mustRun(t, "flag", "target", "reports", "on", "acme", "--until", "14d")
	require.Regexp(t, `^warning: drift is kept in 1 item: flag reports;.*\n$`, commitReports(t, "", beta), "unchanged files")
	const keptTarget = `\nwarning: flag reports was changed by .* in the target "acme".*\n$`
	require.Regexp(t, keptTarget, commitReports(t, proPlanOn, beta))
	require.Regexp(t, keptTarget, commitReports(t, "", beta), "the commit removes its own rule")

	mustRun(t, "flag", "disable", "reports", "--comment", "double charges")
	require.Contains(t, commitReports(t, proPlanOn, beta), `("double charges"); this is kept`)
	require.Equal(t, "flag files", jsonField(t, mustRun(t, "flag", "get", "reports", "-o", "json"), "state", "managedBy"))
}

func TestApplyWarnings_NameRemainingEndDateOnce(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	commitReports(t, targetsOn("globex"), "")
	mustRun(t, "flag", "target", "reports", "on", "acme", "--until", "14d")
	require.Contains(t, commitReports(t, targetsOn("globex, acme"), ""), `keeps the end date of "acme"`)
	require.NotContains(t, commitReports(t, targetsOn("globex, acme"), ""), "warning")
	require.Contains(t, runHoist(t, "flag", "target", "reports", "on", "acme").Stderr, `"acme" still ends at`)
}

func TestApply_NewRuleOvertakesOnlyDeclaredTargets(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	evaluate := func(key, plan string) string {
		return mustRun(t, "eval", "reports", "-c", "targetingKey="+key, "-c", "plan="+plan)
	}
	commitReports(t, "", "")
	mustRun(t, "flag", "target", "reports", "on", "acme", "--comment", "trial")
	commitReports(t, freePlanOff, "")
	require.Contains(t, evaluate("acme", "free"), "true")

	commitReports(t, targetsOn("globex"), "")
	mustRun(t, "flag", "target", "reports", "off", "initech")
	overtaking := writeReports(t, freePlanOff+","+proPlanOn+","+targetsOn("globex"), "")
	mustFail(t, failure.ExitConflict, `would undo that for users who match rule free, which now precedes the target "acme"`,
		"apply", overtaking)
	require.Contains(t, evaluate("acme", "free"), "true")
	mustRun(t, "export", "-f", overtaking)
}

func TestApply_DoesNotNameCreationAsNewerWrite(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	commitReports(t, freePlanOff, "")
	mustRun(t, "flag", "rule", "disable", "reports", "free")
	warnings := runHoist(t, "apply", writeReports(t, strings.Replace(freePlanOff, "free", "basic", 1), "")).Stderr
	require.Contains(t, warnings, "was changed by")
	require.NotContains(t, warnings, "was created by")
}

func TestPromotion_NamesEachKeptWrite(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "env", "policy", "-e", "staging", "--approvals", "0")
	for _, env := range []string{"dev", "staging"} {
		mustRun(t, "flag", "create", "payments", "--enabled", "-e", env)
	}
	mustRun(t, "flag", "target", "payments", "off", "acme", "-e", "staging", "--comment", "contract")
	mustRun(t, "flag", "disable", "payments", "-e", "staging", "--comment", "double charges")
	created := mustRun(t, "promotion", "create", "--from", "dev", "--to", "staging", "--validate", "-o", "json")
	id := jsonField(t, created, "promotion", "id")
	for _, shown := range []string{created, mustRun(t, "promotion", "get", id)} {
		require.Contains(t, shown, "contract")
		require.Contains(t, shown, "double charges")
	}
}

func TestChangeEdit_RejectsRequestOfRevokedAuthor(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "reports")
	leaver := strings.TrimSpace(mustRun(t, "token", "create", "--kind", "admin", "--role", "editor", "--owner", "ann"))
	id := requestChange(t, "flag", "enable", "reports", "--token", leaver)
	mustRun(t, "flag", "set", "reports", "--name", "Reports", "--edit-change", id, "--dry-run")
	mustRun(t, "member", "offboard", "ann")
	mustFail(t, failure.ExitConflict, "cancel it and open a new one", "flag", "set", "reports", "--name", "Reports", "--edit-change", id)
}

func TestForecast_PlaysEndDatesOfPlannedSegment(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	inDays := func(days int) string { return time.Now().AddDate(0, 0, days).UTC().Format(time.RFC3339) }
	mustRun(t, "flag", "create", "reports", "--default", "off", "--enabled")
	mustRun(t, "segment", "set", "pilot", "--include", "globex")
	mustRun(t, "segment", "add", "pilot", "acme", "--until", "14d")
	mustRun(t, "flag", "rule", "add", "reports", "--if", "segment pilot", "--then", "on", "--start-at", inDays(3))
	require.Contains(t, mustRun(t, "eval", "reports", "-c", "targetingKey=acme", "--at", inDays(5)), "true")
	require.Contains(t, mustRun(t, "eval", "reports", "-c", "targetingKey=acme", "--at", inDays(20)), "false")
}

func TestFlagCreate_NamesUsersWhoGetNoValue(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	split := runHoist(t, "flag", "create", "search", "--enabled", "--split", "on=100%,off=0%").Stderr
	require.Contains(t, split, "everyone gets on")
	size := runHoist(t, "flag", "create", "size", "--type", "number", "--variant", "5", "--variant", "10", "--default", "10", "--enabled")
	require.Contains(t, size.Stderr, "(the caller's default)")
	require.Contains(t, size.Stderr, "--variant 5=5")
	list := mustRun(t, "flag", "list", "-o", "json")
	require.NotContains(t, list, "users without a key")
	require.Contains(t, list, "Default in code")
}
