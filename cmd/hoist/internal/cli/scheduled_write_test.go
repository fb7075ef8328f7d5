package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// later returns a command with a start time on 10 November 2090.
func later(command string) []string { return strings.Fields(command + " --start-at 2090-11-10T00:00Z") }

// scheduleWrite sends a write with a start time and no title, and returns the ID of its request.
func scheduleWrite(t *testing.T, command string) string {
	t.Helper()
	out := mustRunWithStderr(t, "it needs no approval", later(command)...)
	require.Contains(t, out.Stdout, "scheduled for 2090-11-10")
	require.NotContains(t, out.Stderr, "too few approvers")
	return strings.Fields(out.Stdout)[2]
}

func TestStartAt_NeedsApprovalOnlyWhileTheDirectWriteDoes(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "env", "policy", "-e", "dev", "--approvals", "1")
	mustRun(t, "flag", "create", "beta")
	mustRun(t, later("flag enable beta --change Launch")...)
	require.Contains(t, mustRun(t, later("flag enable beta --dry-run")...), "dry run")
	require.Equal(t, "off", betaVariantOn(t, "11", "acme"), "a titled request waits for its approval")

	id := scheduleWrite(t, "flag enable beta")
	require.Equal(t, id, scheduleWrite(t, "flag enable beta"), "a repeated job schedules nothing more")
	require.Equal(t, "off on", betaVariantOn(t, "09", "acme")+" "+betaVariantOn(t, "11", "acme"))
	mustRun(t, "flag", "target", "beta", "off", "globex", "--edit-change", id)
	require.Equal(t, "off on", betaVariantOn(t, "11", "globex")+" "+betaVariantOn(t, "11", "acme"))

	mustRunWithStderr(t, id, "env", "policy", "-e", "dev", "--protected")
	require.Equal(t, "off", betaVariantOn(t, "11", "acme"))
	approveAsRead(t, id, createToken(t, "bob", "approver"))
	require.Equal(t, "on", betaVariantOn(t, "11", "acme"))
}

func TestStartAt_DoesNotBypassProtection(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--enabled")
	mustRun(t, "env", "policy", "-e", "dev", "--protected")
	mustFail(t, failure.ExitConflict, "--change", later("flag disable beta")...)
	mustFail(t, failure.ExitConflict, "--change", later("flag disable beta --comment emergency")...)
	mustFail(t, failure.ExitUsage, "--wait-for", later("flag kill beta --wait-for clients")...)

	id := scheduleWrite(t, "flag kill beta --reason over")
	require.Equal(t, "on off", betaVariantOn(t, "09", "acme")+" "+betaVariantOn(t, "11", "acme"))
	mustRunWithStderr(t, "not scheduled", "flag", "disable", "beta", "--edit-change", id, "--replace-change")
	require.Equal(t, "on", betaVariantOn(t, "11", "acme"), "the new content needs approval")
}

func TestStartAt_RejectsBreakGlassTokensAndWritesThatNeedATeam(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "segment", "set", "pilot", "--include", "acme", "--owner", "sales")
	mustRun(t, "flag", "create", "beta", "--enabled", "--default", "off", "--owner", "payments")
	mustRun(t, "flag", "rule", "add", "beta", "--if", "in segment pilot", "--then", "on")
	glass := strings.Fields(mustRun(t, "token", "create", "--kind", "break-glass", "--owner", "on-call", "--expires", "1h"))[0]
	mustFail(t, failure.ExitDenied, "break-glass", later("flag kill beta --comment over --token "+glass)...)
	mustRun(t, "env", "policy", "-e", "dev", "--team-approval")
	mustFail(t, failure.ExitConflict, "payments", later("segment add pilot globex")...)
	require.Equal(t, "on off", betaVariantOn(t, "11", "acme")+" "+betaVariantOn(t, "11", "globex"))
}

func TestStartAt_ChecksTheAuthorAtItsTime(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta")
	expiring := strings.Fields(mustRun(t, "token", "create", "--kind", "admin", "--role", "editor", "--owner", "ann", "--expires", "1h"))[0]
	mustRunWithStderr(t, "expire", later("flag enable beta --token "+expiring)...)
	require.Equal(t, "off", betaVariantOn(t, "11", "acme"))
}

func TestStartAt_EditorCannotStopOrMoveAnothersKill(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--enabled")
	editor, id := createToken(t, "ann", "editor"), scheduleWrite(t, "flag kill beta --reason over")
	for _, policy := range []string{"--editors-may-kill=false", "--editors-may-kill --protected"} {
		mustRun(t, strings.Fields("env policy -e dev "+policy)...)
		for _, action := range []string{"change cancel", "change schedule --at 2090-11-01T00:00:00Z", "flag disable beta --edit-change"} {
			mustFail(t, failure.ExitDenied, "", append(strings.Fields(action), id, "--token", editor)...)
		}
	}
	require.Equal(t, "on off", betaVariantOn(t, "09", "acme")+" "+betaVariantOn(t, "11", "acme"))
	mustRun(t, "change", "cancel", id)
	mustRun(t, "change", "cancel", scheduleWrite(t, "flag kill beta --reason mine --token "+editor), "--token", editor)
	require.Equal(t, "on", betaVariantOn(t, "11", "acme"))
}

func TestStartAt_ReportsAWriteThatWouldNotHappen(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	createQuota(t)
	mustFail(t, failure.ExitFailed, "nothing was scheduled", later("apply "+writeTempFile(t, "flags.yaml", mustRun(t, "export")))...)
	mustFail(t, failure.ExitUsage, "cannot wait", later("rollout start quota --wait")...)
	mustRun(t, "flag", "set", "quota", "--schema", `{"maxProperties":3}`)
	mustRun(t, setQuotaOn("05", "--field export.formats=[1] --field third=1")...)
	mustFail(t, failure.ExitFailed, "nothing was scheduled", later("flag set quota --field fourth=1")...)
	mustFail(t, failure.ExitConflict, "nothing was scheduled", later("flag set quota --field export.formats=[2]")...)
	scheduleWrite(t, "flag set quota --field export.rows=2")
	require.Contains(t, mustRun(t, "eval", "quota", "--at", "2090-11-11"), `"formats":[1],"rows":2`)
}
