//go:build unix

package storage

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
)

// OS packages may create a world-readable data directory.
func TestSnapshots_AreOwnerOnly(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Chmod(dir, 0o755))
	stores, _, err := Open(dir, "", hclog.NewNullLogger())
	require.NoError(t, err)
	defer func() { require.NoError(t, stores.Close()) }()
	info, err := os.Stat(filepath.Join(dir, "snapshots"))
	require.NoError(t, err)
	require.Equal(t, fs.FileMode(0o700), info.Mode().Perm())
}
