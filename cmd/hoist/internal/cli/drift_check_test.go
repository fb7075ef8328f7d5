package cli

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// mustRunLine runs a command line without quoting, and returns both of its outputs.
func mustRunLine(t *testing.T, line string) string {
	t.Helper()
	got := runHoist(t, strings.Fields(line)...)
	require.Zero(t, got.Code, "%s: %s", line, got.Stderr)
	return got.Stdout + got.Stderr
}

func TestDiff_NamesKillsAndSchedulesWithoutEnd(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	file := writeTwoFlags(t, "on", "on")
	mustRun(t, "apply", file)
	mustRunLine(t, "flag schedule create b --disable --at +1s --until +1h")
	mustRunLine(t, "flag schedule create a --disable --at +1s")
	require.Eventually(t, func() bool { return !strings.Contains(runHoist(t, "eval", "--user", "u").Stdout, "true") },
		time.Minute, 100*time.Millisecond)
	diff := mustRunLine(t, "diff --force "+file)
	require.Contains(t, diff, "flag a serves off to all users, because schedule")
	require.NotContains(t, diff, "flag b")

	mustRunLine(t, "flag schedule create a --enable --at +1h")
	mustRunLine(t, "flag kill a")
	require.Contains(t, mustRunLine(t, "diff "+file), "flag a is killed")
	require.NotContains(t, mustRunLine(t, "apply "+file), "warning")
	require.Contains(t, mustRunLine(t, "flag unkill a --change Resume"), "stays held")
}

func TestDiffAndExport_NameRequestThatHoldsDifference(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "apply", writeTwoFlags(t, "off", "off"), "--keep-drift")
	mustRunLine(t, "flag set a --description drift")
	mustRunLine(t, "flag set b --default on --change Unrelated")
	require.NotContains(t, mustRunLine(t, "export"), "warning")
	file := writeTwoFlags(t, "on", "off")
	id := changeIDPattern.FindStringSubmatch(mustRunLine(t, "apply --keep-drift --change Files "+file))[1]
	got := mustFail(t, failure.ExitDifferent, "edits of flag a are already in change request "+id, "diff", file, "--force")
	require.NotContains(t, got.Stderr, "would make")
	mustFail(t, failure.ExitConflict, "already in change request "+id, "export", "-f", filepath.Dir(file))
}

func TestApply_NamesRejectionOfRepeatedEdit(t *testing.T) {
	t.Parallel()
	for _, decision := range []string{"reject", "request-changes"} {
		t.Run(decision, func(t *testing.T) {
			startDevServer(t)
			mustRun(t, "apply", writeTwoFlags(t, "off", "off"))
			mustRunLine(t, "env policy --protected --approvals 1")
			reviewer := createToken(t, "rita", "approver")
			propose := func(a, b string) string {
				return mustRunLine(t, "apply --change Files --supersede "+writeTwoFlags(t, a, b))
			}
			const want = `rita .* the same edit of flag a at .*"overload"`
			propose("on", "off")
			mustRun(t, "change", decision, listOpenRequests(t)[0], "--comment", "overload", "--token", reviewer)
			require.Regexp(t, want, runHoist(t, "diff", writeTwoFlags(t, "on", "on"), "-o", "markdown").Stdout)
			require.Regexp(t, want, propose("on", "on"))
			require.Regexp(t, want, mustRunLine(t, "change get "+listOpenRequests(t)[0]))
			require.NotContains(t, propose("off", "on"), "overload")

			for _, variant := range []string{"on", "off"} {
				propose(variant, "off")
				id := listOpenRequests(t)[0]
				mustRun(t, "change", "approve", id, "--token", reviewer)
				mustRun(t, "change", "apply", id)
			}
			require.NotContains(t, propose("on", "off"), "overload", "the edit has been approved since")
		})
	}
}
