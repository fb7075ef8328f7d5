package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestTenantDelete_RequiresNameConfirmation(t *testing.T) {
	startDevServer(t)
	mustRun(t, "tenant", "create", "acme")
	mustRun(t, "flag", "create", "checkout", "--tenant", "acme")
	mustRun(t, "tenant", "delete", "acme", "--dry-run")
	typeOnStdin(t, "yes\n")
	mustFail(t, failure.ExitFailed, "its name was not confirmed", "tenant", "delete", "acme")
	mustFail(t, failure.ExitConflict, "it cannot be deleted", "tenant", "delete", "default")
	typeOnStdin(t, "acme\n")
	mustRun(t, "tenant", "delete", "acme")
	require.NotContains(t, mustRun(t, "tenant", "list"), "acme")
	mustFail(t, failure.ExitNotFound, `tenant "acme" not found`, "tenant", "delete", "acme", "--yes")
	require.Contains(t, mustRun(t, "audit", "list", "--tenant", "acme"), "tenant.delete")
}
