package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// runAndGetRevision runs a write and returns its revision.
func runAndGetRevision(t *testing.T, args ...string) string {
	return jsonField(t, mustRun(t, append(args, "-o", "json")...), "receipt", "revision")
}

func TestEval_SinceListsCausesAndUnknownFlags(t *testing.T) {
	t.Parallel()
	startDevServer(t, shopExampleDir)
	start := runAndGetRevision(t, "flag", "create", "busy", "--description", strings.Repeat("long ", 500))
	mustRun(t, "flag", "kill", "payments-v2")
	mustRun(t, "flag", "unkill", "payments-v2")
	ask := []string{"eval", "-c", "targetingKey=user-7"}
	got := runHoist(t, append(ask, "--since", start)...)
	require.Regexp(t, `new-checkout +true \(on\) +false \(off\) +flag.kill flag/payments-v2`, got.Stdout)
	require.Contains(t, got.Stderr, "changed back: new-checkout, payments-v2")
	require.Contains(t, runHoist(t, append(ask, "new-checkout", "--since", start, "--limit", "1")...).Stderr,
		"new-checkout changed 2 times")
	require.Contains(t, mustRun(t, append(ask, "new-checkout", "--at", "0s", "--explain")...), "prerequisite payments-v2")

	// This server has no archive. The flag's kill outlives its deletion, but its large definition does not outlive 20 versions.
	killed := runAndGetRevision(t, "flag", "kill", "busy")
	mustRun(t, "flag", "delete", "busy")
	require.Contains(t, mustRun(t, "eval", "busy", "--at", killed), "false")
	small := runAndGetRevision(t, "flag", "create", "busy", "--description", "short")
	mustRun(t, "flag", "set", "busy", "--description", "edited")
	for range 11 {
		mustRun(t, "flag", "enable", "busy")
		mustRun(t, "flag", "disable", "busy")
	}
	require.Contains(t, mustRun(t, "eval", "busy", "--at", small), "DISABLED")
	for _, option := range []string{"--at", "--since"} {
		got := mustFail(t, failure.ExitFailed, `unknown: busy: the definition of flag "busy"`, append(ask, option, start)...)
		require.Contains(t, got.Stdout, "new-checkout")
	}
	mustFail(t, failure.ExitNotFound, "the retained history begins at", "eval", "--at", "2d")
	mustFail(t, failure.ExitUsage, `invalid --since "noon"`, "eval", "--since", "noon")
	mustFail(t, failure.ExitUsage, "cannot be combined", "eval", "--since", "1h", "--at", "1h")
	mustFail(t, failure.ExitUsage, "--limit needs --since", "eval", "--limit", "1")
}

func TestEnvRevert_ConfirmsAndCanBeUndone(t *testing.T) {
	startDevServer(t)
	good := runAndGetRevision(t, "flag", "create", "kept")
	mustRun(t, "flag", "create", "added")
	diffed := runAndGetRevision(t, "flag", "create", "killed")
	mustRun(t, "flag", "kill", "killed")
	revert := []string{"env", "revert", "dev", "--at", good}

	typeOnStdin(t, "yes\n")
	got := mustFail(t, failure.ExitFailed, "its name was not confirmed", revert...)
	require.Contains(t, got.Stdout, "- flag added")
	require.Contains(t, got.Stderr, "warning: flag killed is not reverted")
	mustFail(t, failure.ExitConflict, "expected at revision", append(revert, "--yes", "--if-revision", diffed)...)
	mustFail(t, failure.ExitNotFound, "the retained history begins at", "env", "revert", "dev", "--at", "2d", "--yes")
	require.Contains(t, mustRun(t, "flag", "list"), "added")

	typeOnStdin(t, "dev\n")
	got = runHoist(t, revert...)
	require.Contains(t, got.Stdout, "with 1 change, 1 skipped")
	require.NotContains(t, mustRun(t, "flag", "list"), "added")
	require.Contains(t, mustRun(t, "audit", "list"), "reverted to revision "+good)
	mustRun(t, "env", "revert", "dev", "--yes",
		"--at", regexp.MustCompile(`to revert it: hoist env revert dev --at (\d+)`).FindStringSubmatch(got.Stderr)[1])
	require.Contains(t, mustRun(t, "flag", "list"), "added")
}

