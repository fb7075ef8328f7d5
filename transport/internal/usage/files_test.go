package usage

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDiskFiles_DoNotRecreateDeletedDataDirectory(t *testing.T) {
	data := t.TempDir()
	files := diskFiles(filepath.Join(data, "usage"))
	require.NoError(t, files.write("a/status", []byte("1")))
	require.NoError(t, os.RemoveAll(data))
	require.ErrorIs(t, files.write("a/status", []byte("2")), os.ErrNotExist)
	require.NoDirExists(t, data)
}
