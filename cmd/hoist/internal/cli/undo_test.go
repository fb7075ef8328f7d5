package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestFlagKill_SeveralFlagsAtomically(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	for _, key := range []string{"a", "b", "c"} {
		mustRun(t, "flag", "create", key, "--enabled", "--tag", map[bool]string{true: "cart", false: "other"}[key != "c"])
	}
	mustRun(t, "flag", "create", "config", "--kind", "config", "--type", "number", "--value", "1", "--tag", "cart")
	killed := func() string {
		return strings.Join(strings.Fields(mustRun(t, "flag", "list", "--killed", "-o", "name")), " ")
	}

	require.Contains(t, mustRun(t, "flag", "kill", "--tag", "cart", "--reason", "errors"), "2 flags in dev killed: a, b")
	require.Equal(t, "a b", killed())
	require.Contains(t, mustRun(t, "flag", "unkill", "a", "b"), "2 flags in dev unkilled: a, b")
	require.Empty(t, killed())
	mustFail(t, failure.ExitNotFound, "does not exist", "flag", "kill", "a", "nothing")
	require.Empty(t, killed(), "all or none")
	mustRun(t, "flag", "kill", "--all")
	require.Equal(t, "a b c", killed())
	require.Contains(t, mustRun(t, "flag", "kill", "--all"), "no selected flag in dev needs to be killed: no change")
	mustRun(t, "flag", "unkill", "--all")
	require.Empty(t, killed())

	mustFail(t, failure.ExitNotFound, "has the tag nobody", "flag", "kill", "--tag", "nobody")
	mustFail(t, failure.ExitUsage, "KEY is missing", "flag", "kill")
	mustFail(t, failure.ExitUsage, "only one of KEY, --tag and --all", "flag", "kill", "a", "--all")
	mustFail(t, failure.ExitUsage, "omit --all", "flag", "kill", "--all", "--all-rollouts")
	mustFail(t, failure.ExitUsage, "omit --change", "flag", "kill", "--all-rollouts", "--change", "later")
	mustFail(t, failure.ExitUsage, `invalid -o "xml"`, "flag", "kill", "--all-rollouts", "-o", "xml")
}

// Member edits are deltas, so a change request must keep all of them and show their net change to the approver.
func TestEditChange_AccumulatesMemberEdits(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "env", "policy", "-e", "production", "--approvals", "0")
	mustRun(t, "segment", "create", "beta", "--include", "bob", "-e", "production", "--change", "members")
	id := strings.TrimSpace(mustRun(t, "change", "list", "-o", "name"))
	mustRun(t, "segment", "add", "beta", "cid", "-e", "production", "--edit-change", id)
	mustRun(t, "segment", "remove", "beta", "bob", "-e", "production", "--edit-change", id)
	mustRun(t, "segment", "add", "beta", "ann", "-e", "production", "--edit-change", id)
	shown := mustRun(t, "change", "get", id)
	require.Contains(t, shown, "adds cid, ann")
	require.NotContains(t, shown, "bob")
	mustRun(t, "change", "apply", id)
	require.Regexp(t, "cid(?s:.*)ann", mustRun(t, "segment", "get", "beta", "-e", "production", "-o", "yaml"))
	require.NotContains(t, mustRun(t, "segment", "get", "beta", "-e", "production", "-o", "yaml"), "bob")
}

// An open change request accepts successive writes, and each edit builds on the previous one.
func TestEditChange_AccumulatesWrites(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "env", "policy", "-e", "production", "--approvals", "0")
	for _, key := range []string{"a", "b", "c"} {
		mustRun(t, "flag", "create", key, "--enabled", "-e", "production", "--change", key)
	}
	for _, id := range strings.Fields(mustRun(t, "change", "list", "-o", "name")) {
		mustRun(t, "change", "apply", id)
	}
	mustRun(t, "flag", "kill", "--all", "-e", "production")
	id := strings.Fields(mustRun(t, "flag", "unkill", "a", "-e", "production", "--change", "it is over"))[2]
	mustRun(t, "flag", "unkill", "b", "-e", "production", "--edit-change", id)
	mustRun(t, "flag", "set", "c", "--description", "the third", "-e", "production", "--edit-change", id)
	mustRun(t, "flag", "set", "c", "--owner", "ann", "-e", "production", "--edit-change", id)
	mustRun(t, "change", "apply", id)
	require.Equal(t, "c\n", mustRun(t, "flag", "list", "--killed", "-e", "production", "-o", "name"))
	got := mustRun(t, "flag", "get", "c", "-e", "production", "-o", "json")
	require.Contains(t, got, "the third")
	require.Contains(t, got, "ann")
}

