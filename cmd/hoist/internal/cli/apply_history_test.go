package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestApplyHistory_RecordsCommitsInAuditLog(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	startDevServer(t)
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	repository := t.TempDir()
	folder := filepath.Join(repository, ".cloudbees", "casc", "feature-management")
	git := func(args ...string) string {
		out, err := exec.Command("git", append([]string{"-C", repository, "-c", "user.name=author", "-c", "user.email=author@example.com"},
			args...)...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	commit := func(value, message string) {
		require.NoError(t,
			hoisttest.WriteFileInDir(folder, "flag-configurations/Dev/size.yaml", "{flag: size, enabled: true, defaultValue: "+value+"}"))
		git("add", ".")
		git("commit", "-m", message)
	}
	apply := []string{"apply", folder, "--format", "cloudbees", "--history", "--prune"}
	require.NoError(t, hoisttest.WriteFileInDir(folder, "flags/size.yaml", "{flag: size, flagType: number}"))
	require.NoError(t, hoisttest.WriteFileInDir(folder, "flags/old.yaml", "{flag: old, flagType: string}"))
	git("init")
	commit("101", "begin\x1b small\n\n"+strings.Repeat("ü", 600))
	commit("large", "a mistake")
	mustFail(t, failure.ExitFailed, "1 error in commit", apply...)
	require.NotContains(t, mustRun(t, "export"), "size", "nothing is applied while the newest has errors")
	require.NoError(t, os.Remove(filepath.Join(folder, "flags", "old.yaml")))
	commit("102", "grow")
	require.Equal(t, 3, strings.Count(mustRun(t, append(apply, "--dry-run")...), "would apply"))

	require.Contains(t, runHoist(t, apply...).Stderr, "skipped commit")
	require.Regexp(t, `(?s)by author <author@example.com> on \S+ grow.*: begin\? small üü`, mustRun(t, "audit", "list", "-o", "json"))
	require.NotContains(t, mustRun(t, "export"), "key: old")
	require.Empty(t, mustRun(t, apply...), "nothing is applied twice")
	commit("103", "again")
	require.Equal(t, 1, strings.Count(mustRun(t, apply...), "commit "))
	require.Contains(t, mustRun(t, "eval", "size"), "103")
	require.Empty(t, git("status", "--porcelain"))

	mustRun(t, "flag", "create", "live", "-e", "staging")
	staging := append(apply, "-e", "staging", "--from-env", "Dev")
	mustFail(t, failure.ExitFailed, "already has flags", staging...)
	require.Equal(t, 1, strings.Count(mustRun(t, append(staging, "--since", "HEAD~1")...), "commit "))
	mustFail(t, failure.ExitConflict, "--protected=false", append(apply, "-e", "production", "--from-env", "Dev")...)
	git("reset", "--hard", "HEAD~1")
	mustFail(t, failure.ExitFailed, "is not in the history", apply...)
	mustFail(t, failure.ExitFailed, "does not write", "export", "-f", repository, "--format", "cloudbees")
}
