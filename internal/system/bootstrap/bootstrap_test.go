package bootstrap_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/atomicfile"
	"github.com/hoistflags/hoist/internal/system/bootstrap"
)

func TestSecret_IsPublishedAlthoughNoFileCanBeCreated(t *testing.T) {
	dir := t.TempDir()
	obstacle := filepath.Join(dir, bootstrap.FileName+atomicfile.TempSuffix)
	obstruct := func() { require.NoError(t, os.MkdirAll(filepath.Join(obstacle, "in the way"), 0o700)) }
	obstruct()
	secret, err := bootstrap.New(dir, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	requireReadable := func() {
		t.Helper()
		path, err := secret.Publish()
		require.NoError(t, err)
		text, err := bootstrap.Read(path)
		require.NoError(t, err)
		require.True(t, secret.Matches(text))
	}
	_, err = secret.Publish()
	require.Error(t, err)

	require.NoError(t, os.RemoveAll(obstacle))
	requireReadable()

	obstruct()
	secret.Renew()
	requireReadable()
}
