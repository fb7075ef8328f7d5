package cli

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestFlagRefs_JoinsReferencesWithUsage(t *testing.T) {
	url := hoisttest.StartDevServer(t)
	t.Chdir(t.TempDir())
	mustFail(t, failure.ExitFailed, "no text files found", "flag", "refs", ".")
	mustFail(t, failure.ExitUsage, "invalid --days -1", "flag", "refs", ".", "--days", "-1")
	require.NoError(t, hoisttest.WriteFileInDir(".", ".gitignore", "build/"))
	require.NoError(t, hoisttest.WriteFileInDir(".", "build/a.js", `"forgotten"`))
	require.NoError(t, hoisttest.WriteFileInDir(".", "a.go", "\n\"launched\"\n\"lanched\""))
	for _, key := range []string{"launched", "forgotten", "elsewhere"} {
		mustRun(t, "flag", "create", key)
	}
	mustRun(t, "flag", "enable", "launched", "--wait")
	for _, key := range []string{"launched", "lanched", "elsewhere"} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
			url+"/ofrep/v1/evaluate/flags/"+key, strings.NewReader(`{"context":{}}`))
		require.NoError(t, err)
		r.Header = http.Header{
			"Authorization": {"Bearer " + hoisttest.Getenv(t, "TEST_SERVER_TOKEN")}, "Content-Type": {"application/json"},
		}
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
	}

	require.Equal(t, "lanched\n", mustRun(t, "flag", "refs", ".", "-o", "name"), "all flags were changed recently")
	require.Regexp(t, `^launched: remove from the code, and keep true \(variant on\)
  serves on to all users, unchanged since \S+
  1 evaluation in the last 1 day
    a.go:2
forgotten: delete the flag
(  .*\n)+lanched: unknown key
(  .*\n)+    a.go:3
elsewhere: keep
  disabled.*
  not found in these files, but in use`, mustRun(t, "flag", "refs", ".", "--days", "0", "--all"))
	require.Contains(t, mustRun(t, "flag", "refs", ".", "--days", "0", "-o", "json"), `"value": true`)
}

func TestFlagRefs_ReviewsFlagsWithDependentsOrPendingChanges(t *testing.T) {
	hoisttest.StartDevServer(t)
	t.Chdir(t.TempDir())
	require.NoError(t, hoisttest.WriteFileInDir(".", "a.go", `"requested" "promoted" "cancelled"`))
	for _, key := range strings.Fields("requested promoted cancelled in-clause in-segment in-route in-request") {
		mustRun(t, "flag", "create", key)
	}
	needs := func(key string) string {
		return "[{operator: any, clauses: [{operator: prerequisite, attribute: " + key + ", values: ['on']}]}]"
	}
	dependent := func(key string) string {
		return writeTempFile(t, "flags.yaml",
			"flags: [{key: needs-"+key+", type: boolean, default: 'off', rules: [{id: r, then: 'on', if: "+needs(key)+"}]}]")
	}
	mustRun(t, "apply", dependent("in-clause"))
	mustRun(t, "apply", dependent("in-request"), "--change", "depend")
	mustRun(t, "segment", "create", "s", "-f", writeTempFile(t, "segment.yaml", "{key: s, rules: [{if: "+needs("in-segment")+"}]}"))
	mustRun(t, "route", "create", "shop", "--flag", "in-route", "--user", "X-User", "--to", "off=v1,on=v2")
	mustRun(t, "flag", "enable", "requested", "--change", "launch")
	mustRun(t, "change", "cancel",
		jsonField(t, mustRun(t, "flag", "enable", "cancelled", "--change", "launch", "-o", "json"), "receipt", "changeId"))
	mustRun(t, "flag", "enable", "promoted")
	mustRun(t, "flag", "create", "promoted", "-e", "staging")
	mustRun(t, "promotion", "create", "--from", "dev", "--to", "staging", "--flag", "promoted", "--validate")

	useToken(t, createToken(t, "vera", "viewer"))
	report := mustRun(t, "flag", "refs", ".", "--days", "0")
	for key, reason := range map[string]string{
		"requested": `change request \S+ is open`, "in-clause": "referenced by flag/needs-in-clause",
		"in-segment": "referenced by segment/s", "in-route": "referenced by route/shop", "in-request": "referenced by change request",
	} {
		require.Regexp(t, `(?m)^`+key+`: review\n(  .*\n)*  .*`+reason, report)
	}
	require.Contains(t, report, "cancelled: remove")
	require.Contains(t, report, "promoted: remove", "the promotion does not change its source")
	require.Regexp(t, `^promoted: review\n(  .*\n)*  promotion \S+ is open`,
		mustRun(t, "flag", "refs", ".", "--days", "0", "-e", "staging"))
}

func TestFlagRefs_ReviewsFlagsWithTriggerOrRecentKill(t *testing.T) {
	hoisttest.StartDevServer(t)
	t.Chdir(t.TempDir())
	require.NoError(t, hoisttest.WriteFileInDir(".", "a.go", `"triggered" "unkilled" "lasting" flags.darkMode`))
	for _, key := range strings.Fields("triggered unkilled dark-mode") {
		mustRun(t, "flag", "create", key, "--enabled")
	}
	mustRun(t, "flag", "create", "lasting", "--enabled", "--tag", "permanent")
	mustRun(t, "token", "create", "--kind", "trigger", "-e", "dev", "--action", "kill", "--flag", "triggered", "--name", "alert")
	mustRun(t, "flag", "kill", "unkilled", "--reason", "incident")
	mustRun(t, "flag", "unkill", "unkilled")

	report := mustRun(t, "flag", "refs", ".", "--days", "0")
	require.Regexp(t, `(?m)^triggered: review\n(  .*\n)*  named by 1 trigger token`, report)
	require.Regexp(t, `(?m)^unkilled: review\n(  .*\n)*  was killed on`, report)
	require.Regexp(t, `(?m)^dark-mode: remove.*\n(  .*\n)*    a.go:1 \(possible use: darkMode\)`, report)
	require.NotContains(t, report, "lasting")
}
