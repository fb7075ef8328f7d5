package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPromotion_KeepsOrReplacesSegmentMembers(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "env", "policy", "-e", "staging", "--approvals", "0")
	mustRun(t, "segment", "set", "big", "--include", "tester")
	mustRun(t, "segment", "set", "big", "--include", "acme", "--include", "globex", "-e", "staging")
	mustRun(t, "flag", "create", "checkout", "--default", "off")
	mustRun(t, "flag", "rule", "add", "checkout", "--if", "segment big", "--then", "on")
	mustRun(t, "flag", "enable", "checkout")
	promote := func(options ...string) string {
		return mustRun(t, append([]string{"promotion", "create", "--from", "dev", "--to", "staging", "--flag", "checkout"}, options...)...)
	}
	requireServed := func(user, variant string) {
		require.Regexp(t, `"variant":\s*"`+variant+`"`,
			mustRun(t, "eval", "checkout", "-c", "targetingKey="+user, "-e", "staging", "-o", "json"))
	}

	require.NotContains(t, promote("--execute"), "Replaces")
	requireServed("acme", "on")
	requireServed("tester", "off")

	const sentence = "(?m)^Changes the members of segment `big`, which loses 2 included keys"
	require.Regexp(t, sentence, jsonField(t, promote("--keep-segments=false", "--dry-run", "-o", "json"), "receipt", "effect", "summary"))
	executed := promote("--replace-segment", "big", "--execute", "-o", "json")
	require.Regexp(t, sentence, jsonField(t, executed, "receipt", "effect", "summary"))
	requireServed("acme", "off")
	requireServed("tester", "on")
}

func TestPromotion_KeepsTheTargetsEditsUnlessForced(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "env", "policy", "-e", "staging", "--approvals", "0")
	mustRun(t, "flag", "create", "pay", "--default", "on", "--enabled")
	mustRun(t, "flag", "create", "trial", "--default", "off", "--enabled")
	mustRun(t, "flag", "target", "trial", "on", "user-7")
	promote := func(options ...string) string {
		return mustRun(t, append([]string{"promotion", "create", "dev", "staging", "--flag", "pay", "--pattern", "tri*"}, options...)...)
	}
	served := func(flag string) string {
		return jsonField(
			t,
			mustRun(t, "eval", flag, "--user", "user-7", "-e", "staging", "--at", "+15d", "-o", "json"),
			"evaluation",
			"variant",
		)
	}
	promote("--execute")
	mustRun(t, "flag", "disable", "pay", "-e", "staging", "--comment", "double charges")
	mustRun(t, "flag", "target", "trial", "on", "user-7", "--until", "14d", "-e", "staging")
	mustRun(t, "flag", "set", "pay", "--description", "new")
	mustRun(t, "flag", "set", "trial", "--description", "new")

	require.Regexp(t, `flag pay keeps its own values in staging: .*"double charges"`, promote("--validate"))
	promote("--execute")
	require.Equal(t, []string{"off", "off"}, []string{served("pay"), served("trial")})
	require.Contains(t, mustRun(t, "flag", "get", "trial", "-e", "staging", "-o", "json"), `"new"`)

	id := jsonField(t, promote("--force", "--validate", "-o", "json"), "promotion", "id")
	require.Contains(t, mustRun(t, "promotion", "get", id), "forced")
	mustRun(t, "promotion", "execute", id)
	require.Equal(t, []string{"on", "on"}, []string{served("pay"), served("trial")})
}

func TestPromotionCreate_SchedulesForItsStartTime(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "env", "policy", "-e", "staging", "--approvals", "0")
	mustRun(t, "flag", "create", "pay")
	created := mustRun(t, "promotion", "create", "dev", "staging", "--flag", "pay", "--start-at", "+2h", "-o", "json")
	require.Equal(t, "SCHEDULED", jsonField(t, created, "promotion", "status"))
}
