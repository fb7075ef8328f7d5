package sealed_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/sealed"
)

func stringWriterFunc(text string) func(io.Writer) error {
	return func(w io.Writer) error { _, err := io.WriteString(w, text); return err }
}

// Any corruption must produce an error rather than different content.
func TestRead_RejectsCorruptFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	require.NoError(t, sealed.Write(path, stringWriterFunc("what was written")))
	got, err := sealed.Read(path)
	require.NoError(t, err)
	require.Equal(t, "what was written", string(got))
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	damaged := [][]byte{append(bytes.Clone(data), 0)}
	for i := range data {
		flipped := bytes.Clone(data)
		flipped[i] ^= 1 << (i % 8)
		damaged = append(damaged, data[:i], flipped)
	}
	for i, data := range damaged {
		require.NoError(t, os.WriteFile(path, data, 0o600))
		_, err := sealed.Read(path)
		require.ErrorIs(t, err, sealed.ErrDamaged, "case %d", i)
	}
}

func TestWrite_KeepsOldFileOnFailure(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "f")
	require.NoError(t, sealed.Write(path, stringWriterFunc("old")))
	full := errors.New("no space")
	require.ErrorIs(t, sealed.Write(path, func(w io.Writer) error { return errors.Join(stringWriterFunc("new")(w), full) }), full)
	got, err := sealed.Read(path)
	require.NoError(t, err)
	require.Equal(t, "old", string(got))
	names, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, names, 1, "nothing else is left in the folder")
	require.Error(t, sealed.Write(filepath.Join(dir, "nowhere", "f"), stringWriterFunc("new")))
	_, err = sealed.Read(filepath.Join(dir, "nothing"))
	require.ErrorIs(t, err, os.ErrNotExist)
}
