package hoisttest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// WriteBetaPlanFile writes a plan for the flag beta.
func WriteBetaPlanFile(t *testing.T, body string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "plan.yaml")
	require.NoError(t, os.WriteFile(path, []byte("kind: RolloutPlan\nname: beta\nflag: beta\ntarget: {variant: \"on\"}\n"+body), 0o600))
	return path
}

// WriteFileInDir writes a file below dir and creates its parent folders.
func WriteFileInDir(dir, name, text string) error {
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o600)
}