func TestFlagUndo_RevertsLastChange(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "a", "--enabled")
	mustFail(t, failure.ExitFailed, "its creation", "flag", "undo", "a")
	mustRun(t, "flag", "set", "a", "--owner", "ann")
	mustRun(t, "flag", "set", "a", "--split", "on=25%,off=75%")
	history := mustRun(t, "flag", "history", "a")
	require.Regexp(t, `(?s)flag\.put .*25.*flag\.put .*owner.*ann.*flag\.put .*new`, history)

	before := mustRun(t, "flag", "get", "a", "-o", "json")
	require.Regexp(t, `(?s)~ flag a: .*25.*dry run`, mustRun(t, "flag", "undo", "a", "--dry-run"))
	require.Equal(t, before, mustRun(t, "flag", "get", "a", "-o", "json"))
	mustRun(t, "flag", "undo", "a")
	require.NotContains(t, mustRun(t, "flag", "get", "a", "-o", "json"), "split")
	mustRun(t, "flag", "undo", "a", "--yes")
	require.Contains(t, mustRun(t, "flag", "get", "a", "-o", "json"), "split")

	killed := func() bool { return mustRun(t, "flag", "list", "--killed", "-o", "name") != "" }
	mustRun(t, "flag", "kill", "a", "--reason", "errors")
	mustRun(t, "flag", "undo", "a", "--yes")
	require.False(t, killed())
	mustRun(t, "flag", "undo", "a")
	require.True(t, killed())
	mustRun(t, "flag", "delete", "a")
	mustRun(t, "flag", "undo", "a")
	require.Contains(t, mustRun(t, "flag", "get", "a", "-o", "json"), "split")
	mustFail(t, failure.ExitNotFound, "no audit events found for flag b", "flag", "undo", "b")
}

// A caller who cannot read an environment learns nothing about its change requests, even by ID.
func TestChange_HiddenFromOtherEnvironments(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "env", "policy", "-e", "production", "--approvals", "0")
	mustRun(t, "flag", "create", "a", "-e", "production", "--description", "secret plan", "--change", "a")
	mustRun(t, "change", "apply", strings.TrimSpace(mustRun(t, "change", "list", "-o", "name")))
	id := strings.Fields(mustRun(t, "flag", "set", "a", "--owner", "ann", "-e", "production", "--change", "owner"))[2]
	mustRun(t, "flag", "kill", "a", "-e", "production")
	mustRun(t, "env", "policy", "-e", "production", "--protected=false")
	mustRun(t, "flag", "set", "a", "--owner", "bob", "-e", "production") // makes the request's base revision outdated
	mustRun(t, "flag", "create", "b")
	useToken(t, strings.TrimSpace(mustRun(t, "token", "create", "--kind", "adm", "--role", "editor", "-e", "dev", "--owner", "eve")))
	got := runHoist(t, "flag", "enable", "b", "--edit-change", id)
	require.NotZero(t, got.Code)
	require.NotContains(t, got.Stdout+got.Stderr, "secret plan")
}

// If the last change was not an edit, undo must not revert the edit before it.
func TestFlagUndo_RevertsOnlyTheLastChange(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "a", "--enabled")
	mustRun(t, "flag", "set", "a", "--owner", "ann")
	mustRun(t, "flag", "schedule", "create", "a", "--disable", "--at", "2099-01-01T00:00:00Z")
	mustFail(t, failure.ExitFailed, "did not edit the flag", "flag", "undo", "a")
	mustRun(t, "flag", "kill", "--all-rollouts")
	mustFail(t, failure.ExitFailed, "did not edit the flag", "flag", "undo", "a")
	require.Contains(t, mustRun(t, "flag", "get", "a", "-o", "json"), "ann")
}

func TestFlagUndo_RevertsAHotfixUnderAWindow(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRunLine(t, "flag create limit --kind config --type number --value 30")
	mustRunLine(t, "flag schedule create limit --value 60 --at +2s --until +1h")
	waitForOutput(t, `limit\s+60\b`, "eval", "limit")
	mustRunLine(t, "flag set limit --value 45")
	requireLimit(t, "45")
	mustRunLine(t, "flag undo limit")
	requireLimit(t, "30")
}

func TestFlagUndo_StopsAfterGuardRevert(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	mustFail(t, failure.ExitRolledBack, "reverted", "flag", "enable", "beta", "--guard", "1s", "--guard-template", "failing", "--wait")
	stopped := mustFail(t, failure.ExitFailed, "a guard already reverted", "flag", "undo", "beta")
	require.Contains(t, mustRun(t, "eval", "beta"), "false")

	revision := regexp.MustCompile(`--if-revision (\d+)`).FindStringSubmatch(stopped.Stderr)[1]
	named := mustFail(t, failure.ExitRolledBack, "reverted the write", "flag", "undo", "beta", "--if-revision", revision, "--wait")
	require.Contains(t, named.Stderr, "--guard off")
	mustFail(t, failure.ExitFailed, "a guard already reverted", "flag", "undo", "beta", "--if-revision", revision)
}

func TestFlagUndo_StopsAfterAutomaticKill(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	mustRun(t, "flag", "enable", "beta")
	mustRun(t, "flag", "kill", "beta")
	mustFail(t, failure.ExitRolledBack, "reverted", "flag", "unkill", "beta", "--guard", "1s", "--guard-template", "failing", "--wait")
	stopped := mustFail(t, failure.ExitFailed, "was killed automatically", "flag", "undo", "beta")
	require.Equal(t, "beta\n", mustRun(t, "flag", "list", "--killed", "-o", "name"))

	// The undo serves what has failed, so it would get the failing guard again, which would soon kill the flag.
	revision := regexp.MustCompile(`--if-revision (\d+)`).FindStringSubmatch(stopped.Stderr)[1]
	mustRun(t, "flag", "undo", "beta", "--if-revision", revision, "--guard", "1s", "--guard-template", "healthy", "--wait")
	require.Empty(t, mustRun(t, "flag", "list", "--killed", "-o", "name"))
}
