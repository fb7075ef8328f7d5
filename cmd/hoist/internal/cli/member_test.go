package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestMember_ListAndOffboard(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	root := hoisttest.Getenv(t, "HOIST_TOKEN")
	create := func(args ...string) string {
		return strings.TrimSpace(mustRun(t, append([]string{"token", "create"}, args...)...))
	}
	ann := create("--kind", "admin", "--role", "editor", "--owner", "ann", "--email", "ann@example.com",
		"--group", "release", "--scope", "key:pay.*")
	backend := create("--kind", "server", "--owner", "Ann", "--name", "billing")
	require.Regexp(t, `Ann +editor for key:pay\.\* +release +1 admin, 1 server +0 +none recorded`, mustRun(t, "member", "list"))

	useToken(t, ann)
	mustRun(t, "flag", "create", "pay.new")
	mustRun(t, "flag", "schedule", "create", "pay.new", "--enable", "--at", "2099-01-01T00:00:00Z")
	mustRun(t, "flag", "set", "pay.new", "--name", "New", "--change", "Rename it")
	useToken(t, root)
	require.NotRegexp(t, `Ann .*none recorded`, mustRun(t, "member", "list"))
	mustFail(t, failure.ExitNotFound, `did you mean "ann@example.com"`, "member", "offboard", "anne@example.com")

	preview := mustRun(t, "member", "offboard", "ANN@example.com", "--dry-run")
	require.Regexp(t, `(?s)Would be revoked.*`+tokenID(ann)+`.*Service tokens.*billing.*Rename it.*schedule.*identity provider`, preview)
	require.Contains(t, mustRun(t, "token", "list"), tokenID(ann))

	require.Contains(t, mustRun(t, "member", "offboard", "ann", "--reason", "left"), "Revoked")
	require.Contains(t, mustRun(t, "audit", "list"), "member.offboard")
	require.Regexp(t, `(?s)^user ann has no personal tokens or sessions to revoke: no change\n.*billing`,
		mustRun(t, "member", "offboard", "ann"))
	useToken(t, ann)
	mustFail(t, failure.ExitDenied, "revoked", "flag", "list")
	useToken(t, backend)
	mustRun(t, "eval", "pay.new")
}

func TestMember_OffboardListsRemainingObjects(t *testing.T) {
	t.Parallel()
	url, _, _ := startWorkingAndBrokenWebhooks(t)
	startDevServer(t)
	root := hoisttest.Getenv(t, "HOIST_TOKEN")
	createAdmin := func(owner string) string {
		return strings.TrimSpace(mustRun(t, "token", "create", "--kind", "admin", "--role", "admin", "--owner", owner))
	}
	createTarget := func(key string) { mustRun(t, "notification", "create", key, "--format", "slack", "--url", url) }
	createTarget("unrelated")
	createTarget("signed")
	unrelated := createAdmin("amy")

	useToken(t, createAdmin("zed"))
	createTarget("feed")
	createTarget("replaced")
	mustRun(t, "notification", "update", "unrelated", "--owners", "payments")
	mustRun(t, "notification", "update", "signed", "--secret-file", writeTempFile(t, "secret", secretMarker))
	mustRun(t, "env", "freeze", "staging", "--reason", "migration")
	mustRun(t, "flag", "create", "legacy")
	mustRun(t, "flag", "kill", "legacy")
	bot := createAdmin("ci-bot")
	useToken(t, bot)
	second := createAdmin("helper")
	useToken(t, second)
	third := createAdmin("assistant")
	createTarget("indirect")

	useToken(t, root)
	mustRun(t, "token", "revoke", tokenID(bot))
	mustRun(t, "notification", "update", "feed", "--owners", "payments")
	mustRun(t, "notification", "update", "replaced", "--url", url)
	require.Contains(t, mustRun(t, "notification", "get", "feed"), "url      set by zed")

	report := mustRun(t, "member", "offboard", "zed")
	patterns := []string{
		`feed[ -]+URL\n`, `indirect[ -]+URL\n`, `signed[ -]+secret\n`, `freeze.* staging +migration`, `kill +legacy`,
		tokenID(second), tokenID(third),
	}
	for _, want := range patterns {
		require.Regexp(t, want, report)
	}
	for _, absent := range []string{"unrelated", "replaced", tokenID(unrelated), tokenID(bot)} {
		require.NotContains(t, report, absent)
	}
}

// tokenID returns the third part of a token, which is its ID.
func tokenID(token string) string { return strings.Split(token, "_")[2] }
