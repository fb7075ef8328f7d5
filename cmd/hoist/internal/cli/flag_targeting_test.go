package cli

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// betaVariant returns the variant of the flag beta for a context of NAME=VALUE pairs.
func betaVariant(t *testing.T, attributes ...string) string {
	t.Helper()
	args := []string{"eval", "beta"}
	for _, attribute := range attributes {
		args = append(args, "-c", attribute)
	}
	return strings.Fields(strings.Split(mustRun(t, args...), "\n")[1])[2]
}

func TestFlagTarget_PrecedesRulesAndMovesUsers(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustRun(t, "flag", "rule", "add", "beta", "--if", "plan in pro", "--then", "on")
	mustRun(t, "flag", "target", "beta", "off", "acme", "42")
	require.Equal(t, "off", betaVariant(t, "targetingKey=acme", "plan=pro"))
	require.Equal(t, "on", betaVariant(t, "targetingKey=other", "plan=pro"))
	require.Contains(t, strings.Join(strings.Fields(mustRun(t, "flag", "get", "beta", "-o", "json")), ""), `"rules":[{"id":"targets-off",`+
		`"if":[{"attribute":"targetingKey","operator":"in","values":["acme","42"],"coerce":true}],"then":{"variant":"off"}},{"id":"plan-pro"`)

	mustRun(t, "flag", "target", "beta", "on", "acme")
	require.Equal(t, "on", betaVariant(t, "targetingKey=acme"))
	require.Contains(t, mustRun(t, "flag", "target", "beta", "on", "acme"), "no change")
	mustRunWithStderr(t, `"other" is not an individual target`, "flag", "target", "beta", "on", "acme", "other", "--remove")
	require.Equal(t, "off", betaVariant(t, "targetingKey=acme"))
	require.NotContains(t, mustRun(t, "export"), "targets-on")

	mustFail(t, failure.ExitFailed, `no variant "onn"; did you mean "on"?`, "flag", "target", "beta", "onn", "acme")
	mustFail(t, failure.ExitUsage, "USER is missing", "flag", "target", "beta", "on")
	mustFail(t, failure.ExitUsage, "USER is empty", "flag", "target", "beta", "on", "")
	mustFail(t, failure.ExitConflict, "revision", "flag", "target", "beta", "on", "acme", "--if-revision", "1")

	mustRun(t, "flag", "create", "disabled")
	mustRunWithStderr(t, "hoist flag enable disabled", "flag", "target", "disabled", "on", "acme")
}

func TestFlagRule_DisablesAndEnables(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	addPro := []string{"flag", "rule", "add", "beta", "--if", "plan in pro", "--then", "on"}
	mustRun(t, addPro...)
	require.Contains(t, mustRun(t, "flag", "rule", "disable", "beta", "1"), "rule 1 (plan-pro) disabled")
	require.Equal(t, "off", betaVariant(t, "plan=pro"))
	require.Contains(t, mustRun(t, "flag", "rule", "disable", "beta", "plan-pro"), "no change")
	require.Contains(t, mustRun(t, "export"), "disabled: true")
	require.NotContains(t, mustRun(t, "export", "--format", "sdk"), "plan-pro")
	mustFail(t, failure.ExitConflict, "but it is disabled", addPro...)
	mustFail(t, failure.ExitNotFound, `rule "plan" not found`, "flag", "rule", "enable", "beta", "plan")

	// A new target must be served, so it does not join a disabled list.
	mustRun(t, "flag", "target", "beta", "on", "acme")
	mustRun(t, "flag", "rule", "disable", "beta", "targets-on")
	mustRun(t, "flag", "target", "beta", "on", "globex")
	require.Equal(t, "off", betaVariant(t, "targetingKey=acme", "plan=pro"))
	require.Equal(t, "on", betaVariant(t, "targetingKey=globex"))

	require.Contains(t, mustRun(t, "flag", "rule", "enable", "beta", "plan-pro"), "rule 3 (plan-pro) enabled")
	require.Equal(t, "on", betaVariant(t, "plan=pro"))
}

