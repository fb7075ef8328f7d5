package cli

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestEnvDelete_RequiresNameConfirmation(t *testing.T) {
	startDevServer(t)
	mustRun(t, "env", "create", "branch-1")
	mustRun(t, "env", "create", "branch-2")
	mustRun(t, "env", "delete", "branch-2")
	mustRun(t, "flag", "create", "checkout", "-e", "branch-1")
	typeOnStdin(t, "yes\n")
	mustFail(t, failure.ExitFailed, "its name was not confirmed", "env", "delete", "branch-1")
	typeOnStdin(t, "branch-1\n")
	mustRun(t, "env", "delete", "branch-1")
	require.NotContains(t, mustRun(t, "env", "list", "-o", "name"), "branch")
	mustFail(t, failure.ExitNotFound, `environment "branch-1" not found`, "env", "delete", "branch-1")
	mustFail(t, failure.ExitConflict, "--protected=false", "env", "delete", "production", "--yes")
	require.Contains(t, mustRun(t, "audit", "list"), "environment.delete")
}

// typeOnStdin sets the standard input of the next command.
func typeOnStdin(t *testing.T, text string) {
	in := writeTempFile(t, "typed", text)
	read, err := os.Open(in)
	require.NoError(t, err)
	was := os.Stdin
	os.Stdin = read
	t.Cleanup(func() { os.Stdin = was; _ = read.Close() })
}