func TestEnvRevert_ProtectedEnvironmentNeedsApproval(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	good := runAndGetRevision(t, "flag", "create", "kept")
	mustRun(t, "flag", "create", "added")
	mustRun(t, "env", "policy", "dev", "--protected", "--approvals", "1")
	require.Contains(t, runHoist(t, "env", "revert", "dev", "--at", good).Stderr, "dev is protected")
	id := jsonField(t, mustRun(t, "env", "revert", "dev", "--at", good, "--change", "revert", "-o", "json"), "receipt", "changeId")
	require.Contains(t, mustRun(t, "change", "get", id), "revert to revision "+good)
	require.NotZero(t, runHoist(t, "change", "apply", id).Code)
	useToken(t, createToken(t, "bob", "approver"))
	mustRun(t, "change", "approve", id)
	mustRun(t, "change", "apply", id)
	require.NotContains(t, mustRun(t, "flag", "list"), "added")
}

func TestEval_ExplainsAmbiguousRevisions(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "f")
	for _, zero := range []string{"0", "0000"} {
		got := runHoist(t, "eval", "f", "--at", zero)
		require.Zero(t, got.Code)
		require.Contains(t, got.Stderr, "selects the current state")
	}
	require.Contains(t, runHoist(t, "eval", "f", "--at", "0700").Stderr, "selects revision 448")
	got := runHoist(t, "eval", "--since", "1h")
	require.Zero(t, got.Code)
	require.NotContains(t, got.Stderr, "revision 0")
	for _, args := range [][]string{{"eval", "f", "--at"}, {"eval", "--at"}, {"eval", "--since"}, {"env", "revert", "dev", "--at"}} {
		require.Contains(t, runHoist(t, append(args, "1400")...).Stderr, "write a time as 14:00", args)
	}
}

func TestEnvRevert_DryRunAndApproverSeeWarnings(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	good := runAndGetRevision(t, "flag", "create", "kept")
	for _, key := range []string{"added", "killed"} {
		mustRun(t, "flag", "create", key)
	}
	mustRun(t, "flag", "kill", "killed")
	mustRun(t, "token", "create", "--kind", "trigger", "--action", "kill", "--flag", "added", "--name", "errors")
	const trigger = "trigger: flag added is named by 1 trigger token"
	for _, verb := range []string{"delete", "archive"} {
		require.Contains(t, runHoist(t, "flag", verb, "added", "--dry-run").Stderr, trigger)
		require.NotContains(t, runHoist(t, "flag", verb, "kept", "--dry-run").Stderr, "trigger")
	}
	mustRun(t, "env", "policy", "dev", "--protected", "--approvals", "1")
	revert := []string{"env", "revert", "dev", "--at", good}
	got := runHoist(t, append(revert, "--dry-run")...)
	require.Zero(t, got.Code, got.Stderr)
	require.Contains(t, got.Stderr, "needs --change")
	require.Contains(t, got.Stderr, trigger)
	require.NotContains(t, mustRun(t, "change", "list"), "revert")

	id := jsonField(t, mustRun(t, append(revert, "--change", "revert", "--comment", "incident 7", "-o", "json")...), "receipt", "changeId")
	got = runHoist(t, "change", "get", id)
	for _, want := range []string{"incident 7", "warning: flag killed is not reverted", "note: flag killed: it stays killed", trigger} {
		require.Contains(t, got.Stdout+got.Stderr, want)
	}
	mustRun(t, "flag", "kill", "kept")
	mustRun(t, append(revert, "--edit-change", id)...)
	require.Contains(t, mustRun(t, "change", "get", id), "flag kept: it stays killed")

	useToken(t, createToken(t, "vera", "viewer"))
	got = runHoist(t, append(revert, "--dry-run")...)
	require.Zero(t, got.Code, got.Stderr)
	require.Contains(t, got.Stdout, "- flag added")
	require.Contains(t, got.Stderr, "may only see the diff")
	require.Contains(t, mustRun(t, append(revert, "--dry-run", "-o", "json")...), "flag killed is not reverted")
	require.Equal(t, failure.ExitDenied, runHoist(t, append(revert, "--yes")...).Code)
}
