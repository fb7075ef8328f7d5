package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// openRequest sends a write as a change request, and returns the ID of the request.
func openRequest(t *testing.T, args ...string) string {
	t.Helper()
	return strings.Fields(mustRun(t, append(args, "--change", strings.Join(args, " "))...))[2]
}

// betaVariantOn returns the variant of the flag beta that the forecast has for a user on a day of November 2090.
func betaVariantOn(t *testing.T, day, user string) string {
	t.Helper()
	out := mustRun(t, "eval", "beta", "-c", "targetingKey="+user, "--at", "2090-11-"+day)
	return strings.Fields(strings.Split(out, "\n")[1])[2]
}

func TestScheduledRequests_KeepEachOthersEdits(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	target := func(day string, args ...string) string {
		return openRequest(t, append([]string{"flag", "target", "beta", "--start-at", "2090-11-" + day + "T00:00:00Z", "on"}, args...)...)
	}
	target("10", "acme", "globex")
	initech := target("12", "initech")
	target("14", "acme", "--remove")
	target("16", "globex")
	require.NotContains(t, mustRun(t, "change", "get", initech), "removes")
	for day, want := range map[string]string{"11": "on on off", "13": "on on on", "15": "off on on", "17": "off on on"} {
		got := betaVariantOn(t, day, "acme") + " " + betaVariantOn(t, day, "globex") + " " + betaVariantOn(t, day, "initech")
		require.Equal(t, want, got, day)
	}
}

func TestEditChange_ResolvesConflictOfValueThatItNamesAgain(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	id := openRequest(t, "flag", "set", "beta", "--default", "on")
	mustRun(t, "flag", "set", "beta", "--split", "on=0%,off=100%")
	mustFail(t, failure.ExitConflict, "conflict", "change", "apply", id)
	mustFail(t, failure.ExitConflict, "conflict", "flag", "target", "beta", "off", "acme", "--edit-change", id)

	mustRun(t, "flag", "set", "beta", "--default", "on", "--edit-change", id)
	mustRun(t, "change", "apply", id)
	require.Equal(t, "on", betaVariantOn(t, "01", "initech"))
}

func TestRequest_AgreesWithWriteOfItsNetValue(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off")
	id := openRequest(t, "flag", "target", "beta", "on", "acme")
	mustRun(t, "flag", "enable", "beta", "--edit-change", id)
	mustRun(t, "flag", "enable", "beta")
	mustRun(t, "change", "apply", id)
	require.Equal(t, "on", betaVariantOn(t, "01", "acme"))
}

func TestUnkillRequest_ConflictsOnlyWithLaterKill(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustRun(t, "flag", "kill", "beta", "--reason", "first")
	id := openRequest(t, "flag", "unkill", "beta")
	mustRun(t, "flag", "target", "beta", "on", "acme")
	mustRun(t, "change", "apply", id)
	require.Equal(t, "on", betaVariantOn(t, "01", "acme"))

	mustRun(t, "flag", "kill", "beta", "--reason", "second")
	id = openRequest(t, "flag", "unkill", "beta")
	mustRun(t, "flag", "kill", "beta", "--reason", "third")
	mustFail(t, failure.ExitConflict, "hoist flag schedule resume "+id, "change", "apply", id)
	require.Equal(t, "off", betaVariantOn(t, "01", "acme"))
	mustRun(t, "flag", "schedule", "resume", id)
	mustRun(t, "change", "apply", id)
	require.Equal(t, "on", betaVariantOn(t, "01", "acme"))
}

func TestScheduledRequests_EffectKeepsLaterStage(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--split", "on=10%,off=90%", "--enabled")
	quarter := openRequest(t, "flag", "set", "beta", "--split", "on=25%,off=75%", "--start-at", "2090-11-10T00:00:00Z")
	openRequest(t, "flag", "set", "beta", "--default", "on", "--start-at", "2090-11-12T00:00:00Z")
	require.NotContains(t, mustRun(t, "change", "get", quarter), "will not run")
	require.Equal(t, "on", betaVariantOn(t, "13", "user-7"))
}

