package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestExport_UpdatesFolderInPlace(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	folder := filepath.Join(t.TempDir(), "flags")
	flags, segments := filepath.Join(folder, "flags.yaml"), filepath.Join(folder, "segments.yaml")
	read := func(name string) string {
		data, err := os.ReadFile(name)
		require.NoError(t, err)
		return string(data)
	}
	mustRun(t, "init", folder)
	mustRun(t, "apply", folder)
	require.Empty(t, mustRun(t, "export", "-f", folder))

	original := read(flags)
	mustFail(t, failure.ExitFailed, "the environment is empty", "export", "-f", folder, "-e", "staging")
	require.Equal(t, original, read(flags))
	mustRun(t, "flag", "set", "new-checkout", "--description", "Edited")
	require.Equal(t, flags+"\n", mustRun(t, "export", "-f", folder))
	require.Equal(t, strings.Replace(original, "The one-page checkout", "Edited", 1), strings.Split(read(flags), "# hoist: exported")[0])

	// The example has other definitions of some items, lacks others, and adds new ones.
	mustRun(t, "apply", shopExampleDir, "--prune")
	require.Contains(t, hoisttest.Run(t, "export", "-f", folder, "--force").Stderr, "removed flag button-color")
	require.Contains(t, mustRun(t, "validate", folder), "all valid")
	require.Empty(t, mustRun(t, "diff", folder, "--prune"))
	require.Contains(t, read(segments), "# A segment is a named audience")

	before := read(flags)
	mustRun(t, "flag", "create", "extra")
	require.NoError(t, os.WriteFile(segments, []byte("segments: [\n"), 0o600))
	mustFail(t, failure.ExitFailed, "nothing was written", "export", "-f", folder)
	require.Equal(t, before, read(flags))
}