func TestFlagTarget_FindsListsAfterRules(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustRun(t, "flag", "target", "beta", "on", "acme", "globex")
	const note = "rule 1 (plan-free) comes before the individual targets of on"
	addFirst := []string{"flag", "rule", "add", "beta", "--if", "plan in free", "--then", "off", "--position", "1"}
	mustRunWithStderr(t, note, addFirst...)
	require.Equal(t, "off", betaVariant(t, "targetingKey=acme", "plan=free"))

	mustRun(t, "flag", "target", "beta", "on", "acme", "--remove")
	require.Equal(t, "off", betaVariant(t, "targetingKey=acme"))
	mustRunWithStderr(t, note, "flag", "target", "beta", "on", "initech")
	mustRun(t, "flag", "target", "beta", "off", "globex")
	mustFail(t, failure.ExitConflict, "target of off, not of on", "flag", "target", "beta", "on", "initech", "globex", "--remove")
	require.Equal(t, "on", betaVariant(t, "targetingKey=initech"))
	require.Contains(t, mustRun(t, addFirst...), "rule 2 (plan-free) moved to position 1")
	require.Contains(t, mustRun(t, addFirst...), "no change")
	mustRun(t, "flag", "target", "beta", "off", "globex", "--remove")
	require.Equal(t, "off", betaVariant(t, "targetingKey=globex"))

	mustRun(t, "flag", "rule", "add", "beta", "--if", "targetingKey in hooli", "--then", "on", "--id", "pilot")
	mustFail(t, failure.ExitConflict, `rule 3 (pilot) lists "hooli"`, "flag", "target", "beta", "on", "hooli", "--remove")
	mustFail(t, failure.ExitUsage, "line break", "flag", "target", "beta", "on", "ann\nbob")
}

func TestFlagRule_AddsAndRemoves(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	add := []string{"flag", "rule", "add", "beta", "--if", "seats in 5,10", "--if", "app semver-gte 3.2.0", "--then", "on"}
	mustRun(t, append(add, "--dry-run")...)
	require.Equal(t, "off", betaVariant(t, "seats=5", "app=3.2.0"))
	require.Contains(t, mustRun(t, add...), "rule 1 (seats-5) added")
	require.Contains(t, mustRun(t, add...), "no change")
	require.Equal(t, "on", betaVariant(t, "seats=5", "app=3.2.0"))
	require.Equal(t, "off", betaVariant(t, "seats=5", "app=3.1.0"))

	mustRun(t, "flag", "rule", "add", "beta", "--if", "seats lt 6", "--then", "off=100%,on=0%", "--position", "1", "--id", "2")
	require.Equal(t, "off", betaVariant(t, "targetingKey=u", "seats=5", "app=3.2.0"))
	mustFail(t, failure.ExitUsage, "both the position", "flag", "rule", "remove", "beta", "2")
	mustFail(t, failure.ExitNotFound, `did you mean "seats-5"?`, "flag", "rule", "remove", "beta", "seat-5")
	require.Contains(t, mustRun(t, "flag", "rule", "remove", "beta", "1"), "rule 1 (2) removed")
	mustRun(t, "flag", "rule", "remove", "beta", "seats-5")
	require.Equal(t, "off", betaVariant(t, "seats=5", "app=3.2.0"))

	mustFail(t, failure.ExitUsage, "try: --if 'plan in pro,team'", "flag", "rule", "add", "beta", "--if", "plan pro", "--then", "on")
	mustRun(t, "segment", "set", "staff", "--include", "ann")
	mustFail(t, failure.ExitFailed, `did you mean "staff"?`, "flag", "rule", "add", "beta", "--if", "segment staf", "--then", "on")
	mustFail(t, failure.ExitUsage, "expected 1 to 1", append(add, "--position", "3")...)
}

func TestFlagRule_NamesRuleThatComesFirst(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	add := func(then string, more ...string) []string {
		return append([]string{"flag", "rule", "add", "beta", "--if", "plan = pro", "--then", then}, more...)
	}
	mustRun(t, add("on=0%,off=100%")...)
	mustFail(t, failure.ExitConflict, "rule 1 (plan-pro) has the same conditions", add("on=5%,off=95%")...)
	mustFail(t, failure.ExitConflict, "--position 1", add("on")...)
	const finding = `rule 2: never reached: rule "plan-pro`
	mustRunWithStderr(t, "warning: "+finding, add("on=5%,off=95%", "--if", "country = DE", "--dry-run")...)
	mustRunWithStderr(t, finding, add("on", "--position", "1")...)
	require.Equal(t, "on", betaVariant(t, "targetingKey=u", "plan=pro"))
}

func TestFlagRule_MatchesValuesAsTyped(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustRun(t, "flag", "rule", "add", "beta", "--if", "since after 2026-01-01", "--if", "app semver-gte v3.2.0", "--then", "on")
	require.Equal(t, "on", betaVariant(t, "since=2026-01-02", "app=v3.10.0"))
	require.Equal(t, "on", betaVariant(t, "since=2026-01-02T08:00:00Z", "app=3.2.0"))
	require.Equal(t, "off", betaVariant(t, "since=2025-12-31", "app=v3.10.0"))
}

