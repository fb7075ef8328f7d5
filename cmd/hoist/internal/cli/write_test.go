package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// If a write of many flags is rejected because of one, the error names that flag and suggests the list command.
func TestWrite_ErrorNamesTheObject(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	plan := writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: {}}]\nanalysis: none\n")
	mustRun(t, "rollout", "start", "-f", plan)
	empty := writeTempFile(t, "none.yaml", "flags: []\n")
	mustFail(t, failure.ExitConflict, `flag "beta" in dev: rollout/`, "apply", "-f", empty, "--prune", "--force")

	mustFail(t, failure.ExitNotFound, "try: hoist flag list -e staging", "rollout", "start", "-f", plan, "-e", "staging")
	got := mustFail(t, failure.ExitNotFound, "try: hoist change list", "change", "get", "0192f000-0000-7000-8000-000000000001")
	require.NotContains(t, got.Stderr, "-e", "it was looked for everywhere")
}
