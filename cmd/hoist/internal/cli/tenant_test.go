package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// Two tenants with their own users and the same flag keys do not affect each other.
func TestTenants_AreIsolated(t *testing.T) {
	t.Parallel()
	startDevServer(t, filepath.Join("..", "..", "..", "..", "examples", "shop"))
	mustRun(t, "tenant", "create", "acme", "--name", "Acme Inc.")
	mustFail(t, failure.ExitConflict, "another name", "tenant", "create", "acme", "--name", "Other")
	mustFail(t, failure.ExitFailed, "invalid key", "tenant", "create", "not a key")
	require.Equal(t, "acme\ndefault\n", mustRun(t, "tenant", "list", "-o", "name"))
	require.Contains(t, mustRun(t, "tenant", "list"), "Acme Inc.")

	ann := strings.TrimSpace(mustRun(t, "token", "create", "--tenant", "acme", "--kind", "adm", "--role", "admin", "--owner", "ann"))
	shop := strings.TrimSpace(mustRun(t, "token", "create", "--kind", "adm", "--role", "admin", "--owner", "bob"))
	srv := strings.TrimSpace(mustRun(t, "token", "create", "--tenant", "acme", "--kind", "srv", "-e", "dev"))
	leaked := strings.Split(mustRun(t, "token", "create", "--tenant", "acme", "--kind", "brk", "--owner", "ann"), "_")[2]
	mustFail(t, failure.ExitNotFound, "pass --tenant acme", "token", "revoke", leaked)

	hoisttest.Setenv(t, "HOIST_TOKEN", ann)
	require.Equal(t, "acme\n", mustRun(t, "tenant", "list", "-o", "name"), "other tenants are not listed")
	require.Empty(t, mustRun(t, "flag", "list", "-o", "name"))
	mustFail(t, failure.ExitDenied, "the token is for one tenant", "tenant", "create", "third")
	mustFail(t, failure.ExitNotFound, "default", "flag", "list", "--tenant", "default")
	mustRun(t, "flag", "create", "buy-button", "--default", "on", "--enabled")
	mustRun(t, "env", "create", "qa")
	require.Contains(t, mustRun(t, "flag", "kill", "buy-button", "--reason", "errors", "--wait"), "killed at revision")
	mustRun(t, "flag", "unkill", "buy-button")

	hoisttest.Setenv(t, "HOIST_TOKEN", srv)
	require.Contains(t, mustRun(t, "eval", "buy-button", "-c", "targetingKey=u"), "true", "a backend's token knows its tenant")

	hoisttest.Setenv(t, "HOIST_TOKEN", shop)
	mustFail(t, failure.ExitNotFound, "token not found", "token", "revoke", leaked)
	require.NotContains(t, mustRun(t, "env", "list", "-o", "name"), "qa")
	require.NotContains(t, mustRun(t, "eval", "buy-button", "-c", "targetingKey=u"), "true")
	require.NotContains(t, mustRun(t, "audit", "list"), "acme")
}

// The audit log has one hash chain for all tenants, so only an export of all tenants can be verified.
func TestAuditVerify_ExportOfAllTenants(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "tenant", "create", "acme")
	mustRun(t, "flag", "create", "a", "--tenant", "acme")
	mustRun(t, "flag", "create", "b")
	ann := strings.TrimSpace(mustRun(t, "token", "create", "--tenant", "acme", "--kind", "adm", "--role", "admin", "--owner", "ann"))
	mustFail(t, failure.ExitFailed, "--tenant '*'",
		"audit", "verify", "--file", writeTempFile(t, "some.jsonl", mustRun(t, "audit", "export", "--tenant", "acme")))
	all := mustRun(t, "audit", "export", "--tenant", "*")
	require.Contains(t, all, "flag/a")
	require.Contains(t, all, "flag/b")
	require.Contains(t, mustRun(t, "audit", "verify", "--file", writeTempFile(t, "all.jsonl", all)), "complete and unaltered")
	hoisttest.Setenv(t, "HOIST_TOKEN", ann)
	mustFail(t, failure.ExitNotFound, "no tenant", "audit", "export", "--tenant", "*")
}