func TestEditChange_AddsUpWritesAndCreatesItems(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off")
	id := openRequest(t, "flag", "enable", "beta")
	add := func(args ...string) { mustRun(t, append(args, "--edit-change", id)...) }
	add("flag", "set", "beta", "--split", "on=0%,off=100%")
	add("flag", "target", "beta", "on", "acme")
	mustRun(t, "flag", "target", "beta", "on", "globex")
	add("flag", "disable", "beta")
	add("flag", "enable", "beta")
	add("flag", "target", "beta", "on", "initech")
	add("flag", "create", "banner", "--default", "off")
	add("flag", "enable", "banner")
	add("flag", "set", "banner", "--default", "on")
	mustFail(t, failure.ExitConflict, "already exists", "flag", "create", "beta", "--edit-change", id)
	mustFail(t, failure.ExitConflict, "expected at revision 1", "flag", "enable", "beta", "--edit-change", id, "--if-revision", "1")
	require.Equal(t, 2, strings.Count(mustRun(t, "change", "get", id, "-o", "json"), `"verb"`), "one item per flag")

	mustRun(t, "change", "apply", id)
	for user, want := range map[string]string{"acme": "on", "globex": "on", "initech": "on", "other": "off"} {
		require.Equal(t, want, betaVariant(t, "targetingKey="+user), user)
	}
	require.Contains(t, mustRun(t, "eval", "banner"), "true")
}

func TestWrite_OtherOrderOfKeysIsNoChange(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "segment", "set", "vip", "--include", "a", "--include", "b")
	require.Contains(t, mustRun(t, "segment", "set", "vip", "--include", "b", "--include", "a"), "no change")
	require.NotContains(t, mustRun(t, "segment", "set", "vip", "--include", "b", "--include", "c"), "no change")

	mustRun(t, "flag", "create", "beta")
	mustRun(t, "flag", "target", "beta", "on", "acme", "globex")
	swap := strings.NewReplacer(`"acme"`, `"globex"`, `"globex"`, `"acme"`, `"b"`, `"c"`, `"c"`, `"b"`)
	exported := mustRun(t, "export", "-o", "json")
	require.NotEqual(t, exported, swap.Replace(exported))
	path := filepath.Join(t.TempDir(), "flags.json")
	require.NoError(t, os.WriteFile(path, []byte(swap.Replace(exported)), 0o600))
	mustRun(t, "diff", path)
}

func TestChangeApply_LimitsThePatternsOfAMerge(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off")
	addRule := func(attribute string) []string { // each rule takes more than half of the limit
		return []string{
			"flag",
			"rule",
			"add",
			"beta",
			"--if",
			attribute + " matches " + attribute + strings.Repeat(`\pL`, 18),
			"--then",
			"on",
		}
	}
	id := openRequest(t, addRule("name")...)
	mustRun(t, addRule("city")...)
	mustFail(t, failure.ExitConflict, "patterns of both edits", "change", "apply", id)
}

func TestScheduledRequests_EditAConfigByField(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "quota", "--kind", "config", "--type", "object", "--value", `{"export":{"maxRows":1000}}`, "--schema",
		`{"maxProperties":2}`)
	request := func(day, value string) string {
		return openRequest(t, "flag", "set", "quota", "--value", value, "--start-at", "2090-11-"+day+"T00:00:00Z")
	}
	rows := request("10", `{"export":{"maxRows":9000}}`)
	require.Contains(t, mustRun(t, "change", "get", rows), "gets the value with export.maxRows 1000 → 9000")
	request("12", `{"export":{"maxRows":1000},"seats":5}`)
	require.Contains(t, mustRun(t, "eval", "quota", "--at", "2090-11-13"), `{"export":{"maxRows":9000},"seats":5}`)

	review := mustRun(t, "change", "get", request("14", `{"export":{"maxRows":20}}`))
	require.Contains(t, review, "value export.maxRows 9000 → 20")
	require.Contains(t, review, "which request "+rows)
	require.Contains(t, mustRun(t, "change", "get", request("16", `{"export":{"maxRows":1000},"third":1}`)), "cannot be applied")
}

func TestRuleRemove_EndsARuleThatIsOnlyRequested(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	openRequest(t, "flag", "rule", "add", "beta", "--id", "week", "--if", "targetingKey is acme", "--then", "on", "--start-at",
		"2090-11-10T00:00Z")
	openRequest(t, "flag", "rule", "remove", "beta", "week", "--start-at", "2090-11-12T00:00Z")
	mustFail(t, failure.ExitNotFound, "not found", "flag", "rule", "remove", "beta", "weak", "--change", "x", "--start-at",
		"2090-11-12T00:00Z")
	require.Equal(t, "on off", betaVariantOn(t, "11", "acme")+" "+betaVariantOn(t, "13", "acme"))
}

