package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestAudit_ListExportAndVerify(t *testing.T) {
	data := t.TempDir()
	startDevServer(t, "--data-dir", data)
	mustRun(t, "flag", "create", "checkout")
	mustRun(t, "flag", "enable", "checkout", "--comment", "launch day")
	mustRun(t, "flag", "create", "search")
	mustRun(t, "flag", "kill", "checkout", "--reason", "errors")

	listed := mustRun(t, "audit", "list", "--flag", "checkout")
	require.Less(t, strings.Index(listed, "flag.kill"), strings.Index(listed, "flag.enable"), "newest first")
	require.Contains(t, listed, "launch day")
	require.NotContains(t, listed, "search")
	require.NotContains(t, mustRun(t, "audit", "list", "--verb", "flag.kill"), "flag.put")
	require.Contains(t, mustRun(t, "audit", "list", "--key", "sea*"), "flag/search")
	require.NotContains(t, mustRun(t, "audit", "list", "--until", "1h"), "flag/")
	mustFail(t, failure.ExitUsage, "hoist audit export -o csv", "audit", "list", "-o", "csv")
	mustFail(t, failure.ExitNotFound, `environment "prod" not found`, "audit", "export", "-o", "csv", "-e", "prod")
	mustFail(t, failure.ExitUsage, `invalid --since "soon"`, "audit", "list", "--since", "soon")
	mustFail(t, failure.ExitUsage, `unknown verb "flag.killed"; did you mean "flag.kill"?`, "audit", "list", "--verb", "flag.killed")
	mustFail(t, failure.ExitUsage, `unknown verb "rollout.*"`, "audit", "list", "--verb", "rollout.*")
	mustFail(t, failure.ExitNotFound, `environment "prod" not found`, "audit", "list", "-e", "prod")
	require.NotContains(t, mustRun(t, "audit", "list", "--verb", "flag.unkill", "-e", "staging"), "flag/")
	require.NotContains(t, mustRun(t, "audit", "list", "--verb", "guard.revert"), "flag/")

	require.Contains(t, mustRun(t, "audit", "verify"), "complete and unaltered")
	exported := mustRun(t, "audit", "export")
	path := filepath.Join(t.TempDir(), "audit.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(exported), 0o600))
	require.Contains(t, mustRun(t, "audit", "verify", "--file", path), "complete and unaltered")

	lines := strings.SplitAfter(exported, "\n")
	require.NoError(t, os.WriteFile(path, []byte(strings.Join(append(append([]string{}, lines[:2]...), lines[3:]...), "")), 0o600))
	got := mustFail(t, failure.ExitFailed, "damaged or incomplete", "audit", "verify", "--file", path)
	require.Contains(t, got.Stdout, "event 4 in "+path)
	require.NotContains(t, got.Stderr, "> "+path, "the advice must not overwrite the evidence")
	require.NoError(t, os.WriteFile(path, []byte(strings.Replace(exported, "launch day", "launch dog", 1)), 0o600))
	mustFail(t, failure.ExitFailed, "damaged or incomplete", "audit", "verify", "--file", path)

	require.NoError(t, os.WriteFile(path, []byte(strings.Join(lines[2:], "")), 0o600))
	require.Contains(t, mustFail(t, failure.ExitFailed, "damaged or incomplete", "audit", "verify", "--file", path).Stdout,
		"events 1 to 2 are missing")
	mustRun(t, "audit", "verify", "--file", path, "--after", "2")
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	mustFail(t, failure.ExitFailed, "contains no audit events", "audit", "verify", "--file", path)
	mustFail(t, failure.ExitFailed, "contains no audit events", "audit", "verify", "--dir", t.TempDir())
}

// An intact hash chain can still be truncated.
func TestAuditVerify_DetectsTruncation(t *testing.T) {
	data := t.TempDir()
	t.Run("server", func(t *testing.T) {
		startDevServer(t, "--data-dir", data)
		mustRun(t, "flag", "create", "checkout")
		mustRun(t, "flag", "enable", "checkout")
		require.Contains(t, runHoist(t, "audit", "verify", "--dir", data).Stderr, "in use")
	})
	require.Contains(t, runHoist(t, "audit", "verify", "--dir", data).Stderr, "and the state, which ends with the same events")
	files, err := filepath.Glob(filepath.Join(data, "audit", "*.rows"))
	require.NoError(t, err)
	info, err := os.Stat(files[0])
	require.NoError(t, err)
	for _, rest := range []int64{info.Size() - 1, info.Size() / 2, 0} { // remaining size of the file
		require.NoError(t, os.Truncate(files[0], rest))
		require.Contains(t, mustFail(t, failure.ExitFailed, "damaged or incomplete", "audit", "verify", "--dir", data).Stdout,
			"are missing")
	}
	require.NoError(t, os.Remove(files[0]))
	mustFail(t, failure.ExitFailed, "the first at event 1", "audit", "verify", "--dir", data)
}

func TestAuditVerify_DataDirectoryWithoutServer(t *testing.T) {
	data := t.TempDir()
	t.Run("server", func(t *testing.T) {
		startDevServer(t, "--data-dir", data)
		mustRun(t, "flag", "create", "checkout")
		mustRun(t, "flag", "enable", "checkout", "--comment", "launch day")
	})
	require.Contains(t, mustRun(t, "audit", "verify", "--dir", data), "complete and unaltered")
	files, err := filepath.Glob(filepath.Join(data, "audit", "*.rows"))
	require.NoError(t, err)
	rows, err := os.ReadFile(files[0])
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(files[0], bytes.Replace(rows, []byte("launch day"), []byte("launch dog"), 1), 0o600))
	got := mustFail(t, failure.ExitFailed, "damaged or incomplete", "audit", "verify", "--dir", data)
	require.Contains(t, got.Stdout, files[0])
}

