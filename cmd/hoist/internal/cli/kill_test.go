package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

const releaseWithPayments = `
segments: [{key: beta, include: [user-1]}]
flags:
  - {key: base, type: boolean, enabled: true, default: "on"}
  - key: payments
    type: boolean
    enabled: true
    prerequisites: [{flag: base, variants: ["on"]}]
    rules: [{id: beta, if: [{operator: segment, values: [beta]}], then: {variant: "on"}}]
    default: "on"
`

// runForOutput runs a command that must succeed, and returns its result together with its warnings.
func runForOutput(t *testing.T, args ...string) string {
	t.Helper()
	r := runHoist(t, args...)
	require.Zero(t, r.Code, r.Stderr)
	return r.Stdout + r.Stderr
}

func TestApply_PruneSkipsKilledFlag(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	release, empty := writeTempFile(t, "flags.yaml", releaseWithPayments), writeTempFile(t, "flags.yaml", "flags: []")
	mustRun(t, "apply", release)
	mustRun(t, "flag", "kill", "payments")
	for _, command := range []string{"diff", "apply"} {
		out := runForOutput(t, command, empty, "--prune")
		require.Contains(t, out, "flag payments is not pruned, because it is killed")
		require.Contains(t, out, "flag base is not pruned, because the killed flag payments depends on it")
		require.Contains(t, out, "segment beta is not pruned")
	}
	require.Contains(t, mustRun(t, "eval", "payments"), "false")
	mustRun(t, "flag", "unkill", "payments")
	mustRun(t, "apply", empty, "--prune")
	require.Empty(t, mustRun(t, "flag", "list", "-o", "name"))
}

func TestChangeApply_DoesNotPruneFlagKilledSince(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "apply", writeTempFile(t, "flags.yaml", releaseWithPayments))
	mustRun(t, "env", "policy", "--approvals", "0")
	mustRun(t, "apply", writeTempFile(t, "flags.yaml", "flags: []"), "--prune", "--change", "roll back")
	mustRun(t, "flag", "kill", "payments")
	id := strings.TrimSpace(mustRun(t, "change", "list", "-o", "name"))
	require.Contains(t, runForOutput(t, "change", "get", id), `flag "payments" was killed at revision`)
	mustFail(t, failure.ExitConflict, "conflict", "change", "apply", id)
	require.Contains(t, mustRun(t, "eval", "payments"), "false")
}

func TestApply_WarnsThatDeletedFlagReturnsKilled(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	release := writeTempFile(t, "flags.yaml", releaseWithPayments)
	editor := createToken(t, "ci", "editor")
	mustRun(t, "apply", release)
	mustRun(t, "flag", "kill", "payments")
	mustRun(t, "flag", "delete", "payments", "--token", editor)
	const warning = "flag payments was killed when it was deleted, so it is re-created killed"
	require.Contains(t, runHoist(t, "diff", release, "--force").Stderr, warning)
	require.Contains(t, runForOutput(t, "apply", release, "--force"), warning)
	require.Contains(t, mustRun(t, "eval", "payments"), "false")

	require.Contains(t, runForOutput(t, "flag", "delete", "payments"), "deleting it by name ends the kill")
	require.NotContains(t, runForOutput(t, "apply", release, "--force"), "killed")
	require.Contains(t, mustRun(t, "eval", "payments"), "true")
}

func TestFlagKill_DefersEditUntilUpdate(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "a", "--enabled")
	revision := regexp.MustCompile(`revision \d+`).FindString(mustRun(t, "flag", "kill", "a"))
	require.Contains(
		t,
		runForOutput(t, "flag", "set", "a", "--off", "on"),
		"flag a still serves off (false). The edit to on (true) takes effect when the kill ends; to serve it now: hoist flag kill a --update",
	)
	repeated := runForOutput(t, "flag", "kill", "a")
	require.Contains(t, repeated, "no change, "+revision+"\n")
	require.Contains(t, repeated, "the kill defers an edit")
	require.Contains(t, mustRun(t, "flag", "list", "-o", "wide"), "kill (defers an edit)")

	const bothValues = "changes from off (false) to on (true)"
	require.Contains(t, runForOutput(t, "flag", "kill", "a", "--update", "--dry-run"), bothValues)
	mustFail(t, failure.ExitFailed, "name them by key", "flag", "kill", "--all", "--update")
	require.Contains(t, mustRun(t, "eval", "a"), "false")
	require.Contains(t, runForOutput(t, "flag", "kill", "a", "--update"), bothValues)
	require.Contains(t, mustRun(t, "eval", "a"), "true")
}

func TestFlagUndo_KeepsKillAfterUpdate(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "a", "--type", "string", "--variant", "risky=RISKY", "--variant", "safe=SAFE", "--variant", "safer=SAFER",
		"--default", "risky", "--off", "safe", "--enabled")
	mustRun(t, "flag", "kill", "a")
	mustRun(t, "flag", "set", "a", "--off", "safer")
	mustRun(t, "flag", "kill", "a", "--update")
	mustFail(t, failure.ExitFailed, "updated what its kill serves", "flag", "undo", "a")
	require.Contains(t, mustRun(t, "eval", "a"), "SAFER")

	mustRun(t, "flag", "unkill", "a")
	mustRun(t, "flag", "kill", "a")
	mustRun(t, "flag", "undo", "a", "--yes")
	require.Contains(t, mustRun(t, "eval", "a"), "RISKY", "the undo of a plain kill ends it")
}

func TestFlagKill_NamesAbortedRollout(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	for _, kill := range [][]string{{"flag", "kill", "beta"}, {"flag", "kill", "--all"}} {
		id := strings.Fields(mustRun(t, "rollout", "start", "--yes", "-f", writeBetaPlanFile(t, tenPercentPlan)))[1]
		aborted := "rollout " + id + " of flag beta is aborted"
		mustRunWithStderr(t, aborted, append(kill, "--dry-run")...)
		require.Equal(t, 1, strings.Count(mustRunWithStderr(t, aborted, kill...).Stderr, "aborted"), "an earlier rollout is not named")
		require.NotContains(t, runForOutput(t, kill...), "aborted")
		mustRun(t, "flag", "unkill", "beta")
	}
}

func TestKill_ListAndGetShowServedVariant(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "theme", "--type", "string", "--variant", "light=a", "--variant", "dark=b",
		"--off", "light", "--default", "dark", "--enabled")
	mustRun(t, "flag", "kill", "theme")
	require.Regexp(t, `killed +light for everyone`, mustRun(t, "flag", "list"))
	require.Contains(t, mustRun(t, "flag", "get", "theme"), "If the kill has ended: Everyone gets dark.")

	mustRun(t, "flag", "set", "theme", "--off", "dark")
	require.Regexp(t, `killed +light for everyone`, mustRun(t, "flag", "list"), "the kill defers the edit")

	mustRun(t, "apply", writeTempFile(t, "flags.yaml", "flags: [{key: banner, type: string, variants: {a: a}, default: a}]"))
	mustRun(t, "flag", "kill", "banner")
	require.Regexp(t, `killed +The caller's default`, mustRun(t, "flag", "list"))
}
