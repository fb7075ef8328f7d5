package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestExport_NewFlagDoesNotOverwriteAnotherFlagsFile(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	tree, other := t.TempDir(), t.TempDir()
	require.NoError(t, hoisttest.WriteFileInDir(tree, "experiments/checkout.yaml", "type: experiment\nflag: old-checkout\nvalue: true\n"))
	require.NoError(t, hoisttest.WriteFileInDir(other, "experiments/new.yaml", "type: experiment\nflag: checkout\nvalue: true\n"))
	mustRun(t, "apply", "-f", tree, "--format", "cloudbees")
	mustRun(t, "apply", "-f", other, "--format", "cloudbees")

	for range 2 { // the second export finds the files of the first
		require.Contains(t, mustRun(t, "export", "-f", tree, "--format", "cloudbees", "--force"), "2 files written, 0 deleted")
		mustRun(t, "diff", "-f", tree, "--format", "cloudbees", "--prune")
	}
}