func TestFlagHistory_ComparesTwoVersions(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "timeout", "--kind", "config", "--type", "string", "--value", "10s")
	mustRun(t, "flag", "set", "timeout", "--value", "60s")
	require.Contains(t, mustRun(t, "flag", "history", "timeout", "--diff"), `"10s" → "60s"`)
	revision := strings.Fields(strings.Split(mustRun(t, "flag", "history", "timeout"), "\n")[1])[0]
	require.Contains(t, mustRun(t, "flag", "history", "timeout", "--diff", revision, revision), "the versions are identical")
	mustFail(t, failure.ExitNotFound, "no version at revision 1", "flag", "history", "timeout", "--diff", "1", "2")
	mustFail(t, failure.ExitUsage, "both FROM and TO", "flag", "history", "timeout", "1")
	mustFail(t, failure.ExitFailed, "limit: must be between 1 and 1000", "flag", "history", "timeout", "--limit", "5000")
}

func TestSchedule_Lifecycle(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "checkout")
	made := mustRun(t, "flag", "schedule", "create", "checkout", "--enable", "--at", "2190-12-24T18:00",
		"--timezone", "Europe/Berlin", "--name", "launch")
	require.Contains(t, made, "due 2190-12-24T17:00:00Z")
	id := strings.Fields(made)[1]
	require.Contains(t, mustRun(t, "flag", "schedule", "list"), "waiting")
	mustRun(t, "flag", "schedule", "pause", id)
	require.Contains(t, mustRun(t, "flag", "schedule", "get", id), "paused")
	mustRun(t, "flag", "schedule", "resume", id)
	mustRun(t, "flag", "set", "checkout", "--default", "on")
	mustRun(t, "flag", "kill", "checkout")
	hoisttest.WaitFor(
		t,
		"the hold",
		func() bool { return strings.Contains(mustRun(t, "flag", "schedule", "list", "--status", "held"), id) },
	)
	mustRun(t, "flag", "schedule", "delete", id)
	require.NotContains(t, mustRun(t, "flag", "schedule", "list"), id)
	mustRun(t, "flag", "schedule", "create", "checkout", "--percentage", "12.5%", "--cron", "0 9 * * 1-5", "--timezone", "America/New_York")
	mustFail(t, failure.ExitUsage, "--percentage is required", "flag", "schedule", "create", "checkout", "--at", "2190-12-24T18:00:00Z")
	mustFail(t, failure.ExitUsage, "has no time zone", "flag", "schedule", "create", "checkout", "--enable", "--at", "2190-12-24T18:00")
	mustRun(t, "flag", "schedule", "create", "checkout", "--enable", "--at", "2190-12-24T18:00Z", "--dry-run") // as the error suggests
	mustFail(t, failure.ExitFailed, "five", "flag", "schedule", "create", "checkout", "--enable", "--cron", "soon")
	mustFail(t, failure.ExitFailed, "past", "flag", "schedule", "create", "checkout", "--enable", "--at", "2001-01-01T00:00:00Z")
}
