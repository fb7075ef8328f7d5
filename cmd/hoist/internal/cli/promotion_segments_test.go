package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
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

	require.NotContains(t, promote("--keep-segments", "--execute"), "Replaces")
	requireServed("acme", "on")
	requireServed("tester", "off")

	const sentence = "(?m)^Replaces the members of segment `big`, which loses 2 included keys"
	require.Regexp(t, sentence, jsonField(t, promote("--dry-run", "-o", "json"), "receipt", "effect", "summary"))
	executed := promote("--keep-segments", "--replace-segment", "big", "--execute", "-o", "json")
	require.Regexp(t, sentence, jsonField(t, executed, "receipt", "effect", "summary"))
	requireServed("acme", "off")
	requireServed("tester", "on")

	mustFail(t, failure.ExitUsage, "requires --keep-segments", "promotion", "create", "--from", "dev", "--to", "staging",
		"--replace-segment", "big")
}
