package program

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestExport_MarksStandardOutputOnlyIfItIsAFile(t *testing.T) {
	hoisttest.StartDevServer(t)
	file, err := os.Create(filepath.Join(t.TempDir(), "flags.yaml"))
	require.NoError(t, err)
	require.Zero(t, Run(t.Context(), []string{"export"}, hoisttest.Variables(t), file, io.Discard))
	require.NoError(t, file.Close())
	written, err := os.ReadFile(file.Name())
	require.NoError(t, err)
	require.Contains(t, string(written), "# hoist: exported from default/dev")
	require.NotContains(t, hoisttest.MustRun(t, "export"), "# hoist")
}