func TestFlagRule_MistakeIsErrorButWarningInFilesAndAPI(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	const finding = `"DE AT" is one value, not a list`
	mustFail(t, failure.ExitUsage, finding, "flag", "rule", "add", "beta", "--if", "country not in DE AT", "--then", "on")
	addQuoted := []string{"flag", "rule", "add", "beta", "--if", `country not in "DE AT"`, "--then", "on"}
	mustRunWithStderr(t, finding, append(addQuoted, "--dry-run")...)
	mustRunWithStderr(t, finding, addQuoted...)
	file := filepath.Join(t.TempDir(), "flags.yaml")
	require.NoError(t, os.WriteFile(file, []byte(mustRun(t, "export")), 0o600))
	require.Contains(t, runHoist(t, "validate", file).Stdout, finding)
}

func TestFlagTarget_ReadsKeysAsMeant(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustFail(t, failure.ExitUsage, "separate the users with spaces", "flag", "target", "beta", "on", "ann@x.com,", "bob@x.com")
	setStdin(t, "ann\r\nbob\r\n")
	mustRun(t, "flag", "target", "beta", "on", "-")
	require.Equal(t, "on", betaVariant(t, "targetingKey=bob"))
	require.Equal(t, "off", betaVariant(t, "targetingKey=-"))
	require.NotContains(t, runForOutput(t, "flag", "target", "beta", "off", "cy"), "note:")
}

func TestFlagTarget_WorksInProtectedEnvironment(t *testing.T) {
	approver := startProtectedDevWithBetaAndSales(t)
	id := requireRejectedThenOpenChange(t, "flag", "target", "beta", "on", "acme")
	part := id[len(id)-8:]
	mustRun(t, "flag", "rule", "add", "beta", "--if", "plan in pro", "--then", "on", "--edit-change", part)
	require.Equal(t, "off", betaVariant(t, "targetingKey=acme"))

	mustRun(t, "flag", "target", "beta", "on", "other", "--change", "another request")
	mustFail(t, failure.ExitUsage, "ambiguous", "change", "approve", id[:4], "--token", approver)
	approveAsRead(t, part, approver)
	mustRun(t, "change", "apply", part)
	require.Equal(t, "on", betaVariant(t, "targetingKey=acme"))
	require.Equal(t, "on", betaVariant(t, "plan=pro"))
}

func TestFlagTarget_RemovesLastUserWithoutWarning(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustRun(t, "flag", "target", "beta", "on", "acme")
	got := runHoist(t, "flag", "target", "beta", "on", "acme", "--remove")
	require.Zero(t, got.Code, got.Stderr)
	require.NotContains(t, got.Stderr, "warning")
	require.Equal(t, "off", betaVariant(t, "targetingKey=acme"))
}

func TestFlagCreate_NamesArchivedFlag(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta")
	mustFail(t, failure.ExitConflict, "set instead of create", "flag", "create", "beta")
	mustRun(t, "flag", "archive", "beta")
	mustFail(t, failure.ExitConflict, "hoist flag archive beta --undo", "flag", "create", "beta")
	mustRun(t, "flag", "archive", "beta", "--undo")
}

func TestApply_WarnsIfRenamedFlagLosesItsSalt(t *testing.T) {
	startDevServer(t)
	path := filepath.Join(t.TempDir(), "flags.yaml")
	apply := func(key, options string) string {
		file := `flags: [{key: ` + key + `, type: boolean, enabled: true, default: {split: {` + options + `weights: {"on": 30%, "off": 70%}}}}]`
		require.NoError(t, os.WriteFile(path, []byte(file), 0o600))
		got := runHoist(t, "apply", "-f", path, "--prune", "--yes")
		require.Zero(t, got.Code, got.Stderr)
		return got.Stdout + got.Stderr
	}
	apply("first", "salt: s, ")
	require.NotContains(t, apply("second", "salt: s, "), "anew")
	require.Contains(t, apply("third", ""), "new flag third has the split of deleted flag second, but assigns its users anew")
}

func TestFlagTarget_ParallelCommandsAllSucceed(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "checkout", "--enabled")
	var commands sync.WaitGroup
	users := []string{"e2e-1", "e2e-2", "e2e-3", "e2e-4", "e2e-5", "e2e-6"}
	for _, user := range users {
		commands.Go(func() { mustRun(t, "flag", "target", "checkout", "on", user) })
	}
	commands.Wait()
	for _, user := range users {
		require.Contains(t, mustRun(t, "eval", "checkout", "-c", "targetingKey="+user), "true")
	}
	mustFail(t, 5, "revision", "flag", "target", "checkout", "on", "late", "--if-revision", "1")
}