func TestEditChange_NamedRemedyResolvesTheConflict(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustRun(t, "flag", "create", "quota", "--kind", "config", "--type", "object", "--value", `{"a":1}`)
	mustRun(t, "segment", "set", "trial", "--include", "acme")
	for _, c := range []struct{ request, meanwhile, remedy string }{
		{"segment add trial globex", "segment add trial globex|segment remove trial globex", ""},
		{`flag set quota --value {"a":2}`, `flag set quota --value {"a":3}`, ""},
		{"flag rule add beta --if a=b --then on", "flag rule add beta --if a=b --then on|flag rule remove beta 1 --yes", "--replace-change"},
	} {
		id := openRequest(t, strings.Fields(c.request)...)
		for write := range strings.SplitSeq(c.meanwhile, "|") {
			mustRun(t, strings.Fields(write)...)
		}
		review := mustRun(t, "change", "get", id)
		require.Contains(t, review, "--edit-change")
		require.Equal(t, c.remedy != "", strings.Contains(review, "--replace-change"), review)
		mustRun(t, strings.Fields(c.request+" --edit-change "+id+" "+c.remedy)...)
		if c.remedy != "" { // the removal of the rule has also held the request, and an edit does not end that
			mustRun(t, "flag", "schedule", "resume", id)
		}
		mustRun(t, "change", "apply", id)
	}
}

func TestChangeApprove_ByTheTeamOfAnEarlierRequestSchedulesALaterOne(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	approver := func(key string) string {
		return strings.TrimSpace(
			mustRun(t, "token", "create", "--kind", "admin", "--role", "approver", "--owner", key, "--scope", "key:"+key))
	}
	ofFlag, ofSegment := approver("beta"), approver("pilot")
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustRun(t, "segment", "set", "pilot", "--include", "acme")
	mustRun(t, "env", "policy", "-e", "dev", "--protected")
	launch := openRequest(t, "flag", "rule", "add", "beta", "--if", "in segment pilot", "--then", "on", "--start-at", "2090-11-10T00:00Z")
	mustRun(t, "change", "approve", launch, "--token", ofFlag)
	joins := openRequest(t, "segment", "add", "pilot", "globex", "--start-at", "2090-11-12T00:00Z")
	mustFail(t, failure.ExitDenied, "outside your scope", "change", "approve", joins, "--token", ofFlag)
	require.Contains(t, mustRun(t, "change", "approve", joins, "--token", ofSegment), launch)
	require.Equal(t, "on off", betaVariantOn(t, "13", "acme")+" "+betaVariantOn(t, "13", "globex"))
	mustRun(t, "change", "approve", joins, "--token", ofFlag)
	require.Equal(t, "on", betaVariantOn(t, "13", "globex"))
}

func TestRuleRemove_ShowsTheReleaseThroughALaterRule(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--enabled", "--split", "on=25%,off=75%")
	mustRun(t, "flag", "rule", "add", "beta", "--if", "country in DE", "--then", "off", "--id", "germany")
	mustRun(t, "flag", "rule", "add", "beta", "--if", "plan in pro", "--then", "on")
	id := openRequest(t, "flag", "rule", "remove", "beta", "germany")
	require.Contains(t, mustRun(t, "change", "get", id), "unless plan is pro (those users get on)")
}

func TestConflict_CallsOnlyARemovedPartRemoved(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off")
	mustRun(t, "flag", "rule", "add", "beta", "--if", "plan is pro", "--then", "on", "--id", "pro")
	mustRun(t, "flag", "rule", "disable", "beta", "pro")
	ofSwitch, ofRule := openRequest(t, "flag", "enable", "beta"), openRequest(t, "flag", "rule", "enable", "beta", "pro")
	mustRun(t, "flag", "enable", "beta")
	mustRun(t, "flag", "disable", "beta")
	require.Contains(t, mustRun(t, "change", "get", ofSwitch), "to something else")
	mustRun(t, "flag", "enable", "beta")
	mustRun(t, "flag", "rule", "remove", "beta", "pro")
	require.Contains(t, mustRun(t, "change", "get", ofRule), "has been removed")
}

func TestChangeCommands_CheckTheEnvironmentOption(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	token := strings.TrimSpace(mustRun(t, "token", "create", "--kind", "admin", "--role", "approver", "--owner", "bob"))
	id := openRequest(t, "flag", "create", "beta", "--enabled", "-e", "production")
	mustRun(t, "change", "approve", id, "-e", "production", "--token", token)
	mustFail(t, failure.ExitUsage, "belongs to production", "change", "apply", id, "-e", "staging")
	mustFail(t, failure.ExitNotFound, "beta", "flag", "get", "beta", "-e", "production")
	mustRun(t, "change", "apply", id, "-e", "production")
	mustRun(t, "flag", "get", "beta", "-e", "production")
}
