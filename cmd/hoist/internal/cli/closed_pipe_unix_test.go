//go:build unix

package cli

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// The command prints the effect before it sends the approval, as in "hoist change approve ID | head -1".
func TestChangeApprove_CompletesAfterTheReaderOfItsOutputHasEnded(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta")
	mustRun(t, "env", "policy", "--protected", "--approvals", "1")
	mustRun(t, "flag", "set", "beta", "--default", "on", "--change", "Launch", "--token", createToken(t, "ann", "editor"))
	id := listOpenRequests(t)[0]

	reader, writer, err := os.Pipe()
	require.NoError(t, err)
	require.NoError(t, reader.Close())
	defer writer.Close()
	approve := exec.CommandContext(t.Context(), os.Args[0], "change", "approve", id)
	approve.Env, approve.Stdout, approve.Stderr = hoisttest.Variables(t).Environ(), writer, writer
	require.NoError(t, approve.Run())
	mustRun(t, "change", "apply", id)
}
